//! Stand-in for the machines that files in `deploy/` are written for: other directories, addresses and ports
//! replace theirs.

use crate::support::{probe_http, probe_https, run};
use pintle_launcher::free_ports;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::{Directory, pintle};
use regex::{Captures, Regex};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(180);
/// Interval between two probes. Each costs a TLS handshake, which slows down a server that is starting.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Directory with certificates, and servers that run with it.
pub(crate) struct Machine {
    /// First, so that servers end before their directory is deleted.
    running: Vec<Process>,
    directory: Directory,
    ports: Ports,
}

/// Free ports in place of the usual ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ports {
    /// In place of 2379.
    pub(crate) client: u16,
    /// In place of 2380.
    pub(crate) peer: u16,
    /// In place of 2381.
    pub(crate) metrics: u16,
    /// In place of 6443.
    pub(crate) api: u16,
}

impl Machine {
    /// Creates certificates for these hosts.
    pub(crate) async fn new(hosts: &[&str]) -> Machine {
        let directory = Directory::new();
        let target = directory.path().to_str().unwrap();
        run(pintle(), &[&["init", "--directory", target, "--certificates-for"], hosts].concat())
            .await
            .assert_success();

        let [client, peer, metrics, api] = free_ports(4).unwrap()[..] else { panic!("four ports") };
        Machine { running: Vec::new(), directory, ports: Ports { client, peer, metrics, api } }
    }

    /// Path in the directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Path in the directory, as text.
    pub(crate) fn text(&self, name: &str) -> String {
        self.path(name).to_str().unwrap().to_owned()
    }

    /// Ports of the servers.
    pub(crate) fn ports(&self) -> Ports {
        self.ports
    }

    /// Replaces the usual ports.
    pub(crate) fn with_ports(&self, text: &str) -> String {
        let Ports { client, peer, metrics, api } = self.ports;
        let free_port = |usual: &Captures<'_>| match &usual[0] {
            ":2379" => format!(":{client}"),
            ":2380" => format!(":{peer}"),
            ":2381" => format!(":{metrics}"),
            _ => format!("secure-port={api}"),
        };

        // In one pass, because a free port may begin with the digits of a usual one.
        let usual_ports = Regex::new(":2379|:2380|:2381|secure-port=6443").unwrap();
        usual_ports.replace_all(text, free_port).into_owned()
    }

    /// A link to the program with this name, without the environment of the test.
    pub(crate) fn program(&self, name: &str) -> Command {
        let link = self.path(name);
        if !link.exists() {
            std::os::unix::fs::symlink(pintle(), &link).unwrap();
        }
        let mut command = Command::new(link);
        command.env_clear();
        command
    }

    /// Starts a server, which runs until the machine is dropped. Its log is the file `name.log`.
    pub(crate) fn start(&mut self, name: &str, command: Command) {
        let log = self.path(&format!("{name}.log"));
        self.running.push(Process::spawn(command, log));
    }

    /// Waits until the API server at this address is ready. Probes and load balancers have no credentials.
    pub(crate) async fn ready(&self, host: &str) {
        self.succeeds("HTTPS", host, "/readyz").await;
    }

    /// Waits until a probe succeeds: with HTTPS on the port of the API server, with HTTP on that for metrics.
    pub(crate) async fn succeeds(&self, scheme: &str, host: &str, path: &str) {
        eventually!(every = POLL_INTERVAL, {
            let status = if scheme == "HTTPS" {
                let address = format!("{host}:{}", self.ports.api).parse().unwrap();
                probe_https(address, &self.path("pki/ca.crt"), path).await
            } else {
                probe_http(format!("{host}:{}", self.ports.metrics), path).await
            };

            match status {
                Ok(200) => Ok(()),
                _ => Err(format!("{scheme} {host} {path} fails: {status:?}")),
            }
        })
        .await;
    }

    /// Waits until the API server has published the CA and the name of the front proxy, which extension API servers
    /// need to accept its requests.
    pub(crate) async fn publishes_front_proxy(&self, storage_host: &str) {
        let config_map = "kube-system/extension-apiserver-authentication";
        let stored = self.publishes_authority(storage_host, config_map, "pki/front-proxy-ca.crt").await;
        assert!(stored.contains("front-proxy-client"), "{stored}");
    }

    /// Waits until the ConfigMap `NAMESPACE/NAME` has the certificate in `file`, and returns it as stored.
    pub(crate) async fn publishes_authority(
        &self,
        storage_host: &str,
        config_map: &str,
        file: &str,
    ) -> String {
        let url = format!("https://{storage_host}:{}", self.ports.client);
        let get = format!("get /registry/configmaps/{config_map}");
        let authority = std::fs::read_to_string(self.path(file)).unwrap();
        let line_of_authority = authority.lines().nth(1).unwrap();

        eventually!(every = POLL_INTERVAL, {
            let stored = self.etcdctl(&url, &get).await;
            if stored.contains(line_of_authority) { Ok(stored) } else { Err(stored) }
        })
        .await
    }

    /// Runs etcdctl for these client URLs, with the certificate of API servers, until it succeeds.
    pub(crate) async fn etcdctl(&self, urls: &str, line: &str) -> String {
        eventually!(every = POLL_INTERVAL, {
            let mut command = self.program("etcdctl");
            command.arg("--endpoints").arg(urls).arg("--cacert").arg(self.path("pki/etcd/ca.crt"));
            command.arg("--cert").arg(self.path("pki/apiserver-etcd-client.crt"));
            command.arg("--key").arg(self.path("pki/apiserver-etcd-client.key"));
            command.args(line.split(' '));

            let ended = pintle_tests::program::run(command.into(), "", COMMAND_MAX).await;
            if ended.code == Some(0) { Ok(ended.stdout) } else { Err(format!("{ended:#?}")) }
        })
        .await
    }
}
