// The Options field serves three commands, and each gets only the flags that it takes.
import { join, split } from "shlex";

/** The flags that only some of the commands take. A test compares the lists with `--help`. */
const OWN_FLAGS = {
  run: ["--baseline", "--update-baseline", "--fail-on", "--seed", "--write", "--out", "--no-out"],
  advise: ["--keep", "--faults", "--time-budget", "--apply", "--patch"],
  compare: [
    ...["--strategies", "--vary", "--confidence", "--fail-on", "--faults", "--kinds", "--invariants", "--mtbf"],
    ...["--advise", "--keep", "--bound", "--shard", "--write", "--out"],
  ],
};
/** Those of them that have no value. */
const SWITCHES = ["--update-baseline", "--no-out", "--advise"];

export const isTaken = (flag, command) =>
  OWN_FLAGS[command].includes(flag) || !Object.values(OWN_FLAGS).flat().includes(flag);

/** Splits `text` as a shell does. Throws if it has an open quote. */
export function words(text) {
  try {
    return split(text);
  } catch (cause) {
    throw new Error(`the options cannot be read: ${cause.message}`, { cause });
  }
}

/**
 * The `args` in `text` for `command`, and a `note` that names the others. `replaced` are the flags that the page
 * decides itself.
 */
export function optionsFor(command, text, replaced = []) {
  const rest = words(text);
  const args = [];
  const unused = [];
  while (rest.length > 0) {
    const word = rest.shift();
    const [flag] = word.split("=");
    if (isTaken(flag, command) && !replaced.includes(flag)) args.push(word);
    else unused.push(word, ...rest.splice(0, word === flag && !SWITCHES.includes(flag) ? 1 : 0));
  }
  return { args, note: unused.length > 0 ? `Left out of rollproof ${command}: ${join(unused)}` : "" };
}
