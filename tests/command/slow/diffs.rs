//! `fixes.diff`: git applies it, it changes only the advised fields, and the edited files have the verdict of `advise`.
//! `tests/conformance/patches.py` checks it with the real kustomize and API server.

use std::path::Path;
use std::process::Command;

use proptest::prelude::*;
use serde_json::{Value, json};

use crate::common::{TestDir, assert_contains, scaled};
use crate::harness::{CommandOutput, output_of, run_in};

const DEPLOYMENT: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 1
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      containers:
      - name: web
        image: 'shop:1'
        ports:
        - containerPort: 80
";
const SERVICE: &str = "\
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector:
    app: web
  ports:
  - port: 80
";
const BLOCKING_PDB: &str = "\
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  minAvailable: 100%
  selector:
    matchLabels:
      app: web
";

fn app(name: &str) -> String {
    format!("{DEPLOYMENT}---\n{SERVICE}").replace("web", name)
}

fn git(dir: &Path, arguments: &[&str]) {
    output_of(Command::new("git").args(arguments).current_dir(dir)).assert_code(0);
}

/// One drain shows the flaws of these workloads, in a fraction of the time of an upgrade.
fn advise(dir: &Path, arguments: &[&str]) -> CommandOutput {
    run_in(
        dir,
        &[&["advise", "--strategy=kubectl-drain", "--seeds=1", "--patch=fixes", "--accept=assumed"], arguments]
            .concat(),
    )
}

fn patch_json(dir: &Path, arguments: &[&str]) -> Value {
    advise(dir, &[arguments, &["--output=json"]].concat()).json()["patch"].take()
}

fn apply(dir: &Path) {
    git(dir, &["apply", "fixes/fixes.diff"]);
}

#[test]
fn the_edited_files_hold_and_have_the_pdb_beside_its_workload() {
    let dir = TestDir::with_files(&[("web.yaml", &app("web"))]);
    dir.run("advise web.yaml --default-namespace shop --seeds 1 --patch fixes --accept assumed")
        .assert_code(0)
        .assert_stdout_has("PATCH  git apply fixes/fixes.diff\n  ✓ HOLDS with the edited files");
    apply(dir.path());
    let edited = dir.read("web.yaml");
    let kinds: Vec<_> = edited.lines().filter_map(|line| line.strip_prefix("kind: ")).collect();
    assert_eq!(kinds, ["Deployment", "PodDisruptionBudget", "Service"]);
    assert!(!edited.contains("namespace"), "{edited}");
    dir.run("run web.yaml --no-out --accept assumed").assert_code(0);
}

#[test]
fn git_finds_the_files_from_the_directory_in_which_advise_ran() {
    // git would mistake the second path for one from the top of the checkout.
    for file in ["my apps/wéb.yaml", "k8s/my web.yaml"] {
        let dir = TestDir::with_files(&[("k8s/cart.yaml", &app("cart"))]);
        let absolute = dir.write(Path::new("k8s").join(file), app("web"));
        git(dir.path(), &["init", "--quiet"]);
        advise(&dir.join("k8s"), &["./cart.yaml", absolute.to_str().unwrap()]).assert_code(0);
        apply(&dir.join("k8s"));
        assert_contains(&dir.read(absolute), "replicas: 2");
        assert_contains(&dir.read("k8s/cart.yaml"), "replicas: 2");
    }
}

#[test]
fn a_workload_that_cannot_be_edited_gets_no_edit_at_all_and_is_left_to_do_by_hand() {
    let anchored = app("cart").replace("replicas: 1", "replicas: &count 1");
    let pdb = BLOCKING_PDB.replace("web", "cart");
    let files = [("cart.yaml", anchored.as_str()), ("pdb.yaml", &pdb), ("web.yaml", &app("web"))];
    let dir = TestDir::with_files(&files);
    advise(dir.path(), &["."]).assert_says("with the diff and 2 edits by hand");
    assert_contains(&dir.read("fixes/fixes.diff"), "# By hand: Deployment cart");
    assert_contains(&dir.read("fixes/report.txt"), "anchor");
    apply(dir.path());
    assert_eq!([dir.read("cart.yaml"), dir.read("pdb.yaml")], [anchored.as_str(), &pdb]);
    assert_contains(&dir.read("web.yaml"), "replicas: 2");
}

#[test]
fn only_a_source_file_below_the_current_directory_is_edited() {
    let dump = app("dump").replace("name: dump\nspec", "name: dump\n  uid: a1\nspec");
    let rendered = format!("# Source: shop/templates/cart.yaml\n{}", app("cart"));
    let files = [("web.yaml", &*app("web")), ("here/dump.yaml", &dump), ("here/helm.yaml", &rendered)];
    let dir = TestDir::with_files(&files);
    let output = advise(&dir.join("here"), &[".", "../web.yaml"]);
    assert!(!output.stdout.contains("git apply") && !dir.join("here/fixes/fixes.diff").exists(), "{}", output.stdout);
    assert_contains(&dir.read("here/fixes/report.txt"), "No diff was written");
}

#[test]
fn a_field_that_an_overlay_sets_is_not_edited_in_its_base() {
    let patch = "patches:\n- target: {kind: Deployment}\n  patch: '[{op: add, path: /spec/replicas, value: 1}]'";
    let dir = TestDir::new();
    for (name, fields) in [
        ("renamed", "namePrefix: prod-\nnamespace: prod"),
        ("spared", "replicas: [{name: other, count: 1}]"),
        ("scaled", "replicas: [{name: scaled, count: 1}]"),
        ("patched", patch),
    ] {
        dir.write(format!("{name}/base/app.yaml"), app(name));
        dir.write(format!("{name}/base/kustomization.yaml"), "resources: [app.yaml]");
        dir.write(format!("{name}/prod/kustomization.yaml"), format!("resources: [../base]\n{fields}"));
    }
    let diff = &patch_json(dir.path(), &["."])["diff"];
    assert_eq!(diff["files"], json!(["renamed/base/app.yaml", "spared/base/app.yaml"]));
    assert_eq!(diff["complete"], false);
}

#[cfg(unix)]
#[test]
fn a_base_gets_no_pdb_if_an_overlay_outside_the_input_has_one() {
    let dir = TestDir::with_files(&[("base/web.yaml", &app("web"))]);
    dir.write("base/kustomization.yaml", "resources: [web.yaml]");
    dir.write("prod/kustomization.yaml", "resources: [../base, pdb.yaml]");
    dir.write(
        "prod/pdb.yaml",
        BLOCKING_PDB.replace("name: web", "name: own").replace("minAvailable: 100%", "maxUnavailable: 1"),
    );
    let script = r#"cat "$2/../base/web.yaml"; echo ---; cat "$2/pdb.yaml""#;
    let patch = &advise_with_kustomize(&dir, "base", script)["patch"];
    assert_contains(&patch["manual"].to_string(), "app.web.pdb");
    assert!(!dir.read("fixes/fixes.diff").contains("+kind: PodDisruptionBudget"));
}

#[cfg(unix)]
#[test]
fn a_base_is_not_edited_if_another_overlay_cannot_be_built() {
    let dir = TestDir::with_files(&[("base/web.yaml", &app("web"))]);
    dir.write("base/kustomization.yaml", "resources: [web.yaml]");
    dir.write("prod/kustomization.yaml", "resources: [../base]");
    assert_eq!(advise_with_kustomize(&dir, "base", "exit 1")["patch"]["included"], json!([]));
}

/// Runs `advise`, with `script` standing in for kustomize.
#[cfg(unix)]
fn advise_with_kustomize(dir: &TestDir, input: &str, script: &str) -> Value {
    use std::os::unix::fs::PermissionsExt;
    let program = dir.write("bin/kustomize", format!("#!/bin/sh\n{script}\n"));
    std::fs::set_permissions(program, PermissionsExt::from_mode(0o755)).expect("the script exists");
    let mut command = dir.command(&format!("advise {input} --strategy kubectl-drain --seeds 1 --patch fixes -o json"));
    output_of(command.env("PATH", format!("{}:/usr/bin:/bin", dir.join("bin").display()))).json()
}

#[cfg(unix)]
#[test]
fn a_base_gets_no_sleep_that_exceeds_the_grace_period_of_another_overlay() {
    let dir = TestDir::with_files(&[("base/web.yaml", &app("web"))]);
    dir.write("base/kustomization.yaml", "resources: [web.yaml]");
    dir.write("dev/kustomization.yaml", "resources: [../base]");
    let script = r#"case $2 in *base) exec cat "$2/web.yaml" ;; esac
awk '/containers:/ { print "      terminationGracePeriodSeconds: 5" } 1' "$2/../base/web.yaml""#;
    let patch = &advise_with_kustomize(&dir, "base --to 1.36", script)["patch"];
    assert_contains(&patch["manual"].to_string(), "app.web.pre_stop");
    assert!(!patch["included"].to_string().contains("pre_stop"), "{patch}");
}

#[cfg(unix)]
#[test]
fn a_replica_count_is_raised_in_the_overlay_that_sets_it() {
    let dir = TestDir::with_files(&[("base/web.yaml", &app("web"))]);
    dir.write("base/kustomization.yaml", "resources: [web.yaml]");
    dir.write("prod/kustomization.yaml", "resources: [../base]\nreplicas:\n- name: web\n  count: 1\n");
    let script = r#"count=$(sed -n 's/.*count: //p' "$2/kustomization.yaml")
sed "s/replicas: .*/replicas: ${count:-1}/" "$2/../base/web.yaml""#;
    assert_eq!(advise_with_kustomize(&dir, "prod --render", script)["patch"]["diff"]["complete"], true);
    apply(dir.path());
    assert_contains(&dir.read("prod/kustomization.yaml"), "count: 2");
    assert_contains(&dir.read("base/web.yaml"), "replicas: 1");
}

#[cfg(unix)]
#[test]
fn an_edit_of_a_built_kustomization_is_confirmed_by_another_build() {
    // The script stands in for kustomize: it adds a prefix to each object's name, and then applies `overlay`.
    for (overlay, files) in [("", json!(["k8s/web.yaml"])), ("s/replicas: .*/replicas: 1/", json!([]))] {
        let dir = TestDir::with_files(&[("k8s/web.yaml", &app("web"))]);
        dir.write("k8s/kustomization.yaml", "resources: [web.yaml]\nnamePrefix: prod-\n");
        let script = format!("sed -e 's/^  name: /&prod-/' -e '{overlay}' \"$2/web.yaml\"");
        let result = advise_with_kustomize(&dir, "k8s --render", &script);
        assert_eq!(result["patch"]["diff"]["files"], files, "{result}");
        if overlay.is_empty() {
            assert_contains(&dir.read("fixes/fixes.diff"), "+kind: PodDisruptionBudget\n+metadata:\n+  name: web\n");
        }
    }
}

#[test]
fn the_terminal_sums_up_the_new_replicas_and_the_files_name_them_all() {
    let names: Vec<_> = (10..22).map(|number| format!("application-{number}")).collect();
    let dir = TestDir::new();
    for (index, name) in names.iter().enumerate() {
        let replicas = if index % 2 == 0 { "replicas: &count 1" } else { "replicas: 1" };
        dir.write(format!("{name}.yaml"), app(name).replace("replicas: 1", replicas));
    }
    let output = advise(dir.path(), &["."]).assert_says("12 workloads go from one replica to two: application-10,");
    let section = output.stdout.lines().skip_while(|line| !line.starts_with("PATCH"));
    assert!(section.take_while(|line| !line.is_empty()).count() <= 8, "{}", output.stdout);
    for file in ["fixes/report.txt", "fixes/fixes.diff"] {
        let text = dir.read(file);
        let (_, notes) = text.split_once("Check before you merge").unwrap();
        let (named, _) = notes.split_once(" from").unwrap();
        names.iter().for_each(|name| assert_contains(named, name));
    }
}

/// One way to write the manifests of an application.
#[derive(Clone, Debug)]
struct Layout {
    /// The columns of one level of indentation.
    step: usize,
    indents_lists: bool,
    is_list: bool,
    has_pdb: bool,
    has_replicas: bool,
    is_workload_last: bool,
    is_crlf: bool,
    has_bom: bool,
    has_final_newline: bool,
    /// For each line, what follows it.
    noise: Vec<&'static str>,
}

fn layout() -> impl Strategy<Value = Layout> {
    let noise = prop::sample::select(&["", "", "", "  # why: é", " ", "\n", "\n# note", "\n            # deep: 1"]);
    (2..5_usize, any::<[bool; 8]>(), prop::collection::vec(noise, 50)).prop_map(|(step, flags, noise)| Layout {
        step,
        indents_lists: flags[0],
        is_list: flags[1],
        has_pdb: flags[2],
        has_replicas: flags[3],
        is_workload_last: flags[4],
        is_crlf: flags[5],
        has_bom: flags[6],
        has_final_newline: flags[7],
        noise,
    })
}

/// A diff leaves a count alone that has a comment on its line, so that line gets none.
fn with_noise(line: String, noise: &str) -> String {
    if line.contains("replicas:") && noise.starts_with("  #") { line } else { line + noise }
}

impl Layout {
    fn write(&self, name: &str) -> String {
        let workload =
            if self.has_replicas { DEPLOYMENT.to_owned() } else { DEPLOYMENT.replace("  replicas: 1\n", "") };
        let mut objects = vec![workload.as_str(), SERVICE];
        objects.extend(self.has_pdb.then_some(BLOCKING_PDB));
        if self.is_workload_last {
            objects.reverse();
        }
        let item = |object: &&str| format!("- {}\n", object.trim_end().replace('\n', "\n  "));
        let text = match self.is_list {
            true => format!("apiVersion: v1\nkind: List\nitems:\n{}", objects.iter().map(item).collect::<String>()),
            false => objects.join("---\n"),
        };
        let lines = self.indent(&text.replace("web", name)).into_iter().zip(self.noise.iter().cycle());
        let text = lines.map(|(line, noise)| with_noise(line, noise)).collect::<Vec<_>>().join("\n");
        let text =
            format!("{}{text}{}", "\u{feff}".repeat(self.has_bom.into()), "\n".repeat(self.has_final_newline.into()));
        if self.is_crlf { text.replace('\n', "\r\n") } else { text }
    }

    /// Indents text that has two columns for each level, and lists at the level of their key.
    fn indent(&self, text: &str) -> Vec<String> {
        // The new column of the keys at each level.
        let mut columns = vec![0];
        let mut lines = Vec::new();
        for line in text.lines() {
            let content = line.trim_start();
            let level = (line.len() - content.len()) / 2;
            columns.resize(level + 1, columns[columns.len() - 1] + self.step);
            let mut column = columns[level];
            if content.starts_with("- ") {
                column += self.step * usize::from(self.indents_lists);
                columns.push(column + 2);
            }
            lines.push(format!("{:column$}{content}", ""));
        }
        lines
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: scaled(1, 2), max_shrink_iters: 10, ..ProptestConfig::default() })]

    #[test]
    fn any_layout_keeps_its_lines_and_holds_after_git_apply(layouts in prop::collection::vec(layout(), 24)) {
        let dir = TestDir::new();
        let file = |index| format!("k8s/app-{index}.yaml");
        for (index, layout) in layouts.iter().enumerate() {
            dir.write(file(index), layout.write(&format!("app-{index}")));
        }
        let patch = patch_json(dir.path(), &["k8s"]);
        prop_assert_eq!((&patch["diff"]["complete"], &patch["verdict"]), (&json!(true), &json!("holds")), "{}", patch);
        apply(dir.path());
        for (index, layout) in layouts.iter().enumerate() {
            let before = layout.write(&format!("app-{index}"));
            let before = before.replace("replicas: 1", "replicas: 2").replace("minAvailable: 100%", "maxUnavailable: 1");
            let after = dir.read(file(index));
            let mut kept = after.lines();
            prop_assert!(before.lines().all(|line| kept.any(|it| it == line)), "{}", after);
            let line_ends = after.matches('\n').count() * usize::from(layout.is_crlf);
            prop_assert_eq!(after.matches("\r\n").count(), line_ends);
        }
        dir.run("run k8s --seed 1 --no-out --accept assumed").assert_code(0);
    }
}

#[test]
fn a_generated_file_is_not_edited() {
    for header in ["# Generated by an installer. DO NOT EDIT.", "# A script writes this file. Do not\n# edit it."] {
        let dir = TestDir::with_files(&[("app.yaml", &format!("{header}\n{}", app("web")))]);
        advise(dir.path(), &["app.yaml"]).assert_says("Its file is generated");
        assert!(!dir.join("fixes/fixes.diff").exists());
    }
}

#[test]
fn a_file_elsewhere_in_the_checkout_is_edited_from_its_top() {
    let dir = TestDir::with_files(&[("base/app.yaml", &app("web")), ("prod/README", "")]);
    git(dir.path(), &["init", "--quiet"]);
    advise(&dir.join("prod"), &["../base"]).assert_code(0).assert_says("git -C .. apply prod/fixes/fixes.diff");
    git(dir.path(), &["apply", "prod/fixes/fixes.diff"]);
    assert_contains(&dir.read("base/app.yaml"), "replicas: 2");
}

#[test]
fn a_sleep_that_needs_a_longer_grace_period_is_left_out_if_that_period_is_kept() {
    let hook = "        lifecycle:
          preStop:
            exec:
              command: [sh, -c, nginx -s quit]
";
    let dir = TestDir::with_files(&[("web.yaml", &format!("{DEPLOYMENT}{hook}---\n{SERVICE}"))]);
    let advise = "advise web.yaml --to 1.36 --seeds 1 --full --accept assumed";
    dir.run(&format!("{advise} --patch free")).assert_code(0);
    assert_contains(&dir.read("free/fixes.diff"), "terminationGracePeriodSeconds: 40");

    let kept = dir.run(&format!("{advise} --patch kept --keep app.web.grace"));
    kept.assert_code(1).assert_says("That needs a grace period of 40 s, which --keep rules out.");
    assert!(!dir.read("kept/fixes.diff").contains("terminationGracePeriodSeconds"));
}

#[test]
fn a_shared_pdb_keeps_its_name_and_is_relaxed_only_with_the_second_replica() {
    let canary = DEPLOYMENT.replacen("name: web", "name: canary", 1).replace("replicas: 1", "replicas: 0");
    let web = app("web").replace("replicas: 1", "replicas: 1  # A singleton.");
    let dir = TestDir::with_files(&[("app.yaml", &format!("{web}---\n{canary}---\n{BLOCKING_PDB}"))]);
    advise(dir.path(), &["app.yaml"]).assert_says("A singleton.").assert_says("in PodDisruptionBudget web,");
    assert!(!dir.join("fixes").exists());
}

#[test]
fn a_comment_on_a_count_is_read_from_standard_input_too() {
    let dir = TestDir::with_files(&[]);
    let ledger = app("ledger").replace("replicas: 1", "replicas: 1  # must stay 1");
    let input = format!("{}---\n{ledger}", app("web"));
    dir.run_with_stdin("advise - --seeds=1 --patch=fixes", input).assert_code(1).assert_says("must stay 1");
    assert_contains(&dir.read("fixes/deployment-web.yaml"), "replicas");
    assert!(!dir.join("fixes/deployment-ledger.yaml").exists());
}

#[test]
fn no_file_of_the_patch_raises_a_count_with_a_comment() {
    for header in ["", "# DO NOT EDIT.\n"] {
        let ledger = app("ledger").replace("replicas: 1", "replicas: 1  # must stay 1");
        let dir = TestDir::with_files(&[("ledger.yaml", &format!("{header}{ledger}")), ("web.yaml", &app("web"))]);
        advise(dir.path(), &["ledger.yaml", "web.yaml"]).assert_code(1).assert_says("must stay 1");
        assert_contains(&dir.read("fixes/deployment-web.yaml"), "replicas");
        assert!(!dir.join("fixes/deployment-ledger.yaml").exists());
        for name in ["apply.sh", "kustomization.yaml", "fixes.diff"] {
            let text = dir.read(format!("fixes/{name}"));
            assert_contains(&text, "web.yaml");
            assert!(!text.contains("ledger.yaml"), "{text}");
        }
    }
}
