import assert from "node:assert/strict";
import { cpSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { file, frame, longShot, native, open, paste, result, shot, tempDir, test, unzip } from "./harness.mjs";
import { TRUE_ANSWERS, choose } from "./harness.mjs";

const WEB = readFileSync("scenarios/shop/web.yaml", "utf8");
const SHOP = ["shop", "--to", "1.36", "--strategy", "eks-managed"];

async function judge(page, text) {
  await page.selectOption("#example", "own");
  await paste(page, text);
  return result(page);
}

test("the page is smaller than 10 MB, and names no path of the machine that built it", () => {
  assert.ok(statSync(process.env.PAGE).size < 10e6);
  assert.ok(!readFileSync(process.env.PAGE, "utf8").includes(process.cwd()));
});

test("the page shows its licences", async (t) => {
  const page = await open(t);
  await page.click("#licences summary");
  await page.getByText("==== @codemirror/view").waitFor();
});

/** The finding's title: the words that the terminal prints between its object and its file, and its worst harm. */
function titleIn(report, { severity, object }) {
  const name = `shop/${object.name}`;
  const words = report.replace(/\s+/g, " ");
  const [, harm, details] = words.match(new RegExp(`${name}: (.+?) ${name}\\.yaml:(.+?) Fix:`));
  const worst = details.match(/At worst (.+?)\.(?: |$)/);
  return `${severity} ${name}: ${harm}${worst ? `, at worst ${worst[1]}` : ""}`;
}

test("shop is refuted as by the command, and holds with the advice and the facts", async (t) => {
  const [page, dir] = [await open(t), tempDir(t)];
  cpSync("scenarios/shop", join(dir, "shop"), { recursive: true });
  const report = native(["run", ...SHOP], dir).stdout;
  assert.ok((await result(page)).startsWith(report));
  const { findings } = JSON.parse(native(["run", ...SHOP, "--no-out", "-o", "json"], dir).stdout);
  const titles = findings.map((finding) => titleIn(report, finding));
  assert.deepEqual(await page.locator("#findings .title").allTextContents(), titles);
  for (const [name, field] of [["search", "minAvailable: 2"], ["cart", "replicas: 1"], ["web", "apiVersion: apps/v1"]]) {
    await page.locator("#findings").getByRole("button", { name: `${name}.yaml:` }).click();
    assert.equal((await page.textContent(".marked")).trim(), field);
  }

  await page.getByRole("button", { name: "Apply the advice" }).click();
  await page.waitForSelector("#advice:visible");
  assert.match(await result(page), /^\? UNDECIDED: the manifests have no flaw/);
  assert.equal(await page.locator(".line-note").count(), 0);
  await shot(page, "questions");
  await page.getByRole("tab", { name: "cart.yaml" }).click();
  await frame(page, "check-replay");
  await shot(page, "advised");

  const downloaded = tempDir(t);
  await unzip(page, "Download the patch", downloaded);
  native(["advise", ...SHOP, "--patch", "fixes"], dir);
  const contents = (root) => readdirSync(join(root, "fixes")).map((name) => [name, readFileSync(join(root, "fixes", name), "utf8")]);
  const withoutFolder = ([name, text]) => [name, text.replaceAll(/shop\/(\w+\.yaml|rollproof-facts\.toml)/g, "$1")];
  // Two equivalent diffs can add a `---` before or after the one that the file has.
  const comparable = ([name, text]) => [name, name === "fixes.diff" ? text.split("\n").sort() : text];
  assert.deepEqual(contents(downloaded).map(comparable), contents(dir).map(withoutFolder).map(comparable));

  const selected = await page.locator("#questions select").evaluateAll((all) => all.map(({ value }) => value));
  assert.deepEqual(selected, ["", "", "", "", ""]);
  assert.ok(await page.isDisabled("#add-facts"));
  await shot(page, "questions");
  await choose(page, TRUE_ANSWERS);
  await page.getByRole("button", { name: "Add the facts" }).click();
  assert.match(await result(page), /^✓ HOLDS/);
  assert.match(await page.textContent("#check .cm-content"), /connections = "keep-alive"/);
  assert.ok(await page.isHidden("#add-facts"));
});

test("the replay of each finding of shop pauses before its harm, and then shows it", async (t) => {
  const [page, dir] = [await open(t), tempDir(t)];
  cpSync("scenarios/shop", join(dir, "shop"), { recursive: true });
  const { findings } = JSON.parse(native(["run", ...SHOP, "--no-out", "-o", "json"], dir).stdout);
  const report = native(["run", ...SHOP, "--no-out"], dir).stdout;
  const harms = {
    blocks: ["#services", /eviction of search-\d+ rejected/],
    outage: ["#services", /no ready pod/],
    errors: ["#traffic", /at risk for/],
  };
  assert.deepEqual(findings.map(({ severity }) => severity), Object.keys(harms));
  await result(page);
  await frame(page, "check-replay");
  for (const { severity, object, problem, chain, lost } of findings) {
    await page.getByRole("button", { name: `Replay shop/${object.name}` }).press("Enter");
    const replay = await frame(page, "check-replay");
    assert.equal(await replay.textContent("#scene-title"), titleIn(report, { severity, object }));
    assert.deepEqual(await replay.locator("#scene li span").allTextContents(), chain.map((line) => line.split(" s ").slice(1).join(" s ")));
    const [group, harm] = harms[severity];
    const row = replay.locator(`${group} .row`).filter({ hasText: new RegExp(`^${object.name}`) });
    assert.doesNotMatch(await row.textContent(), harm);
    await replay.click("#harm");
    assert.match(await row.textContent(), harm);
    await shot(page, `replay-${severity}`);

    await replay.locator("#scrub").press("End");
    const traffic = await replay.locator("#traffic .row").filter({ hasText: new RegExp(`^${object.name}/`) }).textContent();
    assert.ok(traffic.includes(`${lost.toLocaleString("en-US")} request`), traffic);
    if (severity === "errors") assert.ok(traffic.endsWith(problem.replace(/.* for /, "at risk for ")), traffic);
    assert.doesNotMatch(await replay.textContent(".stage"), /the provider's/);
  }
});

test("strategies are grouped by provider, with the unsafe examples apart", async (t) => {
  const page = await open(t);
  const names = (label) => page.locator(`#strategy optgroup${label} option`).allTextContents();
  await page.waitForSelector("#strategy optgroup", { state: "attached" });
  const { strategies } = JSON.parse(native(["list", "strategies", "-o", "json"]).stdout);
  assert.deepEqual((await names("")).sort(), strategies.map(({ name }) => name).sort());
  assert.ok((await names('[label="Amazon EKS"]')).includes("eks-managed"));
  assert.ok((await names(':last-child[label="Unsafe examples"]')).includes("big-bang"));
});

test("a finding about the control plane marks the key that its fix changes", async (t) => {
  const page = await open(t);
  await page.selectOption("#example", "single-master");
  await result(page);
  assert.equal(await page.textContent(".marked"), "replicas = 1");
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
  assert.match(await judge(page, fixed), /^\? UNDECIDED: the manifests have no flaw/);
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

test("dropped files are checked instead of the example", async (t) => {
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
  await longShot(page, "compare");
  await page.getByRole("tab", { name: "Check" }).click();
  await page.fill("#version", "1.34");
  assert.equal(await page.locator("#comparison iframe").count(), 0);
});

/** Compares with only these boxes ticked, and returns the command. */
async function compare(page, names) {
  await page.getByRole("tab", { name: "Compare" }).click();
  await page.getByRole("checkbox", { name: "gke-surge" }).waitFor();
  const boxes = page.locator("#strategies :checked");
  while ((await boxes.count()) > 0) await boxes.first().click();
  for (const name of names) await page.getByRole("checkbox", { name, exact: true }).check();
  await page.fill("#seeds", "2");
  await page.getByRole("button", { name: "Compare" }).click();
  await frame(page, "comparison");
  return page.textContent("#compare-command");
}

test("values are compared with the strategy of the Check tab", async (t) => {
  const page = await open(t);
  await judge(page, WEB);
  await page.selectOption("#strategy", "gke-surge");
  await page.fill("#options", "--vary strategy.max_unavailable=1,2 --vary=app.web.replicas=2,3");
  assert.match(await result(page), /^✗ REFUTED[^]*with gke-surge/);
  assert.match(await compare(page, []), /--vary strategy.max_unavailable=1,2 .* --strategy gke-surge /);

  await page.getByRole("tab", { name: "Check" }).click();
  await page.fill("#options", "");
  await page.getByRole("tab", { name: "Compare" }).click();
  await page.fill("#vary", "strategy.max_unavailable=1,2 app.web.replicas=2,3");
  assert.match(await compare(page, []), /--strategy gke-surge --vary strategy.max_unavailable=1,2 --vary app.web.replicas=2,3 /);
  assert.match(await page.textContent("#base-strategy"), /gke-surge/);
  await longShot(page, "compare-values");
  await page.fill("#vary", "app.web.replicas=1..4");
  assert.match(await compare(page, []), /--vary app.web.replicas=1..4 /);
  await longShot(page, "compare-range");
  await page.fill("#vary", "app.web.replicas=2,3");
  await page.check("#with-fixes");
  assert.match(await compare(page, []), / --advise$/);
  await longShot(page, "compare-advised");
});

test("runbooks are compared with each other and with strategies", async (t) => {
  const page = await open(t);
  await page.selectOption("#example", "book-ch18");
  const runbooks = ["book-ch18.sh", "kubeadm.sh"].map((name) => file(name, readFileSync(`scenarios/runbooks/${name}`)));
  await page.setInputFiles("#picker", [...runbooks, file("README.md", "# Notes")]);
  await page.getByRole("tab", { name: "README.md" }).waitFor();
  const command = await compare(page, ["book-ch18.sh", "kubeadm.sh", "kops"]);
  assert.match(command, /toml --runbook example\/book-ch18.sh --runbook example\/kubeadm.sh --strategies kops --seeds/);
  await shot(page, "compare-runbooks");
});
