//! Which credentials a server gets: those of a kubeconfig file, of its plugin, and of replaced files.

use super::{MEMORY, Program, certificates, has};
use pintle_testkit::eventually;
use pintle_tests::{Cluster, Directory, issue_clients};
use serde_json::json;

/// Writes `client.crt` and `client.key` for this user.
fn issue_client(directory: &Directory, user: &str) {
    let issued = Directory::new();
    issue_clients(issued.path(), &[("client", user, "clients")]);
    for file in ["client.crt", "client.key"] {
        std::fs::copy(issued.path().join(file), directory.path().join(file)).unwrap();
    }
}

/// The credentials that a token webhook gets with these settings of the cluster and the user.
async fn received(directory: &Directory, cluster: &str, user: &str) -> String {
    let kubeconfig = format!(
        "clusters: [{{cluster: {{certificate-authority: ca.crt, {cluster}}}}}]\nusers: [{{user: {{{user}}}}}]"
    );
    let path = directory.write("kubeconfig", &kubeconfig);
    let flag = format!("--authentication-token-webhook-config-file={}", path.display());
    let mut cluster = Cluster::start_with(&[MEMORY, &flag]).await;

    let review =
        cluster.ok("POST", "/apis/authentication.k8s.io/v1/tokenreviews", r#"{"spec":{"token":"t"}}"#).await;
    assert_eq!(review.text_at(&["status", "error"]), "");
    review.text_at(&["status", "user", "username"]).to_owned()
}

#[tokio::test]
async fn plugin_authenticates_through_a_proxy_with_tls() {
    if !has("node") {
        return;
    }

    let directory = certificates();
    issue_client(&directory, "plugin");
    let webhook = Program::script("node", "whoami.mjs", &[], &directory).await;
    let proxy = Program::script("node", "proxy.mjs", &["tls"], &directory).await;

    let plugin = r#"
        const read = (name) => require("fs").readFileSync(`${__dirname}/${name}`, "utf8");
        const info = JSON.parse(process.env.KUBERNETES_EXEC_INFO);
        const token = new URL(info.spec.cluster.server).hostname;
        const status = { token, clientCertificateData: read("client.crt"), clientKeyData: read("client.key") };
        console.log(JSON.stringify({ ...info, status }));"#;
    let user = format!(
        "as: bob, exec: {{apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, \
         provideClusterInfo: true, command: node, args: ['{}']}}",
        directory.write("plugin.cjs", plugin).display()
    );
    let cluster = format!(
        "server: 'https://webhook.local:{}', proxy-url: 'https://user:p%40ss@127.0.0.1:{}'",
        webhook.port, proxy.port
    );
    assert_eq!(received(&directory, &cluster, &user).await, "plugin, Bearer webhook.local, bob");
}

#[tokio::test]
async fn credentials_follow_a_redirect_only_to_the_same_server() {
    if !has("node") {
        return;
    }

    let directory = certificates();
    issue_client(&directory, "apiserver");
    let first = Program::script("node", "whoami.mjs", &[], &directory).await;
    let second = Program::script("node", "whoami.mjs", &[], &directory).await;

    let user = "client-certificate: client.crt, client-key: client.key, token: t, as: bob";
    for (target, expected) in [(&first, "apiserver, Bearer t, bob"), (&second, "none, none, none")] {
        let cluster = format!("server: 'https://127.0.0.1:{}/{}'", first.port, target.port);
        assert_eq!(received(&directory, &cluster, user).await, expected);
    }
}

#[tokio::test]
async fn busy_connection_to_a_kubelet_does_not_keep_a_replaced_certificate() {
    if !has("node") {
        return;
    }

    let directory = certificates();
    issue_client(&directory, "old");
    let kubelet = Program::script("node", "whoami.mjs", &[], &directory).await;
    let certificate = format!("--kubelet-client-certificate={}/client.crt", directory.path().display());
    let key = format!("--kubelet-client-key={}/client.key", directory.path().display());
    let mut cluster =
        Cluster::start_with(&[MEMORY, "--disable-admission-plugins=ServiceAccount", &certificate, &key])
            .await;

    let node = json!({"metadata": {"name": "n"}, "status": {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": kubelet.port}},
    }});
    let pod = r#"{"metadata":{"name":"p"},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i"}]}}"#;
    cluster.ok("POST", "/api/v1/nodes", &node.to_string()).await;
    cluster.ok("POST", "/api/v1/namespaces/default/pods", pod).await;

    let log = "/api/v1/namespaces/default/pods/p/log";
    assert_eq!(cluster.send("GET", log, "").await.text(), "old, none, none");

    issue_client(&directory, "new");
    eventually!(
        cluster.send("GET", log, "").await.text() == "new, none, none",
        "the kubelet gets the new certificate"
    )
    .await;
}
