// patch.js - updates the page in place, which keeps the focus, the selection, typed text and scroll positions.
import { html } from "./draw.js";

const HANDLERS = ["onclick", "onsubmit"];

/** An element whose `data-key` differs is replaced, so that it loses what the user has typed or opened. @param {Node} old @param {Node} fresh */
function patchNode(old, fresh) {
  if (old.nodeName !== fresh.nodeName || old.dataset?.key !== fresh.dataset?.key) return old.replaceWith(fresh);
  if (fresh.nodeType === Node.TEXT_NODE) return old.data === fresh.data || old.replaceData(0, old.length, fresh.data);
  for (const key of old.getAttributeNames()) if (!fresh.hasAttribute(key) && key !== "open") old.removeAttribute(key);
  for (const { name, value } of fresh.attributes) if (name !== "open" && old.getAttribute(name) !== value) old.setAttribute(name, value);
  for (const handler of HANDLERS) old[handler] = fresh[handler];
  if (old.type === "checkbox") old.checked = fresh.checked;
  patchChildren(old, fresh);
}

/** @param {Node} old @param {Node} fresh */
function patchChildren(old, fresh) {
  const children = [...fresh.childNodes];
  while (old.childNodes.length > children.length) old.lastChild.remove();
  children.forEach((child, i) => (old.childNodes[i] ? patchNode(old.childNodes[i], child) : old.append(child)));
}

/** @param {HTMLElement} place @param {...any} children */
export const patch = (place, ...children) => patchChildren(place, html("div", {}, children));
