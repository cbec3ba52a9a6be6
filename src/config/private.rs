//! Finds the parts of a text that may be credentials, which no saved file may have: environment values, arguments and
//! the data of Secrets.

pub(crate) const MASK: &str = "(masked)";
/// The ends of the lower-case keys whose values are private. The last ones are an estimate of what charts use.
const PRIVATE_KEY_ENDS: &str = "env envs envvars environment args command data value password secret token \
    credentials apikey accesskey secretkey dsn";
/// Besides short numbers, the words of a value that cannot be a credential, such as `sh -c "sleep 10"`.
const PLAIN_WORDS: [&str; 9] = ["sleep", "bin", "sh", "bash", "c", "true", "false", "yes", "no"];
/// A longer number could be a PIN. An estimate.
const MAX_PLAIN_DIGITS: usize = 3;

pub(crate) fn is_harmless(value: &str) -> bool {
    let is_number = |word: &str| word.len() <= MAX_PLAIN_DIGITS && word.bytes().all(|byte| byte.is_ascii_digit());
    let mut words = value.split(|c: char| c.is_whitespace() || "\"',/-|>[]{}".contains(c));
    words.all(|word| is_number(word) || PLAIN_WORDS.contains(&word))
}

/// Masks the private values in YAML, JSON or a file of variables.
pub(crate) fn mask_text(text: &str) -> String {
    let mut scanner = LineScanner::default();
    let mask = |line: &str| match scanner.private_start(line) {
        Some(start) => format!("{}{MASK}\n", &line[..start]),
        None => line.to_owned(),
    };
    text.split_inclusive('\n').map(mask).collect()
}

/// Follows the blocks of a text by their indentation, so that it need not be valid.
#[derive(Default)]
pub(crate) struct LineScanner {
    /// The private keys whose values have not ended: each one's column, and whether it lists variables by `name`.
    open: Vec<(usize, bool)>,
}

impl LineScanner {
    /// The offset at which the next line becomes private, if it does.
    pub(crate) fn private_start(&mut self, line: &str) -> Option<usize> {
        let mut content = line.trim_start();
        while let Some(item) = content.strip_prefix("- ") {
            content = item.trim_start();
        }
        let column = line.len() - content.len();
        let is_comment = content.starts_with('#');
        if !content.is_empty() && !is_comment {
            self.open.retain(|(outer, _)| *outer < column);
        }
        let private_value = value_after(content, is_private_key);
        let start = match self.open.last() {
            None => private_value.or_else(|| assigned_value(content)),
            Some((_, true)) if value_after(content, |key| key == "name").is_some() => private_value,
            Some(_) => value_after(content, |_| true).filter(|at| is_word(&content[..*at])).or(Some(0)),
        };
        if private_value.is_some() && !is_comment {
            self.open.push((column, content.trim_matches('"').starts_with("env")));
        }
        let start = start?;
        (!is_harmless(&content[start..])).then_some(column + start)
    }
}

fn is_private_key(key: &str) -> bool {
    let key = key.to_ascii_lowercase().replace(['_', '-'], "");
    let has_private_end = PRIVATE_KEY_ENDS.split_whitespace().any(|end| key.ends_with(end));
    has_private_end && key != "metadata" || key.ends_with("lastappliedconfiguration")
}

fn is_word(text: &str) -> bool {
    !text.trim_end().contains([' ', '=', '{', '['])
}

/// The offset of the value of the first wanted key in a line, which may have a flow collection.
fn value_after(line: &str, is_wanted: impl Fn(&str) -> bool) -> Option<usize> {
    line.match_indices(':').find_map(|(colon, _)| {
        let before = &line[..colon];
        let after = &line[colon + 1..];
        let is_separator = before.ends_with('"') || after.chars().next().is_none_or(char::is_whitespace);
        let key = before.trim_end_matches(['"', '\'', '\\']).rsplit([' ', '{', '[', ',', '"', '\'']).next()?;
        (is_separator && is_wanted(key)).then_some(line.len() - after.trim_start_matches(' ').len())
    })
}

/// The offset of the value in `NAME=VALUE` or `--flag=VALUE`.
fn assigned_value(line: &str) -> Option<usize> {
    let (name, _) = line.trim_start_matches("export ").split_once('=')?;
    let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    line.find('=').filter(|_| is_name).map(|sign| sign + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_private_value_survives_in_any_layout() {
        for text in [
            "env:\n- name: KEY\n  value: MARK\n- {name: B, value: MARK}\n",
            "  env: [{name: KEY, value: MARK}]\n",
            "args:\n  - --token\n  - MARK\n  # MARK\n  - 'name: MARK'\n  - |\n    run MARK: now\n",
            "containers: [{name: web, args: [a,\n    MARK]}]\n",
            "stringData:\n  name: MARK\n  file: |\n    MARK\n\n    MARK\n",
            "env:\n- name: A\n  value: |\n    name: MARK\n",
            "{\n    \"args\": [\n        \"MARK\"\n    ]\n}\n",
            "{\"spec\":{\"env\":[{\"name\":\"A\",\"value\":\"MARK\"}]}}",
            "kubectl.kubernetes.io/last-applied-configuration: |\n  {\"a\":\"MARK\"}\n",
            "extraEnv:\n  KEY: MARK\ndb_password: MARK\r\n",
            "export KEY=MARK\n",
        ] {
            assert!(!mask_text(text).contains("MARK"), "{}", mask_text(text));
        }
    }

    #[test]
    fn names_hooks_and_other_fields_stay() {
        let text = "metadata:\n  name: web\nenv:\n- name: KEY\n  value: 80\nimage: web:1\ncommand: [sleep, '10']\n";
        assert_eq!(mask_text(text), text);
    }
}
