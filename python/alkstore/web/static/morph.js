// Updates a part of the page in place, so that the focus, selected text, typed text, ticked boxes
// and open sections survive a refresh. A node is reused for one with the same tag, class and data-key.

const USER_ATTRIBUTES = ["open", "tabindex"]; // set by the user, or to keep the user's focus

function keyOf(node) {
  return JSON.stringify([node.nodeName, node.getAttribute?.("class"), node.dataset?.key]);
}

function morph(node, fresh) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    if (node.data !== fresh.data) node.data = fresh.data;
  } else if (!node.matches("input[name=once]")) {
    // A form keeps its token, so that both halves of a double click send the same one.
    morphAttributes(node, fresh);
    morphChildren(node, fresh);
  }
  return node;
}

function morphAttributes(node, fresh) {
  for (const name of new Set([...node.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (USER_ATTRIBUTES.includes(name) || value === node.getAttribute(name)) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
}

function morphChildren(parent, fresh) {
  const unused = Map.groupBy(parent.childNodes, keyOf);
  const children = [...fresh.childNodes].map((child) => {
    const old = unused.get(keyOf(child))?.shift();
    return old ? morph(old, child) : child;
  });
  for (const child of [...unused.values()].flat()) child.remove();
  let next = parent.firstChild;
  for (const child of children) {
    // Moving a node would take the focus or selection from it, so its siblings move instead.
    while (child !== next && child.parentNode === parent && isInUse(child)) {
      next = next.nextSibling;
      next.previousSibling.remove();
    }
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function isInUse(node) {
  const { anchorNode, focusNode } = getSelection();
  return [document.activeElement, anchorNode, focusNode].some((used) => node.contains(used));
}
