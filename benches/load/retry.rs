//! Waits for a change to take effect, such as a RoleBinding, a CRD or a webhook configuration.

use crate::failure::Failure;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(120);
const INTERVAL: Duration = Duration::from_millis(100);

/// Repeats the attempt until it succeeds. After the timeout, its last error is returned.
pub(crate) async fn retry<T>(mut attempt: impl AsyncFnMut() -> Result<T, Failure>) -> Result<T, Failure> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let result = attempt().await;
        if result.is_ok() || Instant::now() > deadline {
            return result;
        }
        sleep(INTERVAL).await;
    }
}
