//! What a case talks to: an API server with the flags of the recordings, and the webhook that this server calls.

mod hook;
mod replies;

use crate::{Fallible, data_path, json, read_text};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use hook::Hook;
use http::Request;
use http_body_util::Full;
use pintle_launcher::apiserver::address_flags;
use pintle_launcher::free_address;
use pintle_meta::value::Map;
use pintle_testkit::process::Process;
use pintle_tests::{
    Apiserver, Connection, Directory, Etcd, Protocol, Reply, issue, issue_clients, was_not_processed,
};
use rcgen::{KeyPair, PKCS_RSA_SHA256};
use std::collections::HashMap;
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const START_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Number of lines of the server's log in an error.
const LOG_LINES: usize = 20;

/// Users with a client certificate: name in the cases, user and group.
const CERTIFICATES: [(&str, &str, &str); 4] = [
    ("admin", "admin", "system:masters"),
    ("alice", "alice", "dev"),
    ("node1", "system:node:node1", "system:nodes"),
    ("frontproxy", "front-proxy-client", "front-proxies"),
];
const TOKEN_OF_BOB: &str = "tok-bob";

/// Flags of both programs. `DIR` is the directory with the keys.
const FLAGS: &[&str] = &[
    "--allow-privileged=true",
    "--authorization-mode=Node,RBAC",
    "--client-ca-file=DIR/clients/ca.crt",
    "--enable-admission-plugins=NodeRestriction",
    "--proxy-client-cert-file=DIR/clients/frontproxy.crt",
    "--proxy-client-key-file=DIR/clients/frontproxy.key",
    "--requestheader-allowed-names=front-proxy-client",
    "--requestheader-client-ca-file=DIR/clients/ca.crt",
    "--requestheader-extra-headers-prefix=X-Remote-Extra-",
    "--requestheader-group-headers=X-Remote-Group",
    "--requestheader-username-headers=X-Remote-User",
    "--service-account-issuer=https://kubernetes.default.svc",
    "--service-account-key-file=DIR/sa.key",
    "--service-account-signing-key-file=DIR/sa.key",
    "--service-cluster-ip-range=10.0.0.0/16",
    "--tls-cert-file=DIR/server.crt",
    "--tls-private-key-file=DIR/server.key",
    "--token-auth-file=DIR/tokens.csv",
];
/// Additional flags for the area `audit`: each event is one call of the webhook.
const AUDIT_FLAGS: &[&str] = &[
    "--audit-policy-file=DIR/audit-policy.yaml",
    "--audit-webhook-config-file=DIR/audit-webhook.yaml",
    "--audit-webhook-batch-max-size=1",
];

/// One key for all servers, because RSA keys take long to generate.
static SERVICE_ACCOUNT_KEY: LazyLock<String> =
    LazyLock::new(|| KeyPair::generate_for(&PKCS_RSA_SHA256).expect("aws-lc-rs has RSA").serialize_pem());

/// API server to start.
#[derive(Clone, Copy)]
pub(crate) enum Program<'a> {
    /// With its storage in memory, and these additional flags.
    Pintle(&'a Path, &'a [&'a str]),
    /// With an etcd of its own.
    KubeApiserver(&'a Path),
}

enum Server {
    Pintle(Apiserver),
    KubeApiserver { process: Process, _etcd: Etcd },
}

/// Stopped on drop, in the order of the fields.
pub(crate) struct Peers {
    server: Server,
    address: SocketAddr,
    pub(crate) hook: Hook,
    ca_bundle: String,
    directory: Directory,
}

impl Peers {
    /// Starts the peers for an area, and waits until the server is ready.
    pub(crate) async fn start(program: Program<'_>, area: &str) -> Fallible<Peers> {
        let directory = write_credentials()?;
        let ca_bundle = BASE64_STANDARD.encode(read_text(&directory.path().join("ca.crt"))?);
        let hook = Hook::start(directory.path()).await?;

        let mut flags = FLAGS.to_vec();
        if area == "audit" {
            write_audit_files(&directory, &hook)?;
            flags.extend(AUDIT_FLAGS);
        }
        let root = directory.path().to_string_lossy();
        let flags: Vec<String> = flags.iter().map(|flag| flag.replace("DIR", &root)).collect();

        let (server, address) = start_server(program, &flags, &directory)?;
        let mut peers = Peers { server, address, hook, ca_bundle, directory };
        peers.wait_until_ready().await?;
        Ok(peers)
    }

    async fn wait_until_ready(&mut self) -> Fallible<()> {
        let begun = Instant::now();
        while let Err(error) = self.get("/readyz").await {
            let has_ended = match &mut self.server {
                Server::Pintle(_) => error.is::<std::io::Error>(),
                Server::KubeApiserver { process, .. } => process.has_ended(),
            };
            if has_ended || begun.elapsed() > START_TIMEOUT {
                return Err(self.with_log(&format!("the server did not become ready: {error}")).into());
            }
            sleep(POLL_INTERVAL.max(begun.elapsed() / 8)).await;
        }
        Ok(())
    }

    /// Version of the server, such as `v1.36.2`.
    pub(crate) async fn version(&self) -> Fallible<String> {
        Ok(json::parse(&self.get("/version").await?)?.text_at(&["gitVersion"]).to_owned())
    }

    async fn get(&self, path: &str) -> Fallible<String> {
        let reply = self.client().send("admin", http::Request::get(path).body(String::new())?).await?;
        if reply.status != 200 {
            return Err(format!("GET {path}: {} {}", reply.status, reply.text()).into());
        }
        Ok(reply.text().to_owned())
    }

    pub(crate) fn client(&self) -> Client<'_> {
        Client::new(self.address, self.directory.path())
    }

    /// The variables that are the same in all cases.
    pub(crate) fn variables(&self) -> Map {
        let mut variables = Map::new();
        variables.insert("caBundle", self.ca_bundle.as_str());
        variables.insert("hook", self.hook.url());
        for (name, port) in self.hook.ports() {
            variables.insert(name, i64::from(port));
        }
        variables
    }

    /// An error, followed by the end of the server's log.
    pub(crate) fn with_log(&self, error: &impl Display) -> String {
        let log = match &self.server {
            Server::Pintle(server) => server.log(),
            Server::KubeApiserver { process, .. } => process.log(),
        };
        let lines: Vec<&str> = log.lines().collect();
        let tail = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
        format!("{error}\nend of the server's log:\n{tail}")
    }
}

fn start_server(
    program: Program<'_>,
    flags: &[String],
    directory: &Directory,
) -> Fallible<(Server, SocketAddr)> {
    match program {
        Program::Pintle(path, additional) => {
            let mut flags: Vec<&str> = flags.iter().map(String::as_str).collect();
            flags.push("--embedded-storage=memory");
            flags.extend(additional);

            let server = Apiserver::start_program(path, &flags);
            let address = server.address();
            Ok((Server::Pintle(server), address))
        }
        Program::KubeApiserver(path) => {
            let etcd = Etcd::start();
            let address = free_address()?;

            let mut command = Command::new(path);
            command.args(flags).arg(format!("--etcd-servers={}", etcd.url()));
            command.args(address_flags(address));

            let process = Process::spawn(command, directory.path().join("log"));
            Ok((Server::KubeApiserver { process, _etcd: etcd }, address))
        }
    }
}

fn write_credentials() -> Fallible<Directory> {
    let directory = Directory::new();
    issue(directory.path(), &["server"]);
    directory.write("sa.key", &SERVICE_ACCOUNT_KEY);
    directory.write("tokens.csv", &format!("{TOKEN_OF_BOB},bob,u-bob,\"dev,ops\"\n"));

    let clients = directory.path().join("clients");
    std::fs::create_dir(&clients)?;
    issue_clients(&clients, &CERTIFICATES);
    Ok(directory)
}

/// Client certificate of a user, if [`CERTIFICATES`] has one.
fn certificate(directory: &Path, user: &str) -> Option<PathBuf> {
    let has_certificate = CERTIFICATES.iter().any(|(name, ..)| *name == user);
    has_certificate.then(|| directory.join(format!("clients/{user}.crt")))
}

fn write_audit_files(directory: &Directory, hook: &Hook) -> Fallible<()> {
    directory.write("audit-policy.yaml", &read_text(&data_path("cases/audit-policy.yaml"))?);

    let kubeconfig = format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: a}}}}]\n\
         clusters: [{{name: a, cluster: {{server: '{}/allow/audit', certificate-authority: ca.crt}}}}]\n",
        hook.url()
    );
    directory.write("audit-webhook.yaml", &kubeconfig);
    Ok(())
}

/// Sends requests over HTTP/1.1 as the users that the cases name, on one connection for each.
pub(crate) struct Client<'a> {
    address: SocketAddr,
    /// Has the certificates.
    directory: &'a Path,
    /// Idle connections by user.
    connections: HashMap<String, Connection>,
}

impl Client<'_> {
    fn new(address: SocketAddr, directory: &Path) -> Client<'_> {
        Client { address, directory, connections: HashMap::new() }
    }

    pub(crate) async fn send(&mut self, user: &str, request: Request<String>) -> Fallible<Reply> {
        let mut request = request.map(|body| Full::new(Bytes::from(body)));
        request.headers_mut().insert("host", self.address.to_string().parse()?);
        let token = if user == "bob" { Some(TOKEN_OF_BOB) } else { user.strip_prefix("token:") };
        if let Some(token) = token {
            request.headers_mut().entry("authorization").or_insert(format!("Bearer {token}").parse()?);
        }

        // The server may have closed an idle connection. Then the request is sent again on a new one.
        if let Some(mut idle) = self.connections.remove(user) {
            match idle.send(request.clone()).await {
                Err(error) if was_not_processed(&error) => {}
                result => return Ok(self.keep(user, idle, result?)),
            }
        }

        let ca = self.directory.join("ca.crt");
        let mut connection = match certificate(self.directory, user) {
            Some(certificate) => {
                Connection::with_certificate(self.address, &ca, &certificate, Protocol::H1).await?
            }
            None if token.is_some() || user == "anonymous" => {
                Connection::to(self.address, &ca, Protocol::H1).await?
            }
            None => {
                let message = format!("unknown user {user}; tests/conformance/README.md lists the users");
                return Err(message.into());
            }
        };
        let reply = connection.send(request).await?;
        Ok(self.keep(user, connection, reply))
    }

    fn keep(&mut self, user: &str, connection: Connection, reply: Reply) -> Reply {
        if reply.header("connection") != "close" {
            self.connections.insert(user.to_owned(), connection);
        }
        reply
    }
}
