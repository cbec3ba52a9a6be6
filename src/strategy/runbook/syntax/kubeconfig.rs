//! The `kubectl config` commands that change what later commands mean.

use super::expand::Expander;
use super::shell::Shell;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::{self, RunbookCommandKind, harmless};

impl Expander<'_> {
    /// Like [`tools::parse_command`], in the namespace of kubectl's context.
    pub(super) fn parse_in_context(
        &mut self,
        words: &[String],
        shell: &Shell,
        may_fail: bool,
    ) -> Result<(String, RunbookCommandKind), UsageError> {
        let mut words = words.to_vec();
        if let [program, verb, rest @ ..] = &words[..]
            && tools::program_name(program) == "kubectl"
        {
            if let Some(text) = tools::kubectl::help::text(&words[1..]) {
                return Ok((harmless::HELP.to_owned(), RunbookCommandKind::Echo(text)));
            }
            if verb == "config" && rest.first().is_some_and(|word| word == "set-context") {
                if may_fail || shell.is_handling || self.is_in_job {
                    let message = "the namespace must not depend on a job or on a command that fails";
                    return Err(UsageError::new(message, "put `kubectl config set-context` on its own line"));
                }
                self.runbook.namespaces.insert(shell.host.clone(), tools::kubectl::context_namespace(&rest[1..])?);
                return Ok((
                    harmless::SET_CONTEXT.to_owned(),
                    RunbookCommandKind::Echo("Context modified.".to_owned()),
                ));
            }
            let is_namespaced = verb != "config" && verb != "cluster-info";
            if let Some(namespace) = self.runbook.namespaces.get(&shell.host).filter(|_| is_namespaced) {
                // The command's own flag comes later, and so overrides this one.
                words.insert(1, format!("--namespace={namespace}"));
            }
        }
        tools::parse_command(&words, shell.directory_on_node())
    }
}
