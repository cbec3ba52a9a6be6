import assert from "node:assert/strict";
import { cpSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { frame, native, open, overflow, paste, shot, tempDir, unzip } from "./harness.mjs";

const WEB = readFileSync("scenarios/shop/web.yaml", "utf8");
const SHOP = ["shop", "--to", "1.36", "--strategy", "eks-managed"];

async function result(page) {
  await page.waitForSelector('#check[data-state="done"]');
  return page.textContent("#result");
}

async function judge(page, text) {
  await page.selectOption("#example", "own");
  await paste(page, text);
  return result(page);
}

const file = (name, text) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

test("the page is smaller than 8 MB, and names no path of the machine that built it", () => {
  assert.ok(statSync(process.env.PAGE).size < 8e6);
  assert.ok(!readFileSync(process.env.PAGE, "utf8").includes(process.cwd()));
});

test("shop is refuted as by the command, and holds with the advice", async (t) => {
  const [page, dir] = [await open(t), tempDir(t)];
  cpSync("scenarios/shop", join(dir, "shop"), { recursive: true });
  assert.ok((await result(page)).startsWith(native(["run", ...SHOP], dir).stdout));
  await page.getByRole("button", { name: "shop/search.yaml:2" }).click();
  assert.match(await page.textContent(".line-note"), /^blocks .*PodDisruptionBudget/);
  await (await frame(page, "check-replay")).waitForSelector("#pools .card");
  await shot(page, "check");

  await page.getByRole("button", { name: "Apply the advice" }).click();
  await page.waitForSelector("#advice:visible");
  assert.match(await result(page), /^✓ HOLDS/);
  assert.equal(await page.locator(".line-note").count(), 0);
  await page.getByRole("tab", { name: "cart.yaml" }).click();
  await frame(page, "check-replay");
  await shot(page, "advised");

  const downloaded = tempDir(t);
  await unzip(page, "Download the patch", downloaded);
  native(["advise", ...SHOP, "--patch", "fixes"], dir);
  const contents = (root) => readdirSync(join(root, "fixes")).map((name) => [name, readFileSync(join(root, "fixes", name), "utf8")]);
  assert.deepEqual(contents(downloaded), contents(dir));
});

test("the advice for a scenario is written into its file", async (t) => {
  const page = await open(t);
  await page.setInputFiles("#picker", [file("plan.toml", readFileSync("scenarios/no-prestop.toml"))]);
  await page.getByRole("tab", { name: "plan.toml" }).waitFor();
  assert.match(await result(page), /^✗ REFUTED/);
  await page.getByRole("button", { name: "Apply the advice" }).click();
  await page.waitForSelector("#advice:visible");
  assert.match(await result(page), /^✓ HOLDS/);
});

test("an edit fades the old verdict at once, and then changes it", async (t) => {
  const page = await open(t);
  const fixed = readFileSync("scenarios/shop-fixed/web.yaml", "utf8");
  assert.match(await judge(page, fixed), /^✓ HOLDS/);
  await paste(page, WEB);
  assert.notEqual(await page.getAttribute("#check", "data-state"), "done");
  assert.match(await result(page), /^✗ REFUTED/);
});

test("bad input shows the command's errors at their lines", async (t) => {
  const page = await open(t);
  assert.match(await judge(page, "apiVersion: apps/v1\nkind: Deployment\nmetadata: [\n"), /manifests.yaml:3:11: error\[E0103\]/);
  assert.match(await page.textContent(".line-note"), /^error invalid YAML/);
  assert.equal(await page.locator("#check-replay iframe").count(), 0);
  await paste(page, WEB);
  await page.fill("#version", "newest");
  assert.match(await result(page), /error.*newest/s);
  await page.setInputFiles("#picker", [file("web.yaml", WEB), file("notes.txt", "Upgrade on Friday.")]);
  await page.getByRole("tab", { name: "notes.txt" }).waitFor();
  assert.match(await result(page), /notes.txt/);
  await page.setInputFiles("#picker", [file("chart.tgz", [0x1f, 0x8b, 0xff])]);
  await page.getByText("chart.tgz is not text").waitFor();
});

test("dropped files replace the example", async (t) => {
  const page = await open(t);
  const dataTransfer = await page.evaluateHandle((text) => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([text], "mine.yaml"));
    return transfer;
  }, WEB);
  await page.dispatchEvent("#check .cm-content", "drop", { dataTransfer });
  await page.getByRole("tab", { name: "mine.yaml" }).waitFor();
  assert.match(await result(page), /manifests\/mine.yaml:2/);
});

test("hostile names stay text", async (t) => {
  const page = await open(t);
  const name = "</script><img src=x onerror=alert(1)>";
  const hostile = WEB.replaceAll(/(name|namespace): (web|shop)$/gm, (_, key) => `${key}: ${JSON.stringify(name)}`);
  await page.setInputFiles("#picker", [file("<img src=x onerror=alert(2)>.yaml", hostile)]);
  await page.getByRole("tab", { name: "<img src=x" }).waitFor();
  assert.match((await result(page)).replace(/\s+/g, " "), /<img src=x onerror=alert\(1\)>/);
  assert.equal(await page.locator("img[src=x]").count(), 0);
  await (await frame(page, "check-replay")).waitForSelector("#pools .card");
  assert.equal(await (await frame(page, "check-replay")).locator("img").count(), 0);
});

test("two strategies are compared, and a long comparison can be cancelled", async (t) => {
  const page = await open(t);
  await judge(page, WEB);
  await page.getByRole("tab", { name: "Compare" }).click();
  await page.getByRole("checkbox", { name: "gke-surge" }).waitFor();
  await page.fill("#seeds", "100000");
  await page.getByRole("button", { name: "Compare" }).click();
  await page.waitForSelector("#compare-status progress[value]");
  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByText("Cancelled.").waitFor();

  await page.fill("#seeds", "20");
  await page.getByRole("button", { name: "Compare" }).click();
  const report = await (await frame(page, "comparison")).textContent("main");
  assert.ok(report.includes("eks-managed") && report.includes("gke-surge"));
  await shot(page, "compare");
  await page.getByRole("tab", { name: "Check" }).click();
  await page.fill("#version", "1.34");
  assert.equal(await page.locator("#comparison iframe").count(), 0);
});

test("the page works by keyboard on a narrow, dark screen", async (t) => {
  const page = await open(t, "", { viewport: { width: 375, height: 700 }, colorScheme: "dark" });
  await result(page);
  await frame(page, "check-replay");
  assert.equal(await overflow(page), 0);
  await shot(page, "check-narrow");
  const focused = () => page.evaluate(() => document.activeElement.id);
  for (let presses = 0; presses < 30 && (await focused()) !== "apply"; presses += 1) {
    await page.keyboard.press("Escape");
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
  await page.waitForSelector("#advice:visible");
  assert.match(await result(page), /^✓ HOLDS/);
  await page.focus("#check-tab");
  await page.keyboard.press("ArrowLeft");
  await frame(page, "cluster");
  assert.equal(await overflow(page), 0);
  await shot(page, "labs-narrow");
});
