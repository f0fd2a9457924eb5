//! The first step of a start: finds out which member the directory belongs to, or gets an ID for it.

use super::inquiry::Confirm;
use super::stamps::is_data;
use super::{Action, Address, Event, Reason, Recovery, Refusal, State, Survey, decide};
use crate::files::Files;
use crate::node::start::initial_members;
use crate::node::{DataDirError, Identity, MEMBER_FILE, Part, StartError};
use std::time::Duration;
use tokio::time::timeout;

/// Time for which a member asks the others before it opens its files. They may need it for a quorum, and it finds out
/// later anyway if it was removed.
const BRIEF_SURVEY: Duration = Duration::from_millis(250);
/// A replacement needs three surveys. The further ones are for a change of the leader.
const JOIN_ROUNDS_MAX: usize = 6;
/// etcd's default name. A member with this name probably has the default peer URL, too, which then says nothing.
const DEFAULT_NAME: &str = "default";

impl Recovery {
    /// Makes sure that `member.json` exists. A directory that gets no ID now starts without one, so that the member
    /// can respond to health checks and to other new members while it goes on asking.
    pub(in crate::node) async fn identify(&self) -> Result<(), StartError> {
        let Some(stored) = self.member_file.identity() else { return self.identify_new_directory().await };
        self.check_flags(&stored)?;
        self.stamps.check()?;

        if self.state().is_in_raft() && !self.facts().recorded_peers.is_empty() {
            let survey = timeout(BRIEF_SURVEY, self.survey(Vec::new(), Confirm::IfIdIsMissing))
                .await
                .unwrap_or_default();
            self.check_still_member(&survey)?;
        }

        self.member_file
            .check_owner()
            .map_err(|source| DataDirError::Io { path: self.data_dir.path(), source })?;
        self.take_member_file();
        if self.state() == State::Rejoining {
            self.join().await?;
        }
        Ok(())
    }

    async fn identify_new_directory(&self) -> Result<(), StartError> {
        // The data may be that of any member of any cluster.
        if self.has_files(&*self.data_dir.log_files()?)?
            || self.has_files(&*self.data_dir.snapshot_files()?)?
        {
            return Err(StartError::NoIdentity(self.member_file.unreadable()));
        }
        self.stamps.check()?;

        let (action, survey) = self.join().await?;
        let address = Address::of(self.peer_urls());
        let is_listed = survey
            .reports
            .iter()
            .flat_map(|report| &report.members)
            .any(|listing| listing.address == address);
        match action {
            Action::Adopt(_) => Ok(()),
            // As in etcd, a member that is to join a cluster exits if it finds none.
            _ if self.options.existing && !is_listed => {
                if survey.reports.iter().any(|report| report.is_in_raft) {
                    return Err(StartError::NotAdded(self.options.name.clone()));
                }
                let error = survey.silent.into_values().next();
                Err(StartError::NoResponse(error.unwrap_or_else(|| "no other member has data".to_owned())))
            }
            // This comes before the log exists, because a directory with a log and without an identity is damaged.
            _ => Ok(self.member_file.write_identity(&self.identity(), self.state())?),
        }
    }

    /// Asks the cluster for an ID as long as that makes progress. Returns the last action and its survey.
    pub(super) async fn join(&self) -> Result<(Action, Survey), StartError> {
        let mut survey = Survey::default();
        for _ in 0..JOIN_ROUNDS_MAX {
            survey = self.survey(Vec::new(), Confirm::IfAddressIsListed).await;
            let (next, action) = decide(self.state(), &self.facts(), Event::Surveyed(&survey));
            match action {
                Action::Refuse(refusal) => return Err(self.refusal(refusal)),
                Action::Adopt(key) => self.adopt(key, &survey)?,
                _ => {}
            }
            self.state.send_replace(next);

            if !matches!(action, Action::Claim(_) | Action::Replace(_)) {
                return Ok((action, survey));
            }
            if let Err(advice) = self.request_id(action, &survey).await {
                tracing::info!("this member is joining its cluster, but {advice}");
            }
        }
        Ok((Action::Wait(Reason::NoMajority), survey))
    }

    /// Rejects a directory whose ID was removed, or is in use elsewhere.
    pub(super) fn check_still_member(&self, survey: &Survey) -> Result<(), StartError> {
        match decide(self.state(), &self.facts(), Event::Starting(survey)) {
            (_, Action::Refuse(refusal)) => Err(self.refusal(refusal)),
            _ => Ok(()),
        }
    }

    fn refusal(&self, refusal: Refusal) -> StartError {
        StartError::Refused(refusal.error(self.identity().member))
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

    /// Writes `member.json` and its copy as those of this process, which also repairs them.
    fn take_member_file(&self) {
        if let Err(error) = self.member_file.repair() {
            // A member with a full disk has to start.
            tracing::warn!(%error, "can't write member.json and its copy; the scrub tries again");
        } else if let Some((name, reason)) = self.member_file.damage().first() {
            self.member_file.note_repair(Part::Member, &format!("{name}: {reason}"));
        }
    }

    fn has_files(&self, directory: &dyn Files) -> Result<bool, DataDirError> {
        let names =
            directory.list().map_err(|source| DataDirError::Io { path: self.data_dir.path(), source })?;
        Ok(names.iter().any(|name| is_data(name)))
    }
}
