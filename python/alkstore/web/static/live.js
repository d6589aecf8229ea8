// Refreshes the page every five seconds, unless the tab is hidden or the user is interacting with it.
const errorBanner = document.getElementById("refresh-error");
let refreshedAt = new Date();

function isEdited(field) {
  return field.type === "checkbox" ? field.checked : field.value !== field.defaultValue;
}

function isInUse(main) {
  return (
    main.querySelector(":active, :focus-visible") ||
    !getSelection().isCollapsed ||
    [...main.querySelectorAll("input")].some(isEdited)
  );
}

async function refresh() {
  const main = document.querySelector("main");
  if (document.hidden || !("live" in main.dataset) || isInUse(main)) return;
  const response = await fetch(location.href, { signal: AbortSignal.timeout(30000) });
  if (response.redirected) return location.reload(); // the session expired, so show the login page
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  const fresh = page.querySelector("main");
  if (!response.ok || !fresh) throw (fresh?.querySelector("p") ?? page.body).textContent.trim();
  if (isInUse(main)) return; // the user began while the page was loading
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
