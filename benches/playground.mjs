// Times the playground from opening its file in a new browser to the verdict on `shop`. Run `.ci/playground bench`.
// Also times the 50th command of a session in a lab's terminal.
//
// The `clusters` benchmark passes a folder of manifests and a limit in seconds, and gets only the time for those.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { file, idle, launch, url } from "../tests/playground/harness.mjs";

const RUNS = 5;
const FACTS = "rollproof-facts.toml";

async function timeExample() {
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
}

async function timeSession() {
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
}

/** The seconds from opening the files of `folder` to the first verdict, or `null` if that takes longer than `limit`. */
async function timeCluster(folder, limit) {
  const read = (name) => readFileSync(join(folder, name), "utf8");
  const manifests = readdirSync(folder).filter((name) => name !== FACTS);
  const files = [file("cluster.yaml", manifests.map(read).join("")), file(FACTS, read(FACTS))];
  const browser = await launch();
  try {
    const page = await browser.newPage();
    await page.goto(url);
    await page.waitForSelector('#check[data-state="done"]', { timeout: 0 });
    await page.selectOption("#example", "own");
    await page.waitForSelector('#check[data-state="done"] #verdict .message');
    const start = performance.now();
    await page.setInputFiles("#picker", files);
    const hasRun = () => {
      const { state } = document.getElementById("check").dataset;
      return (state === "failed" || (state !== "stale" && document.getElementById("command").textContent)) && state;
    };
    const state = await page.waitForFunction(hasRun, undefined, { polling: 20, timeout: limit * 1000 }).catch((error) => {
      if (error.name !== "TimeoutError") throw error;
    });
    if (!state) return null;
    const seconds = (performance.now() - start) / 1000;
    if (!(await page.textContent("#result")).includes("REFUTED")) throw new Error("the page did not refute the cluster");
    return seconds;
  } finally {
    await browser.close();
  }
}

const [folder, limit] = process.argv.slice(2);
if (folder) {
  console.log(JSON.stringify(await timeCluster(folder, Number(limit))));
} else {
  await timeExample();
  await timeSession();
}
