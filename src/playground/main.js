// The playground: the `rollproof` command, compiled to WebAssembly, behind three tabs.
import { Check } from "./check.js";
import { Compare } from "./compare.js";
import { $, arrowKeys, embedded, markSelected } from "./dom.js";
import { Labs } from "./labs.js";
import { Runner } from "./runner.js";

const TABS = ["check", "compare", "labs"];

const compare = new Compare(() => check.inputs);
const check = new Check((inputs) => compare.describe(inputs));
const labs = new Labs();

/** Shows the tab that the URL names, as in `#labs/3`. After `#check/` may follow a packed input. */
function route() {
  const [name, rest] = location.hash.slice(1).split("/");
  const shown = TABS.includes(name) ? name : TABS[0];
  for (const tab of TABS) {
    $(tab).hidden = tab !== shown;
    markSelected($(`${tab}-tab`), tab === shown);
  }
  if (shown === "labs") labs.open(Number(rest) || rest || undefined);
  if (name === "check" && rest) {
    // A reload must not replace the user's later edits.
    history.replaceState(null, "", "#check/");
    check.inputs.follow(rest);
  }
}

for (const tab of TABS) $(`${tab}-tab`).onclick = () => (location.hash = `#${tab}/`);
arrowKeys($("tabs"));
addEventListener("hashchange", route);
route();

$("licences").ontoggle = async () => {
  $("licences").lastChild.textContent = await embedded("licence-texts", "text/plain").text();
};

const runner = new Runner();
runner.json(["list", "strategies"]).then(({ strategies }) => {
  check.inputs.offer(strategies);
  compare.offer(strategies);
});

/** Runs any command, from the browser's console or a test: `await rollproof(["run", "book-ch18"])`. */
globalThis.rollproof = (args, files = {}) => runner.run(args, new Map(Object.entries(files)));
