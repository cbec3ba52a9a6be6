//! Says why a well-known command is not simulated, and what to use instead.

/// Commands, as a usage error quotes them, and the help for each group.
const REASONS: &[(&[&str], &str)] = &[
    (
        &["kubectl edit"],
        "use `kubectl patch` or `kubectl apply`; in `rollproof shell`, `kubectl edit KIND NAME` alone on a line opens \
         the editor that KUBE_EDITOR named when the shell started",
    ),
    (
        &["| kubectl", "| k"],
        "`kubectl apply -f -` reads only from `cat`, `echo`, `kubectl --dry-run` and `kubectl get deploy|pdb|svc \
         -o yaml`; or use `kubectl patch`",
    ),
    (&["rollproof"], "it is a command of your own shell; in `rollproof shell`, type `exit` first"),
    (
        &["aws"],
        "the AWS CLI and S3 are not simulated; for the etcd backup of exercise 18.01, use `rollproof lab start 2`",
    ),
    (&["cd"], "the directory stays the same; in `rollproof shell`, type `exit` to leave it"),
    (&["kubectl autoscale"], "use `kubectl scale deployment NAME --replicas=N`"),
    (&["kubectl config"], "there is no kubeconfig; use `kubectl config set-context --current --namespace=NAME`"),
    (&["kubectl get endpointslices", "kubectl get endpointslice"], "use `kubectl get endpoints`"),
    (
        &["kubectl drain --pod-selector"],
        "drain the whole node; or cordon it and use `kubectl delete pod -l SELECTOR --field-selector \
         spec.nodeName=NODE`, which ignores PDBs",
    ),
    (&["vi", "vim", "nano"], NO_EDITOR),
    (&["timeout"], "use the command's `--timeout`, or set LOOP_TIMEOUT=5m before a loop"),
    (
        &["kubectl logs", "kubectl exec", "kubectl attach", "kubectl debug", "kubectl port-forward", "kubectl cp"],
        "simulated containers run no programs; use `kubectl describe pod`, or `kubectl get events` to see them start, \
         stop and fail requests",
    ),
    (&["kubectl top"], "resource usage is not simulated; `kubectl describe node` shows what the pods request"),
    (
        &["systemctl status", "journalctl"],
        "a unit's status is not simulated; `kubectl get nodes` shows whether a kubelet reports",
    ),
    (&["kubectl events"], "use `kubectl get events`"),
    (
        &["kubectl cluster-info"],
        "addresses are not simulated; `kubectl get pods -n kube-system` shows a self-hosted control plane",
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
        "files are not copied; an etcd snapshot stays on its node, where `etcdctl snapshot status` finds it, and one \
         restore stands for all members",
    ),
    (&["pager", "cp", "sed", "touch"], NO_FILE_CHANGES),
    (&["crictl", "crictl ps", "docker"], "a node's containers are not simulated; use `kubectl get pods -A -o wide`"),
    (&["kubelet", "kubelet --version"], "use `kubectl get nodes` for the version, and `systemctl restart kubelet`"),
    (&["etcdctl version", "etcdutl version"], "`etcdctl endpoint status` shows the version of etcd"),
    (&["package etcd-client", "package etcd"], "etcdctl and etcdutl are already installed; leave this step out"),
    (
        &["apt list", "apt-cache policy", "yum list", "dnf list"],
        "`apt-cache madison kubeadm` shows the versions of this upgrade",
    ),
    (
        &["curl", "wget"],
        "only the simulated clients send requests; `kubectl get endpoints` shows the pods that would answer, and \
         `kubectl get events` the requests that failed",
    ),
    (&["gpg", "| sudo", "| gpg"], NO_DOWNLOADS),
    (
        &["kubeadm upgrade diff", "kubeadm upgrade apply --dry-run", "kubeadm upgrade node --dry-run"],
        "manifests are not simulated; `kubeadm upgrade plan` shows what would change",
    ),
    (&["kubeadm config"], "`kubeadm upgrade` pulls its own images; leave this step out"),
    (&["kubeadm certs", "kubeadm certs check-expiration"], "certificates are not simulated; leave this step out"),
    (
        &["service", "systemctl stop", "systemctl start"],
        "use `systemctl restart kubelet`; to stop a static pod, `mv` its manifest out of /etc/kubernetes/manifests",
    ),
    (&["poweroff", "halt", "systemctl poweroff"], "use `reboot`, or `fault node-power-off NODE`"),
    (
        &["chown", "rm"],
        "no command changes your files, and on a node only etcd's data can be removed; leave this step out",
    ),
    (&["kubectl version --client", "kubectl version --short"], "only the server has a version; use `kubectl version`"),
    (&["kubectl get cs", "kubectl get componentstatuses"], "use `kubectl get pods -n kube-system`"),
    (
        &["kops delete"],
        "use `kubectl drain NODE`, or replace nodes with `kops rolling-update cluster --instance-group NAME --force`",
    ),
    (&["kops get instances", "kops toolbox"], "use `kubectl get nodes`, or `kops validate cluster`"),
    (
        &["kops edit ig", "kops edit instancegroup"],
        "instance groups are read once, from the input; use `kops edit cluster --set spec.kubernetesVersion=VERSION`",
    ),
    (
        &["terraform", "tofu", "kops update cluster --target", "kops update cluster --out"],
        "Terraform is not simulated; for a kOps cluster, `kops update cluster --yes` makes the same changes",
    ),
];

/// The playground has an editor of its own, and neither another terminal nor `kubectl edit`.
const IS_PLAYGROUND: bool = cfg!(target_family = "wasm");

const NO_EDITOR: &str = if IS_PLAYGROUND {
    "change your files in this page's editor; or type `cat > FILE <<'EOF'`, the text, and a line with `EOF`"
} else {
    "type `cat > FILE <<'EOF'`, the text, and a line with `EOF`; or use `kubectl edit KIND NAME`, or edit a file on \
     disk in another terminal"
};

const NO_FILE_CHANGES: &str = if IS_PLAYGROUND {
    "no command changes your files; use this page's editor, `cat > FILE <<EOF` for a file in \
     memory, or `kubectl patch`"
} else {
    "no command changes your files; use another terminal, `cat > FILE <<EOF` for a file in \
     memory, or `kubectl patch`"
};

const NO_DOWNLOADS: &str = "the tools and the repository's key are installed; leave this step out, and go on with \
                            `apt-get update`";

/// Parts of the addresses from which walkthroughs install tools.
const DOWNLOADS: [&str; 5] = ["pkgs.", "packages.", "dl.k8s.io", "release", "download"];

/// Parts of the paths that walkthroughs edit, and what to do instead.
const FILES: [(&str, &str); 5] = [
    ("/sources.list.d/", "a node's only package source is /etc/apt/sources.list.d/kubernetes.list"),
    ("/etc/apt/", NO_DOWNLOADS),
    ("/etc/yum.repos.d/", NO_DOWNLOADS),
    ("manifests/etcd.yaml", "on its node, read this file with `cat`, or edit it with `sed -i` or `vi`"),
    ("release", "the operating system is not simulated, so both `apt-get` and `yum` work"),
];

/// The help for an unsupported program with these arguments, if one of them is a well-known file or a download.
pub(super) fn explain_file(arguments: &[String]) -> Option<&'static str> {
    if arguments.iter().any(|word| word.contains("://") && DOWNLOADS.iter().any(|part| word.contains(part))) {
        return Some(NO_DOWNLOADS);
    }
    let paths = || arguments.iter().filter(|word| word.starts_with("/etc/"));
    FILES.iter().find(|(part, _)| paths().any(|path| path.contains(part))).map(|(_, help)| *help)
}

/// The help for an unsupported `command`, such as `kubectl top`. `supported` are the words that can replace its last.
pub(super) fn explain(command: &str, supported: &[&str]) -> Option<String> {
    if command.ends_with(" --help") || command.ends_with(" -h") {
        let flags = if supported.is_empty() { String::new() } else { format!(" ({})", supported.join(", ")) };
        return Some(format!("only some flags are simulated{flags}; `rollproof guide runbooks` describes them"));
    }
    REASONS.iter().find(|(commands, _)| commands.contains(&command)).map(|(_, help)| (*help).to_owned())
}
