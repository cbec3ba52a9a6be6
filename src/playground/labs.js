// The Labs tab: the directory of `rollproof lab start`, with an editor and the lab's shell.
import * as course from "./course.js";
import { $, element, option, singleClick, styled, unstyled } from "./dom.js";
import { Editor } from "./editor.js";
import { below, download, downloadZip, findText, moveInto, text } from "./files.js";
import { PARTS, showReport } from "./frame.js";
import { splitPipe } from "./pipe.js";
import * as progress from "./progress.js";
import { Runner, describeFailure } from "./runner.js";
import { watch } from "./storage.js";
import { Task } from "./task.js";
import { Terminal } from "./terminal.js";

/** How long after the last key the cluster is drawn again, in milliseconds. */
const TYPING_PAUSE = 700;
/** The folder through which `shell --step` replies. */
const STEP = "step";
const SESSION = `${STEP}/commands.sh`;
/** Where the shell records the objects that kubectl has changed. It lasts as long as the session. */
const APPLIED = "lab.applied";
/** How the output of `shell --step` ends if the shell could not load the lab's runbook. */
const WITHOUT_RUNBOOK = / does not run to its end, so this cluster started without it\)\n$/;

const folderOf = (id) => `lab-${String(id).padStart(2, "0")}`;
const isOwn = (entry) => entry.files !== undefined;
const isEditable = (name) => /^[^/]+\.(ya?ml|toml|sh)$/.test(name);
/** Whether the lab is about an upgrade that its scenario plans, as opposed to one that the student types. */
const isPlanned = ({ files }) => files.has("plan.toml") && !files.has("runbook.sh");
const definesCluster = (name) => name !== "answers.toml";
const editable = ({ files }) => new Map([...files].filter(([name]) => isEditable(name)));
const filesOf = ({ files }) => JSON.stringify([...files]);
/** The text by which to compare two states of a lab's cluster. */
const stateOf = ({ files, session }) => JSON.stringify([[...files], session]);

export class Labs {
  #runner = new Runner($("lab-status"));
  #editor = new Editor($("lab-editor"), (name) => this.#edited(name), (name) => this.#mayEdit(name));
  #terminal = new Terminal({
    enter: (line) => this.#queue(() => this.#enter(line)),
    complete: (line) => this.#queue(() => this.#complete(line)).then((lines) => lines ?? []),
    interrupt: () => this.#interrupt(),
  });
  /** Grades in the background, to tick the goals. */
  #grader = new Runner();
  /** The files that the ticks are about, as JSON. */
  #graded;
  #task = new Task({
    run: (command) => this.#click(command),
    onStep: (step) => {
      this.#lab.step = step;
      this.#save();
    },
  });
  #builtIn = [];
  #tasks = Promise.resolve();
  /** Counts the interruptions, each of which drops the queued tasks. */
  #epoch = 0;
  #timer;
  /** The open lab's entry in the catalog. */
  #entry;
  /** The lab that was asked for last, which may still be starting. */
  #requested;
  /** The open lab, as `progress.load` returns it. */
  #lab;
  /** What commands wrote into the lab's directory, such as reports. It is not stored. */
  #written = new Map();
  /** The lines of a command that is not complete yet. */
  #unfinished = "";
  /** The quote or the end of a here-document that those lines lack, if the shell has named one. */
  #closing;
  /** The node of the open `ssh` session, or the empty text. */
  #host = "";
  /** The scenario whose timeline is shown. */
  #shownPlan;
  /** Whether the last command failed, and was not saved. */
  #isDropped = false;
  /** The files whose edits have started the cluster again, and which no command has applied since. */
  #loaded = new Set();

  constructor() {
    $("lab").onchange = () => (location.hash = `#labs/${$("lab").value}`);
    Object.assign($("lab-check"), singleClick(() => this.#click("check")));
    Object.assign($("lab-hint"), singleClick(() => this.#click("hint")));
    $("lab-next").onclick = () => {
      location.hash = `#labs/${this.#next.lab}`;
      $("lab-title").focus();
    };
    $("lab-reset").onclick = () => confirm("Discard your work on this lab?") && this.open(this.#id, { reset: true });
    $("lab-open").onclick = () => $("lab-picker").click();
    $("lab-picker").onchange = ({ target }) => {
      const [zip] = target.files;
      target.value = "";
      this.#queue(() => this.#add(zip));
    };
    $("lab-remove").onclick = () => {
      if (!confirm("Remove this lab from the list? Your work comes back if you open it again.")) return;
      course.remove(this.#id);
      location.hash = `#labs/${this.#builtIn[0].lab}`;
    };
    $("export-form").onsubmit = (event) => {
      event.preventDefault();
      this.#export();
    };
    watch(() => this.#sync());
  }

  /** The number of the open lab, or the id of a teacher's. */
  get #id() {
    return this.#entry?.lab;
  }

  get #catalog() {
    return [...this.#builtIn, ...course.stored()];
  }

  /** The entry after the open lab's, if that is of the same kind. */
  get #next() {
    const labs = isOwn(this.#entry) ? course.stored() : this.#builtIn;
    return labs[labs.findIndex(({ lab }) => lab === this.#id) + 1];
  }

  async #add(zip) {
    try {
      const [first] = await course.add(zip, this.#runner);
      $("lab-error").textContent = "";
      this.#requested = undefined;
      this.open(first.lab);
    } catch (error) {
      $("lab-error").textContent = `Cannot open ${zip.name}: ${error.message}`;
    }
  }

  /** Opens a lab, or the one that was open last. */
  open(id = this.#id ?? progress.lastOpened(), { reset = false } = {}) {
    if (this.#lab && id === this.#id && id === this.#requested && !reset) {
      this.#showAddress();
      return;
    }
    this.#requested = id;
    this.#interrupt();
    this.#queue(async () => {
      if (this.#builtIn.length === 0) this.#builtIn = await this.#runner.json(["lab"]);
      const next = this.#catalog.find(({ lab }) => !progress.load(lab)?.passed) ?? this.#catalog[0];
      const entry = this.#catalog.find(({ lab }) => lab === id) ?? next;
      const saved = reset ? undefined : progress.load(entry.lab);
      // Work from an earlier release keeps the task that its questions belong to.
      const start = ["lab", "start", isOwn(entry) ? course.FOLDER : String(entry.lab), "lab", "-o", "json"];
      const started = await this.#runner.run(start, new Map([...course.folderOf(entry), ...moveInto("lab", saved?.files ?? [])]));
      const { exercise, file } = JSON.parse(started.stdout);
      const files = new Map([...below("lab", started.files)].map(([name, content]) => [name, text(content)]));
      this.#entry = entry;
      this.#requested = entry.lab;
      this.#isDropped = false;
      this.#loaded.clear();
      this.#lab = { files, passed: false };
      this.#written = new Map();
      if (reset) this.#save();
      // Another tab may have saved while the lab started.
      Object.assign(this.#lab, progress.load(entry.lab));
      progress.setLastOpened(entry.lab);
      this.#showAddress();
      $("labs").classList.toggle("planned", isPlanned(this.#lab));
      $("cluster").replaceChildren();
      this.#shownPlan = undefined;
      this.#graded = undefined;
      this.#list();
      this.#task.show(exercise, this.#lab.step);
      const first = file.slice("lab/".length);
      this.#editor.open(new Map([[first, this.#lab.files.get(first)], ...editable(this.#lab)]));
      this.#terminal.clear();
      this.#terminal.print("Nothing that you type is executed. Try `kubectl get nodes`, or `help`.");
      await this.#step("");
    });
  }

  #showAddress() {
    if (!$("labs").hidden) history.replaceState(null, "", `#labs/${this.#id}`);
  }

  /** Takes over what another tab has saved, so that the next save builds on it. */
  #sync() {
    if (!this.#lab) return;
    const before = stateOf(this.#lab);
    Object.assign(this.#lab, progress.load(this.#id));
    this.#list();
    if (stateOf(this.#lab) === before) return;
    editable(this.#lab).forEach((content, name) => this.#editor.write(name, content));
    this.#redrawSoon();
  }

  #list() {
    const catalog = this.#catalog;
    const passed = catalog.filter(({ lab }) => progress.load(lab)?.passed);
    const entry = (it) => option(it.lab, `${isOwn(it) ? "" : `${it.lab}. `}${it.title}${passed.includes(it) ? " ✓" : ""}`);
    $("lab").replaceChildren(...catalog.map(entry));
    $("lab").value = this.#requested;
    $("passed").textContent = `${passed.length} of ${catalog.length} passed`;
    const next = this.#next;
    $("lab-passed").hidden = !this.#lab.passed;
    $("lab-next").hidden = !next;
    $("lab-next").textContent = isOwn(this.#entry) ? "Next lab" : `Next: lab ${next?.lab}`;
    $("lab-remove").hidden = !isOwn(this.#entry);
  }

  /** `files` in `folder`, and beside it the teacher's folder that grades them. */
  #withCourse(folder, files) {
    return new Map([...course.folderOf(this.#entry), ...moveInto(folder, files)]);
  }

  /** Ticks the goals, and takes "Passed" away from files that no longer pass. */
  async #tick() {
    const files = filesOf(this.#lab);
    if (files === this.#graded) return;
    this.#graded = files;
    $("goals").ariaBusy = "true";
    const grading = this.#grader.run(["lab", "check", "lab", "-o", "json"], this.#withCourse("lab", this.#lab.files));
    const result = await grading.catch(() => undefined);
    if (files !== this.#graded) return;
    // Invalid files meet no goal, and Check says why.
    this.#task.tick(result?.stdout ? (JSON.parse(result.stdout).goals ?? []) : []);
    if (this.#lab.passed && result && result.code !== 0 && files === filesOf(this.#lab)) {
      this.#lab.passed = false;
      this.#save();
    }
    $("goals").ariaBusy = "false";
  }

  /** Runs `task` after the earlier ones, so that typing ahead works. */
  #queue(task) {
    const epoch = this.#epoch;
    const attempt = async () => {
      if (epoch !== this.#epoch) return undefined;
      $("labs").ariaBusy = "true";
      try {
        return await task();
      } catch (error) {
        // As in a real terminal, cancelling a command also drops those typed after it.
        if (epoch === this.#epoch) this.#epoch += 1;
        return this.#terminal.print(describeFailure(error));
      } finally {
        if (this.#lab) this.#tick();
        $("labs").ariaBusy = "false";
      }
    };
    return (this.#tasks = this.#tasks.then(attempt));
  }

  #interrupt() {
    clearTimeout(this.#timer);
    this.#epoch += 1;
    this.#newCommand();
    this.#runner.cancel();
  }

  /** Drops the lines of an incomplete command. */
  #newCommand() {
    this.#unfinished = "";
    this.#terminal.prompt = `${this.#host}$ `;
  }

  /** Runs the command of a button, which never continues a typed one. */
  #click(command) {
    this.#queue(() => {
      if (this.#unfinished) this.#terminal.print("The incomplete command was discarded.");
      this.#newCommand();
    });
    this.#terminal.run(command);
  }

  #save() {
    progress.save(this.#id, this.#lab);
    this.#list();
  }

  #setApplied(content) {
    if (content === this.#lab.files.get(APPLIED)) return;
    if (content === undefined) this.#lab.files.delete(APPLIED);
    else this.#lab.files.set(APPLIED, content);
    this.#lab.passed = false;
  }

  #mayEdit(name) {
    if (!definesCluster(name) || !this.#lab.files.has(APPLIED)) return true;
    return confirm(`Editing ${name} starts the cluster again. Discard your kubectl changes?`);
  }

  #edited(name) {
    this.#lab.files.set(name, this.#editor.files.get(name));
    this.#lab.passed = false;
    if (definesCluster(name)) this.#loaded.add(name);
    const restarts = this.#lab.session !== undefined && definesCluster(name);
    if (restarts) {
      this.#lab.session = undefined;
      const loss = this.#lab.files.has(APPLIED) ? ", without your kubectl changes" : "";
      this.#setApplied(undefined);
      this.#terminal.print(`${name} changed, so the cluster starts again${loss}.`);
    }
    this.#save();
    this.#redrawSoon();
  }

  #redrawSoon() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#queue(() => this.#step("", { isQuiet: true })), TYPING_PAUSE);
  }

  /** Runs `rollproof ARGS` in the lab's directory. Keeps its changes if it `isCurrent`: the lab did not change meanwhile. */
  async #run(args, stdin) {
    const lab = this.#lab;
    const cwd = folderOf(this.#id);
    const before = stateOf(lab);
    const files = this.#withCourse(cwd, new Map([...this.#written, ...lab.files]));
    if (lab.session !== undefined) files.set(SESSION, lab.session);
    const result = await this.#runner.run(["--color=always", ...args], files, { cwd, stdin });
    result.isCurrent = stateOf(lab) === before;
    result.reports = [];
    for (const [name, bytes] of below(cwd, result.files)) {
      if (name === APPLIED) continue;
      if (!lab.files.has(name) && name !== ".hints") {
        if (name.endsWith(".html") && text(bytes) !== text(this.#written.get(name) ?? "")) result.reports.push(name);
        this.#written.set(name, bytes);
      } else if (result.isCurrent && text(bytes) !== lab.files.get(name)) {
        lab.files.set(name, text(bytes));
        if (isEditable(name)) this.#editor.write(name, text(bytes));
      }
    }
    if (!result.isCurrent) return result;
    const applied = result.files.get(`${cwd}/${APPLIED}`);
    this.#setApplied(applied && text(applied));
    // A runbook is the only record of its lab's commands.
    if (result.files.has(SESSION) && !lab.files.has("runbook.sh")) lab.session = text(result.files.get(SESSION));
    if (stateOf(lab) !== before) this.#save();
    return result;
  }

  #print({ output, reports }) {
    this.#terminal.print(output);
    for (const name of reports) {
      const onclick = () => download(name.split("/").pop(), this.#written.get(name));
      this.#terminal.append(element("button", { type: "button", className: "link", onclick }, `Download ${name}`));
    }
  }

  async #enter(line) {
    this.#terminal.echo(line);
    const command = this.#unfinished + line;
    if (this.#unfinished && this.#closing && !line.includes(this.#closing)) return this.#continue(command, this.#closing);
    const [name, file] = command.trim().split(/\s+/);
    this.#unfinished = "";
    if (command.trim() === "clear") this.#terminal.clear();
    else if (command.trim() === "reload") await this.#reload();
    else if (/^(rollproof +lab +)?(check|hint)$/.test(command.trim())) await this.#ask(command.trim().split(" ").pop());
    else if (/^(vim?|nano|less)$/.test(name) && this.#editor.has(file)) this.#editor.reveal(file, 1);
    else if (name === "rollproof") await this.#rollproof(command);
    else if (name) await this.#simulate(command);
  }

  async #simulate(command) {
    const words = command.split(/[\s=/]+/);
    const applied = [...this.#loaded].filter((name) => words.includes("apply") && words.includes(name));
    await this.#step(command);
    for (const name of applied) {
      this.#loaded.delete(name);
      this.#terminal.print(`(the cluster has had your edit of ${name} since it started again)`);
    }
  }

  /** Puts what a command wrote to the lab's files into the editor. */
  #overwrite(written) {
    for (const [name, content] of Object.entries(written)) {
      if (!this.#mayEdit(name)) continue;
      this.#editor.write(name, content);
      this.#edited(name);
    }
  }

  async #reload() {
    if (this.#lab.files.has(APPLIED) && !confirm("Discard your kubectl changes?")) return;
    this.#setApplied(undefined);
    this.#lab.session = undefined;
    this.#save();
    this.#terminal.print("The cluster starts again from your files.");
    await this.#step("");
  }

  async #rollproof(command) {
    if (command.endsWith("\\")) return this.#continue(command);
    this.#newCommand();
    let args;
    let stages;
    try {
      [[, ...args], ...stages] = splitPipe(command.replaceAll("\\\n", ""));
    } catch (error) {
      return this.#terminal.print(`error: ${error.message}`);
    }
    if (args[0] === "shell") this.#terminal.print("This terminal is already the lab's shell, and saves as you type.");
    else if (args[0] === "lab" && args[1] === "watch") this.#terminal.print("Here, type `check` after you edit a file.");
    else if (args[0] === "lab" && args[1] === "start" && /^\d+$/.test(args[2])) location.hash = `#labs/${args[2]}`;
    else if (stages.length > 0) this.#print(await this.#filter(await this.#run(args), stages));
    else this.#print(await this.#run(args));
  }

  /** Pipes the standard output of a result through the shell's filters. */
  async #filter({ code, stdout, stderr, reports }, stages) {
    if (code !== 0 && !stdout) return { output: stderr, reports };
    const { result } = await this.#shell({ filter: { text: unstyled(stdout), stages } });
    return { output: stderr + result.output, reports };
  }

  #continue(command, closing) {
    this.#closing = closing;
    this.#unfinished = `${command}\n`;
    this.#terminal.prompt = "> ";
  }

  /** Runs `lab check` or `lab hint`. */
  async #ask(action) {
    const { code, output, isCurrent } = await this.#run(["lab", action, ...(isOwn(this.#entry) ? ["--lab", `../${course.FOLDER}`] : [])]);
    // The page has a button for the next lab, and `hint` is the shorter form here.
    this.#terminal.print(output.replace(/\n +rollproof lab start .*/, "").replace("run: rollproof lab hint", "run: hint"));
    if (action === "check" && isCurrent) {
      this.#lab.passed = code === 0;
      this.#save();
    }
  }

  async #shell(request) {
    const result = await this.#run(["shell", "--quiet", "--step", `../${STEP}`], JSON.stringify(request));
    const reply = result.files.get(`${STEP}/reply.json`);
    return { result, reply: reply && JSON.parse(text(reply)) };
  }

  async #step(command, { isQuiet = false } = {}) {
    const { result, reply } = await this.#shell({ command: { text: command, follows_dropped: this.#isDropped } });
    // Nothing of the command was kept, so it runs again on the new files.
    if (!result.isCurrent) return this.#step(command, { isQuiet });
    if (reply?.is_incomplete) return this.#continue(command, reply.closing);
    if (WITHOUT_RUNBOOK.test(result.stdout)) return this.#refuse(result, { isQuiet });
    if (!isQuiet) this.#print(result);
    this.#isDropped = reply?.is_dropped ?? false;
    this.#overwrite(reply?.written ?? {});
    this.#setHost(reply?.host ?? "");
    if (!reply) this.#showError(result);
    else if (isPlanned(this.#lab)) await this.#showPlan();
    else if (reply.replay) {
      showReport($("cluster"), reply.replay, { title: "The cluster", part: PARTS.cluster, hash: `#t=${reply.at_s}` });
    }
  }

  #setHost(host) {
    this.#host = host;
    // The cluster is also drawn again between the lines of a command.
    if (!this.#unfinished) this.#newCommand();
  }

  /** Shows where the runbook stops. A command that would have been saved is refused; one such as `help` is answered. */
  async #refuse(result, { isQuiet }) {
    // Unlike a step, the ordinary shell says why it cannot load the runbook.
    const { stderr } = await this.#run(["shell", "--quiet"]);
    this.#setHost("");
    this.#showError({ output: stderr });
    if (isQuiet) return;
    if (!result.files.has(SESSION)) this.#print(result);
    else this.#terminal.print("The command was refused, because runbook.sh does not run to its end.\nCorrect this in the editor first:");
    this.#terminal.print(stderr);
  }

  /** Shows the timeline of the planned upgrade. It keeps its position until the plan changes. */
  async #showPlan() {
    const plan = this.#lab.files.get("plan.toml");
    if (plan === this.#shownPlan) return;
    const result = await this.#runner.run(["run", "plan.toml", "--seed=1", "--write=html"], this.#lab.files);
    const report = findText(result.files, "report.html");
    this.#shownPlan = plan;
    if (report) showReport($("cluster"), report, { title: "Replay of the upgrade", part: PARTS.timeline });
    else this.#showError(result);
  }

  #showError({ output }) {
    this.#shownPlan = undefined;
    $("cluster").replaceChildren(element("pre", { className: "output screen", tabIndex: 0 }, ...styled(output)));
  }

  async #complete(line) {
    return (await this.#shell({ complete: line })).reply?.completions;
  }

  /** Writes the labs that were worked on into a folder with the student's name, as `lab status` expects. */
  #export() {
    const name = $("student").value.normalize().replace(/[^\p{L}\p{M}\p{N}_-]+/gu, "-").replace(/^-+|-+$/g, "");
    const own = ({ lab }) => [...moveInto(`${name}/${folderOf(lab)}`, progress.load(lab)?.files ?? [])];
    const files = new Map(this.#catalog.flatMap(own));
    if (files.size > 0) downloadZip(`${name}.zip`, files);
    else this.#terminal.print("There is nothing to export yet.");
  }
}
