//! Parses a runbook command's flags and operands. A flag that the command does not support is an error.

use crate::base::{Span, Version};
use crate::config::{nearest, quantity};

/// An error in a runbook command's arguments, such as an unsupported flag, with help on how to fix it.
#[derive(Clone, Debug)]
pub(crate) struct UsageError {
    pub(crate) message: String,
    pub(crate) help: String,
}

impl UsageError {
    pub(crate) fn new(message: impl Into<String>, help: impl Into<String>) -> UsageError {
        UsageError { message: message.into(), help: help.into() }
    }

    /// Returns the error for a command, flag or value `argument` that is not in `supported_arguments`. The message
    /// quotes `command_text`, such as `kubectl drain --foo` for the word `--foo`.
    pub(super) fn unsupported_argument(command_text: &str, argument: &str, supported_arguments: &[&str]) -> UsageError {
        let message = format!("`{command_text}` is not supported");
        if let Some(help) = super::unavailable::explain(command_text, supported_arguments) {
            return UsageError::new(message, help);
        }
        let help = match nearest(argument, supported_arguments.iter().copied()) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None if supported_arguments.is_empty() => "remove it".to_owned(),
            None => format!("supported: {}", supported_arguments.join(", ")),
        };
        UsageError::new(message, help)
    }
}

/// The arguments of a runbook command that have not been parsed yet.
pub(crate) struct CommandArguments {
    /// The program name and the subcommands parsed so far, such as `kubectl rollout`.
    pub(super) command_name: String,
    words: Vec<String>,
    /// The flags that the command's parser has looked for, offered as suggestions for an unknown flag.
    known_flags: Vec<&'static str>,
}

impl CommandArguments {
    pub(super) fn new(program: &str, words: &[String]) -> CommandArguments {
        CommandArguments { command_name: program.to_owned(), words: words.to_vec(), known_flags: Vec::new() }
    }

    /// Takes the next subcommand, which must be one of `supported`.
    pub(super) fn take_subcommand(&mut self, supported: &[&'static str]) -> Result<&'static str, UsageError> {
        let Some(at) = self.words.iter().position(|word| !word.starts_with('-')) else {
            let help = format!("supported: {}", supported.join(", "));
            return Err(UsageError::new(format!("`{}` needs a subcommand", self.command_name), help));
        };
        let word = self.words.remove(at);
        self.command_name = format!("{} {word}", self.command_name);
        let subcommand = supported.iter().copied().find(|known| *known == word);
        subcommand.ok_or_else(|| UsageError::unsupported_argument(&self.command_name, &word, supported))
    }

    /// Takes every value of the flag with these spellings, as in `--name=value`, `--name value` or `-nvalue`.
    pub(super) fn take_flag_values(&mut self, names: &[&'static str]) -> Result<Vec<String>, UsageError> {
        self.known_flags.extend(names.first());
        let mut values = Vec::new();
        let mut words = std::mem::take(&mut self.words).into_iter();
        while let Some(word) = words.next() {
            let attached = |name: &&str| {
                let rest = word.strip_prefix(*name)?;
                rest.strip_prefix('=').or((!name.starts_with("--")).then_some(rest))
            };
            if names.contains(&word.as_str()) {
                let missing = || UsageError::new(format!("`{word}` needs a value"), format!("write {word}=VALUE"));
                values.push(words.next().ok_or_else(missing)?);
            } else if let Some(value) = names.iter().find_map(attached) {
                values.push(value.to_owned());
            } else {
                self.words.push(word);
            }
        }
        Ok(values)
    }

    /// Consumes every occurrence of a flag and returns its last value.
    pub(super) fn take_flag_value(&mut self, names: &[&'static str]) -> Result<Option<String>, UsageError> {
        Ok(self.take_flag_values(names)?.pop())
    }

    /// Gives a value to a flag that is written without one, so that it does not take the next word.
    pub(super) fn imply(&mut self, flag: &str, value: &str) {
        self.words.iter_mut().filter(|word| *word == flag).for_each(|word| word.extend(["=", value]));
    }

    /// Consumes and ignores `flags` and their values, which do not affect the simulation (such as certificate paths).
    pub(super) fn skip_flags_with_values(&mut self, flags: &[&'static str]) -> Result<(), UsageError> {
        flags.iter().try_for_each(|flag| self.take_flag_values(&[*flag]).map(drop))
    }

    pub(super) fn take_duration_flag(&mut self, names: &[&'static str]) -> Result<Option<Span>, UsageError> {
        let invalid = |why: String| UsageError::new(format!("invalid value for `{}`", names[0]), why);
        self.take_flag_value(names)?.map(|text| quantity::span(&text).map_err(invalid)).transpose()
    }

    pub(super) fn take_integer_flag(&mut self, name: &'static str) -> Result<Option<i32>, UsageError> {
        let invalid = |_| UsageError::new(format!("invalid value for `{name}`"), "use a whole number without a unit");
        self.take_flag_value(&[name])?.map(|text| text.parse().map_err(invalid)).transpose()
    }

    /// Takes a boolean flag, as in `--force` or `--force=false`. `None` if it is absent.
    pub(super) fn take_optional_bool(&mut self, names: &[&'static str]) -> Result<Option<bool>, UsageError> {
        self.known_flags.extend(names.first());
        let mut found = None;
        for word in std::mem::take(&mut self.words) {
            let (name, value) = word.split_once('=').unwrap_or((&word, "true"));
            if names.contains(&name) {
                // Source: the spellings that kubectl 1.34 accepts.
                found = Some(match value {
                    "1" | "t" | "T" | "true" | "True" | "TRUE" => true,
                    "0" | "f" | "F" | "false" | "False" | "FALSE" => false,
                    _ => return Err(UsageError::new(format!("invalid value for `{name}`"), "use true or false")),
                });
            } else {
                self.words.push(word);
            }
        }
        Ok(found)
    }

    /// Consumes a boolean flag, such as `--force`, and returns its value. Returns false if the flag is absent.
    pub(super) fn take_bool_flag(&mut self, names: &[&'static str]) -> Result<bool, UsageError> {
        Ok(self.take_optional_bool(names)?.unwrap_or(false))
    }

    /// Takes the arguments that are not flags; call it after all flags have been taken. Fails if their number is
    /// outside `count`, with `description` as the expected arguments in the error message.
    pub(super) fn take_operands(
        &mut self,
        count: impl std::ops::RangeBounds<usize>,
        description: &str,
    ) -> Result<Vec<String>, UsageError> {
        if let Some(word) = self.words.iter().find(|word| word.starts_with('-')) {
            let flag = word.split('=').next().unwrap_or(word);
            let command_text = format!("{} {flag}", self.command_name);
            return Err(UsageError::unsupported_argument(&command_text, flag, &self.known_flags));
        }
        if !count.contains(&self.words.len()) {
            let help = "`rollproof guide runbooks` lists the supported commands";
            return Err(UsageError::new(format!("`{}` takes {description}", self.command_name), help));
        }
        Ok(std::mem::take(&mut self.words))
    }

    pub(super) fn expect_end(&mut self) -> Result<(), UsageError> {
        self.take_operands(0..=0, "no further arguments").map(drop)
    }
}

pub(super) fn parse_version(text: &str) -> Result<Version, UsageError> {
    let invalid = |_| UsageError::new(format!("`{text}` is not a Kubernetes version"), "use a version such as 1.34.2");
    text.parse().map_err(invalid)
}
