//! `snapshot restore --from`: merges an archive into a temporary backup, and restores that.
//!
//! Nothing is replayed into a running member, whose expiring leases would take revisions.

use crate::archive_key::ArchiveKeyArgs;
use crate::ctl::progress::{self, Progress};
use crate::ctl::scratch_dir::ScratchDir;
use pintle_archive::{Archive, Keys, Moment, Reader, Selection, Span, Target, Timestamp};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_command::terminal::progress_bar;
use pintle_raftstore::backup::{self, BackupBuilder, RestoreOptions, Restored};
use pintle_raftstore::key_index::{ChangeId, Record, Version};
use pintle_wire::pintle::tenants::AuthState;
use std::path::{Path, PathBuf};

const HEADING: &str = "Restore from an archive";
const SCRATCH_HELP: &str = "choose a directory with more free space with --scratch";

/// Flags of `snapshot restore` for an archive.
#[derive(Clone, Debug, clap::Args)]
pub(in crate::ctl) struct FromArchiveArgs {
    /// Directory or s3:// URL of an archive, in place of FILE; restores its last revision by default
    #[arg(long, value_name = "URL", conflicts_with = "file", help_heading = HEADING)]
    pub(in crate::ctl) from: Option<String>,
    /// Time to restore: 2026-12-28T03:00:00Z, the local '2026-12-28 03:00', the most recent 03:00, '10m ago', or revision=N
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with = "file", help_heading = HEADING)]
    #[arg(value_parser = crate::history_client::Moment::parse_target)]
    to_time: Option<Target>,
    /// Revision to restore
    #[arg(long, value_name = "REVISION", conflicts_with_all = ["file", "to_time"], help_heading = HEADING)]
    to_revision: Option<u64>,
    /// Timeline to restore, as `archive status` shows it
    #[arg(long, value_name = "NUMBER", conflicts_with = "file", help_heading = HEADING)]
    timeline: Option<u32>,
    /// Directory for temporary files; needs twice the size of the data [default: $TMPDIR]
    #[arg(long, value_name = "DIR", conflicts_with = "file", help_heading = HEADING)]
    scratch: Option<PathBuf>,
    #[command(flatten)]
    key: ArchiveKeyArgs,
}

impl FromArchiveArgs {
    fn target(&self) -> Target {
        self.to_time.or(self.to_revision.map(Target::Revision)).unwrap_or(Target::Latest)
    }
}

/// Restores the archive at `url`. The backup in `options` is ignored.
pub(in crate::ctl) fn run(
    url: &str,
    args: &FromArchiveArgs,
    mut options: RestoreOptions,
) -> Result<(Restored, Moment), Failure> {
    let scratch = ScratchDir::make(&args.scratch.clone().unwrap_or_else(std::env::temp_dir))?;
    options.backup = scratch.path().join("archive.db");

    let mut outcome = None;
    runtime::block_on_multi_thread(async {
        outcome = Some(restore(url, args, options).await?);
        Ok(())
    })?;
    Ok(outcome.expect("a restore without an error has set it"))
}

/// Blocks the thread.
async fn restore(
    url: &str,
    args: &FromArchiveArgs,
    mut options: RestoreOptions,
) -> Result<(Restored, Moment), Failure> {
    let reader = args.key.reader(url).await?;
    let moment = reader.locate(args.target(), args.timeline).await.map_err(failed)?;
    check_choice(&reader, &moment, args.target(), args.timeline)?;
    let users = if options.discard_auth { AuthState::default() } else { users(&reader, &moment).await? };
    write_backup(&reader, &moment, users, &options.backup).await?;

    // Clients have seen the revisions after the target, too, and those of other timelines.
    options.undone_revisions = reader.highest_revision().saturating_sub(moment.position.revision);
    let restored = backup::restore(&options, &mut progress::of_stages()).map_err(failed)?;
    Ok((restored, moment))
}

/// Writes the state of an archive at a moment to a new backup.
pub(crate) async fn save_moment(
    url: &str,
    keys: Keys,
    target: Target,
    timeline: Option<u32>,
    path: &Path,
) -> Result<Moment, Failure> {
    let reader = Archive::open(url, keys).map_err(failed)?.reader().await.map_err(failed)?;
    let moment = reader.locate(target, timeline).await.map_err(failed)?;
    check_choice(&reader, &moment, target, timeline)?;

    write_backup(&reader, &moment, users(&reader, &moment).await?, path).await?;
    Ok(moment)
}

/// Warns of what the user may not know about the chosen moment, and refuses one that is probably a mistake.
pub(in crate::ctl) fn check_choice(
    reader: &Reader,
    moment: &Moment,
    target: Target,
    timeline: Option<u32>,
) -> Result<(), Failure> {
    let (own, others): (Vec<&Span>, Vec<&Span>) =
        reader.spans().iter().partition(|span| span.timeline == moment.timeline);

    if matches!(target, Target::Time(_)) {
        for jump in own.iter().flat_map(|span| &span.clock_jumps) {
            errln!("warning: {jump}; if the clock was wrong at the requested time, so is this state");
        }
    }
    if target != Target::Latest {
        return Ok(());
    }

    if timeline.is_none() && !others.is_empty() {
        // A restore raises the revision. If it went back, storage has started empty, or is another cluster.
        let spans: String = reader.spans().iter().map(|span| format!("\n  {span}")).collect();
        if others.iter().any(|span| span.last.revision > moment.position.revision) {
            let problem = format!(
                "the newest timeline has fewer revisions than an earlier one, and may be empty:{spans}"
            );
            return Err(Failure::with_help(problem, "choose one with --timeline"));
        }
        errln!("warning: this is the newest of several timelines; --timeline chooses another one:{spans}");
    }

    if let Some(span) = own.last() {
        let age = Timestamp::now().since(span.end()).as_secs();
        errln!(
            "note: the timeline ends at {}, {age} s ago; if storage ran longer, those changes are lost",
            span.end()
        );
    }
    Ok(())
}

async fn users(reader: &Reader, moment: &Moment) -> Result<AuthState, Failure> {
    let mut state = reader.users(moment).await.map_err(failed)?;
    if state.enabled && state.users.is_empty() {
        return Err(Failure::with_help(
            "storage had authentication enabled, but the archiver lacked the role root to read the users",
            "restore with --discard-auth; then add the users and enable authentication before clients can connect",
        ));
    }

    // These are the newest tenants, and the keys are those of the moment.
    let revision = moment.position.revision;
    for tenant in &mut state.tenants {
        let name = &tenant.name;
        if tenant.created_revision > revision
            && let Some(role) = state.roles.iter_mut().find(|role| role.name == *name)
        {
            role.key_permission.clear();
            errln!(
                "warning: the tenant {name} was added after that moment, and has no access. If any keys below /{name}/ \
                 are its own, run `pintle ctl role grant-permission {name} readwrite /{name}/ --prefix`"
            );
        }
        tenant.oldest_revision = tenant.oldest_revision.min(revision);
        tenant.created_revision = tenant.created_revision.min(revision + 1);
    }

    let mut users = state.users.iter();
    if users.any(|user| user.password.is_empty() && !user.options.unwrap_or_default().no_password) {
        errln!(
            "warning: an archive of etcd has no passwords; set them with `pintle ctl user passwd`, using a \
             certificate with the common name root"
        );
    }
    Ok(state)
}

async fn write_backup(
    reader: &Reader,
    moment: &Moment,
    users: AuthState,
    path: &Path,
) -> Result<(), Failure> {
    let unwritable = |error: std::io::Error| Failure::file(path, &error, SCRATCH_HELP);
    let mut builder = BackupBuilder::new(path).map_err(unwritable)?;
    let mut add = |record: pintle_archive::Record| {
        let lease_ttl = i64::try_from(record.lease_ttl).unwrap_or_default();
        builder.add(&stored(record), lease_ttl)
    };

    let bar = progress_bar("{msg:10} [{bar:40}] {pos}/{len} files {eta}", "reading", 0);
    let mut show = |done: u64, total: u64| {
        bar.set_length(total);
        bar.set_position(done);
    };
    let skipped =
        reader.state(moment, Selection::All, &mut add, &mut show).await.map_err(|error| match error {
            pintle_archive::Error::Io(error) => unwritable(error),
            error => failed(error),
        })?;
    bar.finish_and_clear();

    for damage in skipped {
        errln!("warning: {damage}; an earlier snapshot was used, with the same result");
    }

    let mut progress = Progress::new();
    let finished = builder.finish(moment.position.revision, users, &mut |done, total| {
        progress.show("sorting", done, total);
    });
    finished.map_err(|error| Failure::with_help(error, SCRATCH_HELP))
}

pub(in crate::ctl) fn stored(record: pintle_archive::Record) -> Record {
    let at = ChangeId { revision: record.revision, sub: 0 };
    let version =
        Version { at, created: record.create_revision, version: record.version, lease: record.lease };
    Record { key: record.key, value: record.value, version }
}

/// Lines that say which moment was restored.
pub(in crate::ctl) fn describe(args: &FromArchiveArgs, moment: &Moment) -> String {
    let mut text = format!("State of {moment}\n");
    if let Some(Target::Time(time)) = args.to_time {
        text += &match moment.uncertain_since {
            Some(since) => format!("It has no change after {time}, and may lack changes after {since}\n"),
            None => format!("It is the state at {time}\n"),
        };
    }
    text + &format!("Restore all other members with {}\n", moment.flags())
}
