// Refreshes the page every five seconds, unless the tab is hidden or the user is interacting with it.
const trouble = document.getElementById("trouble");
let drawn = new Date();

async function draw() {
  const main = document.querySelector("main");
  const busy = main.querySelector(":active, :focus-visible") || !getSelection().isCollapsed;
  if (document.hidden || busy) return;
  const answer = await fetch(location.href, { signal: AbortSignal.timeout(30000) });
  if (answer.redirected) return location.reload(); // the session expired, so show the login page
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  const fresh = page.querySelector("main");
  if (!answer.ok || !fresh) throw (fresh ?? page.body).textContent.trim();
  const open = new Map([...main.querySelectorAll("details")].map((d) => [d.dataset.key, d.open]));
  for (const d of fresh.querySelectorAll("details")) d.open = open.get(d.dataset.key) ?? d.open;
  main.replaceWith(fresh);
  document.title = page.title;
  trouble.textContent = "";
  drawn = new Date();
}

async function live() {
  for (;;) {
    await new Promise((wake) => setTimeout(wake, 5000));
    await draw().catch((error) => {
      trouble.textContent = `Refresh failed, showing data from ${drawn.toLocaleTimeString()}: ${error}`;
    });
  }
}

history.replaceState(null, "", location.href.replace(/[?&]did=.*/, "")); // a reload must not repeat the message
live();
