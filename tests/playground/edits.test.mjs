import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";

const modules = join(process.env.PLAYWRIGHT, "node_modules");
const options = { entryPoints: ["src/playground/edits.js"], nodePaths: [modules], bundle: true, format: "esm", write: false };
const [{ text }] = createRequire(join(modules, "x.js"))("esbuild").buildSync(options).outputFiles;
const { applyEdits } = await import(`data:text/javascript,${encodeURIComponent(text)}`);

function edit(yaml, ...documents) {
  const changed = documents.map(([line, ...fields]) => ({ file: "a.yaml", line, fields }));
  return applyEdits(new Map([["a.yaml", yaml]]), { changed, added: [] }).get("a.yaml");
}

const REPLICAS = { path: ["spec", "replicas"], value: "2\n" };

test("an edit leaves comments, spellings and other documents as they were", () => {
  const yaml = `# Header.

# First.
kind: Deployment
spec:
  replicas: 1 # Too few.
  mode: 0644
  flag: yes
  empty:
  version: "1.10"
  labels: {app: web}
  list:
  - a
  script: |
    one
    two
# Between.
---
kind:   Service
---
# Third.
kind: Deployment
spec:
  replicas: 1
`;
  assert.equal(edit(yaml, [4, REPLICAS], [22, REPLICAS]), yaml.replaceAll("replicas: 1", "replicas: 2"));
});

test("fields are added with their quotes, and removed", () => {
  const fields = [{ path: ["spec", "old"], value: null }, { path: ["spec", "list", 1], value: 'command:\n  - sleep\n  - "10"\n' }];
  assert.equal(edit("spec:\n  old: 1\n  list:\n    - a\n", [1, ...fields]), 'spec:\n  list:\n    - a\n    - command:\n        - sleep\n        - "10"\n');
});

test("a document with an alias is refused", () => {
  assert.throws(() => edit("spec: &shared\n  replicas: 1\nother: *shared\n", [1, REPLICAS]), /anchor/);
});
