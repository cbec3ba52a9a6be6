//! Tests the README and the manual: runs their commands, compares the output that they quote, and checks their links.
//!
//! CONTRIBUTING.md describes how each kind of code block is treated.

mod command;
mod library;
mod reference;
mod topics;

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use rayon::prelude::*;

use crate::common::{TestDir, repository_root};
use crate::measure::server;

/// A stub of kubectl whose cluster contains the objects of `manifests/web.yaml`.
const KUBECTL_STUB_SCRIPT: &str = r#"#!/bin/sh
case $1 in
version) echo '{"serverVersion": {"gitVersion": "v1.33.0"}}' ;;
api-resources) echo 'pods v1 true Pod' ;;
*) printf 'apiVersion: v1\nkind: List\nitems:\n-\n' && sed 's/^/  /; s/^  ---/-/' manifests/web.yaml ;;
esac
"#;

struct CodeBlock<'a> {
    language: &'a str,
    lines: Vec<&'a str>,
    /// The index of the line after the opening fence.
    start: usize,
}

fn split_markdown(text: &str) -> (Vec<CodeBlock<'_>>, Vec<&str>) {
    let (mut blocks, mut prose) = (Vec::new(), Vec::new());
    let mut lines = text.lines().enumerate();
    while let Some((index, line)) = lines.next() {
        match line.strip_prefix("```") {
            Some(language) => {
                let lines = lines.by_ref().map(|(_, line)| line).take_while(|line| *line != "```").collect();
                blocks.push(CodeBlock { language, lines, start: index + 1 });
            }
            None => prose.push(line),
        }
    }
    (blocks, prose)
}

/// What `rollproof guide LINK` prints, if it knows the link.
pub fn printed(link: &str) -> Option<String> {
    let output = TestDir::new().run(&format!("guide {link}"));
    (output.code == Some(0)).then_some(output.stdout)
}

/// Reads a file of the repository. Embedding it would rebuild this program after each edit.
fn read(path: &str) -> String {
    fs::read_to_string(repository_root().join(path)).expect("the page is readable")
}

/// The path and the text of the README and of each page of the guide and the reference.
fn readme_and_manual_pages() -> Vec<(String, String)> {
    let paths = manual_paths().into_iter().chain(["README.md".to_owned()]);
    paths.map(|path| (path.clone(), read(&path))).collect()
}

/// A temporary directory outside the checkout, with the files that the manual expects its reader to have.
struct ExampleDir(TestDir);

impl ExampleDir {
    fn new() -> ExampleDir {
        let workspace = ExampleDir(TestDir::new());
        let page = read("docs/your-cluster.md");
        let (blocks, _) = split_markdown(&page);
        let manifest = blocks.iter().find(|block| block.language == "yaml").expect("the page has a manifest");
        let manifest = manifest.lines.join("\n") + "\n";
        workspace.0.write("manifests/web.yaml", &manifest);
        // The kubectl stub comes first on PATH, so no example can reach a real cluster.
        let kubectl = workspace.0.write("bin/kubectl", KUBECTL_STUB_SCRIPT);
        fs::set_permissions(kubectl, fs::Permissions::from_mode(0o755)).expect("the stub is executable");
        server::install(&workspace.0, "bin/my-server");
        symlink(env!("CARGO_BIN_EXE_rollproof"), workspace.0.join("bin/rollproof")).expect("a symbolic link");
        workspace
    }

    /// Runs a shell command. Returns its stdout, or an error if it does not exit with `expected`.
    fn run(&self, line: &str, expected: i32) -> Result<String, String> {
        let path = format!("{}:{}", self.0.join("bin").display(), std::env::var("PATH").unwrap_or_default());
        let output = Command::new("bash")
            .args(["-o", "pipefail", "-c", line])
            .current_dir(self.0.path())
            .env_clear()
            .env("PATH", path)
            .env("KUBECONFIG", self.0.join("kubeconfig"))
            .output()
            .expect("bash runs");
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.code() != Some(expected) {
            return Err(format!("`{line}`: expected exit code {expected}, got {}\n{stdout}{stderr}", output.status));
        }
        Ok(stdout.into_owned())
    }

    /// Calls each test function of the block, as pytest would.
    fn run_python_tests(&self, block: &CodeBlock<'_>) -> Result<(), String> {
        let calls = block.lines.iter().filter_map(|line| line.strip_prefix("def ")?.strip_suffix(':'));
        let lines: Vec<_> = block.lines.iter().copied().chain(calls).collect();
        self.0.write("example.py", lines.join("\n"));
        self.run("python3 example.py", 0).map(drop)
    }

    /// Runs the lines of a shell block and returns their combined stdout.
    fn run_block(&self, block: &CodeBlock<'_>) -> Result<String, String> {
        let mut stdout = String::new();
        for line in block.lines.join("\n").replace("\\\n", "").lines() {
            let mut line = line.replace("cargo run --", "rollproof");
            if line.contains("--port 8080") {
                line = line.replace("--port 8080", &format!("--port {}", server::free_port()));
            }
            // Skip the commands that build, test, install or benchmark the project.
            if !line.starts_with("cargo ") {
                let exit = line.split_once("# exit ").map_or(0, |(_, code)| code.parse().expect("an exit code"));
                stdout += &self.run(&line, exit)?;
            }
        }
        Ok(stdout)
    }

    /// Runs a command from one of the manual's CI examples, and checks that it writes the requested report files.
    fn run_ci_command(&self, command: &str) -> Result<(), String> {
        self.run(&format!("rm -rf reports && {command}"), 0)?;
        for (format, file) in [("junit", "junit.xml"), ("markdown", "summary.md"), ("sarif", "result.sarif")] {
            if command.contains(format) {
                self.run(&format!("ls reports/*/*/{file}"), 0)?;
            }
        }
        Ok(())
    }
}

/// Each `rollproof prove`, and `rollproof run` with `--out`, up to the end of the line or the closing quote.
fn ci_commands_in<'a>(block: &CodeBlock<'a>) -> Vec<&'a str> {
    let start = |line: &str| {
        line.find("rollproof prove ").or_else(|| line.find("rollproof run ").filter(|_| line.contains(" --out ")))
    };
    block.lines.iter().filter_map(|line| line[start(line)?..].split('\'').next()).collect()
}

/// Runs the code blocks of a document in order, and stops at the first that fails. Returns the document with the real
/// output in each `text` block that is not an excerpt.
fn run_examples(text: &str) -> Result<String, String> {
    let workspace = ExampleDir::new();
    let mut stdout = String::new();
    let mut lines: Vec<String> = text.lines().map(|line| format!("{line}\n")).collect();
    for block in split_markdown(text).0 {
        match block.language {
            "sh" | "bash" | "console" => stdout = workspace.run_block(&block)?,
            "text" if block.lines.contains(&"...") => {
                let is_printed = |line: &str| stdout.lines().any(|real| real == line);
                if let Some(line) = block.lines.iter().find(|line| **line != "..." && !is_printed(line)) {
                    return Err(format!("`{line}` is not in the output:\n{stdout}"));
                }
            }
            "text" if stdout.trim().is_empty() => return Err(format!("line {}: there is no output", block.start)),
            "text" => {
                lines[block.start..][..block.lines.len()].fill(String::new());
                lines[block.start - 1] += &format!("{}\n", stdout.trim_end());
            }
            "toml" | "yaml" | "groovy" | "shell-script" => {
                let name = block.lines.first().and_then(|line| line.strip_prefix("# "));
                if let Some(name) = name.filter(|name| [".yaml", ".toml", ".sh"].iter().any(|end| name.ends_with(end)))
                {
                    workspace.0.write(name, &(block.lines.join("\n") + "\n"));
                }
                ci_commands_in(&block).into_iter().try_for_each(|command| workspace.run_ci_command(command))?;
            }
            "python" => workspace.run_python_tests(&block)?,
            // Rust blocks run as doctests or in `library`. JSON, Dockerfiles and diagrams contain no command.
            "rust" | "rust,test_harness" | "rust,test_harness,no_run" | "json" | "dockerfile" | "plain" => {}
            other => return Err(format!("this test does not know how to check a `{other}` block")),
        }
    }
    Ok(lines.concat())
}

fn assert_no_failures(failures: &[String]) {
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn quoted_output_is_replaced_by_the_whole_real_output() {
    let page = |output: &str| format!("```sh\necho a \\\n  b\necho c\n```\n\n```text\n{output}```\n\nProse.\n");
    for quoted in ["", "a b\n", "a b\nc\n", "a b\nc\nd\n"] {
        assert_eq!(run_examples(&page(quoted)), Ok(page("a b\nc\n")));
    }
    assert_eq!(run_examples(&page("...\nc\n")), Ok(page("...\nc\n")));
}

#[test]
fn a_wrong_example_in_the_manual_is_reported() {
    for (text, error) in [
        ("```console\nrollproof run missing.toml\n```", "expected exit code 0"),
        ("```bash\nrollproof guide   # exit 1\n```", "expected exit code 1"),
        ("```sh\nrollproof guide\n```\n```text\n...\nno such line\n```", "is not in the output"),
        ("```sh\necho '   heading'\n```\n```text\n...\n heading\n```", "is not in the output"),
        ("```sh\ntrue\n```\n```text\nline\n```", "there is no output"),
        ("```yaml\n- run: rollproof prove missing.toml\n```", "expected exit code 0"),
        ("```shell\nrollproof guide\n```", "`shell` block"),
    ] {
        assert!(run_examples(text).is_err_and(|why| why.contains(error)), "{text}");
    }
}

/// The paths of the pages directly in `folder`, relative to the repository.
fn pages_in(folder: &str) -> Vec<String> {
    let entries = fs::read_dir(repository_root().join(folder)).expect("the folder is readable");
    let names = entries.map(|entry| entry.expect("the entry is readable").file_name());
    let paths = names.map(|name| format!("{folder}/{}", name.to_string_lossy()));
    paths.filter(|path| path.ends_with(".md")).collect()
}

fn manual_paths() -> Vec<String> {
    [pages_in("docs"), pages_in("docs/reference")].concat()
}

/// The fragment that links to a heading, as GitHub and GitLab derive it.
fn heading_anchor(heading: &str) -> String {
    let kept = heading.trim().chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

fn link_resolves(from: &Path, link: &str) -> bool {
    let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { from.to_owned() } else { from.with_file_name(file) };
    if fragment.is_empty() {
        return target.exists();
    }
    let text = fs::read_to_string(target).unwrap_or_default();
    split_markdown(&text)
        .1
        .iter()
        .any(|line| line.starts_with('#') && heading_anchor(line.trim_start_matches('#')) == fragment)
}

#[test]
fn relative_links_resolve() {
    let others = [
        "README.md",
        "CONTRIBUTING.md",
        "output/README.md",
        "tests/README.md",
        "tests/conformance/README.md",
        "tests/measured/README.md",
        "tests/measured/RESULTS.md",
        "tests/released/README.md",
        "src/import/README.md",
        "src/playground/README.md",
        "src/search/README.md",
        "src/world/README.md",
    ];
    let mut failures = Vec::new();
    for path in manual_paths().into_iter().chain(others.map(str::to_owned)) {
        let file = repository_root().join(path);
        let text = fs::read_to_string(&file).expect("the page is readable");
        let prose = split_markdown(&text).1.join(" ");
        let links = prose.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        let broken = links.filter(|link| !link.contains("://") && !link_resolves(&file, link));
        failures.extend(broken.map(|link| format!("{}: broken link {link}", file.display())));
    }
    assert_no_failures(&failures);
}

#[test]
fn every_page_is_linked_from_the_readme_and_served_by_the_guide() {
    let readme = read("README.md");
    for (name, text) in readme_and_manual_pages().iter().filter(|(name, _)| name != "README.md") {
        assert!(readme.contains(&format!("]({name})")), "the README does not link to {name}");
        assert!(printed(name).as_ref() == Some(text), "src/manual.rs does not list {name}");
    }
}

#[test]
fn every_page_with_rust_examples_is_given_to_rustdoc() {
    let modules = read("src/guide.rs");
    for (path, text) in readme_and_manual_pages() {
        let has_rust = split_markdown(&text).0.iter().any(|block| block.language.starts_with("rust"));
        assert!(!has_rust || modules.contains(&format!("../{path}")), "src/guide.rs does not list {path}");
    }
}

#[test]
fn the_guide_has_at_most_22000_words() {
    let mut paths = pages_in("docs");
    paths.retain(|path| !["docs/architecture.md", "docs/releasing.md"].contains(&path.as_str()));
    let words: usize = paths.iter().map(|path| read(path).split_whitespace().count()).sum();
    assert!(words <= 22_000, "{words} words; move special cases to docs/reference/");
}

#[test]
fn the_syllabus_lists_each_lab_with_its_chapter_and_duration() {
    let text = read("docs/labs.md");
    let list = ExampleDir::new().run("rollproof lab -o json", 0).expect("the labs are listed");
    let labs: Vec<serde_json::Value> = serde_json::from_str(&list).expect("the list is JSON");
    for lab in &labs {
        let cells = ["lab", "title", "chapter", "minutes"].map(|key| lab[key].to_string().replace('"', ""));
        let row = format!("| {} |", cells.join(" | "));
        assert!(text.contains(&row), "{row}");
    }
    let lessons: Vec<u64> =
        text.lines().filter_map(|line| line.strip_suffix(" minutes)")?.rsplit('(').next()?.parse().ok()).collect();
    let total: u64 = labs.iter().filter_map(|lab| lab["minutes"].as_u64()).sum();
    assert_eq!((lessons.len(), lessons.iter().sum::<u64>()), (4, total));
}

#[test]
fn the_readme_is_short_and_its_first_screen_has_the_run_and_test_commands() {
    let readme = read("README.md");
    assert!(readme.lines().count() < 170, "{} lines", readme.lines().count());
    let screen: Vec<&str> = readme.lines().take(24).collect();
    assert!(screen.iter().all(|line| line.chars().count() <= 80), "{screen:?}");
    let screen = screen.join("\n");
    let commands: Vec<&str> = split_markdown(&screen).0.into_iter().flat_map(|block| block.lines).collect();
    assert!(commands.iter().any(|command| command.starts_with("cargo run -- run ")), "{commands:?}");
    assert!(commands.contains(&"cargo test"), "{commands:?}");
}

#[test]
fn written_pages_fit_80_columns() {
    let is_written = |path: &str| path.starts_with("docs/") && path != reference::SCENARIO_REFERENCE_PATH;
    let mut failures = Vec::new();
    for (path, text) in readme_and_manual_pages().iter().filter(|(path, _)| is_written(path)) {
        let wide = split_markdown(text).1.into_iter().filter(|line| line.chars().count() > 80);
        failures.extend(wide.map(|line| format!("{path}: {line}")));
    }
    assert_no_failures(&failures);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// `BLESS=1` rewrites the quoted output instead of comparing it. `PAGE=NAME` selects the pages whose path has NAME.
    #[test]
    fn examples_exit_and_print_as_documented() {
        let selected = std::env::var("PAGE").unwrap_or_default();
        let mut pages = readme_and_manual_pages();
        pages.retain(|(path, _)| path.contains(&selected));
        assert!(!pages.is_empty(), "PAGE={selected} selects no page");
        let check = |path: &str, text: &str| {
            let real = run_examples(text)?;
            match text.lines().zip(real.lines()).enumerate().find(|(_, (quoted, real))| quoted != real) {
                None => Ok(()),
                Some(_) if std::env::var_os("BLESS").is_some() => {
                    fs::write(repository_root().join(path), &real).map_err(|error| error.to_string())
                }
                Some((index, (quoted, real))) => {
                    Err(format!("line {} is out of date; run this test with BLESS=1\n-{quoted}\n+{real}", index + 1))
                }
            }
        };
        let failure = |(path, text): &(String, String)| check(path, text).err().map(|why| format!("{path}: {why}"));
        assert_no_failures(&pages.par_iter().filter_map(failure).collect::<Vec<_>>());
    }

    /// The manual's prose quotes commands without arguments, so most are only checked for syntax, with `--help`.
    #[test]
    fn commands_quoted_in_the_manuals_prose_are_valid() {
        let workspace = ExampleDir::new();
        let mut failures = Vec::new();
        for (name, text) in readme_and_manual_pages() {
            let prose = split_markdown(&text).1.join(" ");
            for code in prose.split('`').skip(1).step_by(2) {
                let Some(arguments) = code.strip_prefix("rollproof ") else { continue };
                let is_lookup =
                    matches!(arguments.split(' ').next(), Some("list" | "show" | "guide" | "schema" | "help"));
                let example = code.replace(" COMMAND", " run").replace(" NAME", " kops").replace(" PAGE", " ci");
                let command = if is_lookup { example } else { format!("{code} --help") };
                failures.extend(workspace.run(&command, 0).err().map(|why| format!("{name}: {why}")));
            }
        }
        assert_no_failures(&failures);
    }
}
