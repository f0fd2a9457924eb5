//! A list is the state at its resourceVersion, and as new as it was asked to be.

use crate::history::CallId;
use crate::scenarios::objects::object::Object;
use crate::scenarios::objects::operations::{Freshness, List};
use crate::scenarios::objects::timeline::{Change, Ends, Timeline, Witness};
use crate::violation::{Guarantee, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// The latest change of each object that may exist, by name.
type State<'a> = BTreeMap<&'a str, Change<'a>>;

pub(super) fn check<'a>(timeline: &Timeline<'a>, ends: &mut Ends<'a>) -> Vec<Violation> {
    let mut lists: Vec<&List<'_>> = timeline.operations.lists.iter().collect();
    lists.sort_by_key(|list| list.version);

    let mut changes = timeline.changes.values().peekable();
    let mut state = State::new();
    let mut violations = Vec::new();

    for list in lists {
        while let Some(change) = changes.next_if(|change| change.object.version <= list.version) {
            if change.is_deletion {
                state.remove(change.object.name.as_str());
            } else {
                state.insert(&change.object.name, *change);
            }
        }

        let result = check_version(timeline, list)
            .and_then(|()| check_items(timeline, list))
            .and_then(|()| check_missing(timeline, list, &mut state, ends));
        violations.extend(result.err());
    }
    violations
}

pub(super) fn report(list: &List<'_>, fault: &str, others: &[CallId]) -> Violation {
    let message = format!("A list at resourceVersion {} {fault}.", list.version);
    let pages = list.pages.iter().map(|page| page.id);

    Violation::new(Guarantee::ConsistentLists, message, pages.chain(others.iter().copied()))
}

pub(super) fn check_version(timeline: &Timeline<'_>, list: &List<'_>) -> Result<(), Violation> {
    if let Some(other) = list.other_version {
        return Err(report(list, &format!("has a page at {other}"), &[]));
    }

    match list.freshness {
        Freshness::Exact(version) if list.version != version => {
            Err(report(list, &format!("was the response to a request for exactly {version}"), &[]))
        }
        Freshness::NotOlderThan(version) if list.version < version => {
            Err(report(list, &format!("was the response to a request for at least {version}"), &[]))
        }
        Freshness::Exact(_) | Freshness::NotOlderThan(_) => Ok(()),
        Freshness::Latest => match timeline.newest_before(list.pages[0].begun) {
            Some(newest) if newest.object.version > list.version => {
                let fault = format!(
                    "is older than the change at {}, which had been seen before",
                    newest.object.version
                );
                Err(report(list, &fault, &[newest.seen.call]))
            }
            _ => Ok(()),
        },
    }
}

fn check_items(timeline: &Timeline<'_>, list: &List<'_>) -> Result<(), Violation> {
    let mut names = BTreeSet::new();

    for item in &list.items {
        let Object { name, version, .. } = &**item;

        if !names.insert(name) {
            return Err(report(list, &format!("has {name} twice"), &[]));
        }
        if !list.selector.matches(item) {
            return Err(report(list, &format!("has {name}, which its selectors don't match"), &[]));
        }
        if *version > list.version {
            return Err(report(list, &format!("has {name} at the later version {version}"), &[]));
        }
        if let Some(next) = timeline.later(item).first().filter(|next| next.object.version <= list.version) {
            let fault = format!("has {name} at {version}, without its change at {}", next.object.version);
            return Err(report(list, &fault, &[next.seen.call]));
        }
    }
    Ok(())
}

/// A missing object must not be found later. If it never is, the list shows its end.
fn check_missing<'a>(
    timeline: &Timeline<'a>,
    list: &List<'_>,
    state: &mut State<'a>,
    ends: &mut Ends<'a>,
) -> Result<(), Violation> {
    if !list.is_complete {
        return Ok(());
    }
    let listed: BTreeSet<&str> = list.items.iter().map(|item| item.name.as_str()).collect();
    let selected = state.values().filter(|change| list.selector.matches(change.object));
    let missing: Vec<Change<'a>> =
        selected.filter(|change| !listed.contains(change.object.name.as_str())).copied().collect();

    for change in missing {
        let Object { name, uid, version, .. } = change.object;
        if list.selector.depends_on_content() && timeline.may_have_gap(name, list.ended) {
            continue;
        }

        let life = &timeline.lives[uid.as_str()];
        let proof = if life.exists_at.version >= list.version {
            Some(life.exists_at.call)
        } else {
            life.exists_after.filter(|later| later.at > list.ended).map(|later| later.call)
        };
        if let Some(proof) = proof {
            let fault = format!("lacks {name}, which was written at {version} and not yet deleted");
            return Err(report(list, &fault, &[change.seen.call, proof]));
        }

        ends.add_at(uid, Witness { at: list.ended, call: list.pages[0].id }, list.version);
        state.remove(name.as_str());
    }
    Ok(())
}
