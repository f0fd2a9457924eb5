//! The command line of a member or an API server, and the wait until it is ready.

use super::pki::Pki;
use super::probe::Probe;
use super::storage::Storage;
use crate::apiserver::{User, address_flags, kubeconfig};
use crate::member::Member;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for a start, which may load millions of keys, or run under callgrind.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// Path of an API server or a storage member, or its name in `$PATH`.
#[derive(Clone, Debug, PartialEq)]
pub enum Program {
    /// `pintle`.
    Pintle(PathBuf),
    /// kube-apiserver or etcd.
    Upstream(PathBuf),
}

impl Program {
    /// Command without arguments. A `wrapper` has the arguments of `env` before the program, such as `A=1 taskset -c 0`.
    ///
    /// # Errors
    /// If the working directory is gone.
    pub fn command(&self, wrapper: &[String]) -> io::Result<Command> {
        let (Program::Pintle(path) | Program::Upstream(path)) = self;
        // The process may start in another directory.
        let path = if path.components().count() == 1 { path.clone() } else { std::path::absolute(path)? };

        let mut command = Command::new(if wrapper.is_empty() { &path } else { Path::new("env") });
        if !wrapper.is_empty() {
            command.args(wrapper).arg(path);
        }
        if let Program::Upstream(_) = self {
            crate::etcd::allow_any_architecture(&mut command);
        }
        Ok(command)
    }

    /// The arguments that only Pintle takes.
    fn subcommand(&self, words: &[&str]) -> Vec<String> {
        match self {
            Program::Pintle(_) => words.iter().copied().map(str::to_owned).collect(),
            Program::Upstream(_) => Vec::new(),
        }
    }
}

/// Description of one process of a cluster.
#[derive(Clone, Debug)]
pub struct Server {
    /// Its name in messages, and that of its log.
    pub name: String,
    /// See [`Program::command`].
    pub wrapper: Vec<String>,
    /// Its command line after the program. Of a repeated flag, the last value counts.
    pub arguments: Vec<String>,
    program: Program,
    probe: Probe,
}

impl Server {
    /// A member of `storage` that lacks the flags with which it finds the others. It keeps no disk space free, so that
    /// it runs on any machine.
    pub fn member(program: &Program, storage: &Storage, member: &Member, data_dir: &Path) -> Server {
        let arguments = [
            program.subcommand(&["storage", "--disk-reserve-bytes=0"]),
            storage.identity_flags(member, data_dir),
            member.listen_flags(),
            storage.member_tls_flags(),
        ];
        Server {
            name: member.name.clone(),
            wrapper: Vec::new(),
            arguments: arguments.concat(),
            program: program.clone(),
            probe: Probe::of_member(&member.client_url, storage.tls.as_ref().map(|tls| &tls.client)),
        }
    }

    /// An API server that lacks the flags of its storage and of authorization.
    pub fn apiserver(program: &Program, name: &str, address: SocketAddr, pki: &Pki) -> Server {
        let (verifying_key, signing_key) = &pki.service_account_keys;
        let files = [
            ("tls-cert-file", &pki.apiserver.certificate),
            ("tls-private-key-file", &pki.apiserver.key),
            ("token-auth-file", &pki.token_file),
            ("service-account-key-file", verifying_key),
            ("service-account-signing-key-file", signing_key),
        ];

        let mut arguments = program.subcommand(&["apiserver"]);
        arguments.extend(address_flags(address));
        arguments.extend(files.map(|(flag, path)| format!("--{flag}={}", path.display())));
        arguments.push("--service-account-issuer=https://kubernetes.default.svc.cluster.local".to_owned());
        Server {
            name: name.to_owned(),
            wrapper: Vec::new(),
            arguments,
            program: program.clone(),
            probe: Probe::of_apiserver(address, pki),
        }
    }

    /// Adds flags.
    #[must_use]
    pub fn with(mut self, flags: impl IntoIterator<Item = impl AsRef<str>>) -> Server {
        self.arguments.extend(flags.into_iter().map(|flag| flag.as_ref().to_owned()));
        self
    }

    /// The command that runs it.
    ///
    /// # Errors
    /// Same as [`Program::command`].
    pub fn command(&self) -> io::Result<Command> {
        let mut command = self.program.command(&self.wrapper)?;
        command.args(&self.arguments);
        Ok(command)
    }

    /// Waits until a member is healthy, or an API server is ready.
    ///
    /// # Errors
    /// Those of `check_running`, which is called after each failed probe, or if the start takes too long.
    pub async fn wait_until_ready(
        &self,
        mut check_running: impl FnMut() -> io::Result<()>,
    ) -> io::Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        while let Err(error) = self.probe.send().await {
            check_running()?;
            if Instant::now() > deadline {
                let text = format!("{} is not ready after {} s: {error}", self.name, START_TIMEOUT.as_secs());
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            }
            sleep(self.probe.interval()).await;
        }
        Ok(())
    }
}

impl Pki {
    /// Kubeconfig of the administrator for the API server at this address.
    pub fn kubeconfig(&self, address: SocketAddr) -> String {
        kubeconfig(address, &self.apiserver.authority, User::Token(&self.admin_token))
    }
}
