//! Files of the API server, read by the server's own start. It runs on empty storage in memory, opens no port,
//! and ends when it would serve: before any background loop has run, so no webhook is called and no audit event
//! is sent.

use super::logged;
use super::report::{Area, Report};
use super::source::etcd_clusters;
use crate::options::{Certificate, Options, StorageOptions};
use crate::{server, telemetry};
use futures_util::FutureExt;
use futures_util::future::pending;
use pintle_apiserver::{ServeConnections, ShutdownSignals, StartError};
use pintle_command::failure::Failure;
use pintle_command::{etcd, pki};
use pintle_config::Config;
use pintle_storage::memory::Memory;
use std::sync::Arc;
use tokio::runtime::Builder;
use tokio_util::sync::CancellationToken;

const ERROR_HELP: &str =
    "Pintle would not start; correct the file, and run this command where the API server runs";
const WARNING_HELP: &str = "make sure that the cluster does not depend on it";

/// Reports the errors and warnings of a start. Returns the settings of the server, unless it would have to
/// write a file for them.
///
/// # Errors
/// If no runtime can be created.
pub(super) fn check(options: Options, report: &mut Report) -> Result<Option<Config>, Failure> {
    check_etcd_files(&options.storage, report)?;

    if let Certificate::SelfSigned(directory) = &options.tls.certificate
        && !pki::has_self_signed(directory)
    {
        let message = format!(
            "there is no serving certificate in {}, and this command creates none",
            directory.display()
        );
        let help = "run it where the API server runs, or set --tls-cert-file and --tls-private-key-file";
        report.error(Area::Files, message, help);
        return Ok(None);
    }

    let config = server::config(options)?;
    let mut tried = config.clone();
    // Its backend would create the file.
    tried.audit.log = None;

    loop {
        let (started, warnings) = logged::warnings_of(|| start(tried.clone()));
        for warning in warnings {
            report.warning(Area::Files, warning, WARNING_HELP);
        }

        let Err(error) = started? else { break };
        report.error(Area::Files, &error, ERROR_HELP);
        if !remove_cause(&mut tried, &error) {
            report.note(Area::Files, "further files may have errors", "run this command again after the fix");
            break;
        }
    }
    Ok(Some(config))
}

/// Creates the clients of etcd, which read their TLS files. They never connect, because their runtime does not run.
fn check_etcd_files(storage: &StorageOptions, report: &mut Report) -> Result<(), Failure> {
    let runtime = Builder::new_current_thread().enable_all().build().map_err(Failure::no_threads)?;
    let _entered = runtime.enter();

    for servers in etcd_clusters(storage) {
        if let Err(error) = etcd::client(servers, &storage.prefix) {
            report.error(Area::Files, error, ERROR_HELP);
        }
    }
    Ok(())
}

/// Starts a server, and drops it as soon as it would accept connections.
fn start(config: Config) -> Result<Result<(), StartError>, Failure> {
    // With one thread, the tasks of the server only run while its start waits. It does not wait between
    // spawning its loops and serving.
    let runtime = Builder::new_current_thread().enable_all().build().map_err(Failure::no_threads)?;

    let serving = CancellationToken::new();
    let serve: &ServeConnections<'_> = &|_, _| {
        serving.cancel();
        pending().boxed_local()
    };
    let started = runtime.block_on(async {
        let server = pintle_apiserver::run_without_port(
            config,
            Arc::new(Memory::new()),
            telemetry::exporter(),
            serve,
            Box::new(|_| {}),
            ShutdownSignals::default(),
        );
        tokio::select! {
            biased;
            ended = server => ended,
            () = serving.cancelled() => Ok(()),
        }
    });

    runtime.shutdown_background();
    Ok(started)
}

/// Removes the setting that has caused an error, so that the next start reads the files after it. False if
/// there is none that a server can do without.
fn remove_cause(config: &mut Config, error: &StartError) -> bool {
    let authentication = &mut config.authentication;
    match error {
        StartError::Audit(_) => std::mem::take(&mut config.audit).policy_file.is_some(),
        StartError::Encryption(_) => config.encryption.file.take().is_some(),
        StartError::Admission(_) => config.admission.file.take().is_some(),
        StartError::AuthorizationFile(_) => config.authorization.config_file.take().is_some(),
        StartError::Policies(_) => config.authorization.policy_file.take().is_some(),
        StartError::AuthenticationFile(_) | StartError::AnonymousFlag => {
            authentication.config_file.take().is_some()
        }
        StartError::Oidc(_) => authentication.oidc.take().is_some(),
        StartError::TokenWebhook(_) => authentication.webhook.take().is_some(),
        StartError::Tokens(_) => authentication.token_file.take().is_some(),
        _ => false,
    }
}
