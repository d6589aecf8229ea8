// Keeps the selected jobs of a list through paging, refreshes and Back, until an action or the user clears them.

function keepSelection(form) {
  const key = `alkstore selection ${new URL(form.dataset.list, location).href}`;
  const selected = new Set(JSON.parse(sessionStorage.getItem(key)));

  function update() {
    sessionStorage.setItem(key, JSON.stringify([...selected]));
    const elsewhere = new Set(selected);
    for (const box of document.querySelectorAll("[type=checkbox][name=job]")) {
      box.checked = elsewhere.delete(box.value);
    }
    for (const field of form.querySelectorAll("[name=job]")) field.remove();
    for (const value of elsewhere) {
      form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "job", value }));
    }
    const note = elsewhere.size ? `, ${elsewhere.size} not on this page` : "";
    document.getElementById("selection-count").textContent = `${selected.size} selected${note}`;
  }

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
