//! What went with a deleted object: its dependents, the objects in a Namespace, those of a CRD, and the Endpoints of
//! a Service.

use super::step::Former;
use crate::history_client::{HistoryClient, Notes, Parameters, since};
use pintle_archive::Timestamp;
use pintle_command::failure::{Failure, failed};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_reports::history::{ChangeAction, ChangesReport, ObjectChange, When};
use std::collections::HashMap;
use std::time::Duration;

/// How long after a cluster-scoped object was gone its dependents are looked for. They may be anywhere, so this reads
/// all changes of that time. The garbage collector takes seconds.
const COLLECTION_TIME: Duration = Duration::from_secs(600);

/// An object as it was before its deletion began.
pub(super) struct Removal {
    pub(super) former: Former,
    /// Revision at which that began.
    pub(super) revision: u64,
    /// Revision at which another object got its name; `u64::MAX` if none has. What was removed from then on belonged to
    /// that one.
    pub(super) replaced_at: u64,
}

/// What links a removed object to those that were removed because of it.
#[derive(PartialEq, Eq, Hash)]
enum Link {
    Owner(String),
    Namespace(String),
    /// The name of a CRD.
    Resource(String),
    /// Namespace and name of a Service.
    Service(String, String),
}

impl Removal {
    /// `None` unless the change begins a deletion, and has the object.
    pub(super) fn of_change(change: &ObjectChange) -> Result<Option<Removal>, Failure> {
        if !change.is_removal() {
            return Ok(None);
        }

        let former = former_of(change, change.before.as_deref())?;
        let former = former.filter(|former| former.object.deletion_timestamp().is_none());
        Ok(former.map(|former| Removal { former, revision: change.revision, replaced_at: u64::MAX }))
    }

    fn links_to_dependents(&self) -> Vec<Link> {
        let object = &self.former.object;
        let mut links = vec![Link::Owner(object.uid().to_owned())];
        if self.former.is("Namespace") {
            links.push(Link::Namespace(object.name().to_owned()));
        } else if self.former.is("CustomResourceDefinition") {
            links.push(Link::Resource(object.name().to_owned()));
        } else if self.former.is("Service") {
            links.push(Link::Service(object.namespace().to_owned(), object.name().to_owned()));
        }
        links
    }

    fn links_to_causes(&self) -> Vec<Link> {
        let object = &self.former.object;
        let owners = object.owner_references().iter();
        let mut links: Vec<Link> =
            owners.map(|owner| Link::Owner(owner.text_at(&["uid"]).to_owned())).collect();
        links.push(Link::Namespace(object.namespace().to_owned()));

        if self.former.is_custom {
            let (group, _) = object.api_version().split_once('/').unwrap_or_default();
            links.push(Link::Resource(format!("{}.{group}", self.former.plural)));
        } else if self.former.is("Endpoints") {
            links.push(Link::Service(object.namespace().to_owned(), object.name().to_owned()));
        }
        links
    }
}

/// The removals among changes, which are oldest first. Each comes with the index of its change.
pub(super) fn removals_in(changes: &[ObjectChange]) -> Result<Vec<(usize, Removal)>, Failure> {
    let mut next_creations = HashMap::new();
    let mut removals = Vec::new();

    for (index, change) in changes.iter().enumerate().rev() {
        if change.action == ChangeAction::Created {
            next_creations.insert(change.key(), change.revision);
        } else if let Some(removal) = Removal::of_change(change)? {
            let replaced_at = next_creations.get(&change.key()).copied().unwrap_or(u64::MAX);
            removals.push((index, Removal { replaced_at, ..removal }));
        }
    }

    removals.reverse();
    Ok(removals)
}

/// The object before or after a change, if the change has it.
pub(super) fn former_of(change: &ObjectChange, json: Option<&str>) -> Result<Option<Former>, Failure> {
    let Some(json) = json else { return Ok(None) };
    let plural = change.object.split(['.', '/']).next().unwrap_or_default().to_owned();
    Ok(Some(Former { object: parse_object(json)?, plural, is_custom: change.is_custom }))
}

pub(super) fn parse_object(json: &str) -> Result<Value, Failure> {
    // The error may quote the value of a Secret.
    parse(json.as_bytes()).map_err(|_| failed("history has returned an object that is not valid JSON"))
}

/// For each removal, whether it is one of the roots, or has followed from one.
pub(super) fn caused_by(removals: &[Removal], roots: Vec<usize>) -> Vec<bool> {
    let mut by_cause: HashMap<Link, Vec<usize>> = HashMap::new();
    for (index, removal) in removals.iter().enumerate() {
        for link in removal.links_to_causes() {
            by_cause.entry(link).or_default().push(index);
        }
    }

    // The namespace controller may remove a dependent before its owner, so only the root says what is too early.
    let mut is_caused = vec![false; removals.len()];
    for root in roots {
        let mut pending = vec![root];
        while let Some(index) = pending.pop() {
            if is_caused[index] || removals[index].revision < removals[root].revision {
                continue;
            }

            is_caused[index] = true;
            for link in removals[index].links_to_dependents() {
                let is_by_name = !matches!(link, Link::Owner(_));
                let linked = by_cause.get(&link).into_iter().flatten();
                pending.extend(
                    linked.filter(|other| {
                        !is_by_name || removals[**other].revision < removals[index].replaced_at
                    }),
                );
            }
        }
    }
    is_caused
}

/// The changes of the whole cluster after a revision, up to some minutes after a cluster-scoped object was gone.
pub(super) async fn changes_while_collected(
    client: &HistoryClient,
    after: u64,
    gone: Timestamp,
    shows_secrets: bool,
    notes: &mut Notes,
) -> Result<Vec<ObjectChange>, Failure> {
    let scope = vec![("allNamespaces", "true".to_owned()), since(When::Revision(after))];
    let is_late = |change: &ObjectChange| change.time.since(gone) > COLLECTION_TIME;
    let (changes, is_cut_off) = read_changes(client, scope, shows_secrets, notes, is_late).await?;

    if is_cut_off {
        let minutes = COLLECTION_TIME.as_secs() / 60;
        notes.add(
            [format!(
                "Dependents elsewhere in the cluster are included if they went within {minutes} minutes."
            )],
            false,
        );
    }
    Ok(changes)
}

/// Reads changes with their objects, until a page ends with one that is late. Also returns whether one did.
pub(super) async fn read_changes(
    client: &HistoryClient,
    mut parameters: Parameters,
    shows_secrets: bool,
    notes: &mut Notes,
    is_late: impl Fn(&ObjectChange) -> bool,
) -> Result<(Vec<ObjectChange>, bool), Failure> {
    parameters.extend([("objects", "true".to_owned()), ("secrets", shows_secrets.to_string())]);

    let mut changes = Vec::new();
    let mut next = None;
    loop {
        let page: ChangesReport = client.page(&parameters, next).await?;
        if page.changes.iter().any(|change| change.just_before == Timestamp::default()) {
            return Err(Failure::with_help(
                "the API server is of an earlier release",
                "upgrade it, or pass --archive",
            ));
        }

        notes.add(page.notes, page.is_incomplete);
        notes.reach = page.reach;
        // The routine updates of controllers come without their objects, and are most of the changes.
        let is_useless = |change: &ObjectChange| {
            change.is_by_controller && change.action == ChangeAction::Changed && change.after.is_none()
        };
        changes.extend(page.changes.into_iter().filter(|change| !is_useless(change)));
        next = page.next;
        if next.is_none() || changes.last().is_some_and(&is_late) {
            return Ok((changes, next.is_some()));
        }
    }
}
