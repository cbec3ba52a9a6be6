//! The certificates of a control-plane node, and which of them let `etcdctl` connect.
//!
//! Source: the files that `kubeadm init phase certs all` of Kubernetes 1.34 writes, each tried with etcd and etcdctl
//! 3.4.16, which also gave the errors and exit codes.

use super::paths::{self, PKI};
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};

/// Each pair of `NAME.crt` and `NAME.key` below [`PKI`], and whether etcd accepts it from a client.
const PAIRS: [(&str, bool); 10] = [
    ("apiserver", false),
    ("apiserver-etcd-client", true),
    ("apiserver-kubelet-client", false),
    ("ca", false),
    ("etcd/ca", true),
    ("etcd/healthcheck-client", true),
    ("etcd/peer", true),
    ("etcd/server", true),
    ("front-proxy-ca", false),
    ("front-proxy-client", false),
];
const OTHER_FILES: [&str; 2] = ["sa.key", "sa.pub"];
/// The certificates with which a client can verify the local member.
const TRUSTED: [&str; 2] = ["etcd/ca.crt", "etcd/server.crt"];
const CLIENT_PORT: &str = "2379";
/// etcdctl's exit code for a file that it cannot use.
const BAD_FILE_EXIT_CODE: u8 = 128;
const WHERE_TO_LOOK: &str = "`kubectl describe pod -n kube-system etcd-NODE` shows etcd's address and files";

pub(in crate::strategy::runbook) fn files() -> impl Iterator<Item = String> {
    let pairs = PAIRS.iter().flat_map(|(name, _)| [format!("{name}.crt"), format!("{name}.key")]);
    pairs.chain(OTHER_FILES.map(str::to_owned)).map(|name| format!("{PKI}/{name}"))
}

/// The flags with which etcdctl connects. The paths are absolute.
#[derive(Debug)]
pub(crate) struct Connection {
    endpoints: Option<String>,
    ca: Option<String>,
    cert: Option<String>,
    key: Option<String>,
}

impl Connection {
    pub(crate) fn parse(arguments: &mut CommandArguments, directory: &str) -> Result<Connection, UsageError> {
        let endpoints = arguments.take_flag_value(&["--endpoints"])?;
        let mut path = |flag| Ok(arguments.take_flag_value(&[flag])?.map(|name| paths::resolve(directory, &name)));
        Ok(Connection { endpoints, ca: path("--cacert")?, cert: path("--cert")?, key: path("--key")? })
    }

    /// Fails as etcdctl does with a wrong file or address. Missing flags only warn, since variables can replace them.
    pub(in crate::strategy::runbook) fn check(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        let given = || [&self.ca, &self.cert, &self.key].into_iter().flatten();
        if let Some(unknown) = given().find(|path| !files().any(|file| file == **path)) {
            let is_kubeadms = context.config.kops_release == "auto" && context.turn.seen.external_etcd.is_none();
            if is_kubeadms || [PKI, &format!("{PKI}/etcd")].contains(&paths::split(unknown).0) {
                return Err(bad_file(&format!("open {unknown}: no such file or directory")));
            }
            context.print_stderr(format!("(rollproof: {unknown} is not checked; only kubeadm's files are known)"));
            return Ok(());
        }
        let [ca, cert, key] = [&self.ca, &self.cert, &self.key].map(|path| paths::below(PKI, path.as_ref()?));
        ca.map_or(Ok(()), check_authority)?;
        if let Some((cert, key)) = cert.zip(key) {
            check_pair(cert, key)?;
        }
        if given().count() < 3 {
            context.print_stderr("(rollproof: warning: a real etcd also needs --cacert, --cert and --key)");
            return Ok(());
        }
        let mut endpoints = self.endpoints.iter().flat_map(|list| list.split(','));
        let is_wrong = |url: &&str| url.starts_with("http://") || !url.trim_end_matches('/').ends_with(CLIENT_PORT);
        match endpoints.find(is_wrong) {
            Some(url) => Err(refused(&format!("etcd serves clients with https on port {CLIENT_PORT}, not at {url}"))),
            None => Ok(()),
        }
    }
}

fn check_authority(name: &str) -> CommandExitResult {
    if !name.ends_with(".crt") {
        return Err(bad_file(&format!("asn1: structure error: {PKI}/{name} is no certificate")));
    }
    match TRUSTED.contains(&name) {
        true => Ok(()),
        false => Err(refused("x509: certificate signed by unknown authority")),
    }
}

fn check_pair(cert: &str, key: &str) -> CommandExitResult {
    let Some(name) = cert.strip_suffix(".crt") else {
        return Err(bad_file("tls: failed to find certificate PEM data in certificate input"));
    };
    if key.strip_suffix(".key") != Some(name) {
        return Err(bad_file("tls: private key does not match public key"));
    }
    match PAIRS.contains(&(name, true)) {
        true => Ok(()),
        false => Err(refused("tls: bad certificate, which etcd's CA has not signed")),
    }
}

fn bad_file(message: &str) -> CommandError {
    let error = CommandError::new(format!("Error: {message}")).with_suggested_fix(WHERE_TO_LOOK);
    CommandError { exit_code: BAD_FILE_EXIT_CODE, ..error }
}

/// etcdctl logs the reason, and tries again until its deadline.
fn refused(reason: &str) -> CommandError {
    CommandError::new(format!("Error: context deadline exceeded ({reason})")).with_suggested_fix(WHERE_TO_LOOK)
}
