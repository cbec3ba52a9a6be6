//! Checks the code's structure: layers import only lower layers, simulated components never import one another, and
//! functions and files stay within their size limits.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The layers of top-level modules, lowest first. Modules in the same layer must not import one another.
const MODULE_LAYERS: &[&[&str]] = &[
    &["base"],
    &["engine"],
    &["config", "statistics"],
    &["world"],
    &["strategy", "fault", "observe"],
    &["scenario"],
    &["import", "sim"],
    &["search", "fidelity"],
    &["prove", "patch"],
    &["advise"],
    &["compare"],
    &["api", "lab", "guide"],
    &["report", "measure"],
    &["cli"],
    &["manual", "internals"],
    &["main"],
];

const FUNCTION_LINES_MAX: usize = 70;
const FILE_LINES_MAX: usize = 600;

fn read_source_files() -> Vec<(PathBuf, String)> {
    read_rust_files("src")
}

fn read_rust_files(folder: &str) -> Vec<(PathBuf, String)> {
    fn collect_rust_files(folder: &Path, found: &mut Vec<PathBuf>) {
        for entry in fs::read_dir(folder).expect("the folder is readable") {
            let path = entry.expect("entry is readable").path();
            if path.is_dir() {
                collect_rust_files(&path, found);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                found.push(path);
            }
        }
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let mut found = Vec::new();
    collect_rust_files(&root, &mut found);
    found.sort();
    let text = |path: &PathBuf| fs::read_to_string(path).expect("source is UTF-8");
    found.iter().map(|path| (path.strip_prefix(&root).expect("under the folder").to_owned(), text(path))).collect()
}

/// The part of a file before its inline unit tests. A declaration such as `mod tests;` does not end it.
fn without_inline_test_module(text: &str) -> &str {
    const TEST_MODULE_PREFIX: &str = "\n#[cfg(test)]\nmod ";
    let is_inline =
        |at: &usize| text[at + TEST_MODULE_PREFIX.len()..].lines().next().is_some_and(|line| line.ends_with('{'));
    text.match_indices(TEST_MODULE_PREFIX).map(|(at, _)| at).find(is_inline).map_or(text, |end| &text[..end])
}

/// Whether the file is, or is inside, a module that its parent declares only for tests. `all` is sorted by path.
fn is_test_file(path: &Path, all: &[(PathBuf, String)]) -> bool {
    let module = if path.ends_with("mod.rs") { path.with_file_name("") } else { path.with_extension("") };
    module.ancestors().any(|module| {
        let (Some(parent), Some(name)) = (module.parent(), module.file_name()) else { return false };
        let declaration = format!("mod {};", name.to_string_lossy());
        let declares = |item: &str| item.lines().next().is_some_and(|line| line.ends_with(&declaration));
        let parents = [parent.join("mod.rs"), parent.with_extension("rs")];
        let mut found = parents.iter().filter_map(|file| all.binary_search_by_key(&file, |(path, _)| path).ok());
        found.any(|index| all[index].1.split("#[cfg(test)]\n").skip(1).any(declares))
    })
}

fn layer_of(package: &str) -> Option<usize> {
    MODULE_LAYERS.iter().position(|floor| floor.contains(&package))
}

/// The first segment of each path that follows `prefix` in the code, including the paths in a `{...}` group.
fn module_names_after_prefix(prefix: &str, text: &str) -> BTreeSet<String> {
    let code: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let code = code.join("\n");
    let first = |path: &str| path.trim_start().chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
    let mut names = BTreeSet::new();
    for (at, _) in code.match_indices(prefix) {
        let rest = &code[at + prefix.len()..];
        names.insert(first(rest));
        let mut depth = 0;
        for (at, c) in rest.char_indices() {
            depth += i32::from(c == '{') - i32::from(c == '}');
            match (depth, c) {
                (..=0, _) => break,
                (1, '{' | ',') => _ = names.insert(first(&rest[at + 1..])),
                _ => {}
            }
        }
    }
    names.remove("");
    names
}

#[test]
fn import_scanner_finds_grouped_imports_and_code_after_a_test_module_declaration() {
    let code = "use crate::{\n    base::{Id, Span},\n    sim,\n};\n// crate::cli\nfn f() { crate::prove::g(a, b) }";
    assert!(module_names_after_prefix("crate::", code).iter().eq(["base", "prove", "sim"]));
    let product = "mod a;\n#[cfg(test)]\nmod tests;\nfn f() {}";
    assert_eq!(without_inline_test_module(&format!("{product}\n#[cfg(test)]\nmod more {{\n}}")), product);
    let all = [(PathBuf::from("a/mod.rs"), product.to_owned())];
    let paths = ["a/tests.rs", "a/tests/mod.rs", "a/tests/b.rs", "a/a.rs", "b/tests.rs"];
    assert_eq!(paths.map(|path| is_test_file(Path::new(path), &all)), [true, true, true, false, false]);
}

fn top_level_module(path: &Path) -> String {
    let first = path.components().next().expect("the path is not empty").as_os_str().to_string_lossy().into_owned();
    first.trim_end_matches(".rs").to_owned()
}

#[test]
fn every_top_level_module_belongs_to_a_layer() {
    for (path, _) in read_source_files() {
        let package = top_level_module(&path);
        assert!(package == "lib" || layer_of(&package).is_some(), "{} is in no layer", path.display());
    }
}

#[test]
fn modules_import_only_lower_layers() {
    let mut wrong = Vec::new();
    for (path, text) in read_source_files() {
        let package = top_level_module(&path);
        let Some(floor) = layer_of(&package) else { continue };
        for imported in
            module_names_after_prefix("crate::", &text).union(&module_names_after_prefix("rollproof::", &text))
        {
            // A name after `crate::` that is not a module is a re-export, and counts as the module `api`.
            let below = layer_of(imported).or(layer_of("api")).expect("api has a layer");
            if *imported != package && below >= floor && (package != "api" || layer_of(imported).is_some()) {
                wrong.push(format!("{}: imports {imported}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "imports from a higher or the same layer:\n{}", wrong.join("\n"));
}

#[test]
fn no_component_imports_another() {
    let mut wrong = Vec::new();
    for (path, text) in read_source_files() {
        let Ok(inside) = path.strip_prefix("world/components") else { continue };
        let own = top_level_module(inside);
        for named in module_names_after_prefix("components::", &text) {
            if named != own {
                wrong.push(format!("{}: names components::{named}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Whether a line starts a function definition, with any visibility or qualifier.
fn begins_function(code: &str) -> bool {
    let before: Vec<&str> = code.split_whitespace().take_while(|word| *word != "fn").collect();
    before.len() < code.split_whitespace().count()
        && before.iter().all(|word| word.starts_with("pub") || matches!(*word, "const" | "async" | "unsafe"))
}

/// The fault and strategy catalogues import their entries, so an entry that imported its catalogue would form a cycle.
#[test]
fn faults_and_strategies_do_not_import_their_catalogue() {
    let mut wrong = Vec::new();
    let all = read_source_files();
    for (path, text) in all.iter().filter(|(path, _)| !is_test_file(path, &all)) {
        let is_record = ["fault", "strategy"].contains(&top_level_module(path).as_str()) && !path.ends_with("mod.rs");
        let imports = |catalogue: &str| without_inline_test_module(text).contains(catalogue);
        if is_record && (imports("super::catalog::") || imports("strategy::catalog::")) {
            wrong.push(path.display().to_string());
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// A search that read these options could stop at harm that they exempt, or treat one workload as another.
#[test]
fn only_the_decision_reads_the_policy_options() {
    const OPTIONS: [&str; 7] =
        ["accept_list", "AcceptList", ".strict", ".max_chance", "fail_on", "BaselineFile", "Terms"];
    let all = read_source_files();
    let is_search = |path: &Path| {
        ["search", "prove", "advise", "compare"].iter().any(|folder| path.starts_with(folder))
            && !path.starts_with("search/decision")
            && !path.ends_with("search/options/policy.rs")
            && !path.ends_with("prove/accepted.rs")
    };
    let mut wrong = Vec::new();
    for (path, text) in all.iter().filter(|(path, _)| is_search(path) && !is_test_file(path, &all)) {
        let code = without_inline_test_module(text).lines().filter(|line| !line.trim_start().starts_with("//"));
        for line in code.filter(|line| OPTIONS.iter().any(|option| line.contains(option))) {
            wrong.push(format!("{}: {}", path.display(), line.trim()));
        }
    }
    assert!(wrong.is_empty(), "ask `Policy` or `decision` instead:\n{}", wrong.join("\n"));
}

/// The files that may search a message. The first two read those of `toml` and of kubectl, and the third only rewrites
/// a key's path in one. The others compare with the constant or function that wrote the text.
const MESSAGE_READERS: [&str; 5] = [
    "config/syntax.rs",
    "import/sources/live/kubectl.rs",
    "scenario/workload/count.rs",
    "import/sources/gitops/resources.rs",
    "sim/result/findings.rs",
];

/// Whether a line searches a string whose name suggests that it is a message.
fn searches_message(line: &str) -> bool {
    const NAMES: [&str; 12] = [
        "message",
        "message.text",
        "error",
        "why",
        "blocker",
        "reason",
        "problem",
        "note",
        "warning",
        "remark",
        "fix",
        "stage",
    ];
    const SEARCHES: [&str; 6] = ["contains", "starts_with", "ends_with", "strip_prefix", "strip_suffix", "split_once"];
    let receivers = SEARCHES.iter().filter_map(|search| Some(line.split_once(&format!(".{search}("))?.0));
    let ends_in = |receiver: &str, name: &str| {
        receiver.strip_suffix(name).is_some_and(|before| !before.ends_with(char::is_alphanumeric))
    };
    receivers.into_iter().any(|receiver| NAMES.iter().any(|name| ends_in(receiver, name)))
}

#[test]
fn no_decision_depends_on_the_wording_of_a_message() {
    assert!(searches_message("let is_full = reason.message.contains(\"subnet\");"));
    assert!(searches_message("tool_error.starts_with(CANCELED)"));
    assert!(!searches_message("errors.contains(&id) || prefix.ends_with('/')"));
    let all = read_source_files();
    let is_checked = |path: &Path| !is_test_file(path, &all) && !MESSAGE_READERS.iter().any(|it| path == Path::new(it));
    let mut wrong = Vec::new();
    for (path, text) in all.iter().filter(|(path, _)| is_checked(path)) {
        let code = without_inline_test_module(text).lines().filter(|line| !line.trim_start().starts_with("//"));
        for line in code.filter(|line| searches_message(line) && !line.contains("assert")) {
            wrong.push(format!("{}: {}", path.display(), line.trim()));
        }
    }
    assert!(wrong.is_empty(), "carry the cause as a value, such as `StepFailure`:\n{}", wrong.join("\n"));
}

/// Whether the code has `a.or(b)` and a further fallback, or `a.or_else(f)` and a last one.
fn chains_fallbacks(code: &str) -> bool {
    let follows = |call: &str, next: &[&str]| {
        code.match_indices(call).any(|(at, _)| {
            let mut depth = 1;
            let arguments = &code[at + call.len()..];
            let end = arguments.find(|c| {
                depth += i32::from(c == '(') - i32::from(c == ')');
                depth == 0
            });
            end.is_some_and(|end| next.iter().any(|it| arguments[end + 1..].trim_start().starts_with(it)))
        })
    };
    follows(".or(", &[".or(", ".or_else(", ".unwrap_or", ".map_or"])
        || follows(".or_else(", &[".or(", ".unwrap_or", ".map_or"])
}

#[test]
fn no_expression_has_the_shape_that_rust_miscompiles() {
    assert!(chains_fallbacks("a.or(b.last().map(|it| it.at))\n    .unwrap_or(c)"));
    assert!(!chains_fallbacks("f(a.or(b)).unwrap_or(c)"));
    let mut wrong = Vec::new();
    for (path, text) in read_source_files() {
        let code: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        if chains_fallbacks(&code.join("\n")) {
            wrong.push(path.display().to_string());
        }
    }
    assert!(wrong.is_empty(), "use `base::first_some` instead of `or` before a fallback:\n{}", wrong.join("\n"));
}

#[test]
fn settings_are_read_through_their_handles() {
    let files = read_source_files();
    for (path, text) in files.iter().filter(|(path, _)| !is_test_file(path, &files) && !path.starts_with("config")) {
        for line in without_inline_test_module(text).lines().filter(|line| !line.trim_start().starts_with("//")) {
            for getter in
                ["span", "count", "int_or_percent", "flag", "text", "names", "choice", "ratio", "rate", "dist"]
            {
                assert!(!line.contains(&format!("values.{getter}(\"")), "{}: use `get`: {line}", path.display());
            }
        }
    }
}

/// `cargo test-slow` builds no unit test.
#[test]
fn no_unit_test_is_marked_as_slow() {
    for (path, text) in read_source_files() {
        let mut modules = text.lines().filter_map(|line| line.split_once("mod ")?.1.split([' ', ';']).next());
        assert!(!modules.any(|name| name.ends_with("slow")), "{}: use an integration test", path.display());
    }
}

#[test]
fn the_feature_slow_selects_exactly_the_modules_named_slow() {
    const GATE: &str = "#[cfg(feature = \"slow\")]";
    for (path, text) in read_rust_files("tests/command").into_iter().chain(read_rust_files("tests/model")) {
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        for pair in lines.windows(2) {
            let is_slow = pair[1].ends_with("mod slow {") || pair[1].ends_with("mod slow;");
            let is_other_module = !is_slow && pair[1].starts_with("mod ");
            assert!(!is_slow || pair[0] == GATE, "{}: `mod slow` needs {GATE}", path.display());
            assert!(!is_other_module || pair[0] != GATE, "{}: name the module `slow`", path.display());
        }
    }
}

#[test]
fn functions_stay_within_the_line_limit() {
    let mut wrong = Vec::new();
    for (path, text) in read_source_files() {
        let mut open: Option<(usize, usize, String)> = None;
        for (number, line) in text.lines().enumerate() {
            let indent = line.len() - line.trim_start().len();
            let code = line.trim_start();
            if begins_function(code) && !line.trim_end().ends_with(';') {
                open = Some((indent, number, code.chars().take(60).collect()));
            }
            let closes = open.as_ref().is_some_and(|(at, ..)| indent == *at && code.starts_with('}'));
            if let Some((_, start, name)) = open.take_if(|_| closes) {
                let lines = number - start + 1;
                if lines > FUNCTION_LINES_MAX {
                    wrong.push(format!("{}:{}: {lines} lines: {name}", path.display(), start + 1));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "functions over {FUNCTION_LINES_MAX} lines:\n{}", wrong.join("\n"));
}

#[test]
fn files_stay_within_the_line_limit() {
    let all = read_source_files();
    let mut wrong = Vec::new();
    for (path, text) in &all {
        let lines = without_inline_test_module(text).lines().count();
        if lines > FILE_LINES_MAX && !is_test_file(path, &all) {
            wrong.push(format!("{}: {lines} lines without tests", path.display()));
        }
    }
    assert!(wrong.is_empty(), "files over {FILE_LINES_MAX} lines:\n{}", wrong.join("\n"));
}

/// The folders in which more than two modules import each other. In `world`, the `Event` enum wraps the events of the
/// components that schedule it. In `strategy`, `Actor::as_runbook` names the runbook actor. In `scenario`, the readers
/// of tables also add methods to the `Scenario` that they fill. The others have types that refer to each other.
const FOLDERS_WITH_CYCLES: [&str; 14] = [
    "advise",
    "compare",
    "import/cluster",
    "scenario",
    "scenario/caveats",
    "scenario/guesses",
    "search/diagnosis",
    "search/table",
    "sim/result",
    "strategy",
    "strategy/runbook",
    "world",
    "world/spec",
    "world/traffic",
];

/// For each module of one folder, the others that it imports.
type ImportGraph = BTreeMap<String, BTreeSet<String>>;

fn module_path(file: &Path) -> Vec<String> {
    let names = file.with_extension("").iter().map(|name| name.to_string_lossy().into_owned()).collect::<Vec<_>>();
    names.into_iter().filter(|name| name != "mod").collect()
}

/// The modules of `folder` that the code of `module`, which is inside it, names.
fn sibling_imports(folder: &[String], module: &[String], text: &str) -> BTreeSet<String> {
    let relative = "super::".repeat(module.len() - folder.len());
    let text = text.replace(&format!("super::{relative}"), "");
    let absolute = ["crate", "rollproof"].map(|root| format!("{root}::{}::", folder.join("::")));
    absolute.iter().chain([&relative]).flat_map(|prefix| module_names_after_prefix(prefix, &text)).collect()
}

fn reachable<'g>(graph: &'g ImportGraph, start: &'g str) -> BTreeSet<&'g str> {
    let mut found = BTreeSet::new();
    let mut pending = vec![start];
    while let Some(module) = pending.pop() {
        let imports = graph.get(module).into_iter().flatten();
        pending.extend(imports.map(String::as_str).filter(|next| found.insert(*next)));
    }
    found
}

#[test]
fn no_more_than_two_modules_of_a_folder_import_each_other() {
    let all = read_source_files();
    let mut graphs: BTreeMap<String, ImportGraph> = BTreeMap::new();
    for (path, text) in all.iter().filter(|(path, _)| !is_test_file(path, &all)) {
        let module = module_path(path);
        for depth in 1..module.len() {
            let imports = sibling_imports(&module[..depth], &module, without_inline_test_module(text));
            let graph = graphs.entry(module[..depth].join("/")).or_default();
            graph.entry(module[depth].clone()).or_default().extend(imports);
        }
    }
    let mut cycles = BTreeMap::new();
    for (folder, graph) in &graphs {
        for module in graph.keys() {
            let mut cycle = reachable(graph, module);
            cycle.retain(|other| reachable(graph, other).contains(module.as_str()));
            cycles.extend((cycle.len() > 2).then_some((folder.as_str(), cycle)));
        }
    }
    assert!(cycles.keys().eq(&FOLDERS_WITH_CYCLES), "{cycles:#?}");
}
