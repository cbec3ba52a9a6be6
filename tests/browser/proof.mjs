// Opens the HTML page of a proof that has a flaw in headless Chromium, on screen and in print.
//
//   node proof.mjs REPORT.html SCREENSHOTS/
//
// Needs playwright-core (see .ci/browser) and Debian's chromium. Exits 1 and lists the failed checks.
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { createRequire } from "node:module";

const { chromium } = createRequire(resolve(process.env.PLAYWRIGHT ?? ".", "x.js"))("playwright-core");
const [file, shots] = process.argv.slice(2);
mkdirSync(shots, { recursive: true });

const failed = [];
const check = (claim, holds) => { if (!holds) failed.push(claim); };
const args = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"];
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", headless: true, args });

for (const [width, colorScheme] of [[1280, "dark"], [390, "light"]]) {
  const page = await (await browser.newContext({ viewport: { width, height: 900 }, colorScheme, offline: true })).newPage();
  page.on("console", (message) => failed.push("console: " + message.text()));
  page.on("pageerror", (error) => failed.push("page error: " + error.message));
  page.on("request", (request) => check("no request for " + request.url(), request.url().startsWith("file:")));
  await page.goto(pathToFileURL(resolve(file)).href);
  const isDark = () => page.evaluate(() => /\d+/.exec(getComputedStyle(document.body).backgroundColor)[0] < 60);
  check("the page follows the system's theme", (await isDark()) === (colorScheme === "dark"));
  check("the page opens with the levels", (await page.getAttribute("main > section", "id")) === "levels");
  const labels = await page.locator("#flaws article").first().locator("dt").allTextContents();
  check("a flaw has a cause, chance, fix and command", ["Cause", "Chance", "Fix", "Replay"].every((label) => labels.includes(label)));
  check("node cards show their zone", /zone-\d/.test(await page.textContent("#masters")));
  const before = await page.textContent("#clock");
  await page.click("#next");
  check("the replay steps to the next event", (await page.textContent("#clock")) !== before);
  check(`${width} px: the page does not scroll sideways`, await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  await page.screenshot({ path: `${shots}/${width}.png`, fullPage: true });
  await page.emulateMedia({ media: "print" });
  check("the printed page is light", !(await isDark()));
  check("the printed page has the inputs, and no player", (await page.isVisible("#inputs")) && !(await page.isVisible("#player")));
}
await browser.close();
failed.forEach((claim) => console.error("FAILED: " + claim));
process.exit(failed.length ? 1 : 0);
