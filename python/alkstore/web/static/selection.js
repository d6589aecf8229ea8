// Keeps the selected jobs of a list through paging, refreshes and Back, until an action or the user clears them.

function keepSelection(form) {
  const key = `alkstore selection ${new URL(form.dataset.list, location).href}`;
  const selected = new Set(JSON.parse(sessionStorage.getItem(key)));
  const boxes = () => [...document.querySelectorAll("[type=checkbox][name=job]")];
  const actions = [...form.querySelectorAll("[name=action]")];

  function update() {
    sessionStorage.setItem(key, JSON.stringify([...selected]));
    const elsewhere = new Set(selected);
    for (const box of boxes()) {
      box.checked = elsewhere.delete(box.value);
    }
    for (const field of form.querySelectorAll("[name=job]")) field.remove();
    for (const value of elsewhere) {
      form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "job", value }));
    }
    const note = elsewhere.size ? `, ${elsewhere.size} not on this page` : "";
    const isTooMany = selected.size > Number(form.dataset.max);
    const limit = isTooMany ? `. Select at most ${form.dataset.max}, or act on all matching jobs.` : "";
    document.getElementById("selection-count").textContent = `${selected.size} selected${note}${limit}`;
    for (const button of actions) button.disabled = isTooMany;
  }

  function focusActions() {
    form.querySelector("button:enabled").focus();
  }

  document.addEventListener("click", ({ target }) => {
    if (target.id !== "select-page") return;
    for (const box of boxes()) selected.add(box.value);
    update();
    focusActions();
  });
  document.addEventListener("keydown", (event) => {
    const all = boxes();
    const index = all.indexOf(event.target);
    if (index < 0) return;
    if (event.key === "Enter") focusActions();
    else if (event.key === "ArrowDown") all[index + 1]?.focus();
    else if (event.key === "ArrowUp") all[index - 1]?.focus();
    else return;
    event.preventDefault();
  });
  document.addEventListener("change", ({ target }) => {
    if (target.form !== form) return;
    if (target.checked) selected.add(target.value);
    else selected.delete(target.value);
    update();
  });
  form.addEventListener("reset", () => {
    selected.clear();
    update();
  });
  document.addEventListener("refreshed", update);
  if (document.getElementById("action-result")) selected.clear();
  update();
}

const selectionForm = document.getElementById("selection");
if (selectionForm) keepSelection(selectionForm);
