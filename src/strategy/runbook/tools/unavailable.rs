//! Says why a well-known command is not simulated, and what to use instead.

/// Commands, as a usage error quotes them, and the help for each group.
const REASONS: [(&[&str], &str); 13] = [
    (
        &["kubectl apply", "kubectl create", "kubectl replace", "kubectl edit", "kubectl patch", "kubectl set"],
        "objects are read once, before the simulation starts; edit the manifests or the scenario and start again \
         (in a lab's shell, type `reload`), or use `kubectl scale` or `kubectl rollout restart`",
    ),
    (
        &["kubectl logs", "kubectl exec", "kubectl attach", "kubectl debug", "kubectl port-forward", "kubectl cp"],
        "simulated containers run no programs; `kubectl get events` shows when they start, stop and fail requests",
    ),
    (&["kubectl top"], "resource usage is not simulated; `kubectl describe node` shows what the pods request"),
    (&["systemctl status"], "a unit's status is not simulated; `kubectl get nodes` shows whether a kubelet reports"),
    (&["kubectl events"], "use `kubectl get events`"),
    (
        &["kubectl cluster-info"],
        "addresses are not simulated; `kubectl get pods -n kube-system` shows a self-hosted control plane",
    ),
    (
        &["kubectl get -o yaml", "kubectl get -o json"],
        "only a few fields of each object are simulated; `kubectl describe` shows them",
    ),
    (
        &["kubectl get -w", "kubectl get --watch", "watch"],
        "a watch never returns; repeat the command after `sleep`, or use `kubectl wait` or `kubectl get events`",
    ),
    (
        &["kubectl get rs", "kubectl get replicaset", "kubectl get replicasets"],
        "simulated ReplicaSets have no names; `kubectl describe deployment` counts the updated pods",
    ),
    (
        &["kops get cluster", "kops get clusters"],
        "the cluster's name, cloud and zone names are not simulated; use `kops get ig` or `kops validate cluster`",
    ),
    (
        &["kops version"],
        "a range of kOps releases is simulated, not one version; select it with --set strategy.kops=NAME",
    ),
    (
        &["scp", "rsync"],
        "simulated nodes have no files to copy; an etcd snapshot stays on its node, where `etcdctl snapshot status` \
         finds it",
    ),
    (
        &["ls", "cat", "less", "vi", "vim", "nano"],
        "no command can read or write your files; use another terminal, or `kubectl get all` to list the cluster",
    ),
];

/// The help for an unsupported `command`, such as `kubectl top`. `supported` are the words that can replace its last.
pub(super) fn explain(command: &str, supported: &[&str]) -> Option<String> {
    if command.ends_with(" --help") || command.ends_with(" -h") {
        let flags = if supported.is_empty() { String::new() } else { format!(" ({})", supported.join(", ")) };
        return Some(format!("only some flags are simulated{flags}; `rollproof guide runbooks` describes them"));
    }
    REASONS.iter().find(|(commands, _)| commands.contains(&command)).map(|(_, help)| (*help).to_owned())
}
