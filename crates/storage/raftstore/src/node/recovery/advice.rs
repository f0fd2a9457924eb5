//! Tells an operator why a member waits, and names the choices. The log, `/readyz` and `endpoint status` show it.

use super::{Facts, Reason, Recovery, Survey};

const RESTORE_FROM_SURVIVOR: &str = "save a backup from the member with the highest revision (`pintle ctl snapshot \
                                     save`), and restore it on all members";

impl Recovery {
    pub(super) fn advice(&self, reason: Reason, survey: &Survey) -> String {
        let path = self.options.directory.display();
        let urls = self.peer_urls().join(",");
        let add = format!("`pintle ctl member add {} --peer-urls {urls}`", self.options.name);
        let accept = format!("go on without those writes: `pintle ctl accept-loss {path}`");
        let absent = self.describe_absent(survey);

        match reason {
            Reason::NoCluster => format!(
                "it waits for a member with data or, in a new cluster, for a majority of the other members of \
                 --initial-cluster. If the members have changed, update that flag.{absent}"
            ),
            Reason::NotListed => {
                format!("the cluster has no member with the peer URLs {urls}. To add one, run {add}")
            }
            Reason::NoMajority => format!(
                "it waits for a majority of the voters, and can't count itself. If its disk is not mounted, stop it, \
                 mount the disk, and start it again. Otherwise start the other members. If they are no majority, as \
                 in a cluster of two, {RESTORE_FROM_SURVIVOR}.{absent}"
            ),
            Reason::ReplacementForbidden(member) => format!(
                "--replace-lost-member=false keeps it from replacing member {member:x}. If its disk is not mounted, \
                 stop it, mount the disk, and start it again. If the data is lost, run `pintle ctl member remove \
                 {member:x}` and {add}"
            ),
            Reason::ReplacedBy(member) => format!(
                "another member knows this machine as member {member:x}, so it has probably run on another directory, \
                 such as the one that its volume hides. Start it on that directory again. If that one is lost and no \
                 leader returns, {RESTORE_FROM_SURVIVOR}.{absent}"
            ),
            Reason::CatchingUp => "it gets the committed entries from the other members".to_owned(),
            Reason::SilentMajority => format!(
                "it waits for the other members, which may have those entries. Start them. If they are gone for good, \
                 restore a backup.{absent}"
            ),
            Reason::SilentVoter => format!(
                "it waits for a leader, or for a voter that may have the only copy of acknowledged writes.{absent} \
                 Start what is missing. If it is gone for good, restore a backup, or {accept}"
            ),
            Reason::LostAfter(last) if !absent.is_empty() => format!(
                "the members that take part lack the entries after {}. Acknowledged writes may be among them.{absent} \
                 A missing member may still have them, so follow the advice in its log first. If none returns, restore \
                 a backup, or {accept}",
                last.index
            ),
            Reason::LostAfter(last) => format!(
                "no member has the entries after {}, which a majority of the voters has lost. Acknowledged writes may \
                 be among them.{absent} Restore a backup, or {accept}",
                last.index
            ),
            Reason::Unreadable => format!(
                "its files may have the only copy of acknowledged writes, so it leaves them as they are.{absent} Repair \
                 or mount the disk, or start the other members. If neither is possible, restore a backup, or {accept}"
            ),
            Reason::NoData => "it has none of its data, and no member with data responds. Mount log/, snapshots/ and \
                 state/ on all members, and start those that are down. If the data of all members is lost, restore a \
                 backup (`pintle ctl snapshot restore`)"
                .to_owned(),
            Reason::OnlyCopy => format!(
                "its process may have the only copy of the data, so don't stop it, and save a backup now. It restarts \
                 by itself when its files are back and its disk can be written, or when a majority of the other voters \
                 has the data. If neither will happen, {RESTORE_FROM_SURVIVOR}.{absent}"
            ),
            Reason::ForeignFiles => format!(
                "{path} now has other files, and the member does not touch them. Restart the member to use them. If \
                 you need the data of its process, save a backup now (`pintle ctl snapshot save`)"
            ),
        }
    }

    /// A sentence for each member that is of no help, with a space before it.
    fn describe_absent(&self, survey: &Survey) -> String {
        let Facts { cluster, address: own_address, .. } = self.facts();
        let awaits_own_log =
            survey.reports.iter().any(|report| report.address == own_address && report.awaits_log);
        let mut problems = survey.silent.clone();

        for report in survey.reports.iter().filter(|report| report.address != own_address) {
            if !report.is_in_raft && !report.is_fresh {
                problems.insert(report.address, "it has lost data, too".to_owned());
            } else if report.awaits_log {
                // Two members that wait for their logs must not send the operator to each other.
                let problem = if awaits_own_log {
                    "it waits for its own log/, too"
                } else {
                    "it waits for its own log/, so follow the advice of that member first"
                };
                problems.insert(report.address, problem.to_owned());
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
