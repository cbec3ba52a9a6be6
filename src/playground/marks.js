// Finds the line of a finding's cause. The command names the workload's first line, and the rule.
import { LineCounter, isMap, isNode, parseAllDocuments, visit } from "yaml";
import { FACTS_FILE } from "./files.js";

/** For rules that match, the fields to mark in a manifest, best first. */
const FIELDS = [
  [/^(single-replica|no-spare-replica|no-pdb|quorum-too-small)$/, ["replicas"]],
  [/^(no-pre-stop|short-pre-stop|sidecar-first)$/, ["preStop", "lifecycle", "containers"]],
  [/^(short-grace|pre-stop-fills-grace)$/, ["terminationGracePeriodSeconds", "preStop", "containers"]],
  [/^(no-readiness|early-readiness|never-ready|unprobed-container)$/, ["readinessProbe", "containers"]],
  [/^(ignores-sigterm|cut-connections)$/, ["command", "containers"]],
  [/^(same-node|shared-node)$/, ["topologySpreadConstraints", "affinity", "nodeSelector", "replicas"]],
  [/^unschedulable$/, ["nodeSelector", "affinity", "resources"]],
  [/^(empty-dir|data-loss)$/, ["emptyDir", "hostPath"]],
  [/^(shared-volume|local-volume)$/, ["persistentVolumeClaim", "volumeClaimTemplates"]],
  [/^recreate$/, ["strategy"]],
  [/^pdb-/, ["minAvailable", "maxUnavailable"]],
];
/** The most text that is searched, in characters. An estimate of what is parsed within a second. */
const MAX_SEARCHED = 1 << 20;

export class Marks {
  #files;
  #objects;

  /** `files` maps names to texts. */
  constructor(files) {
    this.#files = files;
  }

  /** The `file` and `line` that cause a finding of `result.json`, or else `place`, which is its own location. */
  find({ cause = "", fix_overrides: [override] = [] }, place) {
    const scenario = [...this.#files.keys()].find((name) => name.endsWith(".toml") && name !== FACTS_FILE);
    if (scenario && override && (place.file ?? scenario) === scenario) return this.#inScenario(scenario, override) ?? place;
    const [, fields] = FIELDS.find(([rules]) => rules.test(cause)) ?? [];
    if (!fields || !place.file) return place;
    this.#objects ??= parse(this.#files);
    const workload = this.#objects.find(({ file, first, last }) => file === place.file && first <= place.line && place.line <= last);
    const object = workload && cause.startsWith("pdb-") ? this.#objects.find((it) => isBudgetOf(it, workload)) : workload;
    const line = fields.map((field) => object?.lines.get(field)).find(Boolean);
    return line ? { file: object.file, line } : place;
  }

  /** The line of the key that a `PATH=VALUE` sets, or else of its table. */
  #inScenario(file, override) {
    const [, table, key] = /^([^=]*)\.([^.=]*)=/.exec(override) ?? [];
    const lines = this.#files.get(file).split("\n").map((text) => text.trim());
    const header = lines.indexOf(`[${table}]`);
    if (header < 0) return undefined;
    const index = lines.findIndex((text, at) => at > header && (text.startsWith("[") || text.split("=")[0].trim() === key));
    return { file, line: 1 + (index < 0 || lines[index].startsWith("[") ? header : index) };
  }
}

function parse(files) {
  const manifests = [...files].filter(([name]) => /\.(ya?ml|json)$/i.test(name));
  if (manifests.reduce((sum, [, text]) => sum + text.length, 0) > MAX_SEARCHED) return [];
  return manifests.flatMap(([file, text]) => {
    const lineCounter = new LineCounter();
    const roots = parseAllDocuments(text, { lineCounter, uniqueKeys: false }).map(({ contents }) => contents).filter(isMap);
    const nodes = roots.flatMap((root) => root.get("items")?.items ?? [root]).filter(isMap);
    return nodes.map((node) => describe(file, node, (offset) => lineCounter.linePos(offset).line));
  });
}

/** An object's range of lines, and the first line of each field name in its `spec`. */
function describe(file, node, lineAt) {
  const lines = new Map();
  const spec = node.get("spec");
  const Pair = (_, { key }) => {
    if (key?.range && !lines.has(key.value)) lines.set(key.value, lineAt(key.range[0]));
  };
  if (isNode(spec)) visit(spec, { Pair });
  return { file, node, lines, first: lineAt(node.range[0]), last: lineAt(node.range[1] - 1) };
}

/** Only `matchLabels` is compared, so a finding about any other budget stays at its workload. */
function isBudgetOf({ node: budget }, { node: workload }) {
  const namespace = (node) => node.getIn(["metadata", "namespace"]);
  const wanted = budget.getIn(["spec", "selector", "matchLabels"]);
  const labels = workload.getIn(["spec", "template", "metadata", "labels"]);
  if (budget.get("kind") !== "PodDisruptionBudget" || !isMap(wanted) || !isMap(labels)) return false;
  return namespace(budget) === namespace(workload) && wanted.items.every(({ key }) => labels.get(key) === wanted.get(key));
}
