// Draws Markdown. It may be a teacher's text, so markup in it stays text, and only web links are followed.
import { element } from "./dom.js";

const TAGS = new Map(
  Object.entries({ paragraph: "p", strong: "strong", em: "em", del: "del", codespan: "code", blockquote: "blockquote", list_item: "li" }),
);

/** The node for a token of `marked.lexer`. `drawCode` takes the token of a code block. */
export function draw(token, drawCode) {
  const all = (tokens) => tokens.map((inner) => draw(inner, drawCode));
  const content = ({ tokens, text = "" }) => (tokens ? all(tokens) : [text]);
  const row = (tag, cells) => element("tr", {}, ...cells.map((cell) => element(tag, {}, ...content(cell))));
  if (token.type === "code") return drawCode(token);
  if (token.type === "br" || token.type === "hr") return element(token.type);
  if (token.type === "list") return element(token.ordered ? "ol" : "ul", { start: token.start }, ...all(token.items));
  if (token.type === "table") return element("table", {}, row("th", token.header), ...token.rows.map((cells) => row("td", cells)));
  if (token.type === "link" && /^https?:/i.test(token.href)) {
    return element("a", { href: token.href, target: "_blank", rel: "noreferrer" }, ...content(token));
  }
  return element(TAGS.get(token.type) ?? "span", {}, ...content(token));
}
