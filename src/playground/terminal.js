// A line-oriented terminal: a log, and an input line with history and completion.
import { $, element, styled } from "./dom.js";

/** The most entries that the log keeps. */
const SCROLLBACK = 400;
const PLACEHOLDER = /\b(NODE|VERSION|FILE)\b/;

export class Terminal {
  #history = [];
  #position = 0;
  #enter;

  /** `enter` takes a line. `complete` takes a line, and returns its possible continuations. */
  constructor({ enter, complete, interrupt }) {
    const line = $("line");
    this.#enter = enter;
    $("terminal").onsubmit = (event) => {
      event.preventDefault();
      this.#submit(line.value);
      line.value = "";
    };
    $("terminal").onclick = (event) => {
      if (getSelection().isCollapsed && !event.target.closest("button")) line.focus({ preventScroll: true });
    };
    line.onpaste = (event) => {
      const lines = event.clipboardData.getData("text").split(/\r?\n/);
      if (lines.length === 1) return;
      event.preventDefault();
      // As in a terminal, a line break enters the whole line, wherever the cursor is.
      lines[0] = line.value.slice(0, line.selectionStart) + lines[0] + line.value.slice(line.selectionEnd);
      line.value = lines.pop();
      lines.forEach((pasted) => this.#submit(pasted));
    };
    line.onkeydown = (event) => {
      if (event.key === "ArrowUp" || event.key === "ArrowDown") this.#recall(event.key === "ArrowUp" ? -1 : 1);
      // On an empty line, Tab moves the focus as usual.
      else if (event.key === "Tab" && !event.shiftKey && line.value) this.#complete(complete);
      else if (event.key === "c" && event.ctrlKey && line.selectionStart === line.selectionEnd) {
        line.value = "";
        interrupt();
      } else return;
      event.preventDefault();
    };
  }

  get prompt() {
    return $("prompt").textContent;
  }

  set prompt(text) {
    $("prompt").textContent = text;
  }

  /** Appends text with ANSI styles. */
  print(text) {
    if (text) this.append(...styled(text.replace(/\n$/, "")));
  }

  append(...nodes) {
    $("log").append(element("div", {}, ...nodes));
    while ($("log").children.length > SCROLLBACK) $("log").firstChild.remove();
    $("terminal").scrollTop = $("terminal").scrollHeight;
  }

  echo(line) {
    this.append(element("b", {}, this.prompt + line));
  }

  clear() {
    $("log").replaceChildren();
  }

  /** Enters a command. If it has a placeholder, only types it, and selects that for the student to replace. */
  run(command) {
    const found = PLACEHOLDER.exec(command);
    $("terminal").scrollIntoView({ block: "nearest" });
    if (!found) return this.#submit(command);
    $("line").value = command;
    $("line").focus();
    return $("line").setSelectionRange(found.index, found.index + found[0].length);
  }

  #submit(line) {
    if (line.trim() && line !== this.#history.at(-1)) this.#history.push(line);
    this.#position = this.#history.length;
    this.#enter(line);
  }

  #recall(step) {
    this.#position = Math.max(0, Math.min(this.#history.length, this.#position + step));
    $("line").value = this.#history[this.#position] ?? "";
  }

  async #complete(complete) {
    const typed = $("line").value;
    const lines = await complete(typed);
    if (lines.length === 0 || $("line").value !== typed) return;
    let common = lines[0];
    while (!lines.every((line) => line.startsWith(common))) common = common.slice(0, -1);
    $("line").value = common;
    if (lines.length > 1 && common === typed) this.print(lines.map((line) => line.trim().split(" ").pop()).join("  "));
  }
}
