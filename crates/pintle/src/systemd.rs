//! What systemd must know of a server: when it is ready, that it stops, and whether a restart can help. Without
//! systemd, nothing is sent.

use pintle_command::failure::Failure;
use sd_notify::{NotifyState, notify};
use std::process::ExitCode;

/// Exit status after an error that no restart can fix: `EX_CONFIG` of sysexits.h. The units in `deploy/systemd` name it
/// in `RestartPreventExitStatus`.
const CONFIGURATION_ERROR: u8 = 78;
/// Set by systemd for services that send notifications.
const SOCKET: &str = "NOTIFY_SOCKET";

/// Reports that clients can connect, so that units which depend on this one are started.
pub(crate) fn ready() {
    send(NotifyState::Ready);
}

/// Reports that the shutdown has begun.
pub(crate) fn stopping() {
    send(NotifyState::Stopping);
}

fn send(state: NotifyState<'_>) {
    if let Err(error) = notify(&[state]) {
        tracing::warn!(%error, "notification of systemd failed; it may stop this service after a timeout");
    }
}

/// Exit status of a failed command. It differs from 1, the status of kube-apiserver and etcd, only for systemd.
pub(crate) fn exit_status(failure: &Failure) -> ExitCode {
    if failure.is_permanent() && std::env::var_os(SOCKET).is_some() {
        ExitCode::from(CONFIGURATION_ERROR)
    } else {
        ExitCode::FAILURE
    }
}
