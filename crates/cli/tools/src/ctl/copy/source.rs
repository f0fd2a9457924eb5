//! The keys of a snapshot, or those of an archive at one moment.

use super::SourceArgs;
use super::unpack::unpack;
use crate::ctl::archive::restore::{check_choice, stored};
use crate::ctl::progress;
use bytes::Bytes;
use pintle_archive::{Archive, Keys, Moment, Reader, Selection, Target};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::progress_bar;
use pintle_config::{ArchiveConfig, CopiedHistory, CopyConfig};
use pintle_raftstore::backup::{BackupError, BackupKeys};
use pintle_raftstore::key_index::Record;
use std::collections::BTreeSet;
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, absolute};

const PROGRESS: &str = "{msg:10} [{bar:40}] {pos}/{len} {eta}";

type Visitor<'a> = &'a mut (dyn FnMut(Record) -> io::Result<()> + Send);

pub(crate) enum Source {
    Snapshot(Box<BackupKeys>),
    Archive(Box<ArchivedState>),
}

pub(crate) struct ArchivedState {
    reader: Reader,
    moment: Moment,
    history: CopiedHistory,
}

impl Source {
    /// A URL or a directory is an archive, and a file is a snapshot. A packed one is unpacked in the directory `scratch`.
    pub(crate) async fn open(from: &str, args: &SourceArgs, scratch: &Path) -> Result<Source, Failure> {
        let path = Path::new(from);
        if from.contains("://") || path.is_dir() {
            return Ok(Source::Archive(Box::new(ArchivedState::open(from, args).await?)));
        }

        let help = "--from takes the file of a snapshot, or the directory or URL of an archive";
        if !path.metadata().map_err(|error| Failure::file(path, &error, help))?.is_file() {
            return Err(Failure::with_help(format!("{from} is no regular file"), help));
        }
        if args.at.is_some() || args.at_revision.is_some() || args.timeline.is_some() {
            let problem = format!("{from} is a file, and a snapshot has only one moment");
            return Err(Failure::with_help(
                problem,
                "leave out the flags that choose one, such as --at, or name an archive",
            ));
        }

        let keys = match BackupKeys::open(path, &mut progress::of_stages()) {
            Err(error @ BackupError::Packed { format, .. }) => {
                let unpacked = unpack(format, path, scratch)?.ok_or_else(|| failed(error))?;
                let name = format!("/dev/fd/{}", unpacked.as_raw_fd());
                let opened = BackupKeys::open(Path::new(&name), &mut progress::of_stages());
                opened.map_err(|error| {
                    let problem = error.to_string().replace(&name, &format!("the content of {from}"));
                    Failure::with_help(
                        problem,
                        "if the file is packed with tar, unpack it, and name the snapshot in it",
                    )
                })?
            }
            opened => opened.map_err(failed)?,
        };
        Ok(Source::Snapshot(Box::new(keys)))
    }

    pub(super) fn config(&self) -> CopyConfig {
        match self {
            Source::Snapshot(keys) => CopyConfig { revision: keys.revision, history: None },
            Source::Archive(state) => {
                CopyConfig { revision: state.moment.position.revision, history: Some(state.history.clone()) }
            }
        }
    }

    pub(crate) fn describe_moment(&self) -> String {
        match self {
            Source::Snapshot(keys) if keys.is_verified() => format!("revision {}", keys.revision),
            Source::Snapshot(keys) => {
                format!("revision {}; that file has no checksum, so it may be damaged", keys.revision)
            }
            Source::Archive(state) => match state.moment.uncertain_since {
                Some(since) => format!("{}; it may lack changes after {since}", state.moment),
                None => state.moment.to_string(),
            },
        }
    }

    pub(super) async fn keys_ending_with(&self, end: &[u8]) -> Result<Vec<Bytes>, Failure> {
        let state = match self {
            Source::Snapshot(keys) => {
                return Ok(keys
                    .keys()
                    .filter(|key| key.ends_with(end))
                    .map(Bytes::copy_from_slice)
                    .collect());
            }
            Source::Archive(state) => state,
        };

        let mut found = Vec::new();
        let mut add = |record: Record| {
            if record.key.ends_with(end) {
                found.push(Bytes::copy_from_slice(&record.key));
            }
            Ok(())
        };
        let name_start = end.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
        state.visit(&|directory| directory.ends_with(&end[..name_start]), &mut add).await?;
        Ok(found)
    }

    /// Passes the keys below a prefix to `visit`, whose errors are about the file `output`.
    pub(crate) async fn visit(&self, prefix: &str, output: &Path, visit: Visitor<'_>) -> Result<(), Failure> {
        let prefix = prefix.as_bytes();
        let keys = match self {
            Source::Archive(state) => {
                return state.visit(&|directory| directory.starts_with(prefix), visit).await;
            }
            Source::Snapshot(keys) => keys,
        };

        let bar = progress_bar(PROGRESS, "reading", keys.keys().count() as u64);
        let visited = keys.visit(&mut |record| {
            bar.inc(1);
            if !record.key.starts_with(prefix) {
                return Ok(());
            }
            visit(record).map_err(|source| BackupError::Io { path: output.to_owned(), source })
        });
        visited.map_err(failed)
    }
}

impl ArchivedState {
    async fn open(from: &str, args: &SourceArgs) -> Result<ArchivedState, Failure> {
        let variable = std::env::var_os("PINTLE_ARCHIVE_KEY_FILE").filter(|path| !path.is_empty());
        let Some(key_file) = args.archive_key_file.clone().or(variable.map(Into::into)) else {
            return Err(Failure::with_help(
                "a directory or a URL is read as an archive, which needs its key",
                "set --archive-key-file; for a snapshot, name its file",
            ));
        };

        // A later start may have another working directory.
        let url = if from.contains("://") {
            from.to_owned()
        } else {
            absolute(from).map_err(failed)?.display().to_string()
        };
        let archive = ArchiveConfig { url, key_file: absolute(key_file).map_err(failed)? };
        let keys = Keys::read(&archive.key_file).map_err(failed)?;
        let reader = Archive::open(&archive.url, keys).map_err(failed)?.reader().await.map_err(failed)?;

        let target = args.at.or(args.at_revision.map(Target::Revision)).unwrap_or(Target::Latest);
        let moment = reader.locate(target, args.timeline).await.map_err(failed)?;
        check_choice(&reader, &moment, target, args.timeline)?;

        let history =
            CopiedHistory { archive, timeline: moment.timeline, archive_id: reader.id().to_owned() };
        Ok(ArchivedState { reader, moment, history })
    }

    async fn visit(
        &self,
        is_wanted: &(dyn Fn(&[u8]) -> bool + Sync),
        visit: Visitor<'_>,
    ) -> Result<(), Failure> {
        let bar = progress_bar(PROGRESS, "reading", 0);
        let mut show = |done, total| {
            bar.set_length(total);
            bar.set_position(done);
        };

        let selection = Selection::Directories(is_wanted, &BTreeSet::new());
        let skipped =
            self.reader.state(&self.moment, selection, &mut |record| visit(stored(record)), &mut show).await;
        for damage in skipped.map_err(failed)? {
            errln!("warning: {damage}; an earlier snapshot was used, with the same result");
        }
        Ok(())
    }
}
