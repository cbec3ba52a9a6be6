// The files and options of the Check tab, as the arguments of a command.
import { split } from "shlex";
import { $, option } from "./dom.js";
import { Editor } from "./editor.js";
import { moveInto } from "./files.js";

const FACTS_FILE = "rollproof-facts.toml";
/** The most that the editor opens at once, in bytes. An estimate of what a browser can edit and simulate. */
const MAX_BYTES = 16 << 20;
const OWN = { folder: "manifests", files: { "manifests.yaml": "" } };

export class Inputs {
  /** The folder that holds the files, which reports use as their title. */
  folder;

  /** `onChange` is called with whether the user is typing. */
  constructor(onChange) {
    this.onChange = onChange;
    this.editor = new Editor($("check-editor"), () => onChange(true));
    $("example").append(...EXAMPLES.map(({ title }, index) => option(index, title)), option("own", "Your own files"));
    $("example").onchange = () => this.#load(EXAMPLES[$("example").value] ?? OWN);
    $("strategy").onchange = () => onChange(false);
    $("version").oninput = $("options").oninput = () => onChange(true);
    $("open").onclick = () => $("picker").click();
    $("picker").onchange = () => this.#open([...$("picker").files]).finally(() => ($("picker").value = ""));
    $("check").ondragover = (event) => event.preventDefault();
    $("check").ondrop = (event) => {
      if (event.dataTransfer.files.length === 0) return;
      event.preventDefault();
      this.#open([...event.dataTransfer.files]);
    };
  }

  start() {
    this.#load(EXAMPLES[0]);
  }

  /** Fills the list of strategies, which the command knows. */
  offer(strategies) {
    const chosen = $("strategy").value;
    const named = ({ name, about }) => Object.assign(option(name), { title: about });
    $("strategy").replaceChildren(option("", "as in the files"), ...strategies.map(named));
    $("strategy").value = chosen;
  }

  get files() {
    return moveInto(this.folder, this.editor.files);
  }

  get isEmpty() {
    return [...this.editor.files.values()].every((content) => content.trim() === "");
  }

  /** Whether the files are Kubernetes manifests, as opposed to a scenario. */
  get hasManifests() {
    return [...this.editor.files.keys()].some((name) => /\.(ya?ml|json)$/i.test(name));
  }

  /** The arguments that select the files and the version, and the user's own options. Throws if those have an open quote. */
  get args() {
    const args = this.hasManifests ? [this.folder] : [];
    for (const name of this.editor.files.keys()) {
      const path = `${this.folder}/${name}`;
      if (/\.(sh|md)$/i.test(name)) args.push("--runbook", path);
      // The command finds these in the folder. Of any other file, it says whether it can use it.
      else if (!/\.(ya?ml|json)$/i.test(name) && !(name === FACTS_FILE && this.hasManifests)) args.push(path);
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

  #load({ folder, files, to = "", strategy = "" }) {
    this.folder = folder;
    this.editor.open(new Map(Object.entries(files)));
    // The first example is checked before the list of strategies is known.
    if (![...$("strategy").options].some(({ value }) => value === strategy)) $("strategy").append(option(strategy));
    [$("version").value, $("strategy").value, $("options").value] = [to, strategy, ""];
    $("open-error").textContent = "";
    this.onChange(false);
  }

  async #open(picked) {
    if (picked.length === 0) return;
    try {
      if (picked.reduce((sum, file) => sum + file.size, 0) > MAX_BYTES) {
        throw new Error(`they are larger than ${MAX_BYTES >> 20} MiB; use the installed command`);
      }
      const files = new Map(await Promise.all(picked.map(async (file) => [file.name, await readText(file)])));
      if (files.size < picked.length) throw new Error("two have the same name; rename one");
      $("example").value = "own";
      this.#load({ ...OWN, files: Object.fromEntries(files) });
    } catch (error) {
      $("open-error").textContent = `The files were not opened: ${error.message}.`;
    }
  }
}

async function readText(file) {
  const bytes = new Uint8Array(await file.arrayBuffer().catch(() => fail(`${file.name} is a folder; open its files`)));
  // Windows PowerShell writes redirected output as UTF-16.
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return fail(`${file.name} is not text; save it as UTF-8`);
  }
}

function fail(message) {
  throw new Error(message);
}
