//! `--feature-gates`: each gate of etcd 3.6 is converted to the equivalent flag of etcd 3.5.

use super::{Setting, usage};
use crate::flags::value;
use pintle_command::failure::Failure;

const FLAG: &str = "feature-gates";

/// Feature gates and the equivalent flags.
const GATES: [(&str, &str); 9] = [
    ("AllAlpha", FLAG),
    ("AllBeta", FLAG),
    ("CompactHashCheck", "compact-hash-check-enabled"),
    ("InitialCorruptCheck", "initial-corrupt-check"),
    ("LeaseCheckpoint", "enable-lease-checkpoint"),
    ("LeaseCheckpointPersist", "enable-lease-checkpoint-persist"),
    ("SetMemberLocalAddr", "set-member-localaddr"),
    ("StopGRPCServiceOnDefrag", "stop-grpc-service-on-defrag"),
    ("TxnModeWriteWithSharedBuffer", "txn-mode-write-with-shared-buffer"),
];

/// Replaces `--feature-gates` by the equivalent flags.
///
/// # Errors
/// [`Failure::Usage`] for an unknown gate, or a value other than `Gate=true,Gate=false`.
pub(super) fn expand(settings: Vec<Setting>) -> Result<Vec<Setting>, Failure> {
    let mut expanded = Vec::with_capacity(settings.len());
    for setting in settings {
        if setting.name != FLAG {
            expanded.push(setting);
            continue;
        }

        let Setting { value, origin, .. } = setting;
        let gates = value::gates(&value)
            .ok_or_else(|| usage(format!("invalid value for {origin}: expected Gate=true,Gate=false")))?;
        for (_, gate, is_on) in gates {
            let Some((_, flag)) = GATES.iter().find(|(name, _)| *name == gate) else {
                return Err(usage(format!("{origin}: unknown feature gate {gate:?}")));
            };
            let origin = format!("feature gate {gate}");
            expanded.push(Setting { name: (*flag).to_owned(), value: is_on.to_string(), origin });
        }
    }
    Ok(expanded)
}
