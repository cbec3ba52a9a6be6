// Splits a `rollproof` command line, which the page runs itself instead of passing it to the lab's shell.
import { split } from "shlex";

/** Matches text up to the next operator outside quotes, or else one character. */
const PIECE = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^|&;<>'"\\])+|./gs;
/** Matches quoted or escaped text, which it captures, or else a comment. */
const COMMENT = /('[^']*'|"(?:\\.|[^"\\])*"|\\.)|(?<=[\s|])#.*/g;

/** The words of each command of a pipe. Throws if the line has another operator, or an open quote. */
export function splitPipe(line) {
  const commands = [""];
  for (const piece of line.replace(COMMENT, "$1").match(PIECE)) {
    if (piece === "|") commands.push("");
    else if (/^[&;<>]$/.test(piece)) refuse(piece);
    else commands[commands.length - 1] += piece;
  }
  if (commands.slice(0, -1).includes("")) refuse("||");
  if (commands.at(-1).trim() === "") throw new Error("no command follows `|`");
  return commands.map((command) => split(command));
}

function refuse(operator) {
  const help = "type one command on a line; `| grep` and other filters work";
  throw new Error(`\`${operator}\` cannot follow a rollproof command here\n  help: ${help}`);
}
