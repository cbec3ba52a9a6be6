//! Text shown at the end of each command's help. Lines must fit 80 columns, because clap would wrap a longer command.
//! `tests/command/options.rs` checks that every example parses.

/// With the list of commands, this must fit into 40 lines.
pub(super) const ROOT_SHORT_HELP_EXAMPLES: &str = "\
Examples:
  rollproof run shop --to 1.36 --strategy eks
  rollproof run -h

Run `rollproof --help` for the advanced commands and the global options.";

pub(super) const ROOT_HELP_EXAMPLES: &str = "\
Examples:
  # Find what an upgrade would break in the built-in example
  rollproof run shop --to 1.36 --strategy eks

  # Write tested fixes for your own manifests
  rollproof advise manifests/ --patch fixes

  # Simulate an upgrade of a live cluster, read with kubectl
  rollproof run --context prod

Exit codes:
    0  success: the upgrade meets its objective, or the check passed
    1  refuted: the upgrade violates an invariant or misses its objective, or
       a check such as `verify` or `fidelity` failed
    2  invalid usage, invalid scenario or unreadable input
    3  undecided: a limit was reached, or a gap could hide a violation
    5  output could not be written
   70  internal error
  130  interrupted";

pub(super) const VARIABLES_HELP: &str = "\
Environment:
  Each option of `run` has a variable, such as ROLLPROOF_SEED for --seed, and
  most other commands read it too (see `rollproof guide commands`). The command
  line takes precedence, and an empty variable counts as unset. For on/off
  options such as ROLLPROOF_NO_OUT, use 1, true, 0 or false.";

pub(super) const INIT_HELP_EXAMPLES: &str = "\
Examples:
  # Create upgrade.toml
  rollproof init

  # Start from a built-in scenario
  rollproof init my-cluster.toml --from stuck-pdb";

pub(super) const RUN_HELP_EXAMPLES: &str = "\
Examples:
  # Simulate an upgrade of the built-in example on EKS
  rollproof run shop --to 1.36 --strategy eks

  # Simulate an upgrade of a live cluster, read with kubectl
  rollproof run --context prod

  # In CI, fail only on a finding that is new or worse
  rollproof run manifests/ --baseline baseline.json --write markdown";

pub(super) const PROVE_HELP_EXAMPLES: &str = "\
Examples:
  # Check the scenario's objective, with up to one injected fault
  rollproof prove upgrade.toml

  # Test an outage of each zone at each step of the upgrade
  rollproof prove manifests/ --kinds zone-outage

  # In CI, fail only on a regression
  rollproof prove upgrade.toml --baseline baseline.json --write junit";

pub(super) const ADVISE_HELP_EXAMPLES: &str = "\
Examples:
  # Suggest fixes that do not add replicas
  rollproof advise no-prestop --keep app.web.replicas

  # Write the fixes for your manifests as a Kustomize component
  rollproof advise manifests/ --patch fixes/

  # Suggest fixes for a live cluster, read with kubectl
  rollproof advise --context prod";

pub(super) const COMPARE_HELP_EXAMPLES: &str = "\
Examples:
  # Compare two upgrade strategies
  rollproof compare upgrade.toml --strategies kops,kubeadm

  # Compare preStop hook durations
  rollproof compare upgrade.toml --vary app.web.pre_stop=0s,5s,15s

  # Compare the scenario's variants, and write a report to share
  rollproof compare upgrade.toml --write html";

pub(super) const SHELL_HELP_EXAMPLES: &str = "\
Examples:
  # Upgrade a simulated cluster by hand; type `help` for the commands
  rollproof shell book-ch18

  # Continue a saved session on your own manifests
  rollproof shell manifests/ --runbook upgrade.sh

  # Open the cluster of the lab in the current directory
  rollproof shell";

pub(super) const RARE_SUBCOMMAND_HELP_EXAMPLES: &str = "\
Examples:
  # Check that etcd loses quorum in fewer than 0.1% of upgrades
  rollproof rare rare-quorum --of etcd-quorum --bound 0.001";

pub(super) const MERGE_HELP_EXAMPLES: &str = "\
Examples:
  # Split a proof into two shards, then combine them
  rollproof prove upgrade.toml --shard 1/2 --out shard1
  rollproof prove upgrade.toml --shard 2/2 --out shard2
  rollproof merge shard1 shard2";

pub(super) const VERIFY_HELP_EXAMPLES: &str = "\
Examples:
  # Repeat every run in the certificate
  rollproof verify certificate.json

  # Spot-check one batch of runs in ten
  rollproof verify certificate.json --every 10";

pub(super) const EXPLAIN_HELP_EXAMPLES: &str = "\
Examples:
  # Explain a failed run; `run` prints the directory after \"written:\"
  rollproof explain output/no-prestop/*-seed1";

pub(super) const FIDELITY_HELP_EXAMPLES: &str = "\
Examples:
  # Compare the simulator with the built-in measurements of an etcd failure
  rollproof fidelity --only etcdkill";

pub(super) const CHECK_HELP_EXAMPLES: &str = "\
Examples:
  # Report errors and risky settings
  rollproof check upgrade.toml

  # Show the default values that apply
  rollproof check upgrade.toml --resolved";

pub(super) const IMPORT_HELP_EXAMPLES: &str = "\
Examples:
  # Generate a scenario from the manifests of one namespace
  rollproof import manifests/ --namespace shop > upgrade.toml

  # Generate a scenario from a live cluster, or from a Helm chart
  rollproof import --context prod > upgrade.toml
  rollproof import charts/shop --render > upgrade.toml

  # Export a live cluster to a file, to simulate it on another machine
  $(rollproof import --print-command) > cluster.yaml";

pub(super) const MEASURE_HELP_EXAMPLES: &str = "\
Examples:
  # Measure an image, and print the facts
  rollproof measure --port 8080 -- docker run -p 127.0.0.1:8080:80 nginx

  # Measure a program as PID 1, as it runs in a container
  rollproof measure --port 8080 -- unshare --pid --fork node server.js

  # Save the facts for a workload
  rollproof measure --port 8080 --workload shop/web --facts facts.toml -- ./web";

pub(super) const LAB_HELP_EXAMPLES: &str = "\
Examples:
  # List the labs
  rollproof lab

  # Start the first lab
  rollproof lab start 1 lab1";

pub(super) const LAB_START_HELP_EXAMPLES: &str = "\
Examples:
  # Start lab 1 in the directory lab1
  rollproof lab start 1 lab1

  # Start a lab that a teacher wrote
  rollproof lab start course/quorum quorum

  # Start all built-in labs for two students
  rollproof lab start --all class/ada class/ben";

pub(super) const LAB_CHECK_HELP_EXAMPLES: &str = "\
Examples:
  # Check your solution in the directory lab1
  rollproof lab check lab1

  # Grade a directory that a student handed in for lab 2
  rollproof lab check class/ada/lab-2 --lab 2";

pub(super) const LAB_WATCH_HELP_EXAMPLES: &str = "\
Examples:
  # Check the lab in the directory lab1 whenever you save one of its files
  rollproof lab watch lab1";

pub(super) const LAB_HINT_HELP_EXAMPLES: &str = "\
Examples:
  # Show the next hint for the lab in the directory lab1
  rollproof lab hint lab1";

pub(super) const LAB_STATUS_HELP_EXAMPLES: &str = "\
Examples:
  # Export the progress of a class that has one directory per student
  rollproof lab status class/ --csv > progress.csv";

pub(super) const LAB_ANSWERS_HELP_EXAMPLES: &str = "\
Examples:
  # Show the reference solution for lab 1
  rollproof lab answers 1

  # Test a lab that you wrote
  rollproof lab answers course/quorum";

pub(super) const LAB_EXPORT_HELP_EXAMPLES: &str = "\
Examples:
  # Use lab 10 as the starting point for your own lab
  rollproof lab export 10 course/my-lab";

pub(super) const LIST_HELP_EXAMPLES: &str = "\
Examples:
  # List the invariants that an upgrade can be checked against
  rollproof list invariants

  # Show how the upgrade strategies differ from each other
  rollproof list strategies --verbose";

pub(super) const SHOW_HELP_EXAMPLES: &str = "\
Examples:
  # Describe an upgrade strategy and its settings
  rollproof show eks-managed

  # Describe the PodDisruptionBudget invariant
  rollproof show pdb

  # Explain the rule behind a finding
  rollproof show no-pdb";

pub(super) const GUIDE_HELP_EXAMPLES: &str = "\
Examples:
  # Read the getting-started page
  rollproof guide getting-started

  # Find the sections about a subject, and read one
  rollproof guide --search zone outage
  rollproof guide facts#sigterm";

pub(super) const SCHEMA_HELP_EXAMPLES: &str = "\
Examples:
  # Save the schema for scenario files, for use in an editor
  rollproof schema scenario > scenario.schema.json";

pub(super) const COMPLETIONS_HELP_EXAMPLES: &str = "\
Examples:
  # Save the completion script for Bash
  rollproof completions bash > rollproof.bash";

pub(super) const MAN_HELP_EXAMPLES: &str = "\
Examples:
  # Read the man page for `rollproof prove`
  rollproof man prove | man -l -";
