// The Compare tab: `rollproof compare` on the input of the Check tab.
import { join } from "shlex";
import { $, element, styled } from "./dom.js";
import { download, findText } from "./files.js";
import { showReport } from "./frame.js";
import { Runner, describeFailure } from "./runner.js";
import { grouped } from "./strategies.js";

const SUGGESTED = ["eks-managed", "gke-surge"];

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
    const choice = ({ name, about }) => {
      const box = element("input", { type: "checkbox", value: name, checked: SUGGESTED.includes(name) });
      return element("label", { title: about }, box, name);
    };
    const group = ([title, members]) => element("fieldset", {}, element("legend", {}, title), ...members.map(choice));
    $("strategies").append(...grouped(strategies).map(group));
  }

  /** Removes the result, which no longer describes the input. */
  clear() {
    this.#revision += 1;
    this.#runner.cancel();
    for (const id of ["compare-command", "compare-text", "comparison"]) $(id).replaceChildren();
    $("save-comparison").hidden = true;
  }

  async #compare(inputs) {
    this.clear();
    const revision = this.#revision;
    try {
      const names = [...$("strategies").querySelectorAll(":checked")].map(({ value }) => value);
      const strategies = names.length > 0 ? ["--strategies", names.join(",")] : [];
      const args = ["compare", ...inputs.args, ...strategies, "--seeds", $("seeds").value];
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
