//! Start of an API server with its storage, for `dev` and `apiserver`.

use crate::backend::Backend;
use crate::flags::FlagValues;
use crate::log_output;
use crate::logging;
use crate::options::{Certificate, Options, StorageBackend, Tls, kubernetes_version};
use crate::systemd;
use crate::telemetry;
use crate::version;
use pintle_apiserver::{ShutdownSignals, StartError};
use pintle_command::failure::{Failure, io_reason};
use pintle_command::pki;
use pintle_config::{Config, TlsFiles};
use pintle_storage::Storage;
use pintle_telemetry::Exporter;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Timeout for open requests after the storage has failed, and then for closing the storage.
const STORAGE_FAILURE_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves until shutdown. Calls `ready` with the listen address once requests are served. `port_flag` is the flag that
/// selects another port, for error messages. `beside` runs with the main storage, and must end soon after its token is
/// cancelled, which is after the last request.
///
/// # Errors
/// If a file can't be read, the address can't be listened on, or the storage can't be used.
pub(crate) async fn serve(
    options: Options,
    port_flag: &str,
    ready: impl FnOnce(SocketAddr),
    stopping: ShutdownSignals,
    beside: impl AsyncFnOnce(Arc<dyn Storage>, CancellationToken),
) -> Result<(), Failure> {
    // Before all else, so that all handles of metrics record.
    let exporter = telemetry::exporter();
    if options.serving.profiling {
        telemetry::start_heap_sampling();
    }

    let address = options.bind_address;
    let storage = options.storage.clone();
    let _report = options.faults.clone().map(crate::faults::announce).transpose()?;
    let flags = options.flags.clone();
    let config = config(options)?;
    let backend = Backend::open(&storage, &stopping.announced).await?;

    let stopped = CancellationToken::new();
    let serving = async {
        let served = serve_on(&backend, config, &flags, exporter, ready, stopping).await;
        stopped.cancel();
        served
    };
    let storage = Arc::clone(backend.storage().main());
    let (served, ()) = tokio::join!(serving, beside(storage, stopped.clone()));

    match served {
        Err(StorageFailed(failure)) => {
            // The storage has failed, so closing it is best effort.
            let _ = timeout(STORAGE_FAILURE_TIMEOUT, backend.close()).await;
            Err(failure)
        }
        Ok(served) => {
            // Last, because open requests need the storage.
            backend.close().await;
            served.map_err(|error| match error {
                StartError::Listen(error) => listen_failure(address, &error, port_flag),
                other => Failure::Other(other.to_string()),
            })
        }
    }
}

/// Error for a listen address; `port_flag` is the flag that selects another port.
pub(crate) fn listen_failure(address: SocketAddr, error: &io::Error, port_flag: &str) -> Failure {
    let port = address.port();
    let help = match error.kind() {
        io::ErrorKind::AddrInUse => {
            let other = port.checked_add(1).unwrap_or(16443);
            format!(
                "another process has port {port}; choose another with {port_flag}={other}, or any free one \
                 with {port_flag}=0"
            )
        }
        io::ErrorKind::PermissionDenied => {
            format!("ports below 1024 need privileges; choose another with {port_flag}=6443")
        }
        io::ErrorKind::AddrNotAvailable => {
            "no interface of this machine has that address; choose another with --bind-address".to_owned()
        }
        _ => format!("choose another address with --bind-address, or another port with {port_flag}"),
    };

    Failure::with_help(format!("can't listen on {address}: {}", io_reason(error)), &help)
}

/// Failure of the storage, with which the server can't go on.
struct StorageFailed(Failure);

/// Runs the API server until shutdown or until the storage fails.
async fn serve_on(
    backend: &Backend,
    config: Config,
    flags: &FlagValues,
    exporter: Exporter,
    ready: impl FnOnce(SocketAddr),
    stopping: ShutdownSignals,
) -> Result<Result<(), StartError>, StorageFailed> {
    let storage = backend.storage();
    let ready = Box::new(ready);
    let gates_of = |version| kubernetes_version::gates_in(flags, version);
    let mut serving =
        pintle_apiserver::run(config, storage, exporter, &gates_of, systemd::ready, ready, stopping.clone());
    tokio::select! {
        served = &mut serving => Ok(served),
        failure = backend.failure() => {
            stopping.announced.cancel();
            stopping.begun.cancel();
            let _ = timeout(STORAGE_FAILURE_TIMEOUT, serving).await;
            Err(StorageFailed(failure))
        }
    }
}

/// Settings of the server. Writes a self-signed certificate if none is configured or found.
pub(crate) fn config(options: Options) -> Result<Config, Failure> {
    let is_remote = matches!(options.storage.backend, StorageBackend::Etcd(_));
    let storage_in_process = !is_remote && options.storage.overrides.is_empty();
    let set_log_verbosity = options.serving.profiling.then_some(logging::set_verbosity as fn(i32));

    Ok(Config {
        bind_address: options.bind_address,
        advertise_address: options.advertise_address,
        tls: tls_files(&options)?,
        membership: options.membership,
        expiry: options.expiry,
        encryption: options.encryption,
        archive: options.archive,
        copy: options.copy,
        faults: options.faults,
        authentication: options.authentication,
        authorization: options.authorization,
        audit: options.audit,
        admission: options.admission,
        runtime_config: options.runtime_config,
        aggregated_cluster_roles: options.aggregated_cluster_roles,
        default_service_accounts: options.default_service_accounts,
        route_to_endpoints: options.route_to_endpoints,
        aggregation: options.aggregation,
        controllers: options.controllers,
        service_cidrs: options.service_cidrs,
        service_node_ports: options.service_node_ports,
        allow_privileged: options.allow_privileged,
        feature_gates: options.feature_gates,
        request_timeout: options.request_timeout,
        min_request_timeout: options.min_request_timeout,
        connections: options.connections,
        serving: options.serving,
        egress: options.egress,
        deletion: options.deletion,
        kubelets: options.kubelets,
        watch_history_bytes: options.watch_history_bytes,
        memory_limit: std::num::NonZero::new(options.memory_limit_bytes),
        storage_prefix: options.storage.prefix,
        uncached_prefixes: options.storage.uncached_prefixes,
        stored_as: options.storage.stored_as,
        storage_in_process,
        compaction_interval: options.storage.compaction_interval,
        storage_size_interval: options.storage.size_interval,
        object_count_interval: options.storage.count_interval,
        storage_health_timeout: options.storage.health_timeout,
        storage_ready_timeout: options.storage.ready_timeout,
        shutdown_send_retry_after: options.shutdown_send_retry_after,
        shutdown_watch_grace_period: options.shutdown_watch_grace_period,
        livez_grace_period: options.livez_grace_period,
        log_is_blocked: log_output::is_blocked,
        set_log_verbosity,
        build: version::build(),
    })
}

/// Files of the serving certificate. Generates a self-signed one if none is configured, in the same files as
/// kube-apiserver.
fn tls_files(options: &Options) -> Result<TlsFiles, Failure> {
    let Tls { certificate, named, client_ca, client_crl, min_version, cipher_suites } = options.tls.clone();
    let (certificate, key) = match certificate {
        Certificate::Files { certificate, key } => (certificate, key),
        Certificate::SelfSigned(directory) => {
            let kubernetes = options.service_cidrs.first().map(|range| range.address(1));
            let addresses = [Some(options.advertise_address), kubernetes].into_iter().flatten().collect();
            let files = pki::self_signed(&directory, addresses)?;
            tracing::info!(certificate = %files.0.display(), "serving with a self-signed certificate");
            files
        }
    };
    Ok(TlsFiles { certificate, key, named, client_ca, client_crl, min_version, cipher_suites })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_in_use_suggests_another_port() {
        let text = "Address already in use (os error 98)";
        let error = io::Error::new(io::ErrorKind::AddrInUse, text);

        let failure = listen_failure(([127, 0, 0, 1], 6443).into(), &error, "--port");
        assert_eq!(
            failure.to_string(),
            "can't listen on 127.0.0.1:6443: Address already in use\nhelp: another process has port 6443; choose \
             another with --port=6444, or any free one with --port=0"
        );
    }
}
