// Sets of files, as maps from paths to text or bytes.
import { zipSync } from "fflate";
import { element } from "./dom.js";

export const text = (content) => (typeof content === "string" ? content : new TextDecoder().decode(content));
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

export function download(name, content) {
  const href = URL.createObjectURL(new Blob([content]));
  element("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href));
}

export function downloadZip(name, files) {
  download(name, zipSync(Object.fromEntries([...files].map(([path, content]) => [path, bytes(content)]))));
}
