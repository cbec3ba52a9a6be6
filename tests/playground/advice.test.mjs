import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PHONE, assertAccessible, assertInView, assertNothingCutOff, file, frame, importModule, longShot } from "./harness.mjs";
import { TRUE_ANSWERS, choose, native, open, paste, result, shot, tempDir, test, unzip } from "./harness.mjs";

const shop = (name) => readFileSync(`scenarios/shop/${name}`, "utf8");
const WEB = shop("web.yaml");
const CART = shop("cart.yaml");
const NO_FLAW = /^\? UNDECIDED: the manifests have no flaw/;

const HELM_OUTPUT = CART.split("---\n").map((text, index) => `---\n# Source: shop/templates/${index}.yaml\n${text}`).join("");
const KUBECTL_OUTPUT = `apiVersion: v1
items:
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2026-01-05T10:00:00Z"
    generation: 1
    name: cart
    namespace: shop
    resourceVersion: "812"
    uid: 0b0e5c1e-6a53-4c58-9f0e-3d1f2a7c9b11
  spec:
    replicas: 1
    selector:
      matchLabels:
        app: cart
    template:
      metadata:
        labels:
          app: cart
      spec:
        containers:
        - image: shop/cart:1
          name: cart
          ports:
          - containerPort: 8080
            protocol: TCP
          readinessProbe:
            httpGet:
              path: /ready
              port: 8080
          resources: {}
        terminationGracePeriodSeconds: 30
  status:
    readyReplicas: 1
    replicas: 1
- apiVersion: v1
  kind: Service
  metadata:
    name: cart
    namespace: shop
    resourceVersion: "813"
    uid: 7d4f8a52-1c0b-4f7e-8a36-5e9b0c2d4f22
  spec:
    ports:
    - port: 8080
    selector:
      app: cart
kind: List
metadata:
  resourceVersion: ""
`;

/** Opens the page on the user's own files, which are empty. */
async function openEmpty(t, options) {
  const page = await open(t, "", options);
  await page.selectOption("#example", "own");
  return page;
}

async function openFiles(page, files) {
  await page.setInputFiles("#picker", Object.entries(files).map(([name, text]) => file(name, text)));
  await page.getByRole("tab", { name: Object.keys(files)[0] }).waitFor();
  await page.waitForFunction(() => document.getElementById("picker").value === "");
}

/** Applies the advice to a refuted input, and returns the output of the next check. */
async function apply(page) {
  assert.match(await result(page), /^✗ REFUTED/);
  await page.getByRole("button", { name: "Apply the advice" }).click();
  await page.waitForSelector("#advice:visible");
  return result(page);
}

function gitApply(dir, diff) {
  const { status, stderr } = spawnSync("git", ["apply", diff], { cwd: dir, encoding: "utf8" });
  assert.equal(status, 0, `${stderr}${readFileSync(join(dir, diff))}`);
}

/** Applies the downloaded diff to `files`, and returns their folder. */
async function download(t, page, files) {
  const dir = tempDir(t);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  await unzip(page, "Download the patch", dir);
  gitApply(dir, "fixes/fixes.diff");
  return dir;
}

const INPUTS = {
  "the output of kubectl get": KUBECTL_OUTPUT,
  "the output of helm template": HELM_OUTPUT,
  "a replica count with a comment": CART.replace("replicas: 1", "replicas: 1 # enough for now"),
};

for (const [name, text] of Object.entries(INPUTS)) {
  test(`the advice edits ${name}`, async (t) => {
    const page = await openEmpty(t);
    await paste(page, text);
    assert.match(await apply(page), NO_FLAW);
    assert.equal(await page.textContent("#advice.done summary"), "The advice changed manifests.yaml");
    await assertInView(page.locator("#advice-remarks").getByText("Check before you merge"), name);
    const dir = await download(t, page, { "manifests.yaml": text });
    assert.match(native(["run", "manifests.yaml", "--no-out"], dir).stdout, NO_FLAW);
    await shot(page, `advice-${name.replaceAll(" ", "-")}`);
  });
}

test("advice that edits nothing is not shown as a success", async (t) => {
  const page = await openEmpty(t, { viewport: PHONE });
  await paste(page, CART);
  await page.fill("#options", "--keep app.cart");
  assert.match(await apply(page), /^✗ REFUTED/);
  assert.match(await page.textContent("#advice:not(.done) [open] summary"), /^The advice changed no file/);
  await assertNothingCutOff(page);
  await assertAccessible(page);
  await longShot(page, "advice-none");
});

test("the diff has every Apply and every edit, and fits the files as they were opened", async (t) => {
  const page = await openEmpty(t);
  const files = { "my web.yaml": `\uFEFF${WEB.replaceAll("\n", "\r\n")}`, "cart.yaml": CART.trimEnd() };
  await openFiles(page, { "my web.yaml": files["my web.yaml"] });
  await page.locator(".cm-content:visible").press("ControlOrMeta+Home");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.insertText("# mine\n");
  await page.reload();
  assert.match(await apply(page), NO_FLAW);
  await openFiles(page, { "cart.yaml": files["cart.yaml"] });
  assert.ok(await page.isVisible("#save-patch"));
  await page.reload();
  assert.match(await apply(page), NO_FLAW);
  await page.fill("#version", "1.36");
  await page.reload();

  const dir = await download(t, page, files);
  assert.match(native(["run", ...Object.keys(files), "--no-out"], dir).stdout, NO_FLAW);
  const web = readFileSync(join(dir, "my web.yaml"), "utf8");
  assert.match(web, /^\uFEFF.*\r\n# mine\r\n[^]*preStop/);
  assert.doesNotMatch(web, /[^\r]\n/);
  assert.ok(readdirSync(join(dir, "fixes/earlier-1")).includes("deployment-web.yaml"));
  assert.doesNotMatch(readFileSync(join(dir, "fixes/report.txt"), "utf8"), /manifests\//);
});

test("text that is pasted over a file starts a new diff, which has no credential as context", async (t) => {
  const page = await openEmpty(t);
  await paste(page, WEB);
  await apply(page);
  const env = "          env:\n            - name: PASSWORD\n              value: hunter2\n";
  const cart = CART.replace("              port: 8080\n", `$&${env}`);
  assert.notEqual(cart, CART);
  await paste(page, cart);
  assert.ok(await page.isHidden("#save-patch"));
  await apply(page);
  const dir = await download(t, page, { "manifests.yaml": cart });
  assert.doesNotMatch(readFileSync(join(dir, "fixes/fixes.diff"), "utf8"), /hunter2/);
});

test("git applies the diff of any edit, with any context", async (t) => {
  const { unifiedDiff } = await importModule("unified.js");
  const dir = tempDir(t);
  const texts = ["", "a\n", "a", "x\na\nb\n", "a\nb\nx", "a\nb\nc\nd\ne\nf\ng\nh\ni\n", "a\nx\nc\nd\ne\nf\ng\nx\nh\ni\n", "a\nb\na\nb\nx\nb\n"];
  for (const shown of [new Set(), new Set("abcdefghi")]) {
    for (const [original, edited] of texts.flatMap((one) => texts.filter((other) => other !== one).map((other) => [one, other]))) {
      writeFileSync(join(dir, "file"), original);
      writeFileSync(join(dir, "diff"), unifiedDiff("file", original, edited, shown));
      gitApply(dir, "diff");
      assert.equal(readFileSync(join(dir, "file"), "utf8"), edited);
    }
  }
});

test("each command is given exactly the flags that it takes", async () => {
  const { isTaken } = await importModule("options.js");
  const flagsOf = (command) => native([command, "--help"]).stdout.match(/(?<=^ {2}(?:-\w, | {4}))--[\w-]+/gm);
  const flags = new Map(["run", "advise", "compare"].map((command) => [command, flagsOf(command)]));
  for (const [command, own] of flags) {
    for (const flag of [...flags.values()].flat()) assert.equal(isTaken(flag, command), own.includes(flag), `${command} ${flag}`);
  }
});

test("options of one command break no other, and are named where they are left out", async (t) => {
  const page = await openEmpty(t);
  for (const [options, advise, compare] of [
    ["--seed 3 --fail-on=outage --no-out", /: --seed 3 --fail-on=outage --no-out$/, /: --seed 3 --no-out$/],
    ["--seeds 10", /^$/, /: --seeds 10$/],
  ]) {
    await page.getByRole("tab", { name: "Check" }).click();
    await paste(page, WEB);
    await page.fill("#options", options);
    assert.match(await apply(page), NO_FLAW);
    assert.match(await page.textContent("#advice-note"), advise);
    await shot(page, `advice-${options.split(" ")[0].slice(2)}`);
    await page.getByRole("tab", { name: "Compare" }).click();
    await page.fill("#seeds", "2");
    await page.getByRole("button", { name: "Compare" }).click();
    await frame(page, "comparison");
    assert.match(await page.textContent("#compare-note"), compare);
  }
});

test("an open quote is reported as such", async (t) => {
  const page = await open(t);
  await page.fill("#options", "--set 'app");
  await page.locator("#verdict").getByText(/^error: the options cannot be read: [^\n]*$/).waitFor();
  await page.getByRole("tab", { name: "Compare" }).click();
  await page.getByRole("button", { name: "Compare" }).click();
  assert.match(await page.textContent("#compare-text"), /^error: the options cannot be read: .*$/);
});

test("the advice edits manifests whatever their file is called", async (t) => {
  const page = await openEmpty(t);
  await openFiles(page, { "app.yaml.txt": WEB });
  await page.selectOption("#strategy", "eks-managed");
  assert.match(await apply(page), NO_FLAW);
  await download(t, page, { "app.yaml.txt": WEB });
  await choose(page, TRUE_ANSWERS);
  await page.getByRole("button", { name: "Add the facts" }).click();
  assert.match(await result(page), /^✓ HOLDS/);
});
