//! Table of all processes, with example commands.

use crate::dev::greeting::{BUILD_NOTICE, quoted};
use pintle_meta::KubernetesVersion;
use std::fmt::Write;
use std::path::{Path, PathBuf};

/// Processes, storage members first.
#[derive(Debug)]
pub(super) struct Table {
    /// One row per process.
    pub(super) rows: Vec<Row>,
    /// Kubernetes version of the API servers.
    pub(super) version: KubernetesVersion,
}

/// One process.
#[derive(Debug)]
pub(super) struct Row {
    /// Name, and context in the kubeconfig if it is an API server.
    pub(super) name: String,
    /// Process ID.
    pub(super) pid: u32,
    /// URL for clients.
    pub(super) address: String,
    /// Data directory; `None` for an API server.
    pub(super) directory: Option<PathBuf>,
}

impl Table {
    /// Message when the cluster is ready. Its first line can be pasted into a shell. `details` are the
    /// lines about users, the web page and the audit log; `control` are the connection flags for
    /// `pintle ctl`.
    pub(super) fn greeting(&self, kubeconfig: &Path, details: &str, home: &Path, control: &str) -> String {
        let is_member = |row: &&Row| row.directory.is_some();
        let members = self.rows.iter().filter(is_member).count();
        let last = self.rows.last().map_or("", |row| row.name.as_str());
        // The last one, because the first one is usually killed next.
        let member = self.rows.iter().rfind(is_member).map_or(0, |row| row.pid);
        let apiserver = self.rows.iter().find(|row| row.directory.is_none()).map_or(0, |row| row.pid);

        format!(
            "\
export KUBECONFIG={kubeconfig}

Kubernetes {version} is served by {servers} on {tier}, each in its own process:

{table}
Paste the line with `export` into another terminal, then try:

  kubectl create configmap hello --from-literal=greeting=hi
  kubectl --context={last} get configmap hello --output=yaml
  kubectl get configmaps --watch      # leave it running
  kill -STOP {member:<16}         # pauses a storage member; kill -CONT resumes it
  kill -9 {member:<19}         # a storage member: with three of them the others continue
  kill -9 {apiserver:<19}         # an API server: use another context in the meantime
  pintle ctl {control} \\
    endpoint status --write-out=table

{details}
Killed processes are restarted after 3 seconds. Logs are in {logs}.
Objects are stored in {home}. Press Ctrl-C to stop all processes.
{notice}",
            notice = BUILD_NOTICE,
            kubeconfig = quoted(&kubeconfig.display().to_string()),
            version = self.version.release(),
            servers = count(self.rows.len() - members, "API server"),
            tier = count(members, "storage member"),
            table = self.lines(),
            logs = home.join("logs").display(),
            home = home.display(),
        )
    }

    fn lines(&self) -> String {
        let widest = |cell: &dyn Fn(&Row) -> usize| self.rows.iter().map(cell).max().unwrap_or_default();
        let name = widest(&|row| row.name.len());
        let address = widest(&|row| row.address.len());

        let mut text = format!("  {:name$}  {:7}  {:address$}  DATA\n", "NAME", "PID", "ADDRESS");
        for row in &self.rows {
            let directory =
                row.directory.as_deref().map_or_else(|| "-".to_owned(), |path| path.display().to_string());
            // Writing to a `String` never fails.
            let _ =
                writeln!(text, "  {:name$}  {:<7}  {:address$}  {directory}", row.name, row.pid, row.address);
        }
        text
    }
}

fn count(number: usize, of: &str) -> String {
    format!("{number} {of}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_lists_processes_and_examples() {
        let row = |name: &str, pid, directory: Option<&str>| Row {
            name: name.to_owned(),
            pid,
            address: format!("https://127.0.0.1:{pid}"),
            directory: directory.map(PathBuf::from),
        };
        let rows = vec![row("storage-1", 101, Some("/d/cluster/storage-1")), row("apiserver-1", 6443, None)];
        let table = Table { rows, version: KubernetesVersion::DEFAULT };
        let text = table.greeting(Path::new("/d/kubeconfig"), "", Path::new("/d/cluster"), "--x");
        assert_eq!(text.lines().next(), Some("export KUBECONFIG=/d/kubeconfig"));
        for expected in [
            "is served by 1 API server on 1 storage member,",
            "\n  storage-1    101      https://127.0.0.1:101   /d/cluster/storage-1\n",
            "\n  apiserver-1  6443     https://127.0.0.1:6443  -\n",
            "\n  kill -9 101 ",
            "\n  kill -9 6443 ",
            "--context=apiserver-1 ",
        ] {
            assert!(text.contains(expected), "{expected:?} is not in\n{text}");
        }
    }
}
