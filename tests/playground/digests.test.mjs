import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { native, open, test } from "./harness.mjs";

test("every shipped scenario outside perf/ gives the native result", async (t) => {
  const page = await open(t);
  await page.waitForSelector("#strategies input", { state: "attached" });
  const paths = readdirSync("scenarios", { recursive: true }).filter((path) => /^(?!perf\/|.*rollproof-facts).*\.toml$/.test(path));
  assert.ok(paths.length > 100);
  for (const path of paths.map((path) => `scenarios/${path}`)) {
    const args = ["run", path, "--seed", "1", "--no-out", "-o", "json"];
    const run = async ([args, files]) => (({ code, stdout }) => ({ code, stdout }))(await rollproof(args, files));
    const { code, stdout } = await page.evaluate(run, [args, { [path]: readFileSync(path, "utf8") }]);
    const expected = native(args);
    assert.match(JSON.parse(expected.stdout).digest, /^[0-9a-f]+$/, path);
    assert.equal(stdout, expected.stdout, path);
    assert.equal(code, expected.status, path);
  }
  t.diagnostic(`${paths.length} scenarios`);
});
