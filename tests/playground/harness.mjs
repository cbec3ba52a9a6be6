// Opens the playground from a file in headless Chromium, with the network off. `.ci/playground` sets the variables.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test as untimedTest } from "node:test";
import { pathToFileURL } from "node:url";

const require = createRequire(join(process.env.PLAYWRIGHT, "x.js"));
const QUIET = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-sync"];
/** Ends a test that hangs, in milliseconds. It is no limit on speed. */
export const PATIENCE = Number(process.env.PATIENCE ?? 600_000);

/** Not every call of Playwright has a timeout, so each test has one too. */
export const test = (name, body) => untimedTest(name, { timeout: PATIENCE }, body);

export const LAPTOP = { width: 1366, height: 768 };
export const DESKTOP = { width: 1920, height: 1080 };
export const PHONE = { width: 390, height: 844 };

export const url = pathToFileURL(process.env.PAGE).href;
export const launch = () => require("playwright-core").chromium.launch({ executablePath: process.env.CHROMIUM, args: QUIET });

/** The pages whose questions are answered with Cancel. */
export const declining = new Set();

/** Opens the page for the test `t`, which fails if the page reports an error, shows an alert or uses the network. */
export async function open(t, hash = "", options = {}) {
  const browser = await launch();
  const context = await browser.newContext({ viewport: LAPTOP, offline: true, ...options });
  context.setDefaultTimeout(PATIENCE);
  const problems = [];
  context.on("weberror", (report) => problems.push(report.error().message));
  context.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  context.on("dialog", (dialog) => {
    if (dialog.type() === "alert") problems.push(dialog.message());
    return declining.has(dialog.page()) ? dialog.dismiss() : dialog.accept(dialog.defaultValue());
  });
  context.on("request", (request) => /^(file|blob|data):/.test(request.url()) || problems.push(request.url()));
  t.after(async () => {
    await browser.close();
    assert.deepEqual(problems, []);
  });
  return openTab(context, hash);
}

/** Opens the page in a tab that shares its storage with the others of `context`. */
export async function openTab(context, hash = "") {
  const page = await context.newPage();
  await page.goto(url + hash);
  return page;
}

export function tempDir(t) {
  const dir = mkdtempSync(join(tmpdir(), "rollproof-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

/** Imports one of the page's modules that does not need the page. */
export function importModule(name) {
  const nodePaths = [join(process.env.PLAYWRIGHT, "node_modules")];
  const options = { entryPoints: [`src/playground/${name}`], nodePaths, bundle: true, format: "esm", write: false };
  const [{ text }] = require("esbuild").buildSync(options).outputFiles;
  return import(`data:text/javascript,${encodeURIComponent(text)}`);
}

export const native = (args, cwd) => spawnSync(process.env.PROGRAM, args, { cwd, encoding: "utf8", maxBuffer: 1 << 28 });

/** Saves a picture of the window. */
export async function shot(page, name) {
  await page.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
}

/** Waits for the latest reports first, because each removes the frame before it once it has loaded. */
async function visibleFrames(page) {
  await page.waitForFunction(() => !document.querySelector("iframe.loading"));
  const iframes = await page.$$("iframe:visible");
  return Promise.all(iframes.map((iframe) => iframe.contentFrame()));
}

/** Saves a picture of the whole page. Chromium does not paint frames outside the window, so that is enlarged. */
export async function longShot(page, name) {
  const size = page.viewportSize();
  await page.setViewportSize({ ...size, height: await page.evaluate(() => document.documentElement.scrollHeight) });
  // A hidden frame is never painted.
  for (const report of await visibleFrames(page)) {
    await report.evaluate(() => new Promise(requestAnimationFrame));
  }
  await shot(page, name);
  await page.setViewportSize(size);
}

/** The page and its visible frames. */
const documents = async (page) => [page, ...(await visibleFrames(page))];

/** Fails if anything is wider than the window, or scrolls sideways. */
export async function assertNothingCutOff(page) {
  const cutOff = () => {
    const scrolls = (it) => it.scrollWidth > it.clientWidth + 1 && /auto|scroll/.test(getComputedStyle(it).overflowX);
    const shown = [...document.body.querySelectorAll("*")].filter((it) => it.checkVisibility());
    const wide = shown.filter((it) => scrolls(it) || (it.getBoundingClientRect().right > innerWidth + 1 && !it.closest(".event")));
    return wide.map((it) => it.id || it.className || it.tagName);
  };
  for (const document of await documents(page)) assert.deepEqual(await document.evaluate(cutOff), []);
}

/** Fails unless all of the element is in the window and in each of its scrolling ancestors, with the page at its top. */
export async function assertInView(locator, message) {
  const share = (element) => new Promise((resolve) => {
    new IntersectionObserver(([entry]) => resolve(scrollY === 0 ? entry.intersectionRatio : 0)).observe(element);
  });
  assert.ok((await locator.evaluate(share)) > 0.99, `${message}: ${locator} is not in view`);
}

/** Fails if axe-core finds a serious or critical violation in the page or its frames. */
export async function assertAccessible(page) {
  for (const document of await documents(page)) {
    await document.evaluate(require("axe-core").source);
    const { violations } = await document.evaluate(() => axe.run({ iframes: false }));
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    assert.deepEqual(serious.flatMap(({ id, nodes }) => nodes.map(({ target }) => `${id}: ${target}`)), []);
  }
}

/** Presses Tab until the element has the focus. Escape lets Tab leave an editor. */
export async function tabTo(page, locator) {
  const MAX_PRESSES = 80;
  for (let presses = 0; presses < MAX_PRESSES; presses += 1) {
    if (await locator.evaluate((element) => element === document.activeElement)) return;
    await page.keyboard.press("Escape");
    await page.keyboard.press("Tab");
  }
  assert.fail(`Tab does not reach ${locator}`);
}

/** Waits for the check to end, and returns the command's output. */
export async function result(page) {
  await page.waitForSelector('#check[data-state="done"]');
  return page.textContent("#result");
}

export const idle = (page) => page.waitForSelector('#labs[aria-busy="false"]');

export async function chooseLab(page, number) {
  await page.selectOption("#lab", String(number));
  await page.getByRole("heading", { name: `Lab ${number}:` }).waitFor();
  await idle(page);
}

/** The `links` and the local `storage` that the page of release 0.3.35 wrote. */
export const SAVED = JSON.parse(readFileSync("tests/playground/saved-0.3.json", "utf8"));

/** Puts values into the local storage, and reloads the page. */
export async function restore(page, storage) {
  const store = (entries) => entries.forEach(([key, value]) => localStorage.setItem(key, JSON.stringify(value)));
  await page.evaluate(store, Object.entries(storage));
  await page.reload();
}

export const file = (name, text) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

/** The report in the element with this id, once the latest has loaded. */
export async function frame(page, id) {
  const loaded = await page.waitForSelector(`#${id} > iframe:only-child:not(.loading)`);
  return loaded.contentFrame();
}

/** Replaces the text of the visible editor, as a paste would. */
export async function paste(page, text) {
  await page.locator(".cm-content:visible").focus();
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.insertText(text);
}

/** Clicks a button that downloads a zip archive, and unpacks that into `dir`. */
export async function unzip(page, button, dir) {
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: button }).click()]);
  execFileSync("unzip", ["-qo", await download.path(), "-d", dir], { env: { ...process.env, LC_ALL: "C.UTF-8" } });
}

/** A zip archive for a file input. `texts` has the text of each path. */
export function zip(name, texts) {
  const entries = Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)]);
  return { name, mimeType: "application/zip", buffer: Buffer.from(require("fflate").zipSync(Object.fromEntries(entries))) };
}

/** Chooses a value in the form of questions for each label of `answers`. */
export async function choose(page, answers) {
  for (const [label, value] of Object.entries(answers)) {
    for (const select of await page.locator("#questions label", { hasText: label }).locator("select").all()) await select.selectOption(value);
  }
}

/** The answers under which a workload with a preStop sleep holds. */
export const TRUE_ANSWERS = { connections: '"keep-alive"', latency: { index: 1 }, on_sigterm: '"drain"' };
