// Helpers that build the page. They insert only text, never markup.
import Anser from "anser";

export const $ = (id) => document.getElementById(id);

export function element(tag, properties = {}, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

export const option = (value, label = value) => element("option", { value }, label);

/** The nodes for text with ANSI styles. `decorate` may turn each piece of text into several nodes. */
export function styled(text, decorate = (piece) => [piece]) {
  return Anser.ansiToJson(text, { use_classes: true, remove_empty: true }).map(({ content, fg, decorations }) =>
    element("span", { className: [fg ?? "", ...decorations].join(" ") }, ...decorate(content)),
  );
}

export const unstyled = (text) => Anser.ansiToText(text);

/** Makes the buttons in `list` tabs that the arrow keys switch. */
export function arrowKeys(list) {
  list.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!step) return;
    const index = [...list.children].indexOf(event.target) + step;
    const next = (index + list.children.length) % list.children.length;
    list.children[next].click();
    list.children[next].focus();
  });
}

export function markSelected(tab, isSelected) {
  Object.assign(tab, { ariaSelected: String(isSelected), tabIndex: isSelected ? 0 : -1 });
}
