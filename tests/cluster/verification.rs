//! `pintle-chaos verify` on the gateway, while a scenario changes the cluster.

use crate::files;
use crate::host::Host;
use crate::progress::step;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Fails if a guarantee is violated while `changes` run, or if they take longer than `duration`.
pub(crate) async fn verify_during(
    gateway: &Host,
    servers: &[&str],
    duration: Duration,
    changes: impl Future<Output = ()>,
) {
    files::share(&pintle_tests::pintle_chaos());
    // A token outlasts the administrator's certificate.
    let log_in = "cp /shared/cluster/admin.conf verifier.conf; export KUBECONFIG=verifier.conf
        kubectl create serviceaccount verifier
        kubectl create clusterrolebinding verifier --clusterrole cluster-admin --serviceaccount default:verifier
        kubectl config set-credentials verifier --token $(kubectl create token verifier)
        kubectl config set-context --current --user verifier";
    gateway.run(log_in).await;

    let servers =
        Vec::from_iter(servers.iter().map(|host| format!("--server https://{host}:6443"))).join(" ");
    let end = Instant::now() + duration;
    let _verifier = gateway.follow(&format!(
        "status=0
        /shared/pintle-chaos verify --kubeconfig verifier.conf {servers} --pause 300ms --duration {duration:?} \
            &>/var/log/verify.log || status=$?
        echo $status >verify.status"
    ));

    changes.await;
    assert!(Instant::now() < end, "the last changes were not verified");

    step("Waiting for the verdict");
    sleep_until(end).await;
    let status = gateway.until("grep . verify.status").await;
    assert_eq!(status, "0", "{}", gateway.run("cat /var/log/verify.log").await);
}
