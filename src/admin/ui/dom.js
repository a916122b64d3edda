// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Builds elements, and updates the page in place so that focus, selection and scrolling survive.
// Strings only ever become text nodes or attribute values; nothing is parsed as HTML.

/** @typedef {Node | string | number | false | null | undefined | Children} Child */
/** @typedef {Child[]} Children */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: any) => void)>} Attributes */

const HANDLERS = /** @type {const} */ (['onclick', 'oninput', 'onchange', 'onsubmit', 'onkeydown']);

/** @type {(parent: Element, child: Child) => void} */
const append = (parent, child) => {
  if (Array.isArray(child)) child.forEach((each) => append(parent, each));
  else if (child instanceof Node) parent.append(child);
  else if (child !== false && child !== null && child !== undefined && child !== '') parent.append(String(child));
};

/** @type {<T extends Element>(element: T, classes: string[], attributes: Attributes, children: Child[]) => T} */
const fill = (element, classes, attributes, children) => {
  if (classes.length > 0) element.classList.add(...classes);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') Object.assign(element, { [name]: value });
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : String(value));
  }
  append(element, children);
  return element;
};

/**
 * h('td.number', {title: 'Bytes'}, 'text') is a td element with the class "number".
 * @type {(selector: string, attributes?: Attributes, ...children: Child[]) => HTMLElement}
 */
export const h = (selector, attributes = {}, ...children) => {
  const [tag, ...classes] = selector.split('.');
  return fill(document.createElement(tag), classes, attributes, children);
};

/** @type {(selector: string, attributes?: Attributes, ...children: Child[]) => SVGElement} The same for a drawing. */
export const svg = (selector, attributes = {}, ...children) => {
  const [tag, ...classes] = selector.split('.');
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), classes, attributes, children);
};

/**
 * Makes the children of `shown` equal to those of `wanted`, and consumes `wanted`.
 * @type {(shown: Node, wanted: Node) => void}
 */
export const patch = (shown, wanted) => {
  const nodes = Array.from(wanted.childNodes);
  nodes.forEach((next, position) => {
    const old = shown.childNodes[position];
    if (old === undefined) {
      shown.appendChild(next);
    } else if (old instanceof HTMLElement && next instanceof HTMLElement && old.tagName === next.tagName &&
               old.id === next.id) {
      old.getAttributeNames().filter((name) => !next.hasAttribute(name)).forEach((name) => old.removeAttribute(name));
      for (const { name, value } of Array.from(next.attributes)) {
        if (old.getAttribute(name) !== value) old.setAttribute(name, value);
      }
      HANDLERS.forEach((name) => Object.assign(old, { [name]: next[name] }));
      patch(old, next);
      if (old instanceof HTMLInputElement && old.hasAttribute('value') && old !== document.activeElement) {
        old.value = old.defaultValue;
      }
    } else if (!old.isEqualNode(next)) {
      shown.replaceChild(next, old);
    }
  });
  while (shown.childNodes.length > nodes.length) shown.childNodes[nodes.length].remove();
};
