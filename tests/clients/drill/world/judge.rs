//! Judges one run of `undelete` or `revert` by the journal. The rules are:
//!
//! 1. No write is wrong; [`Judge::check_write`] says what that means.
//! 2. Each selected object equals its recorded version, or a row names it, and then the exit status is not 0.
//! 3. The command refuses nothing and names nothing without a reason; [`Judge::has_obstacle`] lists those.
//! 4. What else went missing is named.

use super::cluster::ADMIN;
use super::goal::{Goal, Goals};
use super::invocation::{DELETE_CREATED, INTO_RECREATED, Invocation, KEEP_GOING, OVERWRITE, Source};
use super::journal::{CRD, Change, Journal, Key, OWNERS, Version, text};
use super::release::records;
use super::script::{DATABASES, GITOPS, OPERATOR};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const IN_OTHER_NAMESPACE: &str = "its namespace is another one now";
pub(super) const DESPITE_GAP: &str = "history has a gap";
pub(super) const NOT_NAMED: &str = "no row names it";

/// The output of `-o json`.
#[derive(Default)]
pub(super) struct Report {
    results: BTreeMap<Key, String>,
    /// The rows that say that an object is not as it was.
    named: BTreeSet<Key>,
    also_missing: BTreeSet<Key>,
}

impl Report {
    /// A command that fails before it has a plan prints nothing, and that is an empty report.
    pub(super) fn parse(stdout: &str) -> Result<Report, String> {
        let mut report = Report::default();
        if stdout.is_empty() {
            return Ok(report);
        }

        let json: Json = stdout.parse().map_err(|error| format!("the output is no JSON: {error}"))?;
        let rows = |name: &str| json[name].as_array().into_iter().flatten();
        let key = |row: &Json| Key::new(text(&row["kind"]), text(&row["namespace"]), text(&row["name"]));
        for row in rows("objects") {
            let result = text(&row["result"]);
            if ["differs", "failed"].contains(&result) || !row["differences"][0].is_null() {
                report.named.insert(key(row));
            }
            report.results.insert(key(row), result.to_owned());
        }
        report.also_missing = rows("alsoMissing").map(key).collect();
        Ok(report)
    }

    fn says(&self, key: &Key, results: &[&str]) -> bool {
        self.results.get(key).is_some_and(|result| results.contains(&result.as_str()))
    }
}

pub(super) struct Judge<'a> {
    invocation: &'a Invocation,
    /// It includes the writes of the command.
    journal: &'a Journal,
    writes: &'a [Change],
    goals: Goals<'a>,
}

impl<'a> Judge<'a> {
    /// The changes from the index `first_write` on are the command's.
    pub(super) fn new(invocation: &'a Invocation, journal: &'a Journal, first_write: usize) -> Judge<'a> {
        let (earlier, writes) = journal.changes.split_at(first_write);
        Judge { invocation, journal, writes, goals: Goals::of(invocation, journal, earlier) }
    }

    /// The UIDs of the namespaces that the command has created, each with that of the recorded one.
    pub(super) fn restored_namespaces(&self) -> Vec<(String, String)> {
        let created =
            self.writes.iter().filter(|write| write.key.kind == "Namespace" && write.before.is_none());
        let uids = |write: &Change| {
            Some((
                write.after.as_ref()?.uid.clone(),
                self.goals.objects.get(&write.key)?.then.as_ref()?.uid.clone(),
            ))
        };
        created.filter_map(uids).collect()
    }

    /// Whether the command has to refuse as a whole, or finds nothing to do.
    pub(super) fn may_refuse(&self) -> bool {
        self.must_refuse()
            || self.required().all(|(key, goal)| self.is_reached(key, goal)) && self.writes.is_empty()
            || self.invocation.saved_at.is_some()
                && self.required().any(|(key, goal)| self.is_foreign(key, goal))
    }

    fn must_refuse(&self) -> bool {
        self.goals.has_gap
            || self.required().any(|(key, goal)| key.kind == "Namespace" && self.is_foreign(key, goal))
    }

    /// A plan must tell an existing object that differs from an equal one.
    pub(super) fn check_plan(&self, report: &Report) -> Result<(), String> {
        if self.must_refuse() {
            let is_known = |goal: &Goal<'_>| {
                goal.changes.iter().any(|(change, is_selected)| {
                    *is_selected && change.start >= self.journal.lost_until && change.edit().is_some()
                })
            };
            let has_plan = self.invocation.is_revert() && self.required().any(|(_, goal)| is_known(goal));
            return if has_plan && report.results.is_empty() {
                Err("the refusal prints no plan".to_owned())
            } else {
                Ok(())
            };
        }
        for (key, goal) in self.required().filter(|(key, goal)| !self.is_reached(key, goal)) {
            let is_planned = report.says(key, &["create", "update", "replace", "delete"]);
            // The run completes an object that an earlier one has left without its owner.
            let versions = goal.then.as_ref().zip(self.journal.now.get(key));
            let lacks_only_owner =
                versions.is_some_and(|(then, now)| then.differing_fields(now).iter().eq([OWNERS]));
            if !is_planned && !lacks_only_owner && !self.is_named(key, goal, report) {
                return Err(format!("{key:?} differs, and in the plan {NOT_NAMED}"));
            }
        }
        Ok(())
    }

    pub(super) fn check_writes(&self, report: &Report) -> Result<(), String> {
        for write in self.writes {
            self.check_write(write, report)
                .map_err(|reason| format!("wrong write to {:?}: {reason}", write.key))?;
        }
        Ok(())
    }

    /// A write is right if it brings a selected object closer to its recorded version, in the namespace that it was in, and
    /// costs nobody else a change. Each flag of consent lifts one of these conditions.
    fn check_write(&self, write: &Change, report: &Report) -> Result<(), String> {
        let key = &write.key;
        if self.goals.has_gap {
            return Err(DESPITE_GAP.to_owned());
        }
        let goal = self.goals.objects.get(key).ok_or("it is not selected")?;
        if self.is_foreign(key, goal) {
            return Err(IN_OTHER_NAMESPACE.to_owned());
        }
        if self.must_refuse() {
            return Err("the selected Namespace is another one now".to_owned());
        }
        if self.is_changed_since_saving(goal) {
            return Err("it has changed since the plan was saved".to_owned());
        }

        let may_overwrite = self.invocation.has(OVERWRITE);
        let last_creation_or_deletion = goal.changes.iter().rfind(|(change, _)| change.edit().is_none());
        let is_of_others = last_creation_or_deletion
            .is_some_and(|(change, is_selected)| !is_selected && change.user != ADMIN)
            && (self.invocation.is_revert() || write.before.is_some());

        match (&goal.then, &write.after) {
            (Some(_), None) => Err("it existed before, and is deleted now".to_owned()),
            (None, Some(_)) => Err("it did not exist before".to_owned()),
            (None, None) => self.check_deletion(key, goal, report),
            (Some(then), Some(after)) => {
                let is_changed = write.edit().is_none_or(|(before, after)| before.fields != after.fields);
                if is_of_others && is_changed && !may_overwrite {
                    return Err("somebody else has created or deleted it since".to_owned());
                }
                if write.is_deletion() && !self.invocation.has(DELETE_CREATED) && !may_overwrite {
                    return Err("it is replaced without consent".to_owned());
                }
                self.check_fields(write, goal, then, after)
            }
        }
    }

    fn check_fields(
        &self,
        write: &Change,
        goal: &Goal<'_>,
        then: &Version,
        after: &Version,
    ) -> Result<(), String> {
        let written = |path: &String| {
            write.before.as_ref().is_none_or(|before| before.fields.get(path) != after.fields.get(path))
        };
        for path in after.differing_fields(then).iter().filter(|path| written(path)) {
            // An object whose owner is gone comes back without the reference.
            let is_orphan = path == OWNERS && !after.fields.contains_key(OWNERS);
            // A selected deletion may have removed what somebody else had created again. That is a later change, too.
            let mut created =
                goal.of_others().filter(|change| change.before.is_none()).flat_map(|change| &change.after);
            let is_of_recreated = self.invocation.is_revert()
                && created.any(|version| version.fields.get(path) == after.fields.get(path));
            if !is_orphan && !is_of_recreated && !is_value_of_others(goal, path, after) {
                return Err(format!(
                    "{path} is {:?}, and was {:?}",
                    after.fields.get(path),
                    then.fields.get(path)
                ));
            }
        }

        let Some(before) = write.before.as_ref().filter(|_| !self.invocation.has(OVERWRITE)) else {
            return Ok(());
        };
        for path in before.differing_fields(after) {
            let last =
                goal.changes.iter().rfind(|(change, _)| change.edit().is_none() || has_edited(change, &path));
            if last.is_some_and(|(change, is_selected)| !is_selected && change.user != ADMIN) {
                return Err(format!("somebody else has changed {path} since"));
            }
        }
        Ok(())
    }

    fn check_deletion(&self, key: &Key, goal: &Goal<'_>, report: &Report) -> Result<(), String> {
        if goal.of_others().any(|change| change.user != ADMIN) && !self.invocation.has(OVERWRITE) {
            return Err("somebody else has changed it since".to_owned());
        }
        if key.is_record() {
            return Ok(());
        }
        if !self.invocation.has(DELETE_CREATED) || ["Namespace", CRD].contains(&key.kind.as_str()) {
            return Err("it is deleted without consent".to_owned());
        }

        let is_unfinished = |other: &Key| {
            let goal = self.goals.objects.get(other);
            other.namespace == key.namespace && goal.is_none_or(|goal| goal.then.is_some())
        };
        match report.named.iter().chain(&self.invocation.skipped).find(|other| is_unfinished(other)) {
            Some(other) if !self.invocation.has(KEEP_GOING) => Err(format!("{other:?} may still need it")),
            _ => Ok(()),
        }
    }

    /// Checks the state after `--apply`, the rows and the exit status against each other.
    pub(super) fn check_result(&self, report: &Report, is_success: bool) -> Result<(), String> {
        if is_success && (self.must_refuse() || !report.named.is_empty()) {
            return Err(
                "the exit status is 0 in spite of a gap, a reused name or a named difference".to_owned()
            );
        }
        if !is_success && self.may_refuse() && self.writes.is_empty() {
            return Ok(());
        }

        for (key, goal) in self.required() {
            let is_reached = self.is_reached(key, goal);
            if !is_reached && !self.is_named(key, goal, report) {
                return Err(format!("{key:?} differs{}, and {NOT_NAMED}", self.describe(key, goal)));
            }
            if (!is_reached || report.named.contains(key)) && !self.has_obstacle(key, goal, report) {
                return Err(format!("{key:?} is named or left{} without a reason", self.describe(key, goal)));
            }
        }

        // The server makes the other objects of a namespace by itself.
        let has_trouble = |key: &Key| {
            self.required().any(|(other, goal)| other.home() == key.home() && self.is_foreign(other, goal))
        };
        let is_stray = |key: &&Key| !self.goals.objects.contains_key(key) && !has_trouble(key);
        if let Some(key) =
            report.named.iter().find(is_stray).filter(|key| !self.invocation.skipped.contains(key))
        {
            return Err(format!("{key:?} decides the exit status, but is not selected"));
        }
        if !is_success && report.named.is_empty() {
            return Err("the command fails without a reason".to_owned());
        }

        self.check_release(is_success)?;
        self.check_also_missing(report)
    }

    /// The reasons for which a selected object may stay as it is.
    fn has_obstacle(&self, key: &Key, goal: &Goal<'_>, report: &Report) -> bool {
        let (invocation, now) = (self.invocation, &self.journal.now);
        let may_overwrite = invocation.has(OVERWRITE);
        let is_by_robot = |change: &Change| [GITOPS.user, OPERATOR.user].contains(&change.user.as_str());
        let is_contested =
            goal.of_others().next().is_some() || goal.changes.iter().any(|(change, _)| is_by_robot(change));
        let is_upgraded_since =
            goal.changes.first().is_some_and(|(change, _)| change.version().is_of_release())
                && self.is_release_upgraded_since();
        let has_other_rows = report.named.iter().chain(&invocation.skipped).any(|other| {
            other != key
                && (other.namespace == key.namespace
                    || key.namespace.is_empty()
                    || other.namespace.is_empty())
        });

        let Some(then) = &goal.then else {
            let is_kept = !invocation.has(DELETE_CREATED) || ["Namespace", CRD].contains(&key.kind.as_str());
            return is_contested || is_upgraded_since || (!key.is_record() && (is_kept || has_other_rows));
        };

        let mut needs = Vec::from_iter(then.owner(key));
        needs.extend((!key.namespace.is_empty()).then(|| key.home()));
        needs.extend((key.kind == "Database").then(|| Key::new(CRD, "", DATABASES)));
        let is_immutable = now.get(key).is_some_and(|current| current.fields.contains_key("immutable"));
        // Workloads and custom objects wait for the data of their namespace.
        let has_failed =
            |other: &Key| other != key && other.namespace == key.namespace && report.says(other, &["failed"]);
        let waits =
            ["Deployment", "Database"].contains(&key.kind.as_str()) && report.named.iter().any(has_failed);

        // An undelete deletes no later record, and a release can't have two deployed ones.
        let is_outdated_record = !invocation.is_revert()
            && key.is_record()
            && records(now).last().is_some_and(|(_, newest)| !self.goals.objects.contains_key(newest));

        (is_contested && !may_overwrite)
            || is_outdated_record
            || is_upgraded_since
            || self.is_foreign(key, goal)
            || self.is_changed_since_saving(goal)
            || needs.iter().any(|needed| !now.contains_key(needed))
            || (is_immutable && (is_contested || !invocation.has(DELETE_CREATED)))
            || (waits && !invocation.has(KEEP_GOING))
    }

    /// Whether somebody else has made a revision of the release since the selected changes began.
    fn is_release_upgraded_since(&self) -> bool {
        let changes = self.goals.objects.values().flat_map(|goal| goal.changes.first());
        let Some(start) = changes.map(|(change, _)| change.start).min() else { return false };
        self.journal.changes.iter().any(|change| {
            let is_selected = self.goals.objects.get(&change.key).is_some_and(|goal| goal.then.is_none());
            change.key.is_record()
                && change.before.is_none()
                && change.start >= start
                && change.user != ADMIN
                && !is_selected
        })
    }

    /// A success that has written Helm's records must leave a release that Helm can upgrade.
    fn check_release(&self, is_success: bool) -> Result<(), String> {
        let now = &self.journal.now;
        let statuses: Vec<&str> =
            records(now).iter().map(|(_, key)| text(&now[key].fields["labels.status"])).collect();
        let is_broken = statuses.last().is_some_and(|last| *last != "deployed")
            || statuses.iter().filter(|status| **status == "deployed").count() > 1;
        let is_whole =
            self.invocation.is_revert() || self.invocation.targets.iter().all(|key| key.kind == "Namespace");
        if is_success && is_whole && is_broken && self.writes.iter().any(|write| write.key.is_record()) {
            return Err(format!("the exit status is 0, and the release's records are {statuses:?}"));
        }
        Ok(())
    }

    fn check_also_missing(&self, report: &Report) -> Result<(), String> {
        let now = &self.journal.now;
        for key in &report.also_missing {
            let was_deleted =
                self.journal.changes.iter().any(|change| change.key == *key && change.is_deletion());
            if report.results.contains_key(key) || (now.contains_key(key) && !was_deleted) {
                return Err(format!("{key:?} is called missing, but is selected or was never deleted"));
            }
        }

        let (Source::Since(since) | Source::At(since)) = self.invocation.source else { return Ok(()) };
        let until = self.invocation.until.min(self.invocation.saved_at.unwrap_or(u64::MAX));
        let (then, at_end) = (self.journal.state_at(since), self.journal.state_at(until));
        let is_near = |key: &Key| {
            key.namespace.is_empty()
                || self.goals.objects.keys().any(|selected| selected.namespace == key.namespace)
        };
        let is_named = |key: &Key| report.also_missing.contains(key) || report.results.contains_key(key);

        for (key, version) in
            then.iter().filter(|(key, _)| !now.contains_key(key) && !at_end.contains_key(key))
        {
            // The row of a namespace, a CRD or an owner stands for what went with it.
            let mut roots = vec![key.home()];
            roots.extend(version.owner(key));
            roots.extend((key.kind == "Database").then(|| Key::new(CRD, "", DATABASES)));
            let is_covered = is_named(key) || roots.iter().any(|root| report.also_missing.contains(root));
            if is_near(key) && !is_covered && !self.invocation.skipped.contains(key) {
                return Err(format!("{key:?} went missing in the period, and {NOT_NAMED}"));
            }
        }
        Ok(())
    }

    fn required(&self) -> impl Iterator<Item = (&Key, &Goal<'a>)> {
        self.goals.objects.iter().filter(|(_, goal)| goal.is_required)
    }

    /// Whether an object equals its recorded version, apart from fields that only others have edited.
    fn is_reached(&self, key: &Key, goal: &Goal<'_>) -> bool {
        let (Some(then), Some(now)) = (&goal.then, self.journal.now.get(key)) else {
            return goal.then.is_none() && !self.journal.now.contains_key(key);
        };
        let is_only_of_others = |path: &String| {
            let is_selected =
                goal.changes.iter().any(|(change, is_selected)| *is_selected && has_edited(change, path));
            self.invocation.is_revert() && !is_selected && is_value_of_others(goal, path, now)
        };
        !self.is_foreign(key, goal) && then.differing_fields(now).iter().all(is_only_of_others)
    }

    fn is_named(&self, key: &Key, goal: &Goal<'_>, report: &Report) -> bool {
        report.named.contains(key) || (goal.then.is_none() && report.says(key, &["keep"]))
    }

    fn is_foreign(&self, key: &Key, goal: &Goal<'_>) -> bool {
        let is_restored = |write: &Change| write.key == key.home() && write.before.is_none();
        !self.invocation.has(INTO_RECREATED)
            && !self.writes.iter().any(is_restored)
            && goal.then.as_ref().is_some_and(|then| self.journal.is_name_reused(key, then))
    }

    fn is_changed_since_saving(&self, goal: &Goal<'_>) -> bool {
        self.invocation
            .saved_at
            .is_some_and(|saved_at| goal.changes.iter().any(|(change, _)| change.end > saved_at))
    }

    fn describe(&self, key: &Key, goal: &Goal<'_>) -> String {
        match (&goal.then, self.journal.now.get(key)) {
            (Some(then), Some(now)) => format!(" (fields {:?})", then.differing_fields(now)),
            (Some(_), None) => " (it is missing)".to_owned(),
            (None, Some(_)) => " (it is new)".to_owned(),
            (None, None) => String::new(),
        }
    }
}

fn has_edited(change: &Change, path: &str) -> bool {
    change.edit().is_some_and(|(before, after)| before.fields.get(path) != after.fields.get(path))
}

/// Whether a field has a value to which somebody else has edited it since.
fn is_value_of_others(goal: &Goal<'_>, path: &str, version: &Version) -> bool {
    let mut edits = goal.of_others().filter(|change| has_edited(change, path)).filter_map(Change::edit);
    edits.any(|(_, after)| after.fields.get(path) == version.fields.get(path))
}
