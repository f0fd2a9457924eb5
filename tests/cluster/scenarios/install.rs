//! docs/install/systemd.md and docs/operations/certificates.md, with certificates that last three minutes.

use crate::cluster::Cluster;
use crate::files;
use crate::host::Host;
use crate::progress::step;
use crate::verification::verify_during;
use pintle_tests::manual;
use std::path::Path;
use std::time::Duration;

const PAGE: &str = "install/systemd.md";
const CERTIFICATES: &str = "operations/certificates.md";
/// All hosts see this directory, so no bundle has to be copied.
const PRELUDE: &str = "cd /shared; export KUBECONFIG=/shared/cluster/admin.conf";
const SERVER_PROCESSES: &str = "systemctl show --property MainPID pintle-apiserver pintle-storage";

pub(super) async fn run(cluster: &Cluster) {
    let [first, second, third, fourth] = &cluster.nodes[..] else {
        unreachable!("the topology has four nodes")
    };

    step("Installing three machines");
    let [init, _, kubectl] = manual::code_blocks(PAGE, "Set it up");
    run_on(first, &format!("{} --controllers --validity 3m", init.trim_end())).await;
    assert!(install(first).await.contains("wait for 10.0.0.2, 10.0.0.3."));
    assert!(install(second).await.contains("wait for 10.0.0.3."));
    let output = install(third).await;
    assert!(output.contains("is ready") && output.contains("deleted Secrets stay"), "{output}");
    assert!(first.until(&format!("{PRELUDE}\n{kubectl}")).await.contains("kube-system"));

    fourth
        .try_run("pintle install /shared/cluster/bundles/10.0.0.3.bundle")
        .await
        .assert_failure("not this machine");
    fourth.run("test ! -e /etc/pintle").await;
    has_secure_defaults(first).await;
    alert_fires(&cluster.gateway).await;

    let changes = async {
        renew(&[first, second, third]).await;
        step("Replacing a machine that has died");
        third.run("ip link set eth0 down").await;
        let [_, replace] = manual::code_blocks(crate::first_cluster::CHORES, "Replace a machine");
        run_on(first, &replace).await;
        install_all(&[fourth, first, second]).await;
        renew(&[first, second, fourth]).await;

        step("Installing an emptied machine again");
        second
            .run("systemctl stop pintle-archive pintle-apiserver pintle-storage; rm --recursive /etc/pintle /var/lib/pintle")
            .await;
        refuses_other_keys(second).await;
        install_all(&[second]).await;
        renew(&[first, second, fourth]).await;
    };
    verify_during(&cluster.gateway, &["10.0.0.1", "10.0.0.2"], Duration::from_secs(200), changes).await;
    shows_only_valid_certificates(first).await;

    run_on(first, "pintle init --renew --validity 1h").await;
    install_all(&[first, second, fourth]).await;
    super::chores::rotate_key(first, &[first, second, fourth]).await;
    super::chores::restore_time(first, &[first, second, fourth]).await;
}

async fn run_on(node: &Host, script: &str) -> String {
    node.run(&format!("{PRELUDE}\n{script}")).await
}

async fn install(node: &Host) -> String {
    let [_, install, _] = manual::code_blocks(PAGE, "Set it up");
    run_on(node, &manual::replace(&install, "10.0.0.1", &node.name.replace("node-", "10.0.0."))).await
}

async fn install_all(nodes: &[&Host]) {
    for node in nodes {
        let output = install(node).await;
        assert!(output.contains("is ready"), "{output}");
    }
}

async fn renew(nodes: &[&Host]) {
    step("Renewing the certificates");
    let processes = nodes[0].run(SERVER_PROCESSES).await;
    let [renew] = manual::code_blocks(CERTIFICATES, "Renew them");
    run_on(nodes[0], &renew).await;
    install_all(nodes).await;
    assert_eq!(nodes[0].run(SERVER_PROCESSES).await, processes);
}

async fn refuses_other_keys(node: &Host) {
    node.run(
        "cp --recursive /shared/cluster .; sed --in-place s/key1/key0/ cluster/encryption.yaml; pintle init",
    )
    .await;
    node.try_run("pintle install cluster/bundles/10.0.0.2.bundle")
        .await
        .assert_failure("use another encryption.yaml");
    node.run("test ! -e /etc/pintle").await;
}

async fn has_secure_defaults(node: &Host) {
    run_on(node, "kubectl create secret generic key --from-literal value=plain").await;
    let stored = "source /etc/pintle/ctl.env; pintle ctl get /registry/secrets/default/key | grep --text --count k8s:enc:secretbox";
    assert_eq!(node.run(stored).await, "1");

    node.until("grep --quiet /namespaces/default/secrets /var/log/pintle/audit.log").await;
    assert!(!run_on(node, "pintle history secret/key 2>&1").await.contains("No archive"));
    assert!(node.run("curl --silent --insecure https://10.0.0.1:6443/api").await.contains("Forbidden"));
    assert_ne!(node.try_run("curl --insecure https://10.0.0.1:2379/health").await.code, Some(0));
    assert!(
        !node
            .run("systemctl show --property MemoryMax pintle-apiserver pintle-storage")
            .await
            .contains("infinity")
    );
}

async fn alert_fires(gateway: &Host) {
    step("Waiting for the alert in Prometheus");
    files::share(Path::new("/usr/bin/prometheus"));
    let _prometheus = gateway.follow(
        "cp deploy/monitoring/{prometheus.yml,rules.yaml} /shared/cluster/pki/{ca.crt,monitoring.*} .
        sed --in-place 's/^  scrape_interval: .*/  scrape_interval: 5s\\n  evaluation_interval: 5s/' prometheus.yml
        exec timeout 100 /shared/prometheus --config.file prometheus.yml --storage.tsdb.path tsdb &>/var/log/prometheus.log",
    );

    let query =
        r#"ALERTS{alertname="PintleCertificateExpiring", alertstate="firing", subject="kube-apiserver"}"#;
    gateway
        .until(&format!(
            "curl --silent http://127.0.0.1:9090/api/v1/query --data-urlencode 'query={query}' | grep firing"
        ))
        .await;
    assert_eq!(run_on(gateway, "kubectl get --raw /readyz").await, "ok");
}

/// By now, the first certificates have expired.
async fn shows_only_valid_certificates(node: &Host) {
    let [show] = manual::code_blocks(CERTIFICATES, "Show them");
    let table = run_on(node, &show).await;
    assert!(!table.contains("expired") && !table.contains("10.0.0.3"), "{table}");
    for file in ["/apiserver.crt", "/apiserver-etcd-client.crt", "/front-proxy-client.crt", "/etcd/peer.crt"]
    {
        assert_eq!(table.matches(file).count(), 3, "{file}: {table}");
    }
}
