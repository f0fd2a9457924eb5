//! Three storage members, two API servers and an archiver, with clients that write and watch.

use crate::archive::Archive;
use crate::support::CONFIG_MAPS;
use pintle_launcher::free_ports;
use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_testkit::pki::replace_file;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{
    Apiserver, Connection, Directory, Planned, Protocol, WebhookServer, issue, issue_clients, request, revoke,
};
use pintle_wire::pintle::tenants::tenants_client::TenantsClient;
use pintle_wire::pintle::tenants::{ChangeRequest, Tenant, change_request};
use serde_json::json;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Interval of the writes.
const WRITE_INTERVAL: Duration = Duration::from_millis(500);

const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
pub(crate) const CONFIG_MAP: &str =
    r#"{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "load-"}}"#;

/// Running cluster. Its clients stop on drop.
pub(crate) struct Cluster {
    /// Metrics URLs of the members. Their client URLs don't show tenants.
    pub(crate) storage: Vec<String>,
    /// Addresses of the API servers.
    pub(crate) servers: Vec<String>,
    /// Address of the archiver's metrics.
    pub(crate) archiver: String,
    /// `ca.crt`, `monitoring.crt` and `monitoring.key`.
    pub(crate) certificates: Directory,
    pub(crate) clients: JoinSet<()>,
    apiservers: Vec<Apiserver>,
    _archiver: Process,
    /// In the order of `storage`.
    pub(crate) members: Vec<Process>,
    _data: Directory,
}

impl Cluster {
    pub(crate) async fn start() -> Cluster {
        let certificates = Directory::new();
        let data = Directory::new();
        let path = certificates.path();
        let users = [("admin", "admin", "system:masters"), ("monitoring", "prometheus", "system:monitoring")];
        issue_clients(path, &users);
        revoke(path, "ca", &[]).await.assert_success();
        std::fs::rename(path.join("ca.crt"), path.join("clients.crt")).unwrap();
        issue(path, &["apiserver"]);

        let encryption_config = write_encryption_config(&data);

        let plan = Plan::new(3, "monitoring");
        let storage =
            Vec::from_iter(free_ports(3).unwrap().iter().map(|port| format!("http://127.0.0.1:{port}")));
        let members = Vec::from_iter(storage.iter().enumerate().map(|(index, metrics)| {
            let flags = ["--initial-cluster", &plan.initial_cluster(), "--listen-metrics-urls", metrics];
            plan.start_with(index, &data.path().join(Plan::name(index)), &flags)
        }));
        plan.healthy().await;
        add_tenant(&plan).await;

        let archiver = format!("127.0.0.1:{}", free_ports(1).unwrap()[0]);
        let metrics = format!("--listen-metrics-urls=http://{archiver}");
        let log = data.path().join("archiver.log");
        let archiving = Archive::in_directory(&data).start(&plan.clients, &[&metrics], log);

        let mut clients = JoinSet::new();
        let mut apiservers = Vec::new();
        for index in 0..2 {
            let server = Apiserver::start(&[
                &format!("--etcd-servers={}", plan.clients.join(",")),
                &format!("--client-ca-file={}", path.join("clients.crt").display()),
                &format!("--client-crl-file={}", path.join("crl.pem").display()),
                &format!("--tls-cert-file={}", path.join("apiserver.crt").display()),
                &format!("--tls-private-key-file={}", path.join("apiserver.key").display()),
                &format!("--encryption-provider-config={}", encryption_config.display()),
                "--encryption-provider-config-automatic-reload",
            ]);

            // Prometheus is forbidden to scrape until the default roles are stored.
            let mut connection = connect_when_ready(&server, path).await;
            if index == 0 {
                cause_incidents(&mut connection, &encryption_config).await;
            }
            clients.spawn(use_server(connection, connect(&server, path).await));
            apiservers.push(server);
        }

        Cluster {
            storage,
            servers: apiservers.iter().map(|server| server.address().to_string()).collect(),
            archiver,
            certificates,
            clients,
            apiservers,
            _archiver: archiving,
            members,
            _data: data,
        }
    }

    /// Connects to an API server as an administrator.
    pub(crate) async fn connect(&self, server: usize) -> Connection {
        connect(&self.apiservers[server], self.certificates.path()).await
    }
}

/// Its metrics need no authentication, which the other clients here would lack.
async fn add_tenant(plan: &Plan) {
    let channel = tonic::transport::Channel::from_shared(plan.clients[0].clone()).unwrap().connect_lazy();
    let tenant = Tenant { name: "blue".to_owned(), limit_bytes: 1 << 30, ..Tenant::default() };
    let request = ChangeRequest { change: Some(change_request::Change::Put(tenant)) };
    eventually!(TenantsClient::new(channel.clone()).change(request.clone()).await).await;
}

async fn connect(server: &Apiserver, certificates: &Path) -> Connection {
    server.connect_with(&certificates.join("ca.crt"), &certificates.join("admin.crt"), Protocol::H2).await
}

async fn connect_when_ready(server: &Apiserver, certificates: &Path) -> Connection {
    let mut connection = connect(server, certificates).await;

    eventually!(connection.get("/readyz", &[]).await.status == 200).await;
    connection
}

/// Watches ConfigMaps, and creates and lists some, until the task is dropped.
async fn use_server(mut connection: Connection, mut watcher: Connection) {
    let send = async |connection: &mut Connection, method: &str, path: &str, body: &'static str| {
        let headers = [("content-type", "application/json")];
        connection.send(request(method, path, &headers, body)).await.unwrap().status
    };

    let watch = format!("{CONFIG_MAPS}?watch=true");
    let mut watched = watcher.open(request("GET", &watch, &[], "")).await.unwrap().into_body();

    loop {
        assert_eq!(send(&mut connection, "POST", CONFIG_MAPS, CONFIG_MAP).await, 201);
        assert_eq!(send(&mut connection, "GET", &format!("{CONFIG_MAPS}?limit=1"), "").await, 200);
        // Reads what has arrived, so that the watch does not fall behind.
        let reading = async { while http_body_util::BodyExt::frame(&mut watched).await.is_some() {} };
        let _ = tokio::time::timeout(WRITE_INTERVAL, reading).await;
    }
}

/// Copies the files that Prometheus needs.
pub(crate) fn copy_certificates(cluster: &Cluster, directory: &Path) {
    for file in ["ca.crt", "monitoring.crt", "monitoring.key"] {
        std::fs::copy(cluster.certificates.path().join(file), directory.join(file)).unwrap();
    }
}

const ENCRYPTION_CONFIG: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: key, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}]}
";

const LEVEL_WITHOUT_SEATS: &str = r#"{"metadata": {"name": "blocked"}, "spec": {"type": "Limited", "limited": {
    "nominalConcurrencyShares": 0, "borrowingLimitPercent": 0, "limitResponse": {"type": "Queue", "queuing": {}}
}}}"#;
const FLOW_SCHEMA: &str = r#"{"metadata": {"name": "blocked"}, "spec": {
    "priorityLevelConfiguration": {"name": "blocked"},
    "rules": [{
        "subjects": [{"kind": "User", "user": {"name": "blocked"}}],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}]
    }]
}}"#;

/// Writes the file for `--encryption-provider-config`.
fn write_encryption_config(directory: &Directory) -> PathBuf {
    directory.write("encryption.yaml", ENCRYPTION_CONFIG)
}

/// Single events that create the series which an undisturbed cluster lacks. None of them makes an alert fire.
///
/// Causes each event, through the connection of an administrator.
async fn cause_incidents(admin: &mut Connection, encryption_config: &Path) {
    let incidents = async {
        store_secret_through_webhook(admin).await;
        reject_request(admin).await;
    };
    timeout(TIMEOUT, incidents).await.expect("the webhook and the FlowSchema take effect");

    // After the reload, the server counts the encrypted values again.
    replace_file(encryption_config, &format!("{ENCRYPTION_CONFIG}# changed\n"));
}

async fn store_secret_through_webhook(admin: &mut Connection) {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Body(500, String::new()), directory.path()).await;

    add_webhook(admin, "secrets", webhook.address(), &directory).await;

    eventually!(every = POLL_INTERVAL, {
        create(admin, "/api/v1/namespaces/default/secrets", r#"{"metadata": {"generateName": "a-"}}"#).await;
        !webhook.received().is_empty()
    })
    .await;
}

/// Adds the webhook `RESOURCE.example.com`, whose failures are ignored. `directory` has its `ca.crt`.
pub(crate) async fn add_webhook(
    admin: &mut Connection,
    resource: &str,
    address: SocketAddr,
    directory: &Directory,
) {
    let url = format!("https://{address}");
    let ca_bundle = base64::encode(&std::fs::read(directory.path().join("ca.crt")).unwrap());
    let configuration = json!({"metadata": {"name": resource}, "webhooks": [{
        "name": format!("{resource}.example.com"), "clientConfig": {"url": url, "caBundle": ca_bundle},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}],
        "failurePolicy": "Ignore", "timeoutSeconds": 2, "sideEffects": "None", "admissionReviewVersions": ["v1"],
    }]});
    let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    create(admin, path, &configuration.to_string()).await;
}

async fn reject_request(admin: &mut Connection) {
    let group = "/apis/flowcontrol.apiserver.k8s.io/v1";
    create(admin, &format!("{group}/prioritylevelconfigurations"), LEVEL_WITHOUT_SEATS).await;
    create(admin, &format!("{group}/flowschemas"), FLOW_SCHEMA).await;

    // It waits in the queue for a quarter of its timeout.
    eventually!(admin.get("/version?timeout=1s", &[("impersonate-user", "blocked")]).await.status == 429)
        .await;
}

async fn create(admin: &mut Connection, path: &str, object: &str) {
    let created = admin.post(path, object.to_owned()).await;
    assert_eq!(created.status, 201, "{}", created.text());
}
