// Opens the playground from a file in headless Chromium, with the network off. `.ci/playground` sets the variables.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";

const require = createRequire(join(process.env.PLAYWRIGHT, "x.js"));
const QUIET = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-sync"];
/** Ends a test that hangs, in milliseconds. It is no limit on speed. */
const PATIENCE = 600_000;

export const url = pathToFileURL(process.env.PAGE).href;
export const launch = () => require("playwright-core").chromium.launch({ executablePath: process.env.CHROMIUM, args: QUIET });

/** Opens the page for the test `t`, which fails if the page reports an error, opens a dialog or uses the network. */
export async function open(t, hash = "", options = {}) {
  const browser = await launch();
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, offline: true, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE);
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  page.on("dialog", (dialog) => (dialog.type() === "confirm" ? dialog.accept() : problems.push(dialog.message()) && dialog.dismiss()));
  context.on("request", (request) => /^(file|blob|data):/.test(request.url()) || problems.push(request.url()));
  t.after(async () => {
    await browser.close();
    assert.deepEqual(problems, []);
  });
  await page.goto(url + hash);
  return page;
}

export function tempDir(t) {
  const dir = mkdtempSync(join(tmpdir(), "rollproof-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

export const native = (args, cwd) => spawnSync(process.env.PROGRAM, args, { cwd, encoding: "utf8", maxBuffer: 1 << 28 });

/** Saves a picture of the whole page. Chromium does not paint frames outside the window, so that is enlarged. */
export async function shot(page, name) {
  const size = page.viewportSize();
  await page.setViewportSize({ ...size, height: await page.evaluate(() => document.documentElement.scrollHeight) });
  // A hidden frame is never painted.
  for (const iframe of await page.$$("iframe:visible")) {
    await (await iframe.contentFrame()).evaluate(() => new Promise(requestAnimationFrame));
  }
  await page.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
  await page.setViewportSize(size);
}

export const overflow = (page) => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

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
  for (const [name, bytes] of Object.entries(require("fflate").unzipSync(readFileSync(await download.path())))) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), bytes);
  }
}
