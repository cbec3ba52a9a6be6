// Keeps each lab's work across reloads.
import { read, write } from "./storage.js";

/** The lab's `files`, its shell `session`, its open `step` and whether it `passed`. `undefined` if it was not started. */
export function load(number) {
  const { files, session, step, passed } = read(`lab.${number}`) ?? {};
  return Array.isArray(files) && files.every(Array.isArray) ? { files: new Map(files), session, step, passed } : undefined;
}

export function save(number, { files, session, step, passed }) {
  write(`lab.${number}`, { files: [...files], session, step, passed });
}
