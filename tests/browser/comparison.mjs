// Opens the HTML report of a comparison in headless Chromium and checks that it is readable.
//
//   node comparison.mjs REPORT.html VARIANTS SCREENSHOTS/
//
// Needs playwright-core (see .ci/browser) and Debian's chromium. Exits 1 and lists the failed checks.
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { createRequire } from "node:module";

const { chromium } = createRequire(resolve(process.env.PLAYWRIGHT ?? ".", "x.js"))("playwright-core");
const [file, variants, shots] = process.argv.slice(2);
mkdirSync(shots, { recursive: true });

const failed = [];
const check = (claim, holds) => { if (!holds) failed.push(claim); };
const args = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"];
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", headless: true, args });

// The chart labels that overlap another label or leave their chart.
const unreadableLabels = () => [...document.querySelectorAll("svg")].flatMap((svg) => {
  const frame = svg.getBoundingClientRect();
  const labels = [...svg.querySelectorAll("text")].filter((text) => text.textContent.trim());
  const boxes = labels.map((text) => text.getBoundingClientRect());
  // A text's box includes some space above and below its letters.
  const overlap = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top + 2 < b.bottom && b.top + 2 < a.bottom;
  const isOutside = (box) => box.left < frame.left || box.right > frame.right || box.bottom > frame.bottom;
  return labels.filter((_, at) => isOutside(boxes[at]) || boxes.some((other) => overlap(boxes[at], other))).map((text) => text.textContent.trim());
});

for (const width of [1280, 390]) {
  const page = await (await browser.newContext({ viewport: { width, height: 900 }, offline: true })).newPage();
  page.on("console", (message) => failed.push("console: " + message.text()));
  page.on("request", (request) => check("no request for " + request.url(), request.url().startsWith("file:")));
  await page.goto(pathToFileURL(resolve(file)).href);
  check("the report opens with the recommendation", (await page.getAttribute("main > section", "id")) === "recommendation");
  check("the table has a row for each variant", (await page.locator("#ranking tbody tr").count()) === Number(variants));
  check("only one table is open", (await page.locator("table:visible").count()) === 1);
  check("the decision is that of the title", (await page.title()).endsWith(await page.textContent("#recommendation h2")));
  await page.click("#statistics summary");
  check("the statistics open", await page.isVisible("#method"));
  check("the report has its command", (await page.textContent("#reproduce code")).startsWith("rollproof compare "));
  check(`${width} px: the page does not scroll sideways`, await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  const unreadable = await page.evaluate(unreadableLabels);
  check(`${width} px: chart labels are readable (${unreadable.join(" | ")})`, unreadable.length === 0);
  await page.screenshot({ path: `${shots}/${width}.png`, fullPage: true });
}
await browser.close();
failed.forEach((claim) => console.error("FAILED: " + claim));
process.exit(failed.length ? 1 : 0);
