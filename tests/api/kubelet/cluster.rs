//! API server with one node, whose kubelet is a fake, and pods on it.

use super::fake_kubelet::{Files, Kubelet};
use pintle_testkit::process::Process;
use pintle_tests::member;
use pintle_tests::{Apiserver, Directory, Kubectl, Protocol, TOKEN, request};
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
                flags.push("--embedded-storage=memory".to_owned());
                None
            }
            Storage::Outside => {
                let (plan, member) = member::one(&directory).await;
                flags.push(format!("--etcd-servers={}", plan.clients[0]));
                Some(member)
            }
        };
        let server = Apiserver::start(&flags.iter().map(String::as_str).collect::<Vec<_>>());
        server.until("/readyz", 200).await;
        let cluster = Cluster { server, kubelet, directory, _storage: outside };
        cluster.fill(kubelet_speaks_websockets).await;
        cluster
    }

    async fn fill(&self, speaks_websockets: bool) {
        let account = r#"{"metadata":{"name":"default"}}"#;
        // A controller may have created it already.
        self.server.post("/api/v1/namespaces/default/serviceaccounts", account).await;
        let node = self.server.post("/api/v1/nodes", r#"{"metadata":{"name":"n"}}"#).await;
        assert_eq!(node.status, 201, "{}", node.text());
        let features = if speaks_websockets { r#"["ExtendWebSocketsToKubelet"]"# } else { "[]" };
        let status = format!(
            r#"{{"status":{{"addresses":[{{"type":"InternalIP","address":"127.0.0.1"}}],"declaredFeatures":{features},
                "daemonEndpoints":{{"kubeletEndpoint":{{"Port":{}}}}}}}}}"#,
            self.kubelet.address.port()
        );
        let headers = [("authorization", TOKEN), ("content-type", "application/merge-patch+json")];
        let patch = request("PATCH", "/api/v1/nodes/n/status", &headers, status);
        let patched = self.server.connect(Protocol::H2).await.send(patch).await.unwrap();
        assert_eq!(patched.status, 200, "{}", patched.text());
        for (pod, containers) in [
            ("p", r#"[{"name":"main","image":"i"}]"#),
            ("two", r#"[{"name":"a","image":"i"},{"name":"gone","image":"i"},{"name":"moved","image":"i"}]"#),
        ] {
            let pod = format!(
                r#"{{"metadata":{{"name":"{pod}"}},"spec":{{"nodeName":"n","automountServiceAccountToken":false,"containers":{containers}}}}}"#
            );
            let pod = self.server.post("/api/v1/namespaces/default/pods", pod).await;
            assert_eq!(pod.status, 201, "{}", pod.text());
        }
        // kubectl port-forward requires a running pod.
        let running = request(
            "PATCH",
            "/api/v1/namespaces/default/pods/p/status",
            &headers,
            r#"{"status":{"phase":"Running"}}"#,
        );
        assert_eq!(self.server.connect(Protocol::H2).await.send(running).await.unwrap().status, 200);
    }

    /// kubectl with the administrator's token.
    pub(crate) fn kubectl(&self) -> Kubectl<'_> {
        let token = TOKEN.strip_prefix("Bearer ").unwrap();
        let config = format!(
            r#"{{"apiVersion":"v1","kind":"Config","current-context":"c",
                "clusters":[{{"name":"c","cluster":{{"server":"https://{}","insecure-skip-tls-verify":true}}}}],
                "users":[{{"name":"u","user":{{"token":"{token}"}}}}],
                "contexts":[{{"name":"c","context":{{"cluster":"c","user":"u"}}}}]}}"#,
            self.server.address()
        );
        Kubectl::with_config(&self.directory.write("kubeconfig", &config))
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
    while let Some(ended) = tests.join_next().await {
        ended.unwrap();
    }
}
