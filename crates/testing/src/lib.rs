//! A Kubernetes API server inside your test process: no binaries to download, no cluster, no containers.
//!
//! ```
//! use k8s_openapi::api::core::v1::Namespace;
//! use kube::{Api, Client, config::Kubeconfig};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let server = pintle_testing::Server::start()?;
//! let client = Client::try_from(Kubeconfig::read_from(server.kubeconfig())?)?;
//!
//! let namespaces = Api::<Namespace>::all(client).list(&Default::default()).await?;
//! assert_eq!(namespaces.items.len(), 4);
//! # Ok(())
//! # }
//! ```
//!
//! Each server has its own objects, port and threads, so tests can run in parallel on any runtime. It deletes
//! namespaces, collects garbage and counts quotas. There are no nodes and no workload controllers: a Deployment gets no
//! Pods.
//!
//! [`Server::builder`] installs your CustomResourceDefinitions first, chooses the Kubernetes version, and takes flags
//! of kube-apiserver. With `PINTLE_FAULTS=mixed` or [`Builder::faults`], the server injects the API faults of a real cluster.

use pintle::{InProcess, serve_in_process};
use pintle_apiserver::ShutdownSignals;
use pintle_faults::{Faults, Rules};
use pintle_meta::KubernetesVersion;
use pintle_meta::value::STACK_SIZE;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::thread::JoinHandle;
use tempfile::TempDir;

pub use pintle_faults::{InvalidRules, Report as FaultReport};

/// Running API server. Dropping it stops it, and removes its objects and files.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    kubeconfig: PathBuf,
    faults: Option<Arc<Faults>>,
    stopping: ShutdownSignals,
    thread: Option<JoinHandle<Result<(), String>>>,
    _directory: TempDir,
}

/// Settings of a [`Server`].
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Builder {
    load: Vec<PathBuf>,
    flags: Vec<String>,
    kubernetes_version: Option<String>,
    faults: Option<String>,
}

/// Why a server did not start.
#[derive(Debug, thiserror::Error)]
#[error("the API server did not start: {0}")]
pub struct Error(String);

/// Values for [`Builder::kubernetes_version`], the oldest first.
pub fn kubernetes_versions() -> Vec<String> {
    KubernetesVersion::served().map(|version| version.to_string()).collect()
}

impl Server {
    /// Starts a server, and blocks until it is ready.
    ///
    /// # Errors
    /// If the system has no temporary directory, port or thread for it.
    pub fn start() -> Result<Server, Error> {
        Server::builder().start()
    }

    /// Settings for a server with manifests or flags.
    pub fn builder() -> Builder {
        Builder::default()
    }

    /// Path of a kubeconfig file for the administrator. It works with kube-rs, kubectl and Helm.
    pub fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// Address at which the server speaks HTTPS.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Replaces the rules for API faults. The text is that of [`Builder::faults`].
    ///
    /// # Errors
    /// If the rules are invalid. The former ones stay then.
    ///
    /// # Panics
    /// If the server was started without faults.
    pub fn set_faults(&self, rules: &str) -> Result<(), InvalidRules> {
        let faults =
            self.faults.as_ref().expect("start the server with `Server::builder().faults(\"none\")`");
        faults.set(Rules::of_setting(rules)?);
        Ok(())
    }

    /// What was injected so far; `None` if the server was started without faults. The output of a failed test has it, too.
    pub fn fault_report(&self) -> Option<FaultReport> {
        self.faults.as_deref().map(Faults::report)
    }
}

impl Builder {
    /// Applies the manifests of a file, or of all files in and below a directory, before the server counts as ready.
    /// A directory with a kustomization is built as `pintle dev --load` does.
    pub fn load(mut self, path: impl Into<PathBuf>) -> Builder {
        self.load.push(path.into());
        self
    }

    /// Chooses one of the [`kubernetes_versions`], such as `1.34`. The default is 1.36.
    pub fn kubernetes_version(mut self, version: impl Into<String>) -> Builder {
        self.kubernetes_version = Some(version.into());
        self
    }

    /// Adds a flag of `pintle apiserver`, such as `--disable-admission-plugins=ServiceAccount` or
    /// `--controllers=false`.
    pub fn flag(mut self, flag: impl Into<String>) -> Builder {
        self.flags.push(flag.into());
        self
    }

    /// Injects API faults once the server is ready. `rules` is `mixed`, `mixed:SEED`, `none`, the path of a file, or a text
    /// such as `rules: [{fault: lostResponse, verbs: [create], count: 1}]`. It replaces the variable `PINTLE_FAULTS`.
    pub fn faults(mut self, rules: impl Into<String>) -> Builder {
        self.faults = Some(rules.into());
        self
    }

    /// Starts the server, and blocks until it is ready.
    ///
    /// # Errors
    /// If the version, a flag, a rule or a manifest is invalid, or the system has no temporary directory, port or thread.
    pub fn start(mut self) -> Result<Server, Error> {
        // The flag alone would only warn, and the test would pass on another version.
        if let Some(text) = &self.kubernetes_version {
            let version = KubernetesVersion::parse_served(text)
                .map_err(|error| Error(format!("Kubernetes version {text:?}: {error}")))?;
            self.flags.push(format!("--emulated-version={version}"));
        }

        let directory = TempDir::with_prefix("pintle-testing-").map_err(|error| Error(error.to_string()))?;
        let stopping = ShutdownSignals::default();
        let settings = InProcess {
            directory: directory.path().join("data"),
            load: self.load,
            flags: self.flags,
            faults: self
                .faults
                .as_deref()
                .map(Rules::of_setting)
                .transpose()
                .map_err(|error| Error(error.to_string()))?,
            stopping: stopping.clone(),
        };

        let (sender, receiver) = sync_channel(1);
        // The receiver exists until it has got this message.
        let serve = move || {
            serve_in_process(settings, move |address, kubeconfig, faults| {
                drop(sender.send((address, kubeconfig.to_owned(), faults)))
            })
        };
        let thread =
            std::thread::Builder::new().name("pintle".to_owned()).stack_size(STACK_SIZE).spawn(serve);
        let thread = thread.map_err(|error| Error(error.to_string()))?;

        match receiver.recv() {
            Ok((address, kubeconfig, faults)) => {
                if faults.is_some() {
                    print_for_test(format_args!("The API server at {address} injects faults on purpose."));
                }
                Ok(Server {
                    address,
                    kubeconfig,
                    faults,
                    stopping,
                    thread: Some(thread),
                    _directory: directory,
                })
            }
            // The server has dropped the sender without a message.
            Err(_) => match thread.join() {
                Ok(Err(reason)) => Err(Error(reason)),
                _ => Err(Error("it has panicked".to_owned())),
            },
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stopping.announced.cancel();
        self.stopping.begun.cancel();

        if let Some(thread) = self.thread.take() {
            // A panic of the server is printed already, and storage in memory has no errors.
            drop(thread.join());
        }
        if let Some(report) = self.fault_report() {
            print_for_test(report);
        }
    }
}

#[expect(
    clippy::print_stderr,
    reason = "the test harness captures only this macro, and shows it if the test fails"
)]
fn print_for_test(text: impl std::fmt::Display) {
    eprintln!("{text}");
}
