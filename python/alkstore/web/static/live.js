// Refreshes a live page every five seconds, and says so when it cannot.
const REFRESH_MS = 5000;
const SLOW_MS = 4000;
const TIMEOUT_MS = 60000;
const main = document.querySelector("main");
let isRefreshing = false;
// A touch screen keeps :hover on the last element that was tapped.
let canHover = matchMedia("(hover: hover)").matches;

function showStale(reason) {
  const age = main.dataset.readAt ? ` Its data is from ${main.dataset.readAt}.` : "";
  const sentence = reason.charAt(0).toUpperCase() + reason.slice(1);
  const text = reason && `This page is out of date.${age} ${sentence}`;
  const notice = document.getElementById("refresh-error");
  if (notice.textContent !== text) notice.textContent = text;
}

// A refresh moves rows, so a click could hit another job. It is skipped while the pointer is on them.
function showUnlessPointedAt(page) {
  const isHeld = canHover && !!main.querySelector(":is(.jobs, article, table:has(button, .button)):hover");
  document.getElementById("refresh-held").textContent = isHeld ? "Refreshing waits while the pointer is on a list." : "";
  if (isHeld) return;
  morph(main, page.querySelector("main"));
  document.title = page.title;
  document.dispatchEvent(new Event("refreshed"));
}

async function fetchAndShow() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => {
    throw new Error("The server does not answer.");
  });
  if (response.redirected) return location.reload(); // the session expired, so show the login page
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!response.ok || !page.querySelector("main")) {
    const message = (page.getElementById("error-message") ?? page.body).textContent.trim();
    throw new Error(message.slice(0, 300) || `The server answers with status ${response.status}.`);
  }
  if (document.getElementById("error-message")) return location.reload(); // the outage is over
  showStale("");
  showUnlessPointedAt(page);
}

async function refresh() {
  if (isRefreshing || document.hidden || !("live" in main.dataset)) return;
  isRefreshing = true;
  const slow = setTimeout(showStale, SLOW_MS, "The server is slow to answer.");
  await fetchAndShow().catch((error) => showStale(error.message));
  clearTimeout(slow);
  isRefreshing = false;
}

async function refreshForever() {
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, REFRESH_MS));
    await refresh();
  }
}

// A reload must not repeat an action's message, or submit a refused form again.
if (main.dataset.url) history.replaceState(null, "", main.dataset.url + location.hash);
for (const type of ["pointerdown", "pointermove"]) {
  addEventListener(type, (event) => (canHover = event.pointerType !== "touch"));
}
document.addEventListener("visibilitychange", refresh);
// A page that Back restores from memory would show old data, and forms that were already used.
addEventListener("pageshow", (event) => event.persisted && location.reload());
refreshForever();
