//! Replaces the issuers of JSON Web Tokens when the file of `--authentication-config` changes.

use pintle_auth::{AuthenticationFile, JwtAuthenticators};
use pintle_retry::next_tick;
use pintle_sources::Sources;
use pintle_telemetry::ConfigReloads;
use std::time::Duration;

/// Interval at which the file is read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reads the file until the server stops. An error is logged once; the old issuers stay.
pub(crate) async fn run(
    mut file: AuthenticationFile,
    authenticators: JwtAuthenticators,
    reloads: ConfigReloads,
) {
    let mut last_error = None;
    loop {
        next_tick(POLL_INTERVAL).await;

        match file.reload(&authenticators).await {
            // The same error in a later version of the file is another failure.
            Ok(false) => last_error = None,
            Ok(true) => {
                tracing::info!("authentication config reloaded");
                reloads.record(true, Sources.since_epoch());
                last_error = None;
            }
            Err(error) => {
                if last_error.as_ref() != Some(&error) {
                    reloads.record(false, Sources.since_epoch());
                    tracing::error!(%error, "authentication config reload failed; keeping the previous issuers");
                }
                last_error = Some(error);
            }
        }
    }
}
