//! SeaweedFS on loopback: `$WEED`, or the one in `$PATH`. Its S3 server is a process of its own, because after a start
//! of the rest, writes wait for 15 s.

use super::Archive;
use crate::support::program_in;
use pintle_launcher::free_ports;
use pintle_testkit::process::Process;
use pintle_tests::Directory;
use std::process::Command;

/// Explicit, so that no program asks a metadata service.
const CREDENTIALS: [(&str, &str); 3] = [
    ("AWS_ACCESS_KEY_ID", "test"),
    ("AWS_SECRET_ACCESS_KEY", "secret"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
];
const BACKEND_PORTS: [&str; 6] =
    ["master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc"];

/// Running server; killed on drop. The first write creates a bucket.
pub(super) struct S3Server {
    server: Process,
    _backend: Process,
    /// Those of the backend, and then two of the server.
    ports: Vec<u16>,
    directory: Directory,
}

impl S3Server {
    /// Prints `SKIPPED` if SeaweedFS is not installed.
    pub(super) fn start() -> Option<S3Server> {
        let directory = Directory::new();
        if weed(&directory).arg("version").output().is_err() {
            pintle_tests::skip("install weed (conda-forge: seaweedfs=4.18), or set WEED");
            return None;
        }

        let ports = free_ports(BACKEND_PORTS.len() + 2).unwrap();
        let mut command = weed(&directory);
        command.args(["server", "-filer", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none"]);
        command.args(["-master.telemetry=false", "-volume.minFreeSpace=0"]);
        command.arg(format!("-dir={}", directory.path().display()));
        command.arg(format!("-filer.localSocket={}", directory.path().join("filer.sock").display()));
        command.args(BACKEND_PORTS.iter().zip(&ports).map(|(flag, port)| format!("-{flag}={port}")));
        command.env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1");

        let backend = Process::spawn(command, directory.path().join("backend.log"));
        Some(S3Server { server: start_server(&directory, &ports), _backend: backend, ports, directory })
    }

    pub(super) fn archive(&self) -> Archive {
        let mut variables = CREDENTIALS.map(|(name, value)| (name, value.to_owned())).to_vec();
        variables.push(("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", self.ports[6])));
        Archive { url: "s3://bucket/cluster".to_owned(), variables, ..Archive::in_directory(&self.directory) }
    }

    pub(super) fn kill(&mut self) {
        self.server.kill();
    }

    pub(super) fn restart(&mut self) {
        self.server = start_server(&self.directory, &self.ports);
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        // No flag moves these sockets. One that was never created is no error.
        for (part, index) in [("master", 1), ("volume", 3), ("filer", 5)] {
            let _ = std::fs::remove_file(format!("/tmp/seaweedfs-{part}-grpc-{}.sock", self.ports[index]));
        }
    }
}

fn weed(directory: &Directory) -> Command {
    let mut command = Command::new(program_in("WEED", "weed"));
    command.env_clear().envs(CREDENTIALS).env("PATH", std::env::var_os("PATH").unwrap_or_default());
    command.env("HOME", directory.path()).current_dir(directory.path());
    command
}

fn start_server(directory: &Directory, ports: &[u16]) -> Process {
    let mut command = weed(directory);
    command.args(["s3", "-ip.bind=127.0.0.1", "-port.iceberg=0"]);
    command.arg(format!("-filer=127.0.0.1:{}.{}", ports[4], ports[5]));
    command.args([format!("-port={}", ports[6]), format!("-port.grpc={}", ports[7])]);
    command.arg(format!("-localSocket={}", directory.path().join("s3.sock").display()));
    Process::spawn(command, directory.path().join("s3.log"))
}
