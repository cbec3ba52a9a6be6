//! The ways to change a file on a node: `sed -i`, an editor, or a redirection.

use regex_lite::Regex;

use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::files::MAX_FILE_BYTES;

/// The operators that a basic regular expression writes with a backslash, and an extended one without.
/// Source: the manual of GNU sed, "Basic (BRE) and extended (ERE) regular expression".
const EXTENDED_OPERATORS: &str = "?+(){}|";

#[derive(Clone, Debug)]
pub(crate) enum Edit {
    Sed(Vec<Substitution>),
    /// `vi`, `vim` or `nano`, in which the operator makes an unknown change.
    Editor,
    Write {
        text: String,
        appends: bool,
    },
}

/// `s/PATTERN/REPLACEMENT/`.
#[derive(Clone, Debug)]
pub(crate) struct Substitution {
    pattern: Regex,
    replacement: String,
    is_global: bool,
}

impl Edit {
    /// Returns the edit and the name of its file.
    pub(in crate::strategy::runbook) fn parse_sed(arguments: &[String]) -> Result<(Edit, &str), UsageError> {
        let parsed = arguments.split_last().and_then(|(file, options)| Some((parse_options(options)?, file.as_str())));
        let help = "write `ssh NODE \"sed -i 's#OLD#NEW#' FILE\"`, optionally with -E, the flag `g`, and several `-e`; \
                    without the outer quotes, ssh splits the script at its spaces";
        parsed.ok_or_else(|| UsageError::new("this form of `sed` is not supported", help))
    }

    /// `None` if the result is unknown, or too large.
    pub(in crate::strategy::runbook) fn apply(&self, text: &str) -> Option<String> {
        let fits = |text: &String| text.len() <= MAX_FILE_BYTES;
        match self {
            Edit::Sed(substitutions) => substitutions.iter().try_fold(text.to_owned(), |text, it| it.apply(&text)),
            Edit::Editor => None,
            Edit::Write { text: new, appends: true } => Some(format!("{text}{new}")).filter(fits),
            Edit::Write { text: new, appends: false } => Some(new.clone()).filter(fits),
        }
    }
}

fn parse_options(options: &[String]) -> Option<Edit> {
    let (flags, scripts): (Vec<_>, Vec<_>) = options.iter().map(String::as_str).partition(|word| word.starts_with('-'));
    let is_in_place = |flag: &&str| flag.starts_with("-i") || ["--in-place", "-Ei", "-ri"].contains(flag);
    let is_extended = |flag: &&str| ["-E", "-r", "-Ei", "-ri", "--regexp-extended"].contains(flag);
    let is_known = |flag: &&str| is_in_place(flag) || is_extended(flag) || *flag == "-e";
    let expected_scripts = flags.iter().filter(|flag| **flag == "-e").count().max(1);
    if !flags.iter().any(is_in_place) || !flags.iter().all(is_known) || scripts.len() != expected_scripts {
        return None;
    }
    let mut substitutions = Vec::new();
    for mut script in scripts {
        while !script.is_empty() {
            let (substitution, rest) = Substitution::parse(script, flags.iter().any(is_extended))?;
            substitutions.push(substitution);
            script = rest;
        }
    }
    Some(Edit::Sed(substitutions))
}

impl Substitution {
    /// Also returns the commands that follow it.
    fn parse(script: &str, is_extended: bool) -> Option<(Substitution, &str)> {
        let mut characters = script.trim_start().strip_prefix('s')?.chars();
        let delimiter = characters.next()?;
        let pattern = read_pattern(&mut characters, delimiter, is_extended)?;
        let replacement = read_replacement(&mut characters, delimiter)?;
        let (flags, rest) = characters.as_str().split_once(';').unwrap_or((characters.as_str(), ""));
        let is_global = flags.trim() == "g";
        let substitution = Substitution { pattern: Regex::new(&pattern).ok()?, replacement, is_global };
        (is_global || flags.trim().is_empty()).then_some((substitution, rest.trim()))
    }

    fn apply(&self, text: &str) -> Option<String> {
        let mut result = String::new();
        for line in text.lines() {
            // Each position of the line can match.
            let most = (line.len() + 1) * (self.replacement.len() + 1);
            if result.len() + most > MAX_FILE_BYTES {
                return None;
            }
            result += &self.pattern.replacen(line, usize::from(!self.is_global), &self.replacement);
            result.push('\n');
        }
        Some(result)
    }
}

/// Reads up to the delimiter, and translates into the syntax of [`Regex`].
fn read_pattern(characters: &mut std::str::Chars<'_>, delimiter: char, is_extended: bool) -> Option<String> {
    let mut pattern = String::new();
    loop {
        let first = characters.next()?;
        let is_escaped = first == '\\';
        let character = if is_escaped { characters.next()? } else { first };
        let is_literal = match character {
            _ if character == delimiter && !is_escaped => return Some(pattern),
            _ if character == delimiter => true,
            _ if EXTENDED_OPERATORS.contains(character) => is_escaped == is_extended,
            _ => is_escaped && !character.is_alphanumeric(),
        };
        if is_literal {
            pattern += &regex_lite::escape(&character.to_string());
            continue;
        }
        pattern.extend((is_escaped && character.is_alphanumeric()).then_some('\\'));
        pattern.push(character);
    }
}

/// Reads up to the delimiter, and translates `&` and `\1` into the syntax of [`Regex`].
fn read_replacement(characters: &mut std::str::Chars<'_>, delimiter: char) -> Option<String> {
    let mut replacement = String::new();
    loop {
        match characters.next()? {
            character if character == delimiter => return Some(replacement),
            '&' => replacement += "${0}",
            '$' => replacement += "$$",
            '\\' => match characters.next()? {
                group @ '0'..='9' => replacement += &format!("${{{group}}}"),
                'n' => replacement.push('\n'),
                '$' => replacement += "$$",
                character => replacement.push(character),
            },
            character => replacement.push(character),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substitutions_give_what_gnu_sed_gives() {
        for (options, result) in [
            ("-i s/1.35/1.36/", "v1.36/v1.35 (a+)"),
            ("-i s/1\\.35/$x/g", "v$x/v$x (a+)"),
            ("-i -e s|(a+)|b| -e s,\\(v1\\)\\.[0-9]\\+,\\1.9,", "v1.9/v1.35 b"),
            ("-Ei s#(v1)\\.[0-9]+/#\\1&#", "v1v1.35/v1.35 (a+)"),
        ] {
            let words: Vec<String> = options.split(' ').chain(["file"]).map(str::to_owned).collect();
            let (edit, _) = Edit::parse_sed(&words).expect("a substitution");
            assert_eq!(edit.apply("v1.35/v1.35 (a+)\n"), Some(format!("{result}\n")), "{options}");
        }
    }
}
