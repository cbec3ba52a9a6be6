// Keeps each lab's files in the browser's storage.
import { $ } from "./dom.js";

const PREFIX = "rollproof.lab.";
/** Stands in for the storage where the browser refuses it. */
const unsaved = new Map();

/** The lab's `files`, its shell `session` and whether it `passed`. `undefined` if it was not started. */
export function load(number) {
  try {
    const { files, session, passed } = JSON.parse(unsaved.get(number) ?? localStorage.getItem(PREFIX + number));
    return { files: new Map(files), session, passed };
  } catch {
    return undefined;
  }
}

export function save(number, { files, session, passed }) {
  const json = JSON.stringify({ files: [...files], session, passed });
  try {
    localStorage.setItem(PREFIX + number, json);
    unsaved.delete(number);
  } catch {
    unsaved.set(number, json);
  }
  $("storage-error").hidden = unsaved.size === 0;
}
