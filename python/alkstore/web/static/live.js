// Refreshes the page every five seconds, unless the tab is hidden or the user is interacting with it.
const errorBanner = document.getElementById("refresh-error");
let refreshedAt = new Date();

async function refresh() {
  const main = document.querySelector("main");
  const busy = main.querySelector(":active, :focus-visible") || !getSelection().isCollapsed;
  if (document.hidden || busy) return;
  const response = await fetch(location.href, { signal: AbortSignal.timeout(30000) });
  if (response.redirected) return location.reload(); // the session expired, so show the login page
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  const fresh = page.querySelector("main");
  if (!response.ok || !fresh) throw (fresh ?? page.body).textContent.trim();
  // Keep each section expanded or collapsed as the user left it.
  const open = new Map([...main.querySelectorAll("details")].map((d) => [d.dataset.key, d.open]));
  for (const d of fresh.querySelectorAll("details")) d.open = open.get(d.dataset.key) ?? d.open;
  main.replaceWith(fresh);
  document.title = page.title;
  errorBanner.textContent = "";
  refreshedAt = new Date();
}

async function refreshForever() {
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, 5000));
    await refresh().catch((error) => {
      errorBanner.textContent = `Refresh failed, showing data from ${refreshedAt.toLocaleTimeString()}: ${error}`;
    });
  }
}

history.replaceState(null, "", location.href.replace(/[?&]did=.*/, "")); // a reload must not repeat the message
refreshForever();
