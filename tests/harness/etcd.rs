//! Runs a real etcd, `$PINTLE_TEST_ETCD` or the one in `$PATH`: one member, on a unix socket or with TLS,
//! that can be killed and restarted on its data.

use crate::directory::Directory;
use crate::program;
use pintle_storage::suite::free_ports;
use pintle_testkit::process::Process;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Running member; killed on drop.
#[derive(Debug)]
pub struct Etcd {
    member: Process,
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
        let is_installed = program::exists(&binary().to_string_lossy());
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
        let url = format!("https://127.0.0.1:{}", free_ports(1).unwrap()[0]);
        Etcd::start_in(Directory::new(), Listener::Tls { url, pki: pki.to_owned() })
    }

    fn start_in(directory: Directory, listener: Listener) -> Etcd {
        Etcd { member: spawn_member(&directory, &listener), directory, listener }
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

    /// Kills the member with SIGKILL.
    pub fn kill(&mut self) {
        self.member.kill();
    }

    /// Restarts the member on its data after `kill`.
    pub fn restart(&mut self) {
        self.member = spawn_member(&self.directory, &self.listener);
    }

    /// Client URL.
    pub fn url(&self) -> String {
        match &self.listener {
            Listener::Socket => format!("unix://{}", self.directory.path().join("etcd:1").display()),
            Listener::Tls { url, .. } => url.clone(),
        }
    }
}

/// Starts etcd. As a unix socket it takes no path, only a name with a port; it creates the socket in its working
/// directory.
fn spawn_member(directory: &Directory, listener: &Listener) -> Process {
    // A killed member leaves its socket, and etcd 3.4 does not replace it.
    let _ = std::fs::remove_file(directory.path().join("etcd:1"));

    let mut command = command();
    let url = match listener {
        Listener::Socket => "unix://etcd:1",
        Listener::Tls { url, pki } => {
            command.arg("--cert-file").arg(pki.join("server.crt"));
            command.arg("--key-file").arg(pki.join("server.key"));
            command.arg("--client-cert-auth").arg("--trusted-ca-file").arg(pki.join("ca.crt"));
            url.as_str()
        }
    };

    command
        .current_dir(directory.path())
        .args(["--data-dir", "data", "--logger", "zap"])
        .args(["--listen-client-urls", url, "--advertise-client-urls", url])
        .args(["--listen-peer-urls", "http://127.0.0.1:0"])
        .args(["--initial-advertise-peer-urls", "http://127.0.0.1:1"])
        .args(["--initial-cluster", "default=http://127.0.0.1:1"])
        .args(["--heartbeat-interval", "50", "--election-timeout", "500"]);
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

/// Command that runs etcd, without flags.
pub(crate) fn command() -> Command {
    let mut command = Command::new(binary());
    command.env("ETCD_UNSUPPORTED_ARCH", std::env::consts::ARCH);
    command
}

fn binary() -> OsString {
    std::env::var_os("PINTLE_TEST_ETCD").filter(|name| !name.is_empty()).unwrap_or_else(|| "etcd".into())
}
