// Groups the command's list of strategies for a menu.

const UNSAFE = "Unsafe examples";
const OTHER = "Other tools";
/** The groups in the order of the menu, with the names that belong to each. */
const GROUPS = new Map([
  ["Amazon EKS", /^eks/],
  ["Google GKE", /^gke-/],
  ["Azure AKS", /^aks-/],
  ["Karpenter", /^karpenter-/],
  ["kOps", /^kops/],
  ["kubeadm", /^(kubeadm|kubespray|kubeone|cluster-api)$/],
  ["Rancher and K3s", /^(rancher|system-upgrade-controller)$/],
  ["Talos", /^talos-/],
  [OTHER, undefined],
  ["Your own procedure", /^(by-hand|kubectl-drain|blue-green-manual|canary-pool|second-cluster|plan|runbook)$/],
  ["No upgrade", /^none$/],
  [UNSAFE, undefined],
]);

function groupOf({ name, about }) {
  if (about.startsWith("Unsafe example")) return UNSAFE;
  return [...GROUPS].find(([, names]) => names?.test(name))?.[0] ?? OTHER;
}

/** Pairs of a group's title and its strategies. */
export function grouped(strategies) {
  const groups = [...GROUPS.keys()].map((title) => [title, strategies.filter((it) => groupOf(it) === title)]);
  return groups.filter(([, members]) => members.length > 0);
}
