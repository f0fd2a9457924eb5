//! The start of a member, up to the moment at which it may open its files.
//!
//! ```text
//! check      the flags fit the directory, and the cluster still has its ID
//! inspect    read errors are waited out; then the directory is whole, or has a flaw
//! get an ID  only with a flaw: replace, claim, move the files aside, adopt
//! ```

use super::inquiry::Confirm;
use super::inspection::{Flaw, FoundFiles};
use super::{Action, Address, Directory, Event, Reason, Recovery, Refusal, State, Survey, decide};
use crate::executor;
use crate::log::{self, Log};
use crate::node::start::initial_members;
use crate::node::{DataDir, DataDirError, Identity, MEMBER_FILE, Part, StartError};
use crate::snapshots;
use crate::store::{self, Store};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Time for which a member asks the others before it opens its files. They may need it for a quorum, and it finds out
/// later anyway if it was removed.
const BRIEF_SURVEY: Duration = Duration::from_millis(250);
/// A replacement needs three surveys. The further ones are for a change of the leader.
const JOIN_ROUNDS_MAX: usize = 6;
/// etcd's default name. A member with this name probably has the default peer URL, too, which then says nothing.
const DEFAULT_NAME: &str = "default";

impl Recovery {
    /// Opens the log and the state. A new directory that gets no ID now starts without one, so that the member can
    /// respond to health checks and to other new members while it goes on asking.
    pub(in crate::node) async fn start(&self) -> Result<(Log, Arc<Store>), StartError> {
        if let Some(stored) = self.member_file.identity() {
            self.check_flags(&stored)?;
            self.check_membership().await?;
        }

        let files = match self.inspect().await? {
            Ok(files) => self.admit(files)?,
            Err(flaw) => {
                self.get_id(&flaw).await?;
                self.inspect()
                    .await?
                    .map_err(|flaw| self.refusal(Refusal::NotWhole, Some(&flaw), &Survey::default()))?
            }
        };
        self.open(files).await
    }

    /// Asks the others whether the ID of this directory was removed or replaced, or is in use elsewhere.
    async fn check_membership(&self) -> Result<(), StartError> {
        if self.state() != State::Member || self.facts().is_sole_member {
            return Ok(());
        }

        let survey =
            timeout(BRIEF_SURVEY, self.survey(Vec::new(), Confirm::IfIdIsMissing)).await.unwrap_or_default();
        match decide(self.state(), &self.facts(), Event::Starting(&survey)) {
            (_, Action::Refuse(refusal)) => Err(self.refusal(refusal, None, &survey)),
            (next, _) if next == self.state() => Ok(()),
            (next, _) => Ok(self.enter_durably(next)?),
        }
    }

    /// Returns the files if they are whole. A file that stays unreadable counts as damaged.
    async fn inspect(&self) -> Result<Result<FoundFiles, Flaw>, StartError> {
        let patience = self.options.resource_limits.scrub_rest;
        let deadline = Instant::now() + patience;

        loop {
            if let Some(flaw) = Flaw::of_names(&*self.data_dir, &self.member_file)? {
                return Ok(Err(flaw));
            }

            let files = self.read_files().await?;
            if files.has_read_errors() && Instant::now() < deadline {
                tracing::warn!(
                    "can't read a file of the data directory; trying again, because the error may pass"
                );
                drop(files);
                sleep(patience / 5).await;
                continue;
            }

            let Some(flaw) = files.flaw(&self.member_file.contents())? else { return Ok(Ok(files)) };
            // A state that can't be opened on a full disk may be the one that the log continues.
            return files
                .state
                .system_error()
                .map_or(Ok(Err(flaw)), |error| Err(StartError::StateUnavailable(error)));
        }
    }

    async fn read_files(&self) -> Result<FoundFiles, StartError> {
        let data_dir = self.fenced_data_dir();
        let limits = self.options.resource_limits;
        let options = store::Options {
            volume: data_dir.volume(limits.cache_bytes)?,
            snapshots: data_dir.snapshot_files()?,
            memory_limits: limits.store,
        };
        let member = self.member_file.contents();
        blocking(move || FoundFiles::read(&data_dir, &member, limits.log, options)).await?
    }

    /// Decides whether the member may run on its whole files.
    fn admit(&self, files: FoundFiles) -> Result<FoundFiles, StartError> {
        // Releases before 0.3.0 have stored a founder as new, for ever.
        if self.state() == State::New && self.identity().is_founder() && files.has_entries() {
            self.enter_durably(State::Member)?;
        }

        let facts = self.facts_with(files.has_entries());
        let survey = Survey::default();
        match decide(self.state(), &facts, Event::Inspected(Directory::Whole, &survey)) {
            (_, Action::Wait(reason)) => Err(StartError::Waiting(self.advice(reason, &survey))),
            (_, Action::Refuse(refusal)) => Err(self.refusal(refusal, None, &survey)),
            _ => Ok(files),
        }
    }

    /// Leaves a directory without any log or state, and with a `member.json`. It asks the cluster as long as that makes
    /// progress.
    async fn get_id(&self, flaw: &Flaw) -> Result<(), StartError> {
        let mut advice = self.advice(Reason::NoMajority, &Survey::default());
        for _ in 0..JOIN_ROUNDS_MAX {
            let survey = self.survey(Vec::new(), Confirm::Always).await;
            let directory =
                if self.state() == State::Rejoining { Directory::Damaged } else { flaw.directory() };

            match decide(self.state(), &self.facts(), Event::Inspected(directory, &survey)) {
                (next, Action::Continue | Action::Found) => return Ok(self.enter_durably(next)?),
                (_, Action::Adopt(key)) => {
                    self.move_files_aside().await?;
                    return Ok(self.adopt(key, &survey)?);
                }
                (next, action @ (Action::Claim(_) | Action::Replace(_))) => {
                    if next == State::Rejoining && self.state() != next {
                        tracing::warn!("{}; this member rejoins with a new ID", self.describe(flaw));
                    }
                    self.enter_durably(next)?;
                    if let Err(error) = self.request_id(action, &survey).await {
                        advice = error;
                    }
                }
                (_, Action::Wait(reason)) => {
                    advice = self.advice(reason, &survey);
                    break;
                }
                (_, Action::Refuse(refusal)) => return Err(self.refusal(refusal, Some(flaw), &survey)),
                (_, action @ (Action::Restart | Action::Freeze)) => {
                    unreachable!("only a running member can {action:?}")
                }
            }
        }
        Err(StartError::Waiting(format!("{}. {advice}", self.describe(flaw))))
    }

    /// Moves the log, the snapshots and the state database aside, each within its own directory. History stays.
    async fn move_files_aside(&self) -> Result<(), StartError> {
        assert!(!self.state().is_in_raft(), "a member keeps its files as long as it has its ID");
        let data_dir = self.fenced_data_dir();
        let cache_bytes = self.options.resource_limits.cache_bytes;
        blocking(move || move_files_aside(&*data_dir, cache_bytes)).await??;

        Ok(self.member_file.change(|contents| {
            contents.log = false;
            contents.witness = false;
        })?)
    }

    /// Rejects the data directory of another member.
    fn check_flags(&self, stored: &Identity) -> Result<(), DataDirError> {
        let options = &self.options;
        let foreign = |wanted| {
            let path = options.directory.join(MEMBER_FILE);
            Err(DataDirError::Foreign { path, found: stored.member, cluster: stored.cluster, wanted })
        };

        let peers = self.member_file.contents().peers.unwrap_or_default();
        let peer_here =
            peers.urls.iter().find(|(_, urls)| Address::of(urls) == Address::of(self.peer_urls()));
        if let Some((peer, _)) = peer_here
            && options.name != DEFAULT_NAME
        {
            return foreign(*peer);
        }

        // Only its data directory knows the ID of a member that was added later.
        let wanted = self.identity_of_flags().member;
        if options.existing || options.members.len() == 1 || stored.member == wanted {
            return Ok(());
        }

        // A cluster that is not initialized yet starts with the members in the flags.
        let is_initialized = self.state() != State::New || stored.is_founder();
        if initial_members(options).contains_key(&stored.member)
            || stored.token != options.token
            || !is_initialized
        {
            return foreign(wanted);
        }
        tracing::info!(
            member = format!("{:x}", stored.member),
            "the ID of this member does not follow from --initial-cluster; if it has moved, run `pintle ctl member update`"
        );
        Ok(())
    }
}

/// Keeps the newest snapshot and the newest state database for inspection, and all of the log. Blocks.
fn move_files_aside(data_dir: &dyn DataDir, cache_bytes: u64) -> Result<(), StartError> {
    let moved = log::set_log_aside(&*data_dir.log_files()?, &*data_dir.files());
    moved.map_err(|source| DataDirError::Io { path: data_dir.path().join("log"), source })?;

    let snapshots = data_dir.snapshot_files()?;
    for name in snapshots::complete_names(&*snapshots).map_err(store::OpenError::from)?.iter().rev() {
        snapshots::set_aside(&*snapshots, name).map_err(store::OpenError::from)?;
    }

    if !data_dir.names(Part::State)?.is_empty() {
        let volume = data_dir.volume(cache_bytes)?;
        volume.retire().and_then(|()| volume.set_aside()).map_err(store::OpenError::from)?;
    }
    Ok(())
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, StartError> {
    executor::blocking(work).await.map_err(|error| StartError::Inconsistent(error.to_string()))
}
