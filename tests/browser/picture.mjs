// Takes the manual's picture of a replay, at a moment when requests are lost. `.ci/pictures` runs this.
//
//   node picture.mjs REPORT.html OUT.png
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

const { chromium } = createRequire(resolve(process.env.PLAYWRIGHT, "x.js"))("playwright-core");
const [file, path] = process.argv.slice(2);
const args = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-sync"];
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args });
try {
  const page = await browser.newPage({ viewport: { width: 1280, height: 1200 }, offline: true });
  await page.goto(pathToFileURL(resolve(file)).href);
  await page.click("#harm");
  assert.ok(await page.isVisible("#traffic .losing"), "no request is lost at this moment");
  await page.mouse.move(0, 0);
  await page.addStyleTag({ content: "body { max-width: none; } #replay { padding: 12px 16px; } #replay > h2, .keys { display: none; }" });
  await page.locator("#replay").screenshot({ path });
} finally {
  await browser.close();
}
