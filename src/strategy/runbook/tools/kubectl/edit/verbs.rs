//! Parses the arguments of each writing command. Source of the messages: the answers of kubectl 1.34.

use serde_json::Value as Json;

use super::target::Target;
use super::{Action, Assignment, DryRun, Edit, Output, PatchSource, PatchType, Stop, create};
use crate::base::Collect;
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::strategy::runbook::tools::kubectl::kinds::ResourceKind;

const VERBS: [&str; 11] =
    ["apply", "create", "replace", "expose", "patch", "delete", "set", "label", "annotate", "rollout", "run"];
/// The flags whose value may come before the resource type, and must not be taken for it.
const VALUE_FLAGS: &str = "-n --namespace --context --kubeconfig -f --filename -l --selector -o --output -p --patch \
                           --patch-file --type --timeout --grace-period --field-selector --request-timeout";
/// Flags that are not simulated, and what to type instead.
const REFUSED_FLAGS: [(&str, &str); 6] = [
    ("-k --kustomize", "write the output of `kustomize build` to a file, and pass it with -f"),
    ("-R --recursive", "pass each directory with its own -f"),
    ("--server-side --force-conflicts", "field ownership is not simulated; remove the flag"),
    ("--prune", "remove the objects with `kubectl delete`"),
    ("--local", "use --dry-run=client on an object that exists"),
    ("--list", "use `kubectl get -o yaml`"),
];

/// Parses the words after `kubectl` into the command's name and its edit. `None` for any other command.
pub(crate) fn parse(words: &[String]) -> Option<Result<(String, Edit), UsageError>> {
    let (words, command) = match words.iter().position(|word| word == "--") {
        Some(at) => (&words[..at], &words[at + 1..]),
        None => (words, &[][..]),
    };
    let operands = operands(words);
    let verb = *operands.first().filter(|verb| VERBS.contains(verb))?;
    let subject = operands.get(1).and_then(|word| word.split('/').next()).unwrap_or_default();
    let is_simulated = match ResourceKind::find(subject) {
        Some(ResourceKind::Pod) => verb == "delete",
        Some(ResourceKind::Node) => matches!(verb, "delete" | "label" | "patch"),
        Some(_) | None => verb == "rollout" && matches!(subject, "restart" | "status"),
    };
    if is_simulated {
        return None;
    }
    if let Some(refusal) = refusal(verb, subject, words) {
        return Some(Err(refusal));
    }
    let edit = Edit::new(Action::Apply, Target::default());
    let mut parser = Parser { arguments: CommandArguments::new("kubectl", words), edit };
    let edit = match parser.action(words, command) {
        Ok(action) => Edit { action, ..parser.edit },
        Err(Stop::Failed(message)) => Edit::new(Action::Fail(message), Target::default()),
        Err(Stop::Refused(error)) => return Some(Err(error)),
    };
    Some(Ok((parser.arguments.command_name, edit)))
}

/// Like [`parse`], for a `kubectl get` that prints the manifests of stored objects.
pub(crate) fn parse_export(words: &[String]) -> Option<(String, Edit)> {
    let edit = Edit::new(Action::Export, Target::default());
    let mut parser = Parser { arguments: CommandArguments::new("kubectl", words), edit };
    parser.common_flags(words).ok()?;
    parser.selector().ok()?;
    let Parser { mut arguments, mut edit } = parser;
    arguments.take_subcommand(&["get"]).ok()?;
    edit.target.all_namespaces = arguments.take_bool_flag(&["--all-namespaces", "-A"]).ok()?;
    let operands = arguments.take_operands(1.., "objects").ok()?;
    let has_all = edit.target.selector.is_none() && matches!(&operands[..], [kinds] if !kinds.contains('/'));
    edit.target.add_operands(&operands, has_all).ok()?;
    let is_plain = edit.dry_run.is_none() && edit.cause.is_none();
    (is_plain && matches!(edit.output, Some(Output::Yaml | Output::Json))).then_some((arguments.command_name, edit))
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

fn operands(words: &[String]) -> Vec<&str> {
    let mut operands = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if is_in(VALUE_FLAGS, word) {
            words.next();
        } else if !word.starts_with('-') {
            operands.push(word.as_str());
        }
    }
    operands
}

fn unsupported(command: &str, help: &str) -> UsageError {
    UsageError::new(format!("`kubectl {command}` is not supported"), help)
}

fn refusal(verb: &str, subject: &str, words: &[String]) -> Option<UsageError> {
    let help = match (verb, subject) {
        ("run", _) => return Some(unsupported(verb, "use `kubectl create deployment NAME --image=IMAGE`")),
        ("rollout", "pause" | "resume") => "make all changes in one `kubectl apply` or `kubectl patch`",
        ("delete", "all") => "use `kubectl delete deployment,service`",
        _ => {
            return words.iter().filter_map(|word| word.split('=').next()).find_map(|flag| {
                let (_, help) = REFUSED_FLAGS.iter().find(|(flags, _)| is_in(flags, flag))?;
                Some(unsupported(&format!("{verb} {flag}"), help))
            });
        }
    };
    Some(unsupported(&format!("{verb} {subject}"), help))
}

/// The command line as `--record` spells it.
fn recorded(words: &[String]) -> String {
    let line = format!("kubectl {} ", words.join(" ")).replace(" --record ", " --record=true ");
    let line = line.replace(" -f ", " --filename=").replace(" -n ", " --namespace=");
    line.trim_end().to_owned()
}

fn assignment(word: &str) -> Option<Assignment> {
    match word.split_once('=') {
        Some((key, value)) => Some((key.to_owned(), Some(value.to_owned()))),
        None => Some((word.strip_suffix('-')?.to_owned(), None)),
    }
}

struct Parser {
    arguments: CommandArguments,
    edit: Edit,
}

impl Parser {
    /// `command` has the words after `--`.
    fn action(&mut self, words: &[String], command: &[String]) -> Result<Action, Stop> {
        self.common_flags(words)?;
        let verb = self.arguments.take_subcommand(&VERBS)?;
        let generates = verb == "create" && self.edit.target.files.is_empty();
        if matches!(verb, "create" | "replace" | "expose") {
            self.edit.saves_config = self.arguments.take_bool_flag(&["--save-config"])?;
        }
        if matches!(verb, "apply" | "create" | "replace") {
            self.edit.is_strict = match self.arguments.take_flag_value(&["--validate"])?.as_deref() {
                None | Some("true" | "strict") => true,
                Some("false" | "ignore" | "warn") => false,
                Some(_) => return Err("--validate must be one of: strict (or true), warn, ignore (or false)".into()),
            };
        }
        if generates {
            return create::parse(&mut self.arguments, command);
        }
        if !command.is_empty() {
            return Err(unsupported(&format!("{verb} --"), "remove it").into());
        }
        if verb != "delete" && self.arguments.take_bool_flag(&["--force"])? {
            return Err(unsupported(&format!("{verb} --force"), "run `kubectl delete`, then `kubectl apply`").into());
        }
        match verb {
            "apply" => self.manifests(Action::Apply),
            "create" => self.manifests(Action::Create),
            "replace" => self.manifests(Action::Replace),
            "expose" => {
                let action = create::parse_expose(&mut self.arguments)?;
                self.objects(false).map(|()| action)
            }
            "patch" => self.patch(),
            "delete" => self.delete(),
            "set" => self.set(),
            "rollout" => self.rollout(),
            _ => self.label(verb == "label"),
        }
    }

    fn common_flags(&mut self, words: &[String]) -> Result<(), Stop> {
        // A bare `--dry-run` or `--validate` takes no value from the next word.
        let explicit = words.iter().map(|word| match word.as_str() {
            "--dry-run" | "--validate" => format!("{word}=true"),
            _ => word.clone(),
        });
        self.arguments = CommandArguments::new("kubectl", &explicit.collect_vec());
        let Parser { arguments, edit } = self;
        arguments.skip_flags_with_values(&["--context", "--kubeconfig", "--field-manager", "--request-timeout"])?;
        edit.target.namespace = arguments.take_flag_value(&["--namespace", "-n"])?.filter(|name| !name.is_empty());
        edit.target.files = create::take_list(arguments, &["--filename", "-f"])?;
        if edit.target.files.iter().any(|file| file.contains("://")) {
            let help = "download the file first, and pass its path to -f";
            return Err(UsageError::new("reading a manifest from a URL is not supported", help).into());
        }
        edit.cause = arguments.take_bool_flag(&["--record"])?.then(|| recorded(words));
        edit.dry_run = match arguments.take_flag_value(&["--dry-run"])?.as_deref() {
            None | Some("none" | "false") => None,
            Some("client" | "true") => Some(DryRun::Client),
            Some("server") => Some(DryRun::Server),
            Some(other) => {
                let choices = r#"Must be "none", "server", or "client"."#;
                return Err(Stop::Failed(format!("Invalid dry-run value ({other}). {choices}")));
            }
        };
        edit.output = match arguments.take_flag_value(&["--output", "-o"])?.as_deref() {
            None => None,
            Some("yaml") => Some(Output::Yaml),
            Some("json") => Some(Output::Json),
            Some("name") => Some(Output::Name),
            Some(other) => {
                let help = "use -o yaml, json or name, or run `kubectl get` afterwards";
                return Err(UsageError::new(format!("`-o {other}` is not supported for a change"), help).into());
            }
        };
        Ok(())
    }

    fn selector(&mut self) -> Result<(), Stop> {
        let text = self.arguments.take_flag_value(&["--selector", "-l"])?.filter(|text| !text.is_empty());
        self.edit.target.selector = text.map(|text| text.parse()).transpose().map_err(Stop::Failed)?;
        Ok(())
    }

    fn objects(&mut self, has_all: bool) -> Result<(), Stop> {
        let operands = self.arguments.take_operands(0.., "objects")?;
        self.edit.target.add_operands(&operands, has_all)
    }

    /// Takes the objects, and returns the assignments that follow them.
    fn assignments(&mut self) -> Result<Vec<Assignment>, Stop> {
        self.selector()?;
        let has_all = self.arguments.take_bool_flag(&["--all"])?;
        let operands = self.arguments.take_operands(0.., "objects")?;
        let count = operands.iter().take_while(|word| assignment(word).is_none()).count();
        self.edit.target.add_operands(&operands[..count], has_all)?;
        let changes: Option<_> = operands[count..].iter().map(|word| assignment(word)).collect();
        Ok(changes.ok_or("all resources must be specified before the changes")?)
    }

    fn manifests(&mut self, action: Action) -> Result<Action, Stop> {
        if action == Action::Apply {
            self.edit.saves_config = true;
            // It waits only for objects that `--force` or `--prune` deletes.
            self.arguments.take_bool_flag(&["--wait"])?;
            self.selector()?;
        }
        self.arguments.take_operands(0..=0, "each file after its own -f, and no other arguments")?;
        if self.edit.target.files.is_empty() { Err("must specify one of -f and -k".into()) } else { Ok(action) }
    }

    fn patch(&mut self) -> Result<Action, Stop> {
        let text = self.arguments.take_flag_value(&["--patch", "-p"])?.filter(|text| !text.is_empty());
        let file = self.arguments.take_flag_value(&["--patch-file"])?;
        let kind = match self.arguments.take_flag_value(&["--type"])?.map(|it| it.to_lowercase()).as_deref() {
            None | Some("strategic") => PatchType::Strategic,
            Some("merge") => PatchType::Merge,
            Some("json") => PatchType::Json,
            Some(other) => {
                return Err(Stop::Failed(format!("--type must be one of [json merge strategic], not {other:?}")));
            }
        };
        self.objects(false)?;
        match (text, file) {
            (Some(text), None) => Ok(Action::Patch(kind, PatchSource::Text(text))),
            (None, Some(file)) if file == "/dev/stdin" => Ok(Action::Patch(kind, PatchSource::File("-".to_owned()))),
            (None, Some(file)) => Ok(Action::Patch(kind, PatchSource::File(file))),
            (Some(_), Some(_)) => Err("cannot specify --patch and --patch-file together".into()),
            (None, None) => Err("must specify --patch or --patch-file containing the contents of the patch".into()),
        }
    }

    fn delete(&mut self) -> Result<Action, Stop> {
        let cascade = self.arguments.take_flag_value(&["--cascade"])?;
        if let Some(mode) = cascade.filter(|mode| !is_in("background true", mode)) {
            let help = "remove the flag; the pods are then deleted in the background";
            return Err(unsupported(&format!("delete --cascade={mode}"), help).into());
        }
        // These objects are removed at once, and their pods keep their own grace period.
        self.arguments.take_duration_flag(&["--timeout"])?;
        self.arguments.take_bool_flag(&["--wait"])?;
        let grace = self.arguments.take_integer_flag("--grace-period")?;
        let is_now = self.arguments.take_bool_flag(&["--now"])?;
        if is_now && grace.is_some() {
            return Err("--now and --grace-period cannot be specified together".into());
        }
        if self.arguments.take_bool_flag(&["--force"])? && (is_now || grace > Some(0)) {
            return Err("--force and --grace-period greater than 0 cannot be specified together".into());
        }
        let ignores_missing = self.arguments.take_bool_flag(&["--ignore-not-found"])?;
        self.edit.target.all_namespaces = self.arguments.take_bool_flag(&["--all-namespaces", "-A"])?;
        let has_all = self.arguments.take_bool_flag(&["--all"])?;
        self.selector()?;
        self.objects(has_all)?;
        if self.edit.output.is_some_and(|output| output != Output::Name) {
            return Err("unexpected -o output mode. We only support '-o name'".into());
        }
        Ok(Action::Delete { ignores_missing })
    }

    fn set(&mut self) -> Result<Action, Stop> {
        let what = self.arguments.take_subcommand(&["image", "env", "resources", "selector"])?;
        if what == "selector" {
            let mut operands = self.arguments.take_operands(2.., "a Service and KEY=VALUE[,KEY=VALUE]")?;
            let text = operands.pop().unwrap_or_default().replace("==", "=");
            self.edit.target.add_operands(&operands, false)?;
            let pairs = text.split(',').map(|pair| assignment(pair.trim()).filter(|(_, value)| value.is_some()));
            let pairs: Option<_> = pairs.collect();
            return Ok(Action::SetSelector(pairs.ok_or("a Service's selector has only KEY=VALUE terms")?));
        }
        if what == "image" {
            let images = self.assignments()?;
            let missing = "at least one image update is required";
            return if images.is_empty() { Err(missing.into()) } else { Ok(Action::SetImage(images)) };
        }
        let containers = self.arguments.take_flag_value(&["--containers", "-c"])?.unwrap_or_else(|| "*".to_owned());
        if what == "env" {
            let mut changes = Vec::new();
            for word in self.arguments.take_flag_values(&["--env", "-e"])? {
                changes.push(assignment(&word).ok_or("environment variables must be of the form key=value")?);
            }
            changes.extend(self.assignments()?);
            let missing = "at least one environment variable must be provided";
            return if changes.is_empty() { Err(missing.into()) } else { Ok(Action::SetEnv { containers, changes }) };
        }
        let mut resources = Json::Null;
        for (flag, field) in [("--limits", "limits"), ("--requests", "requests")] {
            if let Some(pairs) = create::take_pairs(&mut self.arguments, &[flag])? {
                resources[field] = pairs;
            }
        }
        if !self.assignments()?.is_empty() || resources.is_null() {
            let missing = "you must specify an update to requests or limits (in the form of --requests/--limits)";
            return Err(missing.into());
        }
        Ok(Action::SetResources { containers, resources })
    }

    fn rollout(&mut self) -> Result<Action, Stop> {
        let is_undo = self.arguments.take_subcommand(&["restart", "status", "undo", "history"])? == "undo";
        let revision = self.arguments.take_integer_flag(if is_undo { "--to-revision" } else { "--revision" })?;
        let revision = u64::try_from(revision.unwrap_or(0)).or(Err("revision must be a positive integer"))?;
        self.selector()?;
        let operands = self.arguments.take_operands(0.., "objects")?;
        let is_kind = matches!(&operands[..], [word] if ResourceKind::find(word).is_some());
        self.edit.target.add_operands(&operands, is_kind && self.edit.target.selector.is_none())?;
        if !is_undo && self.edit.output.is_some_and(|output| (revision > 0) == (output == Output::Name)) {
            let help = "write `--revision=2 -o yaml`, or remove -o";
            return Err(UsageError::new("this form of `kubectl rollout history` is not supported", help).into());
        }
        Ok(if is_undo { Action::Undo(revision) } else { Action::History(revision) })
    }

    fn label(&mut self, is_label: bool) -> Result<Action, Stop> {
        let overwrites = self.arguments.take_bool_flag(&["--overwrite"])?;
        self.edit.target.all_namespaces = self.arguments.take_bool_flag(&["--all-namespaces", "-A"])?;
        let changes = self.assignments()?;
        let noun = if is_label { "label" } else { "annotation" };
        if changes.is_empty() {
            return Err(Stop::Failed(format!("at least one {noun} update is required")));
        }
        let removed = changes.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| key.as_str()).collect_set();
        if changes.iter().any(|(key, value)| value.is_some() && removed.contains(key.as_str())) {
            return Err(Stop::Failed(format!("can not both modify and remove a {noun} in the same command")));
        }
        Ok(if is_label { Action::Label { changes, overwrites } } else { Action::Annotate { changes, overwrites } })
    }
}
