// Returns to the same scroll position, open sections and row after an action or its confirmation,
// and remembers the previous page of a list, which a cursor cannot name.
const POSITION_KEY = `alkstore position ${new URL(".", location).pathname}`;
const actionResult = document.getElementById("action-result");
const pageUrl = () => document.querySelector("main").dataset.url;
const listRows = () => [...document.querySelectorAll("main :is(tr, article)[data-key]")];
let lastRow = null; // that had the focus

function savePosition() {
  if (document.querySelector(".confirmation, #error-message")) return;
  const open = [...document.querySelectorAll("details[open]")].map((section) => section.dataset.key);
  const row = { key: lastRow?.dataset.key, index: listRows().indexOf(lastRow) };
  sessionStorage.setItem(POSITION_KEY, JSON.stringify({ url: pageUrl(), open, top: scrollY, row }));
}

function restorePosition() {
  const saved = JSON.parse(sessionStorage.getItem(POSITION_KEY));
  if (!saved?.row || saved.url !== pageUrl()) return;
  for (const section of document.querySelectorAll("details")) {
    section.open = saved.open.includes(section.dataset.key);
  }
  scrollTo(0, saved.top);
  const rows = listRows();
  const row = rows.find((each) => each.dataset.key === saved.row.key) ?? rows[Math.min(saved.row.index, rows.length - 1)];
  if (row) focusWithResult(row.querySelector("[type=checkbox]") ?? row);
}

// The focus never goes to a button, so that a key that is still held down is harmless.
function focusWithResult(element) {
  if (!element.matches("input")) element.tabIndex = -1;
  if (actionResult) element.setAttribute("aria-describedby", actionResult.id);
  element.focus({ preventScroll: true });
}

function dismissResult() {
  if (actionResult.contains(document.activeElement)) focusWithResult(lastRow ?? document.querySelector("h1"));
  actionResult.remove();
}

const previousKey = (url) => `alkstore previous ${new URL(url, location).href}`;
const previousUrl = sessionStorage.getItem(previousKey(pageUrl()));
document.body.classList.toggle("has-previous", previousUrl !== null);
document.addEventListener("click", ({ target }) => {
  if (target.id === "previous-page") location.assign(previousUrl);
  if (target.rel === "next") sessionStorage.setItem(previousKey(target.href), pageUrl());
});

document.addEventListener("focusin", ({ target }) => {
  const row = target.closest("main :is(tr, article)[data-key]");
  if (row || target.matches("main [method=post] button")) lastRow = row;
});
actionResult?.focus({ preventScroll: true });
actionResult?.querySelector(".dismiss")?.addEventListener("click", (event) => {
  event.preventDefault();
  dismissResult();
});
if (actionResult?.matches("[data-until-refresh]")) document.addEventListener("refreshed", dismissResult);
addEventListener("pagehide", savePosition);
if (actionResult || document.referrer.includes("/confirm?")) restorePosition();
