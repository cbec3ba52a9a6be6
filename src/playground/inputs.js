// The files and options of the Check tab, as the arguments of a command.
//
// Each entry of the Files menu is a source with a draft of its own, so choosing another loses nothing.
import { split } from "shlex";
import { $, element, option } from "./dom.js";
import { Editor } from "./editor.js";
import { FACTS_FILE, isFileName, moveInto, readFiles } from "./files.js";
import { isInput, pack, unpack } from "./link.js";
import * as storage from "./storage.js";
import { grouped } from "./strategies.js";

const EMPTY = { folder: "manifests", files: [["manifests.yaml", ""]] };
const SOURCES = new Map([
  ["own", { ...EMPTY, title: "Your own files" }],
  ["link", { ...EMPTY, title: "Files from a link" }],
  ...EXAMPLES.map((example) => [example.id, example]),
]);

const isRunbook = (name) => /\.(sh|md)$/i.test(name);
const isManifest = (name) => /\.(ya?ml|json)$/i.test(name);

function draftOf(source) {
  const draft = storage.read(`check.${source}`);
  return isInput(draft) ? draft : undefined;
}

export class Inputs {
  #source;
  #onChange;

  /** `onChange` is called with whether the user is typing. */
  constructor(onChange) {
    this.#onChange = onChange;
    this.editor = new Editor($("check-editor"), () => this.changed(true));
    const entry = (id) => option(id, SOURCES.get(id).title);
    const examples = element("optgroup", { label: "Examples" }, ...EXAMPLES.map(({ id }) => entry(id)));
    $("example").append(entry("own"), entry("link"), examples);
    $("example").onchange = () => this.#load($("example").value);
    $("strategy").append(option("", "as in the files"));
    $("strategy").onchange = () => this.changed(false);
    $("version").oninput = $("options").oninput = () => this.changed(true);
    $("open").onclick = () => $("picker").click();
    $("picker").onchange = () => this.#open([...$("picker").files]).finally(() => ($("picker").value = ""));
    $("new-file").onclick = () => this.#create();
    $("remove-file").onclick = () => this.#remove();
    $("reset").onclick = () => this.#reset();
    $("share").onclick = () => this.#share();
    $("check").ondragover = (event) => event.preventDefault();
    $("check").ondrop = (event) => {
      if (event.dataTransfer.files.length === 0) return;
      event.preventDefault();
      this.#open([...event.dataTransfer.files]);
    };
  }

  /** Shows the source that was open last. */
  start() {
    const last = storage.read("check");
    this.#load(SOURCES.has(last) ? last : EXAMPLES[0].id);
  }

  /** Shows the input that a link carries. */
  follow(fragment) {
    try {
      const input = unpack(fragment);
      if (draftOf("link")?.isEdited && !confirm("Discard your changes to the files of the previous link?")) return;
      storage.write("check.link", input);
      this.#load("link");
    } catch (error) {
      $("open-error").textContent = `The link was not opened: ${error.message}.`;
    }
  }

  /** Fills the list of strategies, which the command knows. */
  offer(strategies) {
    const chosen = $("strategy").value;
    const named = ({ name, about }) => Object.assign(option(name), { title: about });
    const groups = grouped(strategies).map(([label, members]) => element("optgroup", { label }, ...members.map(named)));
    $("strategy").replaceChildren($("strategy").options[0], ...groups);
    this.#choose(chosen);
  }

  /** Stores the draft, and reports the change. */
  changed(isTyping) {
    storage.write(`check.${this.#source}`, { ...this.#input, isEdited: true });
    this.#drawSource();
    this.#onChange(isTyping);
  }

  /** The folder that holds the files, which reports use as their title. */
  get folder() {
    return SOURCES.get(this.#source).folder;
  }

  get files() {
    return moveInto(this.folder, this.editor.files);
  }

  get isEmpty() {
    return [...this.editor.files.values()].every((content) => content.trim() === "");
  }

  /** Whether the files are Kubernetes manifests, as opposed to a scenario. */
  get hasManifests() {
    return [...this.editor.files.keys()].some(isManifest);
  }

  /** The arguments that select the files and the version, and the user's own options. Throws if those have an open quote. */
  get args() {
    const args = this.hasManifests ? [this.folder] : [];
    for (const name of this.editor.files.keys()) {
      const path = `${this.folder}/${name}`;
      if (isRunbook(name)) args.push("--runbook", path);
      // The command finds these in the folder. Of any other file, it says whether it can use it.
      else if (!isManifest(name) && !(name === FACTS_FILE && this.hasManifests)) args.push(path);
    }
    const version = $("version").value.trim();
    return [...args, ...(version ? ["--to", version] : []), ...split($("options").value)];
  }

  get strategyArgs() {
    return $("strategy").value ? ["--strategy", $("strategy").value] : [];
  }

  /** The editor's name of a path in the command's output. */
  fileAt(path) {
    return path.startsWith(`${this.folder}/`) ? path.slice(this.folder.length + 1) : undefined;
  }

  get #input() {
    return { files: [...this.editor.files], to: $("version").value, strategy: $("strategy").value, options: $("options").value };
  }

  #load(source) {
    const { files, to = "", strategy = "", options = "" } = draftOf(source) ?? SOURCES.get(source);
    this.#source = source;
    storage.write("check", source);
    this.editor.open(new Map(files));
    this.#choose(strategy);
    $("version").value = to;
    $("options").value = options;
    this.#drawSource();
    this.#onChange(false);
  }

  #drawSource() {
    $("example").querySelector("[value=link]").hidden = !draftOf("link");
    $("example").value = this.#source;
    $("reset").hidden = !draftOf(this.#source);
    $("reset").textContent = SOURCES.get(this.#source).id ? "Restore the example" : "Remove all";
    $("open-error").textContent = "";
  }

  #choose(strategy) {
    // An input is checked before the list of strategies is known, and a link may name any.
    if (![...$("strategy").options].some(({ value }) => value === strategy)) $("strategy").append(option(strategy));
    $("strategy").value = strategy;
  }

  /** Adds files. One that has the name of another replaces its text, which the user can undo. */
  #add(files) {
    const blanks = [...this.editor.files].filter(([name, content]) => content === "" && !files.has(name));
    files.forEach((content, name) => this.editor.write(name, content));
    this.editor.show(files.keys().next().value);
    if ([...files.values()].some(Boolean)) blanks.forEach(([name]) => this.editor.remove(name));
    this.changed(false);
  }

  async #open(picked) {
    if (picked.length === 0) return;
    try {
      const files = await readFiles(picked);
      // Facts and runbooks describe the files that are shown. Anything else does not belong into an example.
      const isAddition = [...files.keys()].every((name) => name === FACTS_FILE || isRunbook(name));
      if (!isAddition && this.#source !== "own") this.#load("own");
      this.#add(files);
    } catch (error) {
      $("open-error").textContent = `The files were not opened: ${error.message}.`;
    }
  }

  #create() {
    const name = prompt("Name of the new file", FACTS_FILE)?.trim();
    if (!name) return;
    if (!isFileName(name)) $("open-error").textContent = `${name} is not a file name; use one without a folder.`;
    else this.#add(new Map([[name, this.editor.files.get(name) ?? ""]]));
  }

  #remove() {
    const { current, files } = this.editor;
    if (files.get(current) && !confirm(`Remove ${current}?`)) return;
    if (files.size > 1) this.editor.remove(current);
    else this.editor.open(new Map(EMPTY.files));
    this.changed(false);
  }

  #reset() {
    if (!confirm("Discard your files and options here?")) return;
    storage.write(`check.${this.#source}`, undefined);
    this.#load(this.#source === "link" ? "own" : this.#source);
    $("example").focus();
  }

  #share() {
    try {
      $("share-link").value = `${location.href.split("#")[0]}#check/${pack(this.#input)}`;
      $("share-dialog").showModal();
      $("share-link").select();
    } catch (error) {
      $("open-error").textContent = `The input does not fit into a link: ${error.message}.`;
    }
  }
}
