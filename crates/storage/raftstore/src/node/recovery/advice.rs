//! Tells an operator what a member has found, and what to do. A waiting or exiting member logs it. A running one also
//! shows it on `/readyz` and in `endpoint status`.

use super::inspection::Flaw;
use super::{CONSENT_FILE, Reason, Recovery, Refusal, Survey};
use crate::node::{FatalError, StartError};
use std::path::Path;

impl Recovery {
    /// Says why the member waits.
    pub(super) fn advice(&self, reason: Reason, survey: &Survey) -> String {
        let urls = self.peer_urls().join(",");
        let absent = self.describe_absent(survey);

        match reason {
            Reason::NoCluster => format!(
                "It waits for a member with data or, in a new cluster, for a majority of the other members of \
                 --initial-cluster. If the members have changed, update that flag.{absent}"
            ),
            Reason::NotListed => format!(
                "The cluster has no member with the peer URLs {urls}. To add one, run `pintle ctl member add {} \
                 --peer-urls {urls}`",
                self.options.name
            ),
            Reason::NoMajority => format!(
                "It waits for a majority of the voters, and can't count itself. Start the other members; those that wait, too, don't respond.{absent} {}",
                self.procedure_of_cluster()
            ),
            Reason::DirectoryGone => advice_when_gone(&self.options.directory),
        }
    }

    /// Says why the member stays although it has left Raft.
    pub(super) fn advice_when_frozen(&self) -> String {
        let if_healthy = if self.facts().is_sole_member {
            ""
        } else {
            " If a majority of the other members is healthy, stop this member instead, and replace it."
        };
        format!(
            "Its process may have the only copy of the data, so don't stop it: save a backup now (`pintle ctl snapshot \
             save`), and restore that.{if_healthy}"
        )
    }

    /// The error of a start that exits.
    pub(super) fn refusal(&self, refusal: Refusal, flaw: Option<&Flaw>, survey: &Survey) -> StartError {
        match (refusal, flaw) {
            (Refusal::NotAdded, _) if survey.reports.iter().any(|report| report.is_in_raft) => {
                StartError::NotAdded(self.options.name.clone())
            }
            (Refusal::NotAdded, _) => {
                let error = survey.silent.values().next().cloned();
                StartError::NoResponse(error.unwrap_or_else(|| "no other member has data".to_owned()))
            }
            _ => StartError::Refused(self.exit(refusal, flaw.unwrap_or(&Flaw::Empty))),
        }
    }

    /// The error of a member that exits.
    pub(super) fn exit(&self, refusal: Refusal, flaw: &Flaw) -> FatalError {
        let member = self.identity().member;
        let problem = self.describe(flaw);
        let consent = format!("`touch {}`", quoted(&self.options.directory.join(CONSENT_FILE)));
        let mount = "The member has changed no data. If a volume is not mounted, mount it and start the member again.";

        match refusal {
            Refusal::Removed => FatalError::Removed { member },
            Refusal::Duplicate => FatalError::Duplicate { member },
            Refusal::NoPeers => FatalError::LostDataDir { member },
            Refusal::SecondCluster => FatalError::SecondCluster { member },
            Refusal::NotTold | Refusal::NotAdded => FatalError::NotWhole(format!(
                "{problem}, but the cluster has had a member here. {mount} If the data is lost, run {consent} or set \
                 --replace-lost-member, and start the member again: it then rejoins with a new ID. {}",
                self.procedure_of_cluster()
            )),
            Refusal::NotWhole if self.facts().is_sole_member => FatalError::NotWhole(format!(
                "{problem}. {mount} Otherwise run `pintle ctl accept-loss {}`, which keeps every intact entry, or \
                 restore a backup. Acknowledged writes may be lost",
                quoted(&self.options.directory)
            )),
            Refusal::NotWhole => FatalError::NotWhole(format!(
                "{problem}. {mount} Otherwise move all its files away, run {consent}, and start the member again: it \
                 then rejoins with a new ID. {}",
                self.procedure_of_cluster()
            )),
        }
    }

    pub(super) fn describe(&self, flaw: &Flaw) -> String {
        format!("the data directory {} can't be used: {flaw}", self.options.directory.display())
    }

    fn procedure_of_cluster(&self) -> String {
        let path = quoted(&self.options.directory);
        format!(
            "If no majority can return, stop all members, find the newest directory with `pintle ctl check {path}`, and \
             save its data with `pintle ctl accept-loss {path} --save FILE`"
        )
    }

    /// A sentence for each member that is of no help, with a space before it.
    fn describe_absent(&self, survey: &Survey) -> String {
        let cluster = self.identity().cluster;
        let mut problems = survey.silent.clone();

        for report in &survey.reports {
            if !report.is_in_raft && !report.is_fresh {
                problems.insert(report.address, "it has lost data, too".to_owned());
            } else if report.cluster != cluster && (report.is_fresh || !report.has_same_token) {
                let problem = format!(
                    "it belongs to cluster {:x}, this member to {cluster:x}: --initial-cluster or \
                     --initial-cluster-token of one of them may be wrong",
                    report.cluster
                );
                problems.insert(report.address, problem);
            }
        }

        let sentences = problems.iter().map(|(address, problem)| {
            format!(" The member at {} is missing ({problem}).", survey.urls[address].join(","))
        });
        sentences.collect()
    }
}

/// Says why a member that has restarted itself waits.
pub(in crate::node) fn advice_when_gone(directory: &Path) -> String {
    format!(
        "The member has restarted itself, and {} no longer has its data. It waits until its volume is mounted, or its \
         directory is moved back",
        directory.display()
    )
}

/// A path as one word of a shell command.
fn quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    shlex::try_quote(&text).map_or_else(|_| text.to_string(), |quoted| quoted.into_owned())
}
