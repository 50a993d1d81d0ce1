// Builds and updates elements. Strings always become text nodes, so image metadata cannot inject markup.

const isPresent = value => value !== undefined && value !== null && value !== false;

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element[name] = value;
    else if (isPresent(value)) element.setAttribute(name, value === true ? "" : value);
  }
  for (const child of children.flat(Infinity).filter(isPresent)) element.append(child);
  return element;
}

export const html = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

function patch(current, wanted) {
  if (current.isEqualNode(wanted)) return;
  if (current.nodeName !== wanted.nodeName || !current.attributes) return current.replaceWith(wanted);
  for (const name of current.getAttributeNames())
    if (name !== "open" && !wanted.hasAttribute(name)) current.removeAttribute(name);
  for (const {name, value} of wanted.attributes)
    if (current.getAttribute(name) !== value) current.setAttribute(name, value);
  patchChildren(current, wanted);
}

function patchChildren(current, wanted) {
  const before = [...current.childNodes];
  const after = [...wanted.childNodes];
  after.forEach((child, i) => (before[i] ? patch(before[i], child) : current.append(child)));
  for (const child of before.slice(after.length)) child.remove();
}

/**
 * Sets the children of `parent`, changing only what differs, so that a refresh keeps focus, selection and open
 * <details>. Event handlers are not carried over.
 */
export function render(parent, ...children) {
  patchChildren(parent, html("div", {}, children));
}
