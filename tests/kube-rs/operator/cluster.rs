//! Two API servers on one storage cluster, behind a load balancer.

use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member;
use pintle_tests::{Apiserver, Directory, Relay, TOKEN, issue};
use std::net::SocketAddr;

/// Running cluster.
pub(super) struct Cluster {
    servers: Vec<Apiserver>,
    balancer: Relay,
    _storage: Process,
    directory: Directory,
}

impl Cluster {
    /// Starts all processes, and waits until they are ready.
    pub(super) async fn start() -> Cluster {
        let directory = Directory::new();
        issue(directory.path(), &["apiserver"]);
        let (plan, storage) = member::start_single(&directory).await;

        let file = |flag: &str, name: &str| format!("--{flag}={}", directory.path().join(name).display());
        let flags = [
            format!("--etcd-servers={}", plan.clients[0]),
            file("tls-cert-file", "apiserver.crt"),
            file("tls-private-key-file", "apiserver.key"),
        ];
        let servers: Vec<_> =
            (0..2).map(|_| Apiserver::start(&flags.each_ref().map(String::as_str))).collect();
        let balancer = Relay::start([127, 0, 0, 1], &[]).await.unwrap();
        let cluster = Cluster { servers, balancer, _storage: storage, directory };

        for server in &cluster.servers {
            until_ready(&cluster.client_of(server.address()).await).await;
            cluster.balancer.add(server.address());
        }
        cluster
    }

    /// Client of the load balancer, with its own connections.
    pub(super) async fn client(&self) -> Client {
        self.client_of(self.balancer.address()).await
    }

    async fn client_of(&self, address: SocketAddr) -> Client {
        let authority = self.directory.path().join("ca.crt");
        let kubeconfig = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: a, user: u}}}}]\n\
             clusters: [{{name: a, cluster: {{server: 'https://{address}', certificate-authority: '{}'}}}}]\n\
             users: [{{name: u, user: {{token: {}}}}}]\n",
            authority.display(),
            TOKEN.trim_start_matches("Bearer ")
        );
        let kubeconfig = Kubeconfig::from_yaml(&kubeconfig).unwrap();
        let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap();
        Client::try_from(config).unwrap()
    }

    /// Kills one of the API servers with SIGKILL. Its connections end.
    pub(super) fn kill_api_server(&mut self) {
        self.servers.remove(0).kill();
    }
}

async fn until_ready(client: &Client) {
    let request = || http::Request::get("/readyz").body(Vec::new()).unwrap();
    eventually!(client.request_text(request()).await, "the API server is not ready").await;
}
