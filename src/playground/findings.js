// Draws the verdict and the findings of a run, in the words of its HTML report.
import { element, prose } from "./dom.js";
import { findText } from "./files.js";

/** The most findings and gaps that get a card. An estimate of what anyone reads before opening the report. */
const MAX_CARDS = 100;

/** Reads the files that `run --write html` wrote. `undefined` if there is no report among them. */
export function readReport(written) {
  const html = findText(written, "report.html");
  if (!html) return undefined;
  // A parsed document is inert, and only its text is used.
  const page = new DOMParser().parseFromString(html, "text/html");
  const { findings, reasons } = JSON.parse(page.getElementById("data").textContent);
  const outcome = JSON.parse(findText(written, "result.json"));
  const label = ({ accepted, severity }) => (accepted && severity !== "warning" ? "accepted" : severity);
  const finding = (row, index) => ({ ...row, index, label: label(row) });
  const kind = (id) => (id.startsWith("assumed:") ? "unknown" : "gap");
  const gap = ({ id, location, accepted, message, fix }) => ({ location, label: accepted ? "accepted" : kind(id), problem: message, fix });
  return {
    html,
    outcome,
    reasons,
    title: page.querySelector("h1").lastChild.textContent.trim(),
    about: [...page.querySelectorAll("header > :is(.soft, .fault)")].map(({ textContent }) => textContent).join(" "),
    problems: [...findings.map(finding), ...(outcome.gaps ?? []).map(gap)],
  };
}

export function verdict({ outcome, title, about }) {
  const word = outcome.verdict.toLowerCase();
  const badge = element("span", { className: `verdict ${word}` }, word.toUpperCase());
  return [element("h2", {}, badge, " ", title), element("p", { className: "note" }, about)];
}

/** `reveal` and `replay` take a problem. Without `replay`, its buttons are disabled. */
export function cards({ outcome, problems, reasons }, actions) {
  const shown = problems.slice(0, MAX_CARDS).map((problem) => card(problem, actions));
  const more = problems.length - shown.length;
  if (more > 0) shown.push(element("p", { className: "note" }, `The report has ${more} more.`));
  if (problems.every(({ label }) => label === "accepted" || label === "warning")) {
    const failed = reasons.filter(({ law }) => law !== "gap" && law !== "assumption");
    shown.unshift(...failed.map(({ law, message }) => card({ label: "check", name: law, problem: message }, actions)));
  }
  const safe = (outcome.safe_workloads ?? []).map(({ namespace, name }) => (namespace ? `${namespace}/${name}` : name));
  if (safe.length > 0) shown.push(card({ label: "safe", problem: safe.join(", ") }, actions));
  return [...shown, ...assumptions(outcome)];
}

function card(problem, { reveal, replay }) {
  const { label, name, file, line, description, fix } = problem;
  const canReplay = Number.isFinite(problem.at);
  const title = element("p", { className: "title" }, element("span", { className: `severity ${label}` }, label), " ");
  if (name) title.append(element("b", {}, name), ": ");
  title.append(...prose(problem.problem));
  const buttons = element("p", { className: "buttons" });
  if (file) buttons.append(element("button", { type: "button", className: "link", onclick: () => reveal(problem) }, `${file}:${line}`));
  if (canReplay) {
    const properties = { type: "button", ariaLabel: `Replay ${name}: ${label}`, disabled: !replay, onclick: () => replay(problem) };
    buttons.append(element("button", properties, "Replay"));
  }
  const article = element("article", {}, element("div", { className: "head" }, title, buttons));
  // The button replaces the options that repeat the run.
  if (description) article.append(element("p", { className: "soft" }, ...prose(canReplay ? description.replace(/ Replay: --seed .*$/, "") : description)));
  if (fix) article.append(element("p", {}, element("b", {}, "Fix: "), ...prose(fix)));
  return article;
}

function assumptions({ assumptions: all = [], verdict }) {
  if (all.length === 0) return [];
  const item = ({ message, consequence }) =>
    element("li", { className: consequence ? "assumed" : "" }, ...prose(`${message}.${consequence ? ` ${consequence}.` : ""}`));
  const summary = element("summary", {}, all.length === 1 ? "1 assumption" : `${all.length} assumptions`);
  const open = verdict.toLowerCase() === "holds";
  return [element("details", { open }, summary, element("ul", { className: "prose" }, ...all.map(item)))];
}
