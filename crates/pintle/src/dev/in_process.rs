//! A development server inside another program, for `pintle-testing`. It leaves the logging, the signals and the file
//! mode mask of the process alone.

use super::{DevArgs, Prepared, serve};
use pintle_apiserver::ShutdownSignals;
use pintle_command::runtime;
use pintle_faults::{Faults, Rules};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Settings of a server in this process. Its objects are in memory, and it listens on a free port of 127.0.0.1.
#[derive(Debug)]
pub struct InProcess {
    /// Directory for certificates and kubeconfig files.
    pub directory: PathBuf,
    /// Manifests to apply.
    pub load: Vec<PathBuf>,
    /// Further flags of `pintle apiserver`.
    pub flags: Vec<String>,
    /// Rules for API faults. With `None`, those of the environment apply.
    pub faults: Option<Rules>,
    /// Stops the server.
    pub stopping: ShutdownSignals,
}

/// Serves on threads of its own, and blocks until it has stopped. Calls `ready` with the address, the
/// administrator's kubeconfig, and the faults if they are on.
///
/// # Errors
/// Why the server did not start.
pub fn serve_in_process(
    settings: InProcess,
    ready: impl FnOnce(SocketAddr, &Path, Option<Arc<Faults>>),
) -> Result<(), String> {
    let args = DevArgs {
        data_dir: settings.directory,
        kubernetes_version: None,
        in_memory: true,
        reset: false,
        load: settings.load,
        kubeconfig: None,
        no_controllers: false,
        no_archive: true,
        audit: false,
        front_proxy: true,
        nodes: None,
        apiservers: None,
        second_storage: false,
        port: 0,
        bind_address: Ipv4Addr::LOCALHOST.into(),
        v: 0,
        faults: settings.faults,
        copy: Default::default(),
        apiserver_flags: Vec::new(),
        control: None,
    };

    let served = Prepared::new(&args).and_then(|prepared| {
        let (options, _warnings) = prepared.options(&settings.flags)?;
        let faults = options.faults.clone();
        let ready = async |address, kubeconfig: &Path| {
            ready(address, kubeconfig, faults);
            Ok(())
        };
        runtime::block_on_multi_thread(serve(&prepared, options, settings.stopping, ready))
    });
    served.map_err(|failure| failure.to_string())
}
