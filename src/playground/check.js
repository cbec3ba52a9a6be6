// The Check tab: `rollproof run` whenever the input changes, and `rollproof advise` on request.
import { join } from "shlex";
import { $, element, styled, unstyled } from "./dom.js";
import { FACTS_FILE, below, download, downloadZip, text } from "./files.js";
import { cards, readReport, verdict } from "./findings.js";
import { PARTS, showReport } from "./frame.js";
import { Inputs } from "./inputs.js";
import { DIFF_FILE, PATCH_FOLDER, commentsOf } from "./patch.js";
import { Questions } from "./questions.js";
import { Runner, describeFailure } from "./runner.js";

/** How long after the last key a check starts, in milliseconds. */
const TYPING_PAUSE = 500;
const REFUTED = 1;
const BAD_INPUT = 2;
const EDITS_FILE = "edits.json";
const FIXED_SCENARIO = "fixed.toml";
const REPORT_FILE = "report.txt";
const FACTS_PATH_FILE = "facts-path.txt";
const REPLAY = { title: "Replay", part: PARTS.replay };

export class Check {
  #runner = new Runner($("check-status"));
  #timer;
  /** Counts the changes of the input, so that the result of an older one is never shown. */
  #revision = 0;
  #report;
  #questions;
  /** The name of the facts file in the editor. It may not exist yet. */
  #factsName;

  /** `onChange` is called with the `Inputs` when they change. */
  constructor(onChange) {
    this.inputs = new Inputs((isTyping) => {
      onChange(this.inputs);
      $("advice").hidden = true;
      this.#schedule(isTyping ? TYPING_PAUSE : 0);
    });
    $("rerun").onclick = () => this.#schedule(0);
    $("apply").onclick = () => this.#attempt(() => this.#advise());
    $("add-facts").onclick = () => this.#attempt(() => this.#addFacts());
    $("save-patch").onclick = () => downloadZip(`${PATCH_FOLDER}.zip`, this.inputs.patch.folder(this.inputs.editor.files));
    $("save-report").onclick = () => download("report.html", this.#report.html);
    this.inputs.start();
  }

  #schedule(delay) {
    this.#revision += 1;
    this.#runner.cancel();
    this.#setState("stale");
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#attempt(() => this.#check()), delay);
  }

  async #attempt(work) {
    const revision = this.#revision;
    try {
      await work();
    } catch (error) {
      if (revision === this.#revision) this.#showText(describeFailure(error), "failed");
    }
  }

  #setState(state) {
    $("check").dataset.state = state;
    $("answer").ariaBusy = String(state === "stale" || state === "preview");
    $("rerun").hidden = state !== "failed";
    $("apply").hidden = $("questions").hidden = $("save-report").hidden = true;
  }

  #showText(message, state) {
    $("command").textContent = $("check-note").textContent = "";
    $("result").textContent = "";
    $("verdict").replaceChildren(element("p", { className: "message" }, message));
    $("findings").replaceChildren();
    $("terminal-report").hidden = $("replay").hidden = true;
    $("check-replay").replaceChildren();
    this.inputs.editor.annotate([]);
    this.#setState(state);
  }

  async #check() {
    const { inputs } = this;
    if (inputs.isEmpty) return this.#showText("Paste manifests into the editor, or drop their files on it.", "done");
    const { args, note } = inputs.commandLine("run", ["--no-out"]);
    args.push(...inputs.strategyArgs);
    $("check-note").textContent = note;
    $("command").textContent = join(["rollproof", ...args]);
    // One failing run already refutes the plan. One that holds says little, so only the whole search may show that.
    args.push("--color=always", "--write=html");
    const preview = await this.#runner.run([...args, "--seed=1"], inputs.files);
    if (preview.code === REFUTED) this.#show(preview, "preview");
    this.#show(await this.#runner.run([...args, `--facts-path=${FACTS_PATH_FILE}`], inputs.files), "done");
  }

  #show(result, state) {
    const { inputs } = this;
    const report = (this.#report = readReport(new Map([...result.files].filter(([path]) => !inputs.fileAt(path)))));
    for (const problem of report?.problems ?? []) {
      Object.assign(problem, this.#place(problem.location));
    }
    const reveal = ({ file, line }) => inputs.editor.reveal(file, line);
    const replay = state === "done" ? (problem) => this.#replay(problem) : undefined;
    $("verdict").replaceChildren(...(report ? verdict(report) : []));
    $("findings").replaceChildren(...(report ? cards(report, { reveal, replay }) : []));
    this.#showOutput(result, !report);
    const messages = messageNotes(result.stderr).map((note) => ({ ...note, ...this.#place(note.location) }));
    inputs.editor.annotate([...(report?.problems ?? []).map(problemNote), ...messages]);
    this.#setState(state);
    if (state !== "done") return;
    $("replay").hidden = $("save-report").hidden = !report;
    // With `--fail-on` or `--baseline`, a refuted plan can exit 0.
    $("apply").hidden = report?.outcome.verdict !== "refuted" && !report?.outcome.findings.some(({ rests_on }) => rests_on);
    this.#factsName = result.files.has(FACTS_PATH_FILE) ? inputs.fileAt(text(result.files.get(FACTS_PATH_FILE))) : undefined;
    if (report && this.#factsName) this.#ask(report.outcome);
    if (report) showReport($("check-replay"), report.html, REPLAY);
    else $("check-replay").replaceChildren();
  }

  #ask(outcome) {
    const enable = () => ($("add-facts").disabled = this.#questions.chosen.length === 0);
    this.#questions = new Questions(outcome, enable);
    $("question-list").replaceChildren(...this.#questions.nodes);
    $("questions").hidden = this.#questions.nodes.length === 0;
    enable();
  }

  async #addFacts() {
    const { inputs } = this;
    const name = this.#factsName;
    const words = ["init", "--answer", inputs.editor.files.get(name) ?? "", JSON.stringify(this.#questions.chosen)];
    this.#setState("preview");
    const result = await this.#runner.run(words, new Map());
    if (result.code !== 0) throw new Error(unstyled(result.stderr));
    inputs.editor.write(name, result.stdout);
    inputs.editor.show(name);
    inputs.changed(false);
  }

  #replay({ index }) {
    showReport($("check-replay"), this.#report.html, { ...REPLAY, hash: `#finding=${index + 1}`, focus: true });
    $("replay").scrollIntoView();
  }

  #showOutput({ stdout, stderr }, isAll) {
    // The page has buttons for the files that the command wrote.
    const notes = stderr.replace(/^written: .*\n/gm, "");
    const linked = (piece) => this.#link(piece);
    const warnings = unstyled(notes).match(/\bwarning(\[\w+\])?: /g)?.length;
    $("result").replaceChildren(...styled(stdout, linked), ...styled(stdout && notes ? `\n${notes}` : notes, linked));
    $("terminal-summary").textContent = `The command's output${warnings ? `, with ${warnings} ${warnings > 1 ? "warnings" : "warning"}` : ""}`;
    Object.assign($("terminal-report"), { hidden: false, open: isAll });
  }

  /** Turns each `FILE:LINE` of the input into a button that shows that line. */
  #link(piece) {
    const { inputs } = this;
    return piece.split(/([^\s(]+:\d+)(?=$|[\s:,.)])/).map((part) => {
      const { file, line } = this.#place(part);
      if (!file) return part;
      return element("button", { type: "button", className: "link", onclick: () => inputs.editor.reveal(file, line) }, part);
    });
  }

  /** The `file` and `line` in the editor of a `FILE:LINE`. The file is `undefined` if the editor does not have it. */
  #place(location) {
    const [, path = "", line = 1] = /^(.*?)(?::(\d+))?(?::\d+)?$/s.exec(location ?? "");
    const file = this.inputs.fileAt(path);
    return { file: this.inputs.editor.has(file) ? file : undefined, line: Number(line) };
  }

  async #advise() {
    const { inputs } = this;
    const { args, note } = inputs.commandLine("advise", ["--apply", "--patch"]);
    const write = inputs.scenario ? ["--apply", FIXED_SCENARIO] : ["--patch", PATCH_FOLDER, "--edits", EDITS_FILE];
    this.#setState("preview");
    const result = await this.#runner.run([...args, ...inputs.strategyArgs, ...write, "--color=always"], inputs.files);
    const written = result.code === BAD_INPUT ? new Map() : result.files;
    const folder = this.#patchFolder(written);
    const { edited, complete } = this.#editedFiles(written);
    inputs.patch.add(folder, new Map([...inputs.editor.files].filter(([name]) => edited.has(name))));
    edited.forEach((content, name) => inputs.editor.write(name, content));
    inputs.changed(false);

    const changed = edited.size > 0 ? [...edited.keys()].sort().join(", ") : "no file";
    const isLeft = !complete && folder.size > 0;
    const isDone = edited.size > 0 && complete && result.code !== REFUTED;
    $("advice-summary").textContent = `The advice changed ${changed}${isLeft ? ", and leaves edits to do by hand" : ""}`;
    $("advice-text").replaceChildren(...styled(result.stdout || result.stderr));
    $("advice-remarks").textContent = commentsOf(folder.get(DIFF_FILE) ?? "").replace(/^# ?/gm, "");
    $("advice-note").textContent = note;
    $("advice-details").open = !isDone;
    $("advice").classList.toggle("done", isDone);
    $("advice").hidden = false;
    $("advice-summary").focus();
  }

  /** The folder of `--patch`. Its report names the files as the user has them, without the page's folder. */
  #patchFolder(written) {
    const { inputs } = this;
    const folder = new Map([...below(PATCH_FOLDER, written)].map(([name, content]) => [name, text(content)]));
    if (!folder.has(REPORT_FILE)) return folder;
    const shorten = (report, path) => report.replaceAll(path, () => inputs.fileAt(path));
    // The report may ask for a facts file that does not exist yet.
    const paths = [...inputs.files.keys(), `${inputs.folder}/${FACTS_FILE}`];
    return folder.set(REPORT_FILE, paths.reduce(shorten, folder.get(REPORT_FILE)));
  }

  #editedFiles(written) {
    const { inputs } = this;
    if (written.has(FIXED_SCENARIO)) {
      const fixed = text(written.get(FIXED_SCENARIO));
      const isSame = fixed === inputs.editor.files.get(inputs.scenario);
      return { edited: new Map(isSame ? [] : [[inputs.scenario, fixed]]), complete: true };
    }
    if (!written.has(EDITS_FILE)) return { edited: new Map(), complete: false };
    const { files: paths, texts, complete } = JSON.parse(text(written.get(EDITS_FILE)));
    return { edited: new Map(paths.map((path, index) => [inputs.fileAt(path), texts[index]])), complete };
  }
}

function problemNote({ file, line, label, problem, fix }) {
  return { file, line, label, message: `${problem}.${fix ? ` Fix: ${fix}` : ""}` };
}

/** The errors and warnings that have the form of a compiler's: `FILE:LINE:COLUMN: error[CODE]: MESSAGE`. */
function messageNotes(stderr) {
  const messages = unstyled(stderr).matchAll(/^(.+?:\d+(?::\d+)?): (error|warning)(?:\[\w+\])?: (.*(?:\n {4}\S.*)*)/gm);
  return [...messages].map(([, location, label, message]) => ({ location, label, message }));
}
