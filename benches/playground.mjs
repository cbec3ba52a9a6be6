// Times the playground from opening its file in a new browser to the verdict on `shop`. Run `.ci/playground bench`.
// Also times the 50th command of a session in a lab's terminal.
import { readFileSync } from "node:fs";
import { idle, launch, url } from "../tests/playground/harness.mjs";

const RUNS = 5;
const times = { "first verdict": [], "whole search": [] };
for (let run = 0; run < RUNS; run += 1) {
  const browser = await launch();
  const page = await browser.newPage();
  await page.goto(url, { waitUntil: "commit" });
  const since = async (states) => {
    const reached = (states) => states.includes(document.getElementById("check")?.dataset.state) && performance.now();
    return (await page.waitForFunction(reached, states, { polling: 20, timeout: 0 })).jsonValue();
  };
  times["first verdict"].push(await since(["preview", "done"]));
  times["whole search"].push(await since(["done"]));
  await browser.close();
}
for (const [name, all] of Object.entries(times)) {
  const seconds = all.sort((a, b) => a - b).map((time) => (time / 1000).toFixed(2));
  console.log(`${name}: median ${seconds[RUNS >> 1]} s, from ${seconds[0]} to ${seconds.at(-1)} s`);
}

const commands = readFileSync(new URL("session.txt", import.meta.url), "utf8").trim().split("\n");
const browser = await launch();
const page = await browser.newPage();
await page.goto(`${url}#labs/13`);
await idle(page);
let elapsed;
for (const command of commands) {
  await page.fill("#line", command);
  const start = performance.now();
  await page.keyboard.press("Enter");
  await page.waitForFunction(() => document.getElementById("labs").ariaBusy === "false", undefined, { polling: 10 });
  elapsed = performance.now() - start;
}
const failed = /^error: .*/m.exec((await page.locator("#log > div").allTextContents()).join("\n"));
await browser.close();
if (failed) throw new Error(failed[0]);
console.log(`command ${commands.length} of a session: ${(elapsed / 1000).toFixed(2)} s`);
