//! Takes a runbook's commands from the fenced blocks of a Markdown file.

use std::ffi::OsStr;
use std::path::Path;

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TagEnd};
use rollproof::strategy::runbook::Runbook;

const SCRIPT_LANGUAGES: [&str; 5] = ["", "sh", "bash", "shell", "shell-script"];
/// The languages of blocks in which only the lines after a prompt are commands.
const SESSION_LANGUAGES: [&str; 2] = ["console", "shell-session"];
/// The first words of text that may be a step of the procedure.
const PROGRAMS: [&str; 14] = [
    "aws",
    "az",
    "eksctl",
    "etcdctl",
    "gcloud",
    "helm",
    "k",
    "kops",
    "kubeadm",
    "kubectl",
    "ssh",
    "sudo",
    "systemctl",
    "terraform",
];
/// Text that is a step wherever it stands in a sentence. A trailing space requires a further word.
const CHANGES: [&str; 18] = [
    "helm upgrade ",
    "kops rolling-update ",
    "kops update ",
    "kubeadm upgrade apply",
    "kubeadm upgrade node",
    "kubectl apply ",
    "kubectl cordon ",
    "kubectl delete ",
    "kubectl drain ",
    "kubectl patch ",
    "kubectl rollout restart ",
    "kubectl scale ",
    "kubectl taint ",
    "sudo reboot",
    "sudo shutdown",
    "systemctl restart ",
    "systemctl stop ",
    "terraform apply",
];

pub(crate) fn is_markdown(path: &Path) -> bool {
    let is_ending = |ending: &OsStr| ["md", "markdown"].iter().any(|known| ending.eq_ignore_ascii_case(known));
    path.extension().is_some_and(is_ending)
}

/// Returns the commands, each on the line that it has in `text`. Fails with the number of a line that looks like a
/// step of the procedure, but would be left out.
pub(super) fn commands(text: &str) -> Result<String, usize> {
    let line_starts: Vec<usize> = text.match_indices('\n').map(|(at, _)| at + 1).collect();
    let mut script = vec![String::new(); line_starts.len() + 1];
    // Inside a shell block, whether it shows prompts.
    let mut has_prompts = None;
    for (event, range) in Parser::new(text).into_offset_iter() {
        let first = line_starts.partition_point(|start| *start <= range.start);
        match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) => {
                let language = info.split([' ', ',']).next().unwrap_or_default().to_lowercase();
                let is_session = SESSION_LANGUAGES.contains(&language.as_str());
                let shows_prompt = text[range].lines().any(|line| line.trim_start().starts_with("$ "));
                has_prompts =
                    (is_session || SCRIPT_LANGUAGES.contains(&language.as_str())).then_some(is_session || shows_prompt);
            }
            Event::End(TagEnd::CodeBlock) => has_prompts = None,
            Event::Text(piece) | Event::Code(piece) | Event::Html(piece) => {
                for (index, line) in (first..script.len()).zip(piece.lines()) {
                    let is_continued = index > 0 && script[index - 1].ends_with('\\');
                    let typed = after_prompt(line);
                    match has_prompts
                        .and_then(|prompts| if prompts { typed.or(is_continued.then_some(line)) } else { Some(line) })
                    {
                        Some(command) => script[index].push_str(command),
                        None if is_step(line) => return Err(index + 1),
                        None => {}
                    }
                }
            }
            _ => {}
        }
    }
    Ok(script.join("\n"))
}

/// What was typed after a prompt such as `$`, `>`, `me@host:~$` or `[root@host ~]#`.
fn after_prompt(line: &str) -> Option<&str> {
    let line = line.trim_start();
    ["$ ", "> "].iter().find_map(|prompt| line.strip_prefix(prompt)).or_else(|| {
        let (prompt, typed) = line.split_once(['$', '#'])?;
        let is_prompt = prompt.contains('@') && (!prompt.contains(' ') || prompt.ends_with(']'));
        is_prompt.then_some(typed)
    })
}

/// Whether `line` has a command with arguments that is not known to be harmless. `kubectl drain` alone is a mention.
fn is_step(line: &str) -> bool {
    let line = after_prompt(line).unwrap_or(line).trim_start_matches([' ', '\t', '$', '#']);
    let is_command = |text: &str| {
        let words =
            text.split_whitespace().skip_while(|word| ["do", "then", "else", "if", "time", "xargs"].contains(word));
        matches!(words.collect::<Vec<_>>()[..], [program, _, _, ..] if PROGRAMS.contains(&program))
    };
    let is_harmless = |text: &str| {
        let runbook = Runbook::parse(text);
        runbook.errors.is_empty() && runbook.steps.iter().all(|step| step.only_reads())
    };
    // `|` also separates the cells of a table.
    line.split([';', '&', '|', '`']).any(|text| is_command(text) && !is_harmless(text))
        || CHANGES.iter().any(|change| line.trim_end().contains(change))
}
