//! Runs a real etcd, `$PINTLE_TEST_ETCD` or the one in `$PATH`: one member, on a unix socket or with TLS.

use crate::directory::Directory;
use pintle_launcher::{etcd, free_address};
use pintle_testkit::process::Process;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Running member; killed on drop.
#[derive(Debug)]
pub struct Etcd {
    _member: Process,
    directory: Directory,
    listener: Listener,
}

/// Client listener of a member.
#[derive(Debug)]
enum Listener {
    Socket,
    /// Mutual TLS, with the files in `pki`.
    Tls {
        url: String,
        pki: PathBuf,
    },
}

impl Etcd {
    /// Whether etcd is installed; prints `SKIPPED` when it is not.
    pub fn is_installed() -> bool {
        let is_installed = etcd::version(&etcd::program()).is_ok();
        if !is_installed {
            crate::skip("install etcd (Debian: etcd-server), or set PINTLE_TEST_ETCD");
        }
        is_installed
    }

    /// Starts a member with an empty data directory. It may not serve yet.
    pub fn start() -> Etcd {
        Etcd::start_in(Directory::new(), Listener::Socket)
    }

    /// Like `start`, on a TCP port with the certificate `server.crt` in `pki`. Clients need one that `ca.crt`
    /// signs.
    pub fn start_with_tls(pki: &Path) -> Etcd {
        let url = format!("https://{}", free_address().unwrap());
        Etcd::start_in(Directory::new(), Listener::Tls { url, pki: pki.to_owned() })
    }

    fn start_in(directory: Directory, listener: Listener) -> Etcd {
        Etcd { _member: spawn_member(&directory, &listener), directory, listener }
    }

    /// Starts a member on the data directory that etcd's `snapshot restore` creates from a file.
    ///
    /// # Panics
    /// When the snapshot can't be restored.
    pub fn restored(snapshot: &Path) -> Etcd {
        let directory = Directory::new();
        let mut command = Command::new(restorer().expect("`can_be_restored` returned true"));
        command.env("ETCDCTL_API", "3").current_dir(directory.path());
        command.args(["snapshot", "restore"]).arg(snapshot);
        command.args(["--data-dir", "data", "--initial-advertise-peer-urls", "http://127.0.0.1:1"]);
        let output = command.args(["--initial-cluster", "default=http://127.0.0.1:1"]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        Etcd::start_in(directory, Listener::Socket)
    }

    /// Whether a program that restores snapshots is installed; prints `SKIPPED` when it is not.
    pub fn can_be_restored() -> bool {
        let is_installed = restorer().is_some();
        if !is_installed {
            crate::skip("install etcdutl or an etcdctl before 3.6 (Debian: etcd-client), or set ETCDUTL");
        }
        is_installed
    }

    /// Client URL.
    pub fn url(&self) -> String {
        match &self.listener {
            Listener::Socket => format!("unix://{}", etcd::socket_path(self.directory.path()).display()),
            Listener::Tls { url, .. } => url.clone(),
        }
    }
}

fn spawn_member(directory: &Directory, listener: &Listener) -> Process {
    let command = match listener {
        Listener::Socket => etcd::single_member_command(directory.path(), etcd::SOCKET_URL),
        Listener::Tls { url, pki } => {
            let mut command = etcd::single_member_command(directory.path(), url);
            command.arg("--cert-file").arg(pki.join("server.crt"));
            command.arg("--key-file").arg(pki.join("server.key"));
            command.arg("--client-cert-auth").arg("--trusted-ca-file").arg(pki.join("ca.crt"));
            command
        }
    };
    Process::spawn(command, directory.path().join("log"))
}

/// Program that restores snapshots: `$ETCDUTL` or etcdutl; before etcd 3.6 also etcdctl.
pub(crate) fn restorer() -> Option<OsString> {
    let named = std::env::var_os("ETCDUTL").filter(|name| !name.is_empty());
    let programs = named.map_or_else(|| vec!["etcdutl".into(), "etcdctl".into()], |name| vec![name]);
    programs.into_iter().find(|program| {
        let mut command = Command::new(program);
        let output = command.env("ETCDCTL_API", "3").args(["snapshot", "restore", "--help"]).output();
        output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains("--data-dir"))
    })
}
