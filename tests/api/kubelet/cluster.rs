//! API server with one node, whose kubelet is a fake, and pods on it.

use super::fake_kubelet::{Files, Kubelet};
use crate::fixtures::{PODS, SERVICE_ACCOUNTS, named};
use pintle_testkit::process::Process;
use pintle_tests::{Apiserver, Directory, Kubectl, MEMORY, Protocol, TOKEN, member};
use serde_json::{Value as Json, json};
use tokio::task::JoinSet;

/// Storage of the API server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Storage {
    /// Embedded in the API server.
    Inside,
    /// Separate process.
    Outside,
}

pub(crate) struct Cluster {
    pub(crate) server: Apiserver,
    pub(crate) kubelet: Kubelet,
    directory: Directory,
    _storage: Option<Process>,
}

impl Cluster {
    /// Starts with embedded storage and a kubelet that supports only SPDY.
    pub(crate) async fn start() -> Cluster {
        Cluster::start_with(Storage::Inside, false, &[]).await
    }

    pub(crate) async fn start_with(
        storage: Storage,
        kubelet_speaks_websockets: bool,
        more_flags: &[&str],
    ) -> Cluster {
        let directory = Directory::new();
        let (kubelet, Files { ca, certificate, key }) = Kubelet::start().await;
        let mut flags = vec![
            format!("--kubelet-certificate-authority={}", ca.display()),
            format!("--kubelet-client-certificate={}", certificate.display()),
            format!("--kubelet-client-key={}", key.display()),
        ];
        flags.extend(more_flags.iter().map(ToString::to_string));

        let outside = match storage {
            Storage::Inside => {
                flags.push(MEMORY.to_owned());
                None
            }
            Storage::Outside => {
                let (plan, member) = member::start_single(&directory).await;
                flags.push(plan.etcd_servers());
                Some(member)
            }
        };

        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        let server = Apiserver::ready(&flags).await;
        let cluster = Cluster { server, kubelet, directory, _storage: outside };
        cluster.fill(kubelet_speaks_websockets).await;
        cluster
    }

    async fn fill(&self, speaks_websockets: bool) {
        // A controller may have created it already.
        self.server.post(SERVICE_ACCOUNTS, named("default")).await;
        let mut connection = self.server.connect(Protocol::H2).await;

        self.server.create("/api/v1/nodes", &named("n")).await;
        let features = if speaks_websockets { json!(["ExtendWebSocketsToKubelet"]) } else { json!([]) };
        let status = json!({"status": {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}], "declaredFeatures": features,
            "daemonEndpoints": {"kubeletEndpoint": {"Port": self.kubelet.address.port()}},
        }});
        let patched = connection.send_as_admin("PATCH", "/api/v1/nodes/n/status", &status).await;
        assert_eq!(patched.status, 200, "{}", patched.text());

        for (pod, containers) in [("p", &["main"][..]), ("two", &["a", "gone", "moved"])] {
            let containers: Json =
                containers.iter().map(|name| json!({"name": name, "image": "i"})).collect();
            let spec =
                json!({"nodeName": "n", "automountServiceAccountToken": false, "containers": containers});
            self.server.create(PODS, &json!({"metadata": {"name": pod}, "spec": spec})).await;
        }

        // kubectl port-forward requires a running pod.
        let running = json!({"status": {"phase": "Running"}});
        assert_eq!(
            connection.send_as_admin("PATCH", &format!("{PODS}/p/status"), &running).await.status,
            200
        );
    }

    /// kubectl with the administrator's token.
    pub(crate) fn kubectl(&self) -> Kubectl<'_> {
        let cluster =
            json!({"server": format!("https://{}", self.server.address()), "insecure-skip-tls-verify": true});
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "c",
            "clusters": [{"name": "c", "cluster": cluster}],
            "users": [{"name": "u", "user": {"token": TOKEN.trim_start_matches("Bearer ")}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        });
        Kubectl::with_config(&self.directory.write("kubeconfig", &config.to_string()))
    }

    /// kubectl with its default protocol, and with SPDY, the only one of older versions.
    pub(crate) fn kubectls(&self) -> impl Iterator<Item = Kubectl<'_>> {
        let spdy = self
            .kubectl()
            .with("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", "false")
            .with("KUBECTL_PORT_FORWARD_WEBSOCKETS", "false");
        [self.kubectl(), spdy].into_iter()
    }
}

/// Runs a test on two clusters: embedded storage and a kubelet without WebSockets, separate storage and a
/// kubelet with them.
pub(crate) async fn everywhere<T: Future<Output = ()> + Send + 'static>(test: fn(Cluster) -> T) {
    let mut tests = JoinSet::new();
    for (storage, websockets) in [(Storage::Inside, false), (Storage::Outside, true)] {
        tests.spawn(async move { test(Cluster::start_with(storage, websockets, &[]).await).await });
    }
    tests.join_all().await;
}
