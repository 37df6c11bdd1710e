// Elements are made of text and other elements, never of markup: what clients have stored stays text.

const svgTags = new Set(["svg", "path", "line", "text", "title"]);

const handlers = new WeakMap(); // of an element, by the names of their attributes

// element returns <name> with attributes and children. Children that are false, null or "" are left out.
export function element(name, attributes, ...children) {
  const e = svgTags.has(name) ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (key.startsWith("on")) {
      e[key] = value;
      handlers.set(e, {...handlers.get(e), [key]: value});
    } else if (value !== false && value !== null && value !== undefined) {
      e.setAttribute(key, value === true ? "" : value);
    }
  }
  e.append(...children.flat().filter((c) => c !== false && c !== null && c !== undefined && c !== ""));
  return e;
}

export const byID = (id) => document.getElementById(id);

// small is a remark below something. Were it a span, a screen reader would join the two without a space.
export const small = (text) => text && element("div", {class: "small quiet"}, text);

// unseen is text for screen readers alone.
export const unseen = (text) => element("span", {class: "unseen"}, text);

// focusOn has a screen reader, and the Tab key, go on from an element that is no control.
export function focusOn(e) {
  e.tabIndex = -1;
  e.focus({preventScroll: true});
}

// holdFocus returns what to call after a change. If that took away the element with the focus, the heading of its section gets it.
export function holdFocus() {
  const had = document.activeElement, section = had.closest("section");
  return () => {
    const heading = section?.querySelector("h1, h2");
    if (heading && (!had.isConnected || had.disabled) && [had, document.body].includes(document.activeElement)) {
      focusOn(heading);
    }
  };
}

const made = new WeakMap();

// fill patches an element if what its content is made of has changed.
export function fill(container, of, make) {
  const key = JSON.stringify(of);
  if (made.get(container) !== key) {
    made.set(container, key);
    patch(container, [make(of)].flat().filter(Boolean));
  }
}

// patch makes the content of an element like these children, and keeps the nodes that are there. So the focus, a selection, and the place where
// a screen reader is survive an update. Children that come and go need a data-key. Handlers must find nodes through their event.
export function patch(container, children) {
  const restore = holdFocus();
  patchChildren(container, children.map((c) => c instanceof Node ? c : new Text(c)));
  restore();
}

// byIdentity names nodes by their kind, their key, and how many such are before them.
function byIdentity(nodes) {
  const seen = new Map();
  return new Map(nodes.map((node) => {
    const name = `${node.nodeName} ${node.dataset?.key ?? ""}`;
    seen.set(name, (seen.get(name) ?? 0) + 1);
    return [`${seen.get(name)} ${name}`, node];
  }));
}

function patchChildren(container, children) {
  const old = byIdentity([...container.childNodes]), wanted = byIdentity(children);
  old.forEach((node, identity) => wanted.has(identity) || node.remove());
  let next = container.firstChild;
  wanted.forEach((child, identity) => {
    const node = old.get(identity) ?? child;
    if (node === next) {
      next = next.nextSibling;
    } else {
      container.insertBefore(node, next);
    }
    if (node !== child) {
      patchNode(node, child);
    }
  });
}

function patchNode(node, like) {
  if (node instanceof Text) {
    if (node.data !== like.data) {
      node.data = like.data;
    }
    return;
  }
  for (const name of new Set([...node.getAttributeNames(), ...like.getAttributeNames()])) {
    if (like.hasAttribute(name)) {
      setAttribute(node, name, like.getAttribute(name));
    } else if (name !== "tabindex") { // which focusOn may have set
      node.removeAttribute(name);
    }
  }
  for (const name in {...handlers.get(node), ...handlers.get(like)}) {
    node[name] = like[name];
  }
  handlers.set(node, handlers.get(like));
  patchChildren(node, [...like.childNodes]);
}

// setAttribute leaves alone what is right already: a screen reader may speak of each change.
export function setAttribute(e, name, value) {
  if (e.getAttribute(name) !== value) {
    e.setAttribute(name, value);
  }
}

export const setText = (e, text) => patch(e, [text]);

// prose returns text in which commands stand between backticks.
export const prose = (text) => text.split("`").map((part, i) => i % 2 ? element("code", null, part) : part);
