//! Decides which of the user's text may be copied into a patch.
//!
//! A patch is committed, whereas a live object may hold a credential that was never in a file. A credential can look
//! like any word, so only text that is known to be harmless is copied.

use crate::base::Collect;
use crate::import::syntax::tree::YamlRef;

/// Programs that take no credentials, so that all their arguments are harmless.
const PLAIN_PROGRAMS: &str = "sleep kill killall pkill pgrep pidof ps wait exit seq touch rm mkdir ls cat stat \
    find test [ [[ true false nginx openresty apachectl apache2ctl httpd haproxy nc pg_isready grpc_health_probe \
    grpc-health-probe";
/// Shell words that come before a command.
const SHELL_KEYWORDS: &str = "if then else elif fi while until do done ! { } exec";
/// Subcommands and signals that are harmless as arguments of any program.
const PLAIN_ARGUMENTS: &str = "ping status health healthcheck ready check stop shutdown save quit drain leave graceful \
    graceful-stop reload GET POST -TERM -QUIT -SIGTERM -SIGQUIT localhost 127.0.0.1 > >> 1 2>";
/// Options whose number is a port or a time limit. After another option, a number may be a password.
const NUMBER_OPTIONS: &str = "-p --port -t --timeout -m --max-time";
const SHELLS: &str = "sh bash ash dash";
const LOOPBACK_URLS: [&str; 5] =
    ["http://localhost", "http://127.0.0.1", "https://localhost", "localhost:", "127.0.0.1:"];
/// The most letters of short options that share a dash, as in `-fsS`. A longer word may contain a value, as `-pVALUE`.
const MAX_SHORT_OPTIONS: usize = 3;
/// The headers of an HTTP probe that select a site or a format.
const PLAIN_HEADERS: &str = "host accept accept-encoding content-type user-agent x-forwarded-proto x-forwarded-host";
/// The directives of a Corefile that take no credentials.
const PLAIN_DIRECTIVES: &str = "errors consolidate log class health lameduck ready kubernetes pods fallthrough ttl \
    prometheus forward max_concurrent policy prefer_udp force_tcp expire cache success denial disable prefetch \
    serve_stale loop reload loadbalance hosts import rewrite autopath bufsize bind }";

fn is_listed(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|known| known == word)
}

/// Whether a shell script can hold no credential.
pub(super) fn script(text: &str) -> bool {
    let mut commands = text.split([';', '&', '|', '\n', '(', ')', '`']);
    let has_free_text = text.contains('#') || text.contains("<<");
    !has_free_text && commands.all(|line| is_harmless_command(&line.split_whitespace().collect_vec()))
}

fn is_harmless_command(words: &[&str]) -> bool {
    let [program, arguments @ ..] = words else { return true };
    let name = program.rsplit('/').next().unwrap_or(program);
    match arguments {
        _ if is_listed(SHELL_KEYWORDS, program) => is_harmless_command(arguments),
        _ if program.contains('=') => {
            program.split_once('=').is_some_and(|(_, value)| is_harmless_argument(value))
                && is_harmless_command(arguments)
        }
        // `timeout` runs the rest of its arguments.
        [_, rest @ ..] if name == "timeout" => is_harmless_command(rest),
        ["-c" | "-ec", text] if is_listed(SHELLS, name) => script(text),
        _ => {
            let is_number = |before: &str, word: &str| {
                word.parse::<u16>().is_ok() && (!before.starts_with('-') || is_listed(NUMBER_OPTIONS, before))
            };
            let mut pairs = words.iter().zip(arguments);
            is_listed(PLAIN_PROGRAMS, name)
                || pairs.all(|(before, word)| is_harmless_argument(word) || is_number(before, word))
        }
    }
}

fn is_harmless_argument(word: &str) -> bool {
    let word = word.trim_matches(['"', '\'']);
    let consists_of = |text: &str, more: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || more.contains(c));
    let is_path = |text: &str| text.starts_with('/') && consists_of(text, "/._-");
    if let Some(option) = word.strip_prefix("--") {
        return option.split_once('=').map_or(consists_of(option, "-"), |(_, value)| is_harmless_argument(value));
    }
    word.is_empty()
        || is_listed(PLAIN_ARGUMENTS, word)
        || is_path(word.trim_start_matches(['1', '2']).strip_prefix('>').unwrap_or(word))
        || word.strip_prefix('$').is_some_and(|name| consists_of(name, "_{}"))
        || word.strip_prefix('-').is_some_and(|letters| letters.len() <= MAX_SHORT_OPTIONS && consists_of(letters, "-"))
        || LOOPBACK_URLS.iter().filter_map(|start| word.strip_prefix(start)).any(|rest| {
            let path = rest.trim_start_matches(|c: char| c == ':' || c.is_ascii_digit());
            path.is_empty() || is_path(path)
        })
}

/// Whether the handler of a probe, such as the value of `httpGet`, can hold no credential.
pub(super) fn handler(handler: YamlRef<'_>) -> bool {
    let is_plain = |header: YamlRef<'_>| {
        header.text_at("name").is_some_and(|name| is_listed(PLAIN_HEADERS, &name.to_ascii_lowercase()))
    };
    is_harmless_command(&handler.items_at("command").filter_map(YamlRef::text).collect_vec())
        && handler.text_at("path").is_none_or(|path| !path.contains(['?', ';', '@']))
        && handler.items_at("httpHeaders").all(is_plain)
}

/// Whether a Corefile can hold no credential. Besides directives, it may have server blocks and host entries.
pub(super) fn corefile(text: &str) -> bool {
    text.lines().all(|line| {
        let is_plain = |word: &str| is_listed(PLAIN_DIRECTIVES, word) || word.contains(['.', ':']);
        !line.contains('#') && line.split_whitespace().next().is_none_or(is_plain)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_shutdown_scripts_are_copied() {
        for text in [
            "nginx -s quit; while killall -0 nginx; do sleep 1; done",
            "kill -TERM $(cat /run/app.pid) && /app/drain --wait",
            "redis-cli -a \"$REDIS_PASSWORD\" shutdown save",
            "curl -fsS -X POST http://localhost:8080/drain > /dev/null 2>&1",
        ] {
            assert!(script(text), "{text}");
        }
    }

    #[test]
    fn a_script_with_any_other_literal_is_not_copied() {
        for text in [
            "redis-cli -a EXAMPLE shutdown save",
            "redis-cli -a 1234 shutdown",
            "mysqladmin -pEXAMPLE shutdown",
            "curl -u user:EXAMPLE http://localhost/drain",
            "curl http://localhost/drain?key=EXAMPLE",
            "curl http://localhost:EXAMPLE@example.com/",
            "curl https://hooks.example.com/EXAMPLE",
            "curl -H 'Cookie: EXAMPLE' http://localhost/",
            "KEY=EXAMPLE /app/drain",
            "timeout 5 /app/drain --key=EXAMPLE",
            "sleep 5\n# EXAMPLE",
            "cat <<END\nEXAMPLE\nEND",
            "sleep 5 # EXAMPLE",
        ] {
            assert!(!script(text), "{text}");
        }
    }

    #[test]
    fn a_corefile_with_an_unknown_directive_is_not_copied() {
        let with = |line: &str| corefile(&format!(".:53 {{\n  health\n  forward . /etc/resolv.conf\n  {line}\n}}\n"));
        assert!(with("cache 30"));
        assert!(!with("etcd {\n credentials user EXAMPLE\n }"));
    }
}
