//! Labels Secrets with the date on which their legacy service account token was last used. The controller
//! manager removes tokens that were not used for a year.

use super::work_queue::WorkQueue;
use pintle_auth::UsedSecret;
use pintle_handlers::{Server, loopback};
use pintle_meta::Status;
use pintle_retry::is_line_due;
use std::sync::Arc;

/// How often a write is tried while other clients change the Secret.
const ATTEMPTS: usize = 3;

/// Labels each Secret once a day. After a failure, the next use of the token tries it again.
pub(super) async fn run(server: Arc<Server>) {
    let queue = WorkQueue::new("legacy_service_account_token_tracking_controller");
    loop {
        let used = server.access.authentication.legacy_token_uses.next().await;
        if let Err(status) = queue.run(label(&server, &used)).await {
            queue.retry();
            let UsedSecret { namespace, name, .. } = &used;
            if is_line_due!((namespace, name)) {
                tracing::warn!(namespace, name, %status, "label with the last use of a service account token not written");
            }
        }
    }
}

/// Upstream: serviceaccount.legacyValidator.patchSecretWithLastUsedDate
async fn label(server: &Arc<Server>, used: &UsedSecret) -> Result<(), Status> {
    let Some(secrets) = server.served().preferred("", "secrets") else { return Ok(()) };
    let named = loopback::named(&used.namespace, &used.name);

    let mut attempt = 1;
    loop {
        let stored = loopback::get_stored(server, &secrets, &named).await?;
        // A Secret that was deleted needs no label.
        let Some(labelled) = stored.and_then(|secret| used.labelled(&secret)) else { return Ok(()) };

        match loopback::update(server, &secrets, labelled).await {
            Ok(_) => return Ok(()),
            Err(status) if status.code == 409 && attempt < ATTEMPTS => attempt += 1,
            Err(status) => return Err(status),
        }
    }
}
