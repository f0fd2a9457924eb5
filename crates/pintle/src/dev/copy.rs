//! `pintle dev --from`: the copy of a cluster in the data directory, and the settings that isolate it.
//!
//! The directory decides whether a server is a copy, and the flags don't. So a later start without `--from` is isolated too.
//! The objects are not where other objects would be, so that an earlier release, which would call their webhooks, finds none.

use super::data_dir::{self, DataDir};
use super::user_flags::UserFlags;
use super::{DevArgs, greeting};
use crate::backend::embedded::{NAME, PEER_URL};
use crate::options::Options;
use crate::restart;
use pintle_apiserver::OriginalSettings;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::write_atomically;
use pintle_command::runtime;
use pintle_command::terminal::printable;
use pintle_config::{AllowedHost, Egress, EgressSelector};
use pintle_meta::KubernetesVersion;
use pintle_tools::ctl::copy::{Copied, HEADING, NewMember, SourceArgs, copy};
use serde::{Deserialize, Serialize};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

const RECORD_FILE: &str = "copy.json";
const STORAGE_DIRECTORY: &str = "storage";
const NEW_DIRECTORY_HELP: &str = "choose a new directory with --data-dir";

/// Flags of `pintle apiserver` that would connect the copy with the original, each with the reason for leaving it out.
const REFUSED_FLAGS: [(&str, &str); 5] = [
    ("etcd-servers", "a copy has storage of its own"),
    ("etcd-servers-overrides", "a copy has storage of its own"),
    ("etcd-prefix", "--prefix chooses a cluster in the source"),
    ("egress-selector-config-file", "--allow-address lets the copy reach a server"),
    ("enable-bootstrap-token-auth", "the stored tokens of the original would open the copy"),
];

/// Flags of `pintle dev` for the copy of a cluster.
#[derive(Clone, Debug, Default, clap::Args)]
pub(super) struct CopyArgs {
    #[command(flatten)]
    pub(super) source: SourceArgs,
    /// Let the copy connect to a webhook, extension server or kubelet: HOST or HOST:PORT, where a Service is
    /// NAME.NAMESPACE.svc; append =HOST:PORT to connect there in its place; can be repeated
    #[arg(long, value_name = "ADDRESS", help_heading = HEADING, hide_short_help = true)]
    allow_address: Vec<AllowedHost>,
    /// Let the copy change by itself: run the controllers, and update the default roles and other objects
    #[arg(long, conflicts_with = "no_controllers", help_heading = HEADING, hide_short_help = true)]
    controllers: bool,
}

/// The content of [`RECORD_FILE`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ClusterCopy {
    source: Copied,
    /// The minor version whose default ClusterRoles are closest to those of the source, and how many of them differ.
    closest_version: Option<(u8, usize)>,
    service_ranges: Option<String>,
}

impl ClusterCopy {
    /// Makes the copy that `--from` asks for, or opens that of an earlier start. `None` if there is neither.
    ///
    /// # Errors
    /// If a flag does not fit, or the source can't be read.
    pub(super) fn open(
        args: &DevArgs,
        flags: &UserFlags,
        directory: &DataDir,
    ) -> Result<Option<ClusterCopy>, Failure> {
        let from = source_to_copy(args);
        if from.is_none() && !directory.copy().exists() {
            if directory.unfinished_copy().exists() {
                return Err(Failure::with_help(
                    "the copy in this data directory is incomplete",
                    "repeat the start with --from",
                ));
            }
            if !args.copy.allow_address.is_empty() {
                let message = "--allow-address is for the copy of a cluster\nhelp: add --from, or the --data-dir of a copy";
                return Err(Failure::Usage(message.to_owned()));
            }
            return Ok(None);
        }

        check_flags(args, flags)?;
        if let Some(from) = from {
            directory
                .create_copy(|path| runtime::block_on_multi_thread(create(from, &args.copy.source, path)))?;
        }

        let path = directory.copy().join(RECORD_FILE);
        let record = std::fs::read(&path).and_then(|text| Ok(serde_json::from_slice(&text)?));
        record.map(Some).map_err(|error| Failure::file(&path, &error, NEW_DIRECTORY_HELP))
    }

    /// Data directory of the embedded storage.
    pub(super) fn storage(directory: &DataDir) -> PathBuf {
        directory.copy().join(STORAGE_DIRECTORY)
    }

    /// The Kubernetes version to serve, unless the user names one.
    pub(super) fn version(&self) -> Option<KubernetesVersion> {
        self.closest_version.map(|(minor, _)| KubernetesVersion::new(minor))
    }

    /// Flags of the API server, which the user may replace.
    pub(super) fn flags(&self, args: &CopyArgs) -> Vec<String> {
        let mut flags = vec![
            format!("--etcd-prefix={}", self.source.prefix),
            format!("--controllers={}", args.controllers),
            "--endpoint-reconciler-type=none".to_owned(),
            "--event-ttl=0".to_owned(),
            // Only storage has the changes between the archive of the original and that of the copy.
            "--etcd-compaction-interval=0".to_owned(),
        ];
        flags.extend(self.service_ranges.iter().map(|ranges| format!("--service-cluster-ip-range={ranges}")));
        flags
    }

    /// Adds the settings that no flag of the API server can change.
    pub(super) fn isolate(&self, args: &CopyArgs, options: &mut Options) {
        options.copy = Some(self.source.config.clone());
        options.egress = EgressSelector::all(Egress::Only(args.allow_address.clone().into()));
    }

    /// The message when the server is ready. As that of any server, it begins with a line for a shell.
    pub(super) fn greeting(
        &self,
        options: &Options,
        address: SocketAddr,
        kubeconfig: &Path,
        details: &str,
    ) -> String {
        let version = match self.closest_version {
            Some((minor, 0)) => format!("The original has the default ClusterRoles of 1.{minor}"),
            Some((minor, count)) => format!(
                "The version of the original is uncertain: its default ClusterRoles are closest to 1.{minor}, but {count} differ"
            ),
            None => "The version of the original is unknown, because its default ClusterRoles are missing or encrypted"
                .to_owned(),
        };
        let changes = match options.controllers {
            Some(_) => "The controllers are on, so objects can change by themselves.",
            None => "Nothing changes or expires by itself; --controllers turns the controllers on.",
        };

        format!(
            "export KUBECONFIG={}\n\n\
             Kubernetes {} is served at https://{address}. Press Ctrl-C to stop the server.\n\
             It is a copy of {} in {}.\n\
             {version}; --kubernetes-version chooses another version.\n\
             {changes}\n\n{details}",
            greeting::quoted(&kubeconfig.display().to_string()),
            options.feature_gates.version().release(),
            printable(&self.source.prefix),
            printable(&self.source.description),
        )
    }
}

fn check_flags(args: &DevArgs, flags: &UserFlags) -> Result<(), Failure> {
    if args.in_memory || args.reset || args.cluster().is_some() {
        return Err(Failure::Usage(format!(
            "the copy of a cluster is one server on disk, and is never reset\n\
             help: leave out --in-memory, --reset, --nodes, --apiservers and --second-storage; to start over, {NEW_DIRECTORY_HELP}"
        )));
    }
    match REFUSED_FLAGS.into_iter().find(|(name, _)| flags.has(name)) {
        Some((name, reason)) => Err(Failure::Usage(format!(
            "--{name} can't be set for the copy of a cluster\nhelp: leave it out; {reason}"
        ))),
        None => Ok(()),
    }
}

/// The value of `--from`. A process that has restarted itself has made its copy already.
fn source_to_copy(args: &DevArgs) -> Option<&str> {
    if restart::is_restarted() { None } else { args.copy.source.from.as_deref() }
}

/// Checks the data directory for `--from`, before anything is written there. Users delete that directory when they are
/// done, so it must hold nothing but the copy.
///
/// # Errors
/// If it has other files, or is inside the source.
pub(super) fn check_destination(args: &DevArgs) -> Result<(), Failure> {
    let Some(from) = source_to_copy(args) else { return Ok(()) };
    let unreadable = |error| Failure::file(&args.data_dir, &error, NEW_DIRECTORY_HELP);
    let directory = &resolve(&args.data_dir).map_err(unreadable)?;

    if let Some(path) = data_dir::first_entry_in_use(directory).map_err(unreadable)? {
        return Err(Failure::with_help(
            format!("{} exists, and --from never replaces anything", path.display()),
            &format!("{NEW_DIRECTORY_HELP}; to serve an earlier copy again, leave out --from"),
        ));
    }

    // A source that is no local path, such as a bucket, contains no directory.
    let Ok(source) = Path::new(from.strip_prefix("file://").unwrap_or(from)).canonicalize() else {
        return Ok(());
    };
    if directory.starts_with(source) {
        return Err(Failure::with_help(
            format!("{} is inside the source, which is never changed", directory.display()),
            NEW_DIRECTORY_HELP,
        ));
    }
    Ok(())
}

/// The canonical path that a directory has, or will have when it is created.
fn resolve(directory: &Path) -> io::Result<PathBuf> {
    let directory = std::path::absolute(directory)?;
    match directory.canonicalize() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            match directory.parent().zip(directory.file_name()) {
                Some((parent, name)) => Ok(resolve(parent)?.join(name)),
                None => Err(io::Error::other("`..` follows a directory that does not exist")),
            }
        }
        resolved => resolved,
    }
}

async fn create(from: &str, args: &SourceArgs, directory: &Path) -> Result<(), Failure> {
    let member = NewMember { directory: &directory.join(STORAGE_DIRECTORY), name: NAME, peer_url: PEER_URL };
    let mut settings = OriginalSettings::default();
    let source = copy(from, args, &member, &mut |path, value| settings.add(path, value)).await?;

    let record = ClusterCopy {
        source,
        closest_version: settings.closest_version().map(|(version, differing)| (version.minor(), differing)),
        service_ranges: settings.service_ranges,
    };
    write_atomically(&directory.join(RECORD_FILE), &serde_json::to_vec_pretty(&record).map_err(failed)?)
}
