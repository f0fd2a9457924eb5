//! The one description of a cluster, and its start, for Pintle and for etcd with kube-apiserver.
//!
//! ```text
//! Pki (files) --> Storage (members, TLS) --> Server (command line, probe) --> Cluster (processes)
//! ```
//! A caller that kills and restarts single processes, as tests do, stops at [`Server`], and owns the processes itself.

mod pki;
mod probe;
mod server;
mod storage;

pub use pki::{Pki, TlsFiles};
pub use server::{Program, Server};
pub use storage::{Storage, StorageTls};

use crate::process::{Log, Process};
use rustix::process::Signal;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Running servers, which share a working directory. Dropping it kills them.
#[derive(Debug)]
pub struct Cluster {
    /// The API servers, in the order of their starts.
    pub apiservers: Vec<Process>,
    /// The members of all storage clusters, in the order of their starts.
    pub members: Vec<Process>,
    directory: PathBuf,
}

impl Cluster {
    /// A cluster in which nothing runs yet. Relative paths in flags begin in `directory`, which also gets the logs.
    pub fn new(directory: &Path) -> Cluster {
        Cluster { apiservers: Vec::new(), members: Vec::new(), directory: directory.to_owned() }
    }

    /// Starts these members together, because each needs a majority, and waits until all are healthy.
    ///
    /// # Errors
    /// If a process can't be started, has ended, or is not healthy in time.
    pub async fn start_members(&mut self, members: &[Server]) -> io::Result<()> {
        for member in members {
            self.members.push(self.spawn(&member.name, member.command()?)?);
        }
        for member in members {
            member.wait_until_ready(|| self.check_running()).await?;
        }
        Ok(())
    }

    /// Starts an API server, and waits until it is ready.
    ///
    /// # Errors
    /// If it can't be started or is not ready in time, or if a process has ended.
    pub async fn start_apiserver(&mut self, server: &Server) -> io::Result<()> {
        self.apiservers.push(self.spawn(&server.name, server.command()?)?);
        server.wait_until_ready(|| self.check_running()).await
    }

    /// Starts a program in the directory of the cluster, with the log `NAME.log`.
    ///
    /// # Errors
    /// If it can't be executed.
    pub fn spawn(&self, name: &str, mut command: Command) -> io::Result<Process> {
        command.current_dir(&self.directory);
        Process::spawn(command, Log::named(name, &self.directory))
    }

    /// The IDs of the API servers, and then those of the members.
    pub fn pids(&self) -> impl Iterator<Item = u32> {
        self.apiservers.iter().chain(&self.members).map(Process::id)
    }

    /// Checks that all processes still run.
    ///
    /// # Errors
    /// If one has ended, such as for lack of memory. The error has the end of its log.
    pub fn check_running(&mut self) -> io::Result<()> {
        self.members.iter_mut().chain(&mut self.apiservers).try_for_each(Process::check_running)
    }

    /// Stops the API servers, and then the members, which open requests need. A process that takes longer than
    /// `timeout` is killed.
    ///
    /// # Errors
    /// If a system call fails.
    pub async fn stop(&mut self, signal: Signal, timeout: Duration) -> io::Result<()> {
        Process::stop_all(std::mem::take(&mut self.apiservers), signal, timeout).await?;
        Process::stop_all(std::mem::take(&mut self.members), signal, timeout).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn end_during_the_start_is_reported_with_the_log() {
        let directory = tempfile::tempdir().unwrap();
        let storage = Storage::on_loopback(["member".to_owned()], None).unwrap();
        let mut members = storage.servers(&Program::Upstream("sh".into()));
        members[0].arguments = ["-c", "echo 'unknown flag' >&2; exit 3"].map(String::from).to_vec();

        let started = Cluster::new(directory.path()).start_members(&members).await;

        assert_eq!(started.unwrap_err().to_string(), "member has ended with exit status: 3:\nunknown flag");
    }
}
