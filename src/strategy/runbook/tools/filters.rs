//! The commands that may follow a `|`, in the forms that are commonly applied to kubectl's output.

use super::arguments::UsageError;
use super::unavailable;
use crate::base::{Collect, DynSort};

/// The longest `grep` pattern, in bytes. It bounds the time that a search takes.
const MAX_PATTERN_BYTES: usize = 256;
/// The characters of a regular expression that have a meaning in some dialect, and are not simulated.
const REGEX_OPERATORS: &str = "\\*+?[](){}^$|\n";

const USAGE: [(&str, &str); 12] = [
    ("grep", "grep [-cqviwEF] [-A N] [-B N] PATTERN, with no operators but `.`, `^`, `$` and, with -E, `|`"),
    ("awk", "awk '{print $N}' or awk 'NR>1 {print $N}'"),
    ("cut", "cut -d CHARACTER -f N"),
    ("sed", "sed 1d or sed 's/TEXT//'"),
    ("head", "head -n N"),
    ("tail", "tail -n N or tail -n +N"),
    ("tr", "tr CHARACTER CHARACTER"),
    ("sort", "sort [-nru]"),
    ("uniq", "uniq [-c]"),
    ("wc", "wc -l"),
    ("xargs", "xargs without a command; run commands in `for node in $(kubectl get nodes -o name)`"),
    ("tee", "tee [-a] FILE.log"),
];

#[derive(Debug)]
pub(crate) enum Filter {
    Grep(Grep),
    /// `awk`, with a field number from 1.
    Field {
        number: usize,
        skips_header: bool,
    },
    Cut {
        delimiter: char,
        number: usize,
    },
    /// `sed`, which removes the first match in each line.
    Remove(Pattern),
    Head(usize),
    Tail(usize),
    Skip(usize),
    Translate(char, char),
    CountLines,
    /// With the letters of its flags.
    Sort(String),
    Unique {
        counts: bool,
    },
    /// `xargs`.
    Join,
    /// Also a pager.
    Tee,
}

#[derive(Debug)]
pub(crate) struct Grep {
    patterns: Vec<Pattern>,
    inverts: bool,
    ignores_case: bool,
    whole_words: bool,
    is_quiet: bool,
    counts: bool,
    /// The lines of context.
    before: usize,
    after: usize,
}

/// ASCII text in which `None` matches any character.
#[derive(Debug)]
pub(crate) struct Pattern {
    bytes: Vec<Option<u8>>,
    at_start: bool,
    at_end: bool,
}

pub(crate) struct Filtered {
    pub(crate) text: String,
    /// Whether a `grep` selected no line, and so exited 1.
    pub(crate) has_failed: bool,
}

pub(crate) fn is_log(path: &str) -> bool {
    [".log", ".txt"].iter().any(|ending| path.ends_with(ending))
        || ["/dev/null", "/dev/stdout", "/dev/stderr"].contains(&path)
}

/// Refuses a file whose content could matter, such as a kubeconfig or a static pod manifest.
pub(crate) fn check_log_file(path: &str) -> Result<(), UsageError> {
    if is_log(path) {
        return Ok(());
    }
    let help = "only what `cat`, `echo` and `kubectl --dry-run` write to your own folder is kept, and a program could \
                read this one; remove the redirection, or write to /dev/null or to a name that ends in .log or .txt";
    let help = unavailable::explain_file(&[path.to_owned()]).unwrap_or(help);
    Err(UsageError::new(format!("writing to `{path}` is not supported"), help))
}

pub(crate) fn not_pipeable() -> UsageError {
    let help = "pipe one command into `tee FILE.log`, or filter one that only reads, such as `kubectl get`";
    UsageError::new("the output of this command cannot be piped", help)
}

pub(crate) fn apply(filters: &[Filter], input: &str) -> Filtered {
    let mut filtered = Filtered { text: input.to_owned(), has_failed: false };
    for filter in filters {
        filtered.has_failed |= filter.error_on(&filtered.text).is_some();
        filtered.text = filter.apply(&filtered.text);
    }
    filtered
}

/// Whether a `grep` could match a column of unknown text. It cannot if each pattern is anchored at the start of the
/// line, is one of `names`, or occurs in `words`.
pub(crate) fn may_match_unknown(filters: &[Filter], names: &[&str], words: &[String]) -> bool {
    let on_lines = filters.iter().take_while(|filter| !matches!(filter, Filter::Field { .. } | Filter::Cut { .. }));
    let mut greps = on_lines.filter_map(|filter| if let Filter::Grep(grep) = filter { Some(grep) } else { None });
    greps.any(|grep| {
        let occurs = |pattern: &Pattern, text: &str| {
            let text = if grep.ignores_case { text.to_ascii_lowercase() } else { text.to_owned() };
            pattern.matches(&text).next().is_some()
        };
        !grep.patterns.iter().all(|pattern| {
            pattern.at_start
                || names.iter().any(|name| name.len() == pattern.bytes.len() && occurs(pattern, name))
                || words.iter().any(|word| occurs(pattern, word))
        })
    })
}

impl Filter {
    pub(crate) const NO_MATCH: &str = "grep: no line matches";

    pub(crate) fn parse(words: &[String]) -> Result<Filter, UsageError> {
        let words = words.iter().map(String::as_str).collect_vec();
        let (program, arguments) = words.split_first().map_or(("", &[][..]), |(program, rest)| (*program, rest));
        if let ("tee", ["-a", file] | [file]) = (program, arguments) {
            return check_log_file(file).map(|()| Filter::Tee);
        }
        Filter::parse_form(program, arguments).ok_or_else(|| match USAGE.iter().find(|(name, _)| *name == program) {
            Some((_, usage)) => {
                UsageError::new(format!("this form of `{program}` is not supported"), format!("use {usage}"))
            }
            None => UsageError::unsupported_argument(&format!("| {program}"), program, &USAGE.map(|(name, _)| name)),
        })
    }

    fn parse_form(program: &str, arguments: &[&str]) -> Option<Filter> {
        let positive = |text: &str| text.parse().ok().filter(|number| *number > 0 && !text.starts_with('+'));
        let joined = arguments.concat();
        let lines = || joined.strip_prefix("-n").or(joined.strip_prefix('-').filter(|_| arguments.len() == 1));
        Some(match (program, arguments) {
            ("grep", _) => Filter::Grep(Grep::parse(arguments)?),
            ("more" | "less" | "cat", []) | ("less", ["-S" | "-R"]) => Filter::Tee,
            ("head" | "tail", []) => return Filter::parse_form(program, &["-10"]),
            ("awk", [script]) => {
                let script = script.replace(' ', "");
                let action = script.strip_prefix("NR>1").unwrap_or(&script);
                let number = positive(action.strip_prefix("{print$")?.strip_suffix('}')?)?;
                Filter::Field { number, skips_header: action.len() < script.len() }
            }
            ("cut", _) => {
                let (delimiter, number) = match joined.strip_prefix("-d") {
                    Some(rest) => rest.rsplit_once("-f")?,
                    None => joined.strip_prefix("-f")?.split_once("-d").map(|(number, text)| (text, number))?,
                };
                Filter::Cut { delimiter: delimiter.parse().ok()?, number: positive(number)? }
            }
            ("sed", ["1d"]) => Filter::Skip(1),
            ("sed", [script]) => {
                let delimiter = script.strip_prefix('s')?.chars().next().filter(|c| "/|#,@:".contains(*c))?;
                let text = script[2..].strip_suffix(delimiter)?.strip_suffix(delimiter)?;
                // An escaped delimiter is plain text.
                let pieces = text.split(&format!("\\{delimiter}")).collect_vec();
                pieces.iter().all(|piece| !piece.contains(delimiter)).then_some(())?;
                Filter::Remove(Pattern::parse(&pieces.join(&delimiter.to_string()), false)?)
            }
            ("head", _) => Filter::Head(positive(lines()?)?),
            ("tail", _) => match lines()?.strip_prefix('+') {
                Some(first) => Filter::Skip(positive(first)? - 1),
                None => Filter::Tail(positive(lines()?)?),
            },
            ("tr", [from, to]) => {
                let [from, to] = [from, to].map(|text| text.replace("\\n", "\n").parse().ok());
                Filter::Translate(from?, to?)
            }
            ("sort", _) => {
                let letters: String = arguments.iter().map(|word| word.strip_prefix('-')).collect::<Option<_>>()?;
                letters.chars().all(|letter| "nru".contains(letter)).then_some(Filter::Sort(letters))?
            }
            ("uniq", [] | ["-c"]) => Filter::Unique { counts: !arguments.is_empty() },
            ("wc", ["-l"]) => Filter::CountLines,
            ("xargs", [] | ["echo"]) => Filter::Join,
            _ => return None,
        })
    }

    pub(crate) fn is_tee(&self) -> bool {
        matches!(self, Filter::Tee)
    }

    /// The error of a `grep` that selects no line.
    pub(crate) fn error_on(&self, input: &str) -> Option<&'static str> {
        matches!(self, Filter::Grep(grep) if !input.lines().any(|line| grep.selects(line))).then_some(Filter::NO_MATCH)
    }

    pub(crate) fn apply(&self, input: &str) -> String {
        let lines = input.lines();
        let kept: Vec<String> = match self {
            Filter::Tee => return input.to_owned(),
            Filter::Translate(from, to) => return input.replace(*from, &to.to_string()),
            Filter::CountLines => vec![input.matches('\n').count().to_string()],
            Filter::Join => vec![input.split_whitespace().collect_vec().join(" ")],
            Filter::Sort(flags) => sorted(input, flags),
            Filter::Unique { counts } => {
                let lines = lines.collect_vec();
                let runs = lines.chunk_by(|one, next| one == next);
                runs.map(|run| if *counts { format!("{:7} {}", run.len(), run[0]) } else { run[0].to_owned() })
                    .collect_vec()
            }
            Filter::Grep(grep) => grep.output(&lines.collect_vec()),
            Filter::Field { number, skips_header } => {
                let field = |line: &str| line.split_whitespace().nth(number - 1).unwrap_or_default().to_owned();
                lines.skip(usize::from(*skips_header)).map(field).collect_vec()
            }
            Filter::Cut { delimiter, number } => {
                let index = |line: &str| if line.contains(*delimiter) { number - 1 } else { 0 };
                lines.map(|line| line.split(*delimiter).nth(index(line)).unwrap_or_default().to_owned()).collect_vec()
            }
            Filter::Remove(pattern) => lines.map(|line| pattern.remove_from(line)).collect_vec(),
            Filter::Head(count) => lines.take(*count).map(str::to_owned).collect_vec(),
            Filter::Skip(count) => lines.skip(*count).map(str::to_owned).collect_vec(),
            Filter::Tail(count) => {
                lines.clone().skip(lines.count().saturating_sub(*count)).map(str::to_owned).collect_vec()
            }
        };
        kept.iter().flat_map(|line| [line, "\n"]).collect()
    }
}

/// `sort` in the C locale.
fn sorted(input: &str, flags: &str) -> Vec<String> {
    let mut lines = input.lines().map(str::to_owned).collect_vec();
    let is_numeric = flags.contains('n');
    let is_unique = flags.contains('u');
    // `-nu` keeps the first line with each number.
    if !(is_numeric && is_unique) {
        lines.dyn_sort();
    }
    if is_numeric {
        lines.dyn_sort_by(|one, other| compare_numbers(one, other));
    }
    if is_unique {
        lines.dedup_by(|one, other| if is_numeric { compare_numbers(one, other).is_eq() } else { one == other });
    }
    if flags.contains('r') {
        lines.reverse();
    }
    lines
}

/// Compares the numbers with which two lines start.
fn compare_numbers(one: &str, other: &str) -> std::cmp::Ordering {
    let [one, other] = [one, other].map(|line| {
        let line = line.trim_start();
        let point = line.find('.');
        let end =
            line.char_indices().find(|&(at, c)| !(c.is_ascii_digit() || Some(at) == point || (at, c) == (0, '-')));
        line[..end.map_or(line.len(), |(at, _)| at)].parse::<f64>().unwrap_or_default()
    });
    one.total_cmp(&other)
}

impl Grep {
    fn parse(arguments: &[&str]) -> Option<Grep> {
        let mut letters = String::new();
        let mut operands = Vec::new();
        let mut before = 0;
        let mut after = 0;
        let mut words = arguments.iter().copied();
        while let Some(word) = words.next() {
            let Some(flags) = word.strip_prefix('-').filter(|it| !it.is_empty()) else {
                operands.push(word);
                continue;
            };
            let (switches, context) = flags.split_at(flags.find(['A', 'B', 'C']).unwrap_or(flags.len()));
            letters += switches;
            if let Some((side, count)) = context.split_at_checked(1) {
                let count = if count.is_empty() { words.next()? } else { count }.parse().ok()?;
                before = if side == "A" { before } else { count };
                after = if side == "B" { after } else { count };
            }
        }
        let [pattern] = operands[..] else { return None };
        let has = |letter| letters.contains(letter);
        let is_known = letters.chars().all(|letter| "cqviwEF".contains(letter)) && !(has('E') && has('F'));
        (is_known && !pattern.starts_with('-') && pattern.len() <= MAX_PATTERN_BYTES).then_some(())?;
        let pattern = if has('i') { pattern.to_ascii_lowercase() } else { pattern.to_owned() };
        let patterns = pattern.split(|c| c == '|' && has('E')).map(|text| Pattern::parse(text, has('F')));
        let patterns = patterns.collect::<Option<_>>()?;
        Some(Grep {
            patterns,
            inverts: has('v'),
            ignores_case: has('i'),
            whole_words: has('w'),
            is_quiet: has('q'),
            counts: has('c'),
            before,
            after,
        })
    }

    fn output(&self, lines: &[&str]) -> Vec<String> {
        let selected = (0..lines.len()).filter(|index| self.selects(lines[*index]));
        if self.is_quiet {
            return Vec::new();
        }
        if self.counts {
            return vec![selected.count().to_string()];
        }
        let mut output = Vec::new();
        let mut end = 0;
        for index in selected {
            let start = index.saturating_sub(self.before).max(end);
            if start > end && end > 0 && self.before.max(self.after) > 0 {
                output.push("--".to_owned());
            }
            end = self.after.saturating_add(index + 1).min(lines.len());
            output.extend(lines[start..end].iter().map(|line| (*line).to_owned()));
        }
        output
    }

    fn selects(&self, line: &str) -> bool {
        let line = if self.ignores_case { line.to_ascii_lowercase() } else { line.to_owned() };
        let is_word = |at: usize| line.as_bytes().get(at).is_some_and(|c| c.is_ascii_alphanumeric() || *c == b'_');
        let stands_alone = |start: usize, end: usize| !(start > 0 && is_word(start - 1) || is_word(end));
        let is_found = |pattern: &Pattern| {
            pattern.matches(&line).any(|start| !self.whole_words || stands_alone(start, start + pattern.bytes.len()))
        };
        self.patterns.iter().any(is_found) != self.inverts
    }
}

impl Pattern {
    fn parse(text: &str, is_fixed: bool) -> Option<Pattern> {
        let (at_start, at_end) = (!is_fixed && text.starts_with('^'), !is_fixed && text.ends_with('$'));
        let text = text.get(usize::from(at_start)..text.len() - usize::from(at_end))?;
        let is_plain = !text.contains(|c| if is_fixed { c == '\n' } else { REGEX_OPERATORS.contains(c) });
        let bytes = text.bytes().map(|byte| (is_fixed || byte != b'.').then_some(byte)).collect_vec();
        let is_valid = is_plain && text.is_ascii() && (1..=MAX_PATTERN_BYTES).contains(&text.len());
        is_valid.then_some(Pattern { bytes, at_start, at_end })
    }

    /// The offsets at which the pattern matches.
    fn matches<'t>(&'t self, line: &'t str) -> impl Iterator<Item = usize> + 't {
        let windows = line.as_bytes().windows(self.bytes.len()).enumerate();
        let found = windows.filter(|(start, window)| {
            (!self.at_start || *start == 0)
                && (!self.at_end || start + window.len() == line.len())
                && window.iter().zip(&self.bytes).all(|(byte, wanted)| wanted.map_or(byte.is_ascii(), |it| it == *byte))
        });
        found.map(|(start, _)| start)
    }

    fn remove_from(&self, line: &str) -> String {
        let removed = |start: usize| [&line[..start], &line[start + self.bytes.len()..]].concat();
        self.matches(line).next().map_or_else(|| line.to_owned(), removed)
    }
}
