// The playground: the `rollproof` command, compiled to WebAssembly, behind three tabs.
import { Check } from "./check.js";
import { Compare } from "./compare.js";
import { $, arrowKeys, markSelected } from "./dom.js";
import { Labs } from "./labs.js";
import { Runner } from "./runner.js";

const TABS = ["check", "compare", "labs"];

const compare = new Compare(() => check.inputs);
const check = new Check(() => compare.clear());
const labs = new Labs();

/** Shows the tab that the URL names, as in `#labs/3`. */
function route() {
  const [name, lab] = location.hash.slice(1).split("/");
  const shown = TABS.includes(name) ? name : TABS[0];
  for (const tab of TABS) {
    $(tab).hidden = tab !== shown;
    markSelected($(`${tab}-tab`), tab === shown);
  }
  if (shown === "labs") labs.open(lab ? Number(lab) : undefined);
}

for (const tab of TABS) $(`${tab}-tab`).onclick = () => (location.hash = `#${tab}/`);
arrowKeys($("tabs"));
addEventListener("hashchange", route);
route();

const runner = new Runner();
runner.json(["list", "strategies"]).then(({ strategies }) => {
  check.inputs.offer(strategies);
  compare.offer(strategies);
});

/** Runs any command, from the browser's console or a test: `await rollproof(["run", "book-ch18"])`. */
globalThis.rollproof = (args, files = {}) => runner.run(args, new Map(Object.entries(files)));
