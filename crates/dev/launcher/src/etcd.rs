//! The installed etcd: `$PINTLE_TEST_ETCD`, or the one in `$PATH`.

use crate::member::Member;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Client URL of a unix socket. etcd takes no path, only a name with a port, and creates the socket in its working
/// directory. Clients connect to [`socket_path`].
pub const SOCKET_URL: &str = "unix://etcd:1";

/// Path or name of the program.
pub fn program() -> PathBuf {
    let chosen = std::env::var_os("PINTLE_TEST_ETCD").filter(|path| !path.is_empty());
    chosen.map_or_else(|| PathBuf::from("etcd"), PathBuf::from)
}

/// Version of an etcd program, such as `3.6.8`.
///
/// # Errors
/// If it can't be executed, or is not etcd.
pub fn version(program: &Path) -> io::Result<String> {
    let output = command_for(program).arg("--version").output()?;

    let text = String::from_utf8_lossy(&output.stdout);
    match text.lines().find_map(|line| line.strip_prefix("etcd Version: ")) {
        Some(version) => Ok(version.trim().to_owned()),
        None => Err(io::Error::other("--version prints no version of etcd")),
    }
}

/// Command that runs the installed etcd, without flags.
pub fn command() -> Command {
    command_for(&program())
}

fn command_for(program: &Path) -> Command {
    let mut command = Command::new(program);
    allow_any_architecture(&mut command);
    command
}

/// Older versions of etcd refuse to start on arm64 without this.
pub(crate) fn allow_any_architecture(command: &mut Command) {
    command.env("ETCD_UNSUPPORTED_ARCH", std::env::consts::ARCH);
}

/// Command that runs a member of `cluster` in `directory`, with its data in `data`, and with quick elections.
pub fn member_command(directory: &Path, member: &Member, cluster: &[Member]) -> Command {
    let mut command = quick_command(directory);
    command.args(member.flags(Path::new("data"), cluster));
    command
}

/// The same for the only member of a cluster, which needs no port for peers. Its name is `default`, and it advertises
/// the peer URL `http://127.0.0.1:1`.
pub fn single_member_command(directory: &Path, client_url: &str) -> Command {
    let mut command = quick_command(directory);
    command.args(["--listen-client-urls", client_url, "--advertise-client-urls", client_url]);
    command.args([
        "--data-dir=data",
        "--listen-peer-urls=http://127.0.0.1:0",
        "--initial-advertise-peer-urls=http://127.0.0.1:1",
        "--initial-cluster=default=http://127.0.0.1:1",
    ]);
    command
}

fn quick_command(directory: &Path) -> Command {
    let mut command = command();
    command.current_dir(directory);
    command.args(["--logger=zap", "--heartbeat-interval=50", "--election-timeout=500"]);
    command
}

/// The socket of a member that runs in `directory`, and listens on [`SOCKET_URL`].
pub fn socket_path(directory: &Path) -> PathBuf {
    directory.join("etcd:1")
}
