//! `kubectl --help`, which shows the forms that are simulated.

use crate::base::Collect;

/// Each form starts with `kubectl`, and may go on in indented lines.
const USAGE: &str = "\
kubectl get KIND [NAME...] [-A] [-l SELECTOR] [-w] [--field-selector=...]
    [-o wide|name|yaml|json|jsonpath=...|custom-columns=...] [--show-labels]
kubectl describe KIND [NAME...] [-A] [-l SELECTOR]
kubectl cordon NODE...|-l SELECTOR [--dry-run=client]
kubectl uncordon NODE...|-l SELECTOR [--dry-run=client]
kubectl drain NODE...|-l SELECTOR [--ignore-daemonsets] [--delete-emptydir-data]
    [--force] [--grace-period=SECONDS] [--timeout=5m] [--disable-eviction]
    [--skip-wait-for-delete-timeout=SECONDS] [--dry-run=client]
kubectl taint node NAME KEY[=VALUE]:EFFECT|KEY- [--overwrite]
kubectl label node|deploy|pdb|svc NAME KEY=VALUE|KEY- [--overwrite]
kubectl annotate deploy|pdb|svc NAME KEY=VALUE|KEY- [--overwrite]
kubectl apply -f FILE|- [--dry-run=client|server]
kubectl replace -f FILE|-
kubectl create -f FILE|-
kubectl create deployment NAME --image=IMAGE [--replicas=N] [--port=N]
kubectl create pdb NAME --selector=K=V --min-available=N|--max-unavailable=N
kubectl create service TYPE NAME --tcp=PORT:TARGET
kubectl create namespace NAME
kubectl expose deploy NAME [--port=N] [--target-port=N] [--type=TYPE]
kubectl patch deploy|pdb|svc NAME -p PATCH [--type=strategic|merge|json]
kubectl delete pod|deploy|pdb|svc|ns NAME...|-l SELECTOR|--all
    [--grace-period=SECONDS] [--now] [--force] [--ignore-not-found]
kubectl delete -f FILE|-
kubectl scale deploy|sts NAME --replicas=N
kubectl set image deploy/NAME CONTAINER=IMAGE
kubectl set env deploy/NAME KEY=VALUE|KEY-
kubectl set resources deploy/NAME [--requests=cpu=1] [--limits=memory=1Gi]
kubectl set selector svc NAME KEY=VALUE[,KEY=VALUE]
kubectl rollout status|restart|history|undo deploy/NAME
kubectl wait KIND NAME --for=condition=NAME|jsonpath=...|delete [--timeout=5m]
kubectl config set-context --current --namespace=NAME
kubectl version
";

/// The help that the words after `kubectl` ask for. `None` if they do not, or if the verb is not simulated.
pub(crate) fn text(words: &[String]) -> Option<String> {
    let words = words.iter().map(String::as_str).take_while(|word| *word != "--").collect_vec();
    let verb = match words[..] {
        ["help" | "--help" | "-h"] => None,
        ["help", verb, ..] => Some(verb),
        [verb, ..] if words.contains(&"--help") || words.contains(&"-h") => Some(verb),
        _ => return None,
    };
    let mut forms = USAGE.split("kubectl ").skip(1).collect_vec();
    forms.retain(|form| verb.is_none() || form.split_whitespace().next() == verb);
    let note = "(`rollproof guide kubectl` lists all simulated flags)";
    (!forms.is_empty()).then(|| format!("Usage:\nkubectl {}{note}", forms.join("kubectl ")))
}
