// Sets of files, as maps from paths to text or bytes.
import { unzipSync, zipSync } from "fflate";
import { element } from "./dom.js";

export const FACTS_FILE = "rollproof-facts.toml";
/** The most that the editor opens at once, in bytes. An estimate of what a browser can edit and simulate. */
const MAX_BYTES = 16 << 20;
const TOO_LARGE = `the files are larger than ${MAX_BYTES >> 20} MiB; use the installed command`;
/** Regular files with mode 644. `unzip` reads the names of entries from MS-DOS, the default, in its code page. */
const AS_UNIX_FILES = { os: 3, attrs: 0o100644 << 16 };

/** Whether `name` stays inside its folder. File systems allow 255 characters. */
export const isFileName = (name) => /^(?!\.\.?$)[^/\p{Cc}]{1,255}$/u.test(name);

export const canBeRunbook = (name) => /\.(sh|bash|md|markdown)$/i.test(name);

export const text = (content) => (typeof content === "string" ? content : new TextDecoder().decode(content));
/** `content` as the editor holds it: with line feeds only, and without a byte order mark. */
export const normalized = (content) => content.replace(/^\uFEFF/, "").replace(/\r\n?/g, "\n");
const bytes = (content) => (typeof content === "string" ? new TextEncoder().encode(content) : content);

export const moveInto = (folder, files) => new Map([...files].map(([path, content]) => [`${folder}/${path}`, content]));

/** The files below `folder`, by their paths from there. */
export function below(folder, files) {
  const inside = [...files].filter(([path]) => path.startsWith(`${folder}/`));
  return new Map(inside.map(([path, content]) => [path.slice(folder.length + 1), content]));
}

/** The text of the file that is called `name`, in any folder. */
export function findText(files, name) {
  const found = [...files].find(([path]) => path.endsWith(`/${name}`));
  return found && text(found[1]);
}

/** `name` with the first number that makes it differ from all in `taken`, as in `web-2.yaml`. */
export function numbered(name, taken) {
  for (let number = 2; ; number += 1) {
    const candidate = name.replace(/(\.[^.]*)?$/, `-${number}$1`);
    if (!taken.has(candidate)) return candidate;
  }
}

export function download(name, content) {
  const href = URL.createObjectURL(new Blob([content]));
  element("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href));
}

export function downloadZip(name, files) {
  const entries = Object.fromEntries([...files].map(([path, content]) => [path, bytes(content)]));
  download(name, zipSync(entries, AS_UNIX_FILES));
}

/** The texts of those files in a zip archive whose paths `isWanted` accepts. Throws if they cannot be read. */
export async function readZip(file, isWanted) {
  const pathOf = (name) => name.replaceAll("\\", "/");
  let size = 0;
  const filter = ({ name, originalSize }) => isWanted(pathOf(name)) && (size += originalSize) <= MAX_BYTES;
  let entries;
  try {
    entries = Object.entries(unzipSync(new Uint8Array(await file.arrayBuffer()), { filter }));
  } catch {
    fail("it is not a zip archive");
  }
  if (size > MAX_BYTES) fail(TOO_LARGE);
  return new Map(entries.map(([name, content]) => [pathOf(name), decode(name, content)]));
}

/** Reads the files that the user picked or dropped, as text with their own line ends. Throws if that fails for any. */
export async function readFiles(picked) {
  if (picked.reduce((sum, file) => sum + file.size, 0) > MAX_BYTES) fail(TOO_LARGE);
  const files = new Map(await Promise.all(picked.map(async (file) => [file.name, await readText(file)])));
  if (files.size < picked.length) fail("two have the same name; rename one");
  if (![...files.keys()].every(isFileName)) fail("a name has a control character; rename that file");
  return files;
}

async function readText(file) {
  const content = await file.arrayBuffer().catch(() => fail(`${file.name} is a folder; open its files`));
  return decode(file.name, new Uint8Array(content));
}

function decode(name, content) {
  // Windows PowerShell writes redirected output as UTF-16.
  const encoding = content[0] === 0xff && content[1] === 0xfe ? "utf-16le" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(content);
  } catch {
    return fail(`${name} is not text; save it as UTF-8`);
  }
}

function fail(message) {
  throw new Error(message);
}
