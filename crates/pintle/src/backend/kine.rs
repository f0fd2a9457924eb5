//! Rejection of kine, which serves only a part of the etcd API.

use pintle_command::failure::Failure;
use pintle_storage::etcd::Etcd;
use std::time::Duration;

/// Error for endpoints that lead to kine.
pub(crate) const KINE: &str = "the storage is kine, on which Pintle can't run: it lacks transactions \
    and leases that Pintle needs\n\
    help: move the cluster to etcd first, or keep kube-apiserver";

/// Delay before storage that has not responded is asked again whether it is kine.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Returns if the storage at `endpoints` turns out to be kine, and never otherwise.
pub(super) async fn reject_kine(client: &Etcd, endpoints: &[String]) -> Failure {
    if is_kine(client).await {
        return Failure::Permanent(format!("{}: {KINE}", endpoints.join(",")));
    }
    std::future::pending().await
}

/// Storage may start after the server.
async fn is_kine(client: &Etcd) -> bool {
    loop {
        match client.is_kine().await {
            Ok(is_kine) => return is_kine,
            // The client logs why it can't connect.
            Err(_) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}
