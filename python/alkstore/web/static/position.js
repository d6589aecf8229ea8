// Returns to the same scroll position and open sections after an action or its confirmation.
const POSITION_KEY = `alkstore position ${new URL(".", location).pathname}`;

function savePosition() {
  if (document.querySelector(".confirmation, #error-message")) return;
  const open = [...document.querySelectorAll("details[open]")].map((section) => section.dataset.key);
  const { url } = document.querySelector("main").dataset;
  sessionStorage.setItem(POSITION_KEY, JSON.stringify({ url, open, top: scrollY }));
}

function restorePosition() {
  const saved = JSON.parse(sessionStorage.getItem(POSITION_KEY));
  if (!saved || saved.url !== document.querySelector("main").dataset.url) return;
  for (const section of document.querySelectorAll("details")) {
    section.open = saved.open.includes(section.dataset.key);
  }
  scrollTo(0, saved.top);
}

const actionResult = document.getElementById("action-result");
actionResult?.focus({ preventScroll: true });
actionResult?.querySelector(".dismiss")?.addEventListener("click", (event) => {
  event.preventDefault();
  actionResult.remove();
});
addEventListener("pagehide", savePosition);
if (actionResult || document.referrer.includes("/confirm?")) restorePosition();
