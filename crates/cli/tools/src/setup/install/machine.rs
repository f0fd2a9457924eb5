//! Checks and prepares the operating system: the address, the ports, the program, its user, and systemd.

use crate::setup::changes::ServiceUser;
use crate::setup::host::{API_PORT, CLIENT_PORT, Host, METRICS_PORT, PEER_PORT};
use crate::setup::settings::packaged;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::write_as;
use pintle_socket::{Port, PortOptions, lookup_host};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::process::Command;

pub(in crate::setup) const STORAGE: &str = "pintle-storage";
pub(super) const APISERVER: &str = "pintle-apiserver";
pub(in crate::setup) const ARCHIVER: &str = "pintle-archive";
pub(super) const PROGRAM: &str = "/usr/bin/pintle";
pub(in crate::setup) const DATA: &str = "/var/lib/pintle/storage";
/// With this file in its empty data directory, a member replaces the one that the cluster knows at its address. It removes
/// the file once it has its ID.
pub(super) const CONSENT: &str = "replace-lost-member";

/// What a plan needs to know of the machine, besides its files.
pub(in crate::setup) struct Facts {
    /// Unix time in seconds.
    pub(in crate::setup) now: i64,
    pub(in crate::setup) memory_bytes: u64,
    /// Returns a version such as `v1.36.2`.
    pub(in crate::setup) kubeadm_release: fn() -> Result<String, Failure>,
}

impl Facts {
    pub(super) fn of_this_machine() -> Facts {
        let system = rustix::system::sysinfo();
        Facts {
            now: pintle_command::clock::now().unix_timestamp(),
            memory_bytes: system.totalram * u64::from(system.mem_unit),
            kubeadm_release: || {
                run("kubeadm", &["version", "--output", "short"]).map_err(|failure| {
                    Failure::with_help(
                        failure,
                        "first prepare the node, as docs/install/first-cluster.md says",
                    )
                })
            },
        }
    }
}

pub(in crate::setup) fn check_root() -> Result<(), Failure> {
    if rustix::process::geteuid().is_root() {
        return Ok(());
    }
    Err(Failure::with_help("only root can read and write the files of the services", "run it with sudo"))
}

pub(super) async fn check_is(host: &Host) -> Result<(), Failure> {
    let help = "use this machine's own bundle. `pintle init` needs addresses that `ip address` shows, or their names; \
                a public address behind NAT belongs in --endpoint";
    let addresses = lookup_host(&host.to_string(), 0).await.map_err(|_| {
        Failure::with_help(
            format!("the bundle is for {host}, and that name can't be resolved"),
            "add it to DNS or /etc/hosts",
        )
    })?;

    // With ip_nonlocal_bind, any address can be bound, but only an own one has a route from itself. Nothing is sent.
    let is_own = |address: &SocketAddr| {
        UdpSocket::bind(address).and_then(|socket| socket.connect(socket.local_addr()?)).is_ok()
    };
    if !addresses.iter().any(is_own) {
        return Err(Failure::with_help(format!("the bundle is for {host}, which is not this machine"), help));
    }
    Ok(())
}

/// Before the first start.
pub(super) fn check_unused() -> Result<(), Failure> {
    for port in [CLIENT_PORT, PEER_PORT, METRICS_PORT, API_PORT] {
        if let Err(error) = Port::bind((Ipv4Addr::UNSPECIFIED, port).into(), PortOptions::default()) {
            let help = "stop the program that has it; `ss --listening --tcp --processes` names it";
            return Err(Failure::with_help(format!("port {port} is not free: {error}"), help));
        }
    }

    if has_data()? {
        return Err(Failure::with_help(
            format!("{DATA} already has data"),
            "if it is this machine's part of this cluster, install with --no-start, and then without. Otherwise move it away",
        ));
    }
    Ok(())
}

pub(super) fn has_data() -> Result<bool, Failure> {
    match std::fs::read_dir(DATA) {
        Ok(mut entries) => Ok(!entries.all(|entry| {
            entry.is_ok_and(|entry| entry.file_name() == "lost+found" || entry.file_name() == CONSENT)
        })),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(Failure::file(Path::new(DATA), &error, "check the directory and its disk")),
    }
}

/// Another release may lack what the settings ask for.
pub(super) fn check_program() -> Result<(), Failure> {
    const VERSION: &str = env!("CARGO_PKG_VERSION");
    if Path::new(PROGRAM).exists() && run(PROGRAM, &["version"])?.split(' ').nth(1) != Some(VERSION) {
        return Err(Failure::with_help(
            format!(
                "the services would run {PROGRAM}, which is another release than this program, {VERSION}"
            ),
            "upgrade the package, or copy this program there",
        ));
    }
    Ok(())
}

/// Creates the user of the servers unless it exists, and returns its IDs.
pub(super) fn create_user() -> Result<ServiceUser, Failure> {
    run("systemd-sysusers", &["--inline", packaged!("sysusers.conf").trim()])?;
    let id = |flag| run("id", &[flag, "pintle"])?.parse().map_err(failed);
    Ok(ServiceUser { user: id("-u")?, group: id("-g")? })
}

/// Copies this program to where the units expect it.
pub(super) fn copy_program() -> Result<(), Failure> {
    let program = std::env::current_exe().and_then(std::fs::read);
    let program = program.map_err(|source| Failure::System { what: "can't read this program", source })?;
    write_as(Path::new(PROGRAM), &program, 0o755, None, None)
}

pub(in crate::setup) fn systemctl(arguments: &[&str]) -> Result<(), Failure> {
    let help = "`journalctl --unit 'pintle-*'` shows why. Remove the cause, and repeat this command";
    run("systemctl", arguments).map(drop).map_err(|failure| Failure::with_help(failure, help))
}

pub(super) fn property(unit: &str, name: &str) -> Result<String, Failure> {
    run("systemctl", &["show", "--value", "--property", name, unit])
}

/// Returns the output.
fn run(program: &str, arguments: &[&str]) -> Result<String, Failure> {
    let failure =
        |reason: &str| failed(format!("`{program} {}` failed: {}", arguments.join(" "), reason.trim()));
    let output =
        Command::new(program).args(arguments).output().map_err(|error| failure(&error.to_string()))?;
    if !output.status.success() {
        return Err(failure(&String::from_utf8_lossy(&output.stderr)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
