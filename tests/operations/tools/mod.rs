//! `pintle-chaos verify` and `pintle-load`, as their users run them on a cluster.

mod credentials;
mod proxy;
mod verify;

use pintle_tests::{Directory, Server, pintle_chaos};
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;

/// Time limit for a run of a tool.
const RUN_MAX: Duration = Duration::from_secs(300);

/// Starts a server with its controllers, which remove namespaces.
fn start_server() -> Server {
    Server::start_with(Arc::new(Directory::new()), &["--in-memory"])
}

/// `pintle-chaos verify` with these flags. It writes `report.html` to the directory.
fn verify(directory: &Directory, flags: &str) -> Command {
    let mut command = Command::new(pintle_chaos());
    command.args(["verify", "--request-timeout=1m", "--report"]).arg(directory.path().join("report.html"));
    command.args(flags.split_whitespace());
    command
}

/// Writes a kubeconfig whose cluster and user have these fields. Its context is named `<test>`.
fn write_kubeconfig(directory: &Directory, cluster: &str, user: &str) -> std::path::PathBuf {
    let text = format!(
        "current-context: <test>\n\
         contexts: [{{name: <test>, context: {{cluster: a, user: u}}}}]\n\
         clusters: [{{name: a, cluster: {{{cluster}}}}}]\n\
         users: [{{name: u, user: {{{user}}}}}]\n"
    );
    directory.write("kubeconfig", &text)
}
