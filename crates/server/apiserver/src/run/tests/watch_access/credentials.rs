//! Credentials that end with an object or a file. Their expiry follows the wall clock, so `tests/api` has it.

use super::{Cluster, ENDED, SECRETS, TestServer, Watch, config, grant};
use pintle_config::{Config, ControllersConfig, FrontProxyConfig};
use pintle_identity::ClientCertificate;
use pintle_meta::{Object, base64};
use pintle_testkit::eventually;
use pintle_testkit::pki::{Authority, Subject, private_key, replace_file};
use serde_json::json;
use tempfile::TempDir;

const DEFAULT: &str = "/api/v1/namespaces/default";
const NODES: &str = "/api/v1/nodes";

/// Starts a server that has the service account `app`, and lets all users watch Secrets.
async fn start_with_tokens(cluster: &Cluster, mut config: Config) -> TestServer {
    let key = config.tls.key.with_file_name("tokens.key");
    std::fs::write(&key, private_key()).unwrap();
    config.authentication.bootstrap_tokens = true;
    let accounts = &mut config.authentication.service_accounts;
    accounts.issuers = vec!["https://kubernetes".to_owned()];
    accounts.signing_key_file = Some(key);
    accounts.lookup = true;

    let server = cluster.start(config).await;
    server.ok("POST", &format!("{DEFAULT}/serviceaccounts"), json!({"metadata": {"name": "app"}})).await;
    grant(&server, "reader", "Group/system:authenticated", "watch", "secrets").await;
    server
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn watch_ends_with_each_object_of_a_bound_token() {
    let cluster = Cluster::new();
    let server = start_with_tokens(&cluster, config(&cluster)).await;
    let watch = async |bound: serde_json::Value| {
        let request = json!({"spec": {"boundObjectRef": bound}});
        let issued = server.ok("POST", &format!("{DEFAULT}/serviceaccounts/app/token"), request).await;
        Watch::open(&server, issued.text_at(&["status", "token"]), SECRETS).await
    };
    let mut of_account = watch(json!(null)).await;

    let pod = json!({"serviceAccountName": "app", "containers": [{"name": "c", "image": "i"}]});
    let pods = format!("{DEFAULT}/pods");
    for (kind, path, spec) in
        [("Pod", pods.as_str(), pod), ("Secret", SECRETS, json!(null)), ("Node", NODES, json!({}))]
    {
        let object = json!({"metadata": {"name": "x"}, "spec": spec});
        server.ok("POST", path, &object).await;
        let mut bound = watch(json!({"apiVersion": "v1", "kind": kind, "name": "x"})).await;

        server.ok("PATCH", &format!("{path}/x"), json!({"metadata": {"labels": {"a": "b"}}})).await;
        bound.assert_stays().await;

        // Another object with the same name does not help.
        server.ok("DELETE", &format!("{path}/x"), "").await;
        server.ok("POST", path, &object).await;
        bound.assert_ends().await;
    }

    of_account.assert_stays().await;
    server.ok("DELETE", &format!("{DEFAULT}/serviceaccounts/app"), "").await;
    of_account.assert_ends().await;
    assert_eq!(cluster.log.count(ENDED), 4);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn check_is_no_use_of_a_legacy_token() {
    const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
    let cluster = Cluster::new();
    let config = Config { controllers: Some(ControllersConfig::default()), ..config(&cluster) };
    let server = start_with_tokens(&cluster, config).await;

    let metadata = json!({"name": "legacy", "annotations": {"kubernetes.io/service-account.name": "app"}});
    server
        .ok("POST", SECRETS, json!({"metadata": metadata, "type": "kubernetes.io/service-account-token"}))
        .await;
    let path = format!("{SECRETS}/legacy");
    let secret = async || server.ok("GET", &path, "").await;
    let is_labelled = async || secret().await.labels().is_some_and(|labels| labels.contains_key(LAST_USED));
    eventually!(!secret().await.text_at(&["data", "token"]).is_empty()).await;
    let token = base64::decode(secret().await.text_at(&["data", "token"]).as_bytes()).unwrap();

    let mut watch = Watch::open(&server, str::from_utf8(&token).unwrap(), SECRETS).await;
    eventually!(is_labelled().await).await;
    server.ok("PATCH", &path, json!({"metadata": {"labels": {LAST_USED: null}}})).await;
    watch.assert_stays().await;
    assert!(!is_labelled().await);

    let disabled = json!({"kubernetes.io/legacy-token-invalid-since": "2026-01-01"});
    server.ok("PATCH", &path, json!({"metadata": {"labels": disabled}})).await;
    watch.assert_ends().await;
    assert!(!is_labelled().await);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn all_watches_of_a_bootstrap_token_end_with_its_secret() {
    const SYSTEM_SECRETS: &str = "/api/v1/namespaces/kube-system/secrets";
    let cluster = Cluster::new();
    let server = start_with_tokens(&cluster, config(&cluster)).await;
    let secret = json!({
        "metadata": {"name": "bootstrap-token-abcdef"}, "type": "bootstrap.kubernetes.io/token",
        "stringData": {"token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true"},
    });
    server.ok("POST", SYSTEM_SECRETS, secret).await;

    let open = async || {
        // Only the watch cache is asked for these tokens.
        server.until(&format!("{SYSTEM_SECRETS}/bootstrap-token-abcdef?resourceVersion=0"), 200).await;
        Watch::open(&server, "abcdef.0123456789abcdef", SECRETS).await
    };
    let (first, mut second, third) = (open().await, open().await, open().await);
    drop(first);
    second.assert_stays().await;

    server.ok("DELETE", &format!("{SYSTEM_SECRETS}/bootstrap-token-abcdef"), "").await;
    tokio::join!(second.assert_ends(), third.assert_ends());
    assert_eq!(cluster.log.count("0123456789abcdef"), 0);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn watch_ends_with_the_ca_of_its_client_or_front_proxy() {
    let cluster = Cluster::new();
    let files = TempDir::new().unwrap();
    let [(clients, client_ca), (proxies, proxy_ca)] = ["clients.crt", "proxies.crt"].map(|name| {
        let authority = Authority::generate();
        std::fs::write(files.path().join(name), authority.pem()).unwrap();
        (authority, files.path().join(name))
    });

    let mut config = config(&cluster);
    config.tls.client_ca = Some(client_ca.clone());
    config.authentication.front_proxy = FrontProxyConfig {
        client_ca: Some(proxy_ca.clone()),
        username_headers: vec!["x-remote-user".to_owned()],
        ..FrontProxyConfig::default()
    };
    let server = cluster.start(config).await;
    grant(&server, "reader", "User/carol", "watch", "secrets").await;

    let connect = async |authority: &Authority, name: &str| {
        let leaf = authority.issue(Subject::default().common_name(name));
        server.connect_with(ClientCertificate::read(&[leaf.der.into()]).unwrap()).await
    };
    let mut of_client = Watch::open_on(connect(&clients, "carol").await, "", SECRETS, &[]).await;
    let named = [("x-remote-user", "carol")];
    let mut of_proxy = Watch::open_on(connect(&proxies, "proxy").await, "", SECRETS, &named).await;

    let next = Authority::generate().pem();
    replace_file(&client_ca, &(clients.pem() + &next));
    of_client.assert_stays().await;
    replace_file(&client_ca, &next);
    of_client.assert_ends().await;

    of_proxy.assert_stays().await;
    replace_file(&proxy_ca, &Authority::generate().pem());
    of_proxy.assert_ends().await;
    assert_eq!(cluster.log.count(ENDED), 2);
}
