//! The processes with their states, and their tables: one for the greeting, and one for `pintle dev status`.

use crate::dev::greeting::{BUILD_NOTICE, quoted};
use pintle_command::terminal::columns;
use pintle_meta::KubernetesVersion;
use std::fmt::{self, Write};
use std::path::{Path, PathBuf};

/// One process. Storage members come first, in the order of the plan.
#[derive(Clone, Debug)]
pub(super) struct Row {
    /// Name, and context in the kubeconfig if it is an API server.
    pub(super) name: String,
    pub(super) kind: Kind,
    /// ID of its latest process.
    pub(super) pid: u32,
    /// URL for clients.
    pub(super) address: String,
    /// Data directory; `None` for an API server.
    pub(super) directory: Option<PathBuf>,
    pub(super) state: State,
    /// With the role that it had when the fault began.
    pub(super) fault: Option<(Fault, Option<Role>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Member,
    /// Of the second storage cluster.
    SecondMember,
    ApiServer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Starting,
    Ready,
    /// No process runs, until the next start.
    Ended,
}

/// A fault that lasts until `pintle dev resume`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Paused,
    Cut,
}

/// What a healthy process does now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Leader,
    Follower,
    ApiServer,
}

impl Row {
    /// A process that has not been started.
    pub(super) fn new(name: String, kind: Kind, address: String, directory: Option<PathBuf>) -> Row {
        Row { name, kind, pid: 0, address, directory, state: State::Ended, fault: None }
    }

    /// A pause ends with its process. A cut also holds for the next one.
    pub(super) fn end(&mut self) {
        self.state = State::Ended;
        self.fault.take_if(|(fault, _)| *fault == Fault::Paused);
    }
}

impl Role {
    /// The role with this name in commands.
    pub(super) fn named(name: &str) -> Option<Role> {
        [Role::Leader, Role::Follower, Role::ApiServer].into_iter().find(|role| role.to_string() == name)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::ApiServer => "apiserver",
        })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fault::Paused => "paused",
            Fault::Cut => "cut off",
        })
    }
}

/// Output of `pintle dev status`. `roles` has one entry for each row.
pub(super) fn status(rows: &[Row], roles: &[Option<Role>]) -> String {
    let cells = |(row, role): (&Row, &Option<Role>)| {
        let state = match (row.state, row.fault) {
            (State::Ended, _) => "restarting".to_owned(),
            (_, Some((fault, _))) => fault.to_string(),
            (State::Starting, None) => "starting".to_owned(),
            (State::Ready, None) => "running".to_owned(),
        };
        let role = role.map_or_else(|| "-".to_owned(), |role| role.to_string());
        let pid = if row.state == State::Ended { "-".to_owned() } else { row.pid.to_string() };
        vec![row.name.clone(), role, state, pid, row.address.clone()]
    };

    let mut table = vec![["NAME", "ROLE", "STATE", "PID", "ADDRESS"].map(str::to_owned).to_vec()];
    table.extend(rows.iter().zip(roles).map(cells));
    columns(&table).join("\n") + "\n"
}

/// The processes of a cluster that has become ready.
#[derive(Debug)]
pub(super) struct Table {
    /// One row per process.
    pub(super) rows: Vec<Row>,
    /// Kubernetes version of the API servers.
    pub(super) version: KubernetesVersion,
    /// The flag `--data-dir` after a space; empty if it has its default.
    pub(super) data_dir_flag: String,
}

impl Table {
    /// Message when the cluster is ready. Its first line can be pasted into a shell. `details` are the
    /// lines about users, the web page and the audit log; `control` are the connection flags for
    /// `pintle ctl`.
    pub(super) fn greeting(&self, kubeconfig: &Path, details: &str, home: &Path, control: &str) -> String {
        let is_member = |row: &&Row| row.directory.is_some();
        let members = self.rows.iter().filter(is_member).count();
        let last = self.rows.last().map_or("", |row| row.name.as_str());

        format!(
            "\
export KUBECONFIG={kubeconfig}

Kubernetes {version} is served by {servers} on {tier}, each in its own process:

{table}
Paste the line with `export` into another terminal, then try:

  kubectl create configmap hello --from-literal=greeting=hi
  kubectl --context={last} get configmap hello --output=yaml
  kubectl get configmaps --watch      # leave it running
  pintle dev status{data_dir}               # shows which storage member leads
  pintle dev kill leader{data_dir}          # or follower, apiserver, or a name from the table
  pintle dev pause follower{data_dir}       # `cut` cuts it off from the members instead
  pintle dev resume{data_dir}
  pintle ctl {control} \\
    endpoint status --write-out=table

{details}
Killed processes are restarted after 3 seconds. Logs are in {logs}.
Objects are stored in {home}. Press Ctrl-C to stop all processes.
{notice}",
            data_dir = self.data_dir_flag,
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
        let row = |name: &str, pid, directory: Option<&str>| {
            let kind = if directory.is_some() { Kind::Member } else { Kind::ApiServer };
            let address = format!("https://127.0.0.1:{pid}");
            Row { pid, ..Row::new(name.to_owned(), kind, address, directory.map(PathBuf::from)) }
        };
        let rows = vec![row("storage-1", 101, Some("/d/cluster/storage-1")), row("apiserver-1", 6443, None)];
        let table =
            Table { rows, version: KubernetesVersion::DEFAULT, data_dir_flag: " --data-dir=/d".to_owned() };
        let text = table.greeting(Path::new("/d/kubeconfig"), "", Path::new("/d/cluster"), "--x");
        assert_eq!(text.lines().next(), Some("export KUBECONFIG=/d/kubeconfig"));
        for expected in [
            "is served by 1 API server on 1 storage member,",
            "\n  storage-1    101      https://127.0.0.1:101   /d/cluster/storage-1\n",
            "\n  apiserver-1  6443     https://127.0.0.1:6443  -\n",
            "\n  pintle dev kill leader --data-dir=/d ",
            "--context=apiserver-1 ",
        ] {
            assert!(text.contains(expected), "{expected:?} is not in\n{text}");
        }
    }
}
