// The Compare tab: `rollproof compare` on the input of the Check tab.
import { join } from "shlex";
import { $, element, styled } from "./dom.js";
import { download, findText } from "./files.js";
import { showReport } from "./frame.js";
import { words } from "./options.js";
import { Runner, describeFailure } from "./runner.js";
import { grouped } from "./strategies.js";

const SUGGESTED = ["eks-managed", "gke-surge"];

const checkbox = (value, checked) => element("input", { type: "checkbox", value, checked });
const ticked = (selector) => [...document.querySelectorAll(`${selector} :checked`)].map(({ value }) => value);

/** The arguments for the ticked boxes or, without any, for the strategy of the Check tab. */
function strategyArgs(inputs) {
  const args = ticked("#runbooks").flatMap((name) => inputs.runbookArgs(name));
  const names = ticked("#strategies > :not(#runbooks)");
  if (names.length > 0) args.push("--strategies", names.join(","));
  return args.length > 0 ? args : inputs.strategyArgs;
}

const varyArgs = () => words($("vary").value).flatMap((setting) => ["--vary", setting]);

export class Compare {
  #runner = new Runner($("compare-status"));
  #revision = 0;
  #report;

  /** `inputs` returns the current `Inputs`. */
  constructor(inputs) {
    $("compare-form").onsubmit = (event) => {
      event.preventDefault();
      this.#compare(inputs());
    };
    $("save-comparison").onclick = () => download("comparison.html", this.#report);
  }

  offer(strategies) {
    const choice = ({ name, about }) => element("label", { title: about }, checkbox(name, SUGGESTED.includes(name)), name);
    const group = ([title, members]) => element("fieldset", {}, element("legend", {}, title), ...members.map(choice));
    $("strategies").append(...grouped(strategies).map(group));
  }

  /** Adapts the form to a changed input, and removes the result for the earlier one. */
  describe({ strategy, runbook, runbooks }) {
    const chosen = [runbook, ...ticked("#runbooks")];
    const choices = runbooks.map((name) => element("label", {}, checkbox(name, chosen.includes(name)), name));
    $("runbooks").replaceChildren($("runbooks").firstChild, ...choices);
    $("runbooks").hidden = choices.length === 0;
    $("base-strategy").textContent = `With no box ticked, the strategy is that of the Check tab: ${runbook || strategy || "as in the files"}.`;
    this.#clear();
  }

  #clear() {
    this.#revision += 1;
    this.#runner.cancel();
    for (const id of ["compare-command", "compare-note", "compare-text", "comparison"]) $(id).replaceChildren();
    $("save-comparison").hidden = true;
  }

  async #compare(inputs) {
    this.#clear();
    const revision = this.#revision;
    try {
      const withFixes = $("with-fixes").checked;
      const { args, note } = inputs.commandLine("compare", ["--seeds", "--advise", ...(withFixes ? [] : ["--keep"])]);
      args.push(...strategyArgs(inputs), ...varyArgs(), "--seeds", $("seeds").value);
      if (withFixes) args.push("--advise");
      $("compare-note").textContent = note;
      $("compare-command").textContent = join(["rollproof", ...args]);
      const { output, files } = await this.#runner.run([...args, "--color=always", "--write=html"], inputs.files);
      this.#report = findText(new Map([...files].filter(([path]) => !inputs.fileAt(path))), "report.html");
      if (this.#report) showReport($("comparison"), this.#report, { title: "Comparison" });
      else $("compare-text").replaceChildren(...styled(output));
      $("save-comparison").hidden = !this.#report;
    } catch (error) {
      if (revision === this.#revision) $("compare-text").textContent = describeFailure(error);
    }
  }
}
