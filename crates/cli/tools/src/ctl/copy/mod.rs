//! For `pintle dev --from`: turns the keys of one Kubernetes cluster in a snapshot or an archive into a data directory.
//!
//! The keys keep their revisions. They lose their storage leases, so that Events stay. The users of storage and the keys
//! of other tenants are left out. The source is only read.

mod source;
mod unpack;

pub(crate) use source::Source;

use super::progress::{self, Progress};
use super::scratch_dir::ScratchDir;
use crate::api_client::ApiClient;
use pintle_archive::Target;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::printable;
use pintle_config::CopyConfig;
use pintle_raftstore::backup::{self, BackupBuilder, Bump, RestoreOptions};
use pintle_raftstore::key_index::Record;
use pintle_raftstore::node::tenants::closed_key;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The heading of the flags in `--help`.
pub const HEADING: &str = "Copy of a cluster";

const DESCRIPTION_PATH: &str = "/debug/copy";

/// Every cluster has this key below its prefix, and can't delete it.
const LANDMARK: &str = "namespaces/kube-system";

/// Flags that name the state to copy.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SourceArgs {
    /// Serve a copy of a cluster: a snapshot of etcd or Pintle, also packed with gzip, zip or zstd, or the directory or
    /// s3:// URL of an archive
    #[arg(long, value_name = "SOURCE", help_heading = HEADING)]
    pub from: Option<String>,
    /// Time in the archive: 2026-12-28T03:00:00Z, the local '2026-12-28 03:00', the most recent 03:00, '10m ago', or revision=N
    /// [default: its end]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = crate::history_client::Moment::parse_target, requires = "from", help_heading = HEADING)]
    pub(crate) at: Option<Target>,
    /// Revision in the archive, in place of a time
    #[arg(long, alias = "to-revision", value_name = "REVISION", requires = "from", conflicts_with = "at", help_heading = HEADING, hide_short_help = true)]
    pub(crate) at_revision: Option<u64>,
    /// Timeline in the archive, as `pintle ctl archive status` shows it
    #[arg(long, value_name = "NUMBER", requires = "from", help_heading = HEADING, hide_short_help = true)]
    pub(crate) timeline: Option<u32>,
    /// File with the keys of the archive [env: PINTLE_ARCHIVE_KEY_FILE]
    #[arg(long, value_name = "FILE", requires = "from", help_heading = HEADING, hide_short_help = true)]
    pub(crate) archive_key_file: Option<PathBuf>,
    /// Name of a tenant, or the --etcd-prefix of a cluster; needed only if the source has several
    #[arg(long, value_name = "PREFIX", requires = "from", help_heading = HEADING, hide_short_help = true)]
    pub(crate) prefix: Option<String>,
}

/// What was copied. The names of these fields are stored in the data directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Copied {
    /// The source and its moment, for people.
    pub description: String,
    /// The prefix of the keys, with slashes at both ends.
    pub prefix: String,
    /// What the API server needs to know.
    pub config: CopyConfig,
}

/// The only member of the new storage.
#[derive(Debug)]
pub struct NewMember<'a> {
    /// Its data directory, which must not exist. Temporary files are written to its parent directory.
    pub directory: &'a Path,
    /// Its name.
    pub name: &'a str,
    /// Its peer URL.
    pub peer_url: &'a str,
}

/// Copies the source at `from`. `inspect` gets each key without the prefix, and its value. Blocks the thread.
///
/// # Errors
/// If the source is damaged or has not exactly one such cluster, or the directory can't be written.
pub async fn copy(
    from: &str,
    args: &SourceArgs,
    member: &NewMember<'_>,
    inspect: &mut (dyn FnMut(&[u8], &[u8]) + Send),
) -> Result<Copied, Failure> {
    let scratch = ScratchDir::make(member.directory.parent().unwrap_or(member.directory))?;
    let source = Source::open(from, args, scratch.path()).await?;
    let prefix = choose_prefix(&source, args.prefix.as_deref()).await?;

    let backup = scratch.path().join("selected.db");
    let mut builder = BackupBuilder::new(&backup).map_err(failed)?;
    let mut add = |mut record: Record| {
        inspect(&record.key[prefix.len()..], &record.value);
        record.version.lease = 0;
        record.version.at.sub = 0;
        builder.add(&record, 0)
    };
    source.visit(&prefix, &backup, &mut add).await?;

    let config = source.config();
    let mut bar = Progress::new();
    builder
        .finish(config.revision, Default::default(), &mut |done, total| bar.show("sorting", done, total))
        .map_err(failed)?;
    drop(bar);

    // No client of the original can connect, so the revision needs no bump. The history then goes on without a gap.
    let options = RestoreOptions {
        backup,
        directory: member.directory.to_owned(),
        name: member.name.to_owned(),
        members: BTreeMap::from([(member.name.to_owned(), vec![member.peer_url.to_owned()])]),
        token: None,
        bump: Bump::By(0),
        undone_revisions: 0,
        discard_auth: false,
        id_from_content: true,
    };
    backup::restore(&options, &mut progress::of_stages()).map_err(failed)?;
    Ok(Copied { description: format!("{from}, {}", source.describe_moment()), prefix, config })
}

/// The prefix that the user has named, or else that of the only cluster.
pub(crate) async fn choose_prefix(source: &Source, named: Option<&str>) -> Result<String, Failure> {
    let landmarks = source.keys_ending_with(format!("/{LANDMARK}").as_bytes()).await?;
    let prefixes: BTreeSet<&str> =
        landmarks.iter().filter_map(|key| std::str::from_utf8(key).ok()?.strip_suffix(LANDMARK)).collect();
    let Some(first) = prefixes.first() else {
        return Err(Failure::with_help(
            "the source has no Kubernetes cluster, because no key ends with /namespaces/kube-system",
            "if the cluster keeps its Events in a second storage cluster, name the main one",
        ));
    };

    let help = format!("set --prefix to one of: {}", printable(&Vec::from_iter(prefixes.clone()).join(" ")));
    let prefix = match named {
        Some(named) => {
            let found = prefixes.iter().find(|prefix| prefix.trim_matches('/') == named.trim_matches('/'));
            found.ok_or_else(|| Failure::with_help(format!("the source has no cluster at {named}"), &help))?
        }
        None if prefixes.len() == 1 => first,
        None => return Err(Failure::with_help("the source has several clusters", &help)),
    };

    let closed = closed_key(prefix.trim_matches('/'));
    if source.keys_ending_with(&closed).await?.contains(&closed) {
        return Err(Failure::with_help(
            "the tenant was being restored or removed at that moment, so it had only a part of its keys",
            "choose an earlier or a later moment",
        ));
    }
    Ok((*prefix).to_owned())
}

/// Asks a running copy what it has, and how it differs from the original.
///
/// # Errors
/// If the request fails.
pub async fn describe(kubeconfig: &Path) -> Result<String, Failure> {
    let client = ApiClient::of_kubeconfig(kubeconfig).map_err(failed)?;
    let text = client.get(DESCRIPTION_PATH).await.map_err(failed)?;
    Ok(String::from_utf8_lossy(&text).lines().map(|line| printable(line) + "\n").collect())
}
