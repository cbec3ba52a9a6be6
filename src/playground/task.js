// The task of a lab: its steps, whose commands run on a click, and its goals.
import { marked } from "marked";
import { $, element, singleClick } from "./dom.js";
import { draw } from "./markdown.js";

/** The languages of the code blocks that hold commands. */
const SHELLS = ["", "sh", "bash", "shell"];

/** Capitalizes a goal, unless it starts with a name. */
const sentence = (words) => words.replace(/^(?!etcd|\w+-\d)./, (letter) => letter.toUpperCase()).replace(/\.$/, "");

export class Task {
  #run;
  #onStep;

  /** `run` takes a command. `onStep` takes the index of the step that the student opened. */
  constructor({ run, onStep }) {
    this.#run = run;
    this.#onStep = onStep;
  }

  /** Shows an entry of `rollproof lab -o json`, with the step of this index open. */
  show({ lab, title, minutes, chapter, text, goals, may_change: open }, current = 0) {
    $("lab-title").textContent = lab ? `Lab ${lab}: ${title}` : title;
    const source = lab ? `The Kubernetes Workshop, chapter 18: ${chapter}` : chapter;
    const about = [minutes && `About ${minutes} minutes.`, source && `${source}.`];
    $("lab-about").textContent = about.filter(Boolean).join(" ");
    const parts = [[]];
    for (const token of marked.lexer(text)) {
      if (token.type === "heading") parts.push([token]);
      else if (!token.raw.startsWith("Goal: ")) parts.at(-1).push(token);
    }
    const [introduction, ...steps] = parts;
    $("task").replaceChildren(...this.#draw(introduction), ...steps.map((step, index) => this.#step(step, index, steps.length)));
    $("may-change").replaceChildren(...open.map((key) => element("li", {}, element("code", {}, key))));
    $("may-change").parentElement.hidden = open.length === 0;
    const goal = (words) => element("li", {}, element("span", { role: "img" }), sentence(words));
    $("goals").replaceChildren(...goals.map(goal));
    this.tick([]);
    $("task-text").scrollTop = 0;
    this.#open(Math.min(current, steps.length - 1));
    // The introduction comes before the first step.
    if (current === 0) $("task-text").scrollTop = 0;
  }

  /** Marks the goals that `lab check -o json` reports as met. */
  tick(goals) {
    [...$("goals").children].forEach((item, index) => {
      const met = goals[index]?.met ?? false;
      item.className = met ? "met" : "";
      item.firstChild.ariaLabel = met ? "Met" : "Not met";
    });
  }

  #open(index) {
    const step = $("task").querySelectorAll("details")[index];
    if (!step) return undefined;
    step.open = true;
    // `scrollIntoView` would also move the page.
    const pane = $("task-text").getBoundingClientRect();
    const { top, bottom } = step.getBoundingClientRect();
    $("task-text").scrollTop += Math.min(top - pane.top, Math.max(0, bottom - pane.bottom));
    return step;
  }

  #step([heading, ...tokens], index, count) {
    const summary = element("summary", { onclick: () => this.#onStep(index) }, heading.text);
    const step = element("details", { name: "step", className: "step" }, summary, ...this.#draw(tokens));
    const onclick = () => {
      this.#onStep(index + 1);
      this.#open(index + 1).firstChild.focus({ preventScroll: true });
    };
    if (index + 1 < count) step.append(element("button", { type: "button", onclick }, "Next step"));
    return step;
  }

  #draw(tokens) {
    const drawCode = ({ lang = "", text }) => (SHELLS.includes(lang) ? this.#commands(text) : element("pre", { tabIndex: 0 }, text));
    return tokens.filter(({ type }) => type !== "space").map((token) => draw(token, drawCode));
  }

  #commands(text) {
    const button = (command) => {
      const handlers = singleClick(({ currentTarget }) => {
        currentTarget.classList.add("used");
        this.#run(command);
      });
      // A line must not end inside a flag.
      const words = command.split(/( )/).map((word) => (word === " " ? word : element("span", {}, word)));
      const code = element("code", {}, ...words);
      return element("button", { type: "button", title: "Run in the terminal", ...handlers }, code);
    };
    return element("div", { className: "commands" }, ...text.replace(/\s*\\\n\s*/g, " ").trim().split("\n").map(button));
  }
}
