//! What went with a deleted object: its dependents, the objects in a Namespace, those of a CRD, and the Endpoints of
//! a Service.

use super::step::Former;
use crate::history_client::{HistoryClient, Notes, Parameters};
use pintle_command::failure::{Failure, failed};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_reports::history::{BEING_REPLACED, ChangeAction, ChangesReport, Gap, ObjectChange};
use std::collections::HashMap;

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

/// Whether an undo has made this change to delete an object, and to create the former one in its place.
pub(super) fn is_replacing(change: &ObjectChange) -> Result<bool, Failure> {
    if !change.is_removal() {
        return Ok(false);
    }
    let deleted = former_of(change, change.before.as_deref())?;
    Ok(deleted.is_some_and(|deleted| !deleted.object["metadata"]["annotations"][BEING_REPLACED].is_null()))
}

/// The object before or after a change, if the change has it.
pub(super) fn former_of(change: &ObjectChange, json: Option<&str>) -> Result<Option<Former>, Failure> {
    let Some(json) = json else { return Ok(None) };
    let plural = change.object.split(['.', '/']).next().unwrap_or_default().to_owned();
    let namespace = change.namespace_identity.clone();
    Ok(Some(Former { object: parse_object(json)?, plural, is_custom: change.is_custom, namespace }))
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

/// Reads changes with their objects, until a page ends with one that is late. Even a plan needs the values of Secrets, to
/// compare them. It never prints them.
pub(super) async fn read_changes(
    client: &HistoryClient,
    mut parameters: Parameters,
    notes: &mut Notes,
    is_late: impl Fn(&ObjectChange) -> bool,
) -> Result<Vec<ObjectChange>, Failure> {
    parameters.extend([("objects", "true".to_owned()), ("secrets", "true".to_owned())]);

    let mut changes = Vec::new();
    let mut next = None;
    loop {
        let page: ChangesReport = client.page(&parameters, next).await?;
        add_gaps(notes, page.gaps)?;
        notes.add_page(page.notes, page.is_incomplete);
        notes.is_restricted |= page.is_restricted;
        notes.reach = page.reach;

        // The routine updates of controllers come without their objects, and are most of the changes.
        let is_useless = |change: &ObjectChange| {
            change.is_by_controller && change.action == ChangeAction::Changed && change.after.is_none()
        };
        changes.extend(page.changes.into_iter().filter(|change| !is_useless(change)));
        next = page.next;
        if next.is_none() || changes.last().is_some_and(&is_late) {
            return Ok(changes);
        }
    }
}

/// Fails if the server does not say where history has gaps, because no undo is safe then.
pub(super) fn add_gaps(notes: &mut Notes, gaps: Option<Vec<Gap>>) -> Result<(), Failure> {
    let gaps = gaps.ok_or_else(|| {
        Failure::with_help(
            "the API server is of an earlier release",
            "use the `pintle` of that release, or pass --archive",
        )
    })?;
    for gap in gaps {
        notes.add_gap(gap);
    }
    Ok(())
}
