//! A deleted object and what went with it, all at one revision: the last before its `deletionTimestamp` was set.
//! Later versions have lost finalizers, and dependents are deleted by then.

use crate::changes::VERSIONS_MAX;
use crate::describe::EXACT_WITHIN;
use crate::namespaces::Namespaces;
use crate::objects::{Location, NAMESPACES, not_stored};
use crate::request::{HistoryRequest, PAGE_BYTES, Room};
use crate::source::{Ambiguity, Source};
use crate::viewer::{Listed, NO_SECRETS};
use bytes::Bytes;
use pintle_archive::{Record, Selection};
use pintle_catalog::storage_keys::placement_keys::prefix_of_crd;
use pintle_meta::{Object, Status, Value};
use pintle_reports::history::{BEING_REPLACED, DeletedObject, DeletedReport, Gap, When};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, Range};

const CRDS: &str = "apiextensions.k8s.io/customresourcedefinitions";
const SERVICES: &str = "services/specs";
const ENDPOINTS: &str = "services/endpoints";
/// Number of earlier deletions of a name that a note lists.
const NAMED_DELETIONS_MAX: usize = 10;

/// What the deletion of an object deletes besides it.
enum Contents<'a> {
    OfNamespace(&'a str),
    /// The objects of a CRD, with the prefix of their keys.
    OfResource(String),
    /// Dependents in this namespace. The client follows the owner references.
    Owned(&'a str),
    /// Its dependents may be anywhere.
    Unknown,
}

/// The lowest keys that fit into a page.
#[derive(Default)]
struct Page {
    records: BTreeMap<Bytes, Record>,
    bytes: usize,
    /// The lowest key that does not fit.
    next: Option<Bytes>,
}

/// The named object alone, at the requested moment or else at the last known one.
pub(crate) async fn object(request: &HistoryRequest<'_>) -> Result<DeletedReport, Status> {
    let key = request.key()?;
    let root = request.objects.locate(key.as_bytes()).ok_or_else(not_stored)?;
    let cluster = request.cluster_of(root.prefix);
    let first_visible = request.viewer.first_revision(root, cluster).await?;
    let source = request.host.open(cluster).await?;

    let when = request.when("at")?.unwrap_or(When::Revision(source.current()));
    let mut report = DeletedReport { reach: Some(source.reach()), ..DeletedReport::default() };
    let found = at_moment(&source, key.as_bytes(), when, &mut report).await?;
    add_root(request, &source, root, found, first_visible, &mut report).await?;
    Ok(report)
}

pub(crate) async fn report(request: &HistoryRequest<'_>) -> Result<DeletedReport, Status> {
    let key = request.key()?;
    let root = request.objects.locate(key.as_bytes()).ok_or_else(not_stored)?;
    let cluster = request.cluster_of(root.prefix);
    let first_visible = request.viewer.first_revision(root, cluster).await?;
    let source = request.host.open(cluster).await?;

    let mut report =
        DeletedReport { reach: Some(source.reach()), gaps: Some(Vec::new()), ..DeletedReport::default() };
    let mut start = "";
    if let Some(token) = request.query.first("continue") {
        let parsed =
            token.split_once(' ').and_then(|(revision, key)| Some((revision.parse::<u64>().ok()?, key)));
        (report.revision, start) = parsed.ok_or_else(|| Status::bad_request("continue is invalid"))?;
        if source.coverage.last_known(report.revision) != Some(report.revision) {
            return Err(Status::expired("history no longer has the revision of the first page; start again"));
        }
    } else {
        let found = choose_version(request, &source, root, key.as_bytes(), &mut report).await?;
        let created = found.as_ref().map(|(_, record)| record.create_revision);
        add_root(request, &source, root, found, first_visible, &mut report).await?;
        if let (Some(created), None) = (created, request.when("at")?) {
            report.notes.extend(
                note_on_earlier_deletion(&source, root, key.as_bytes(), first_visible..created).await,
            );
        }
    }

    add_contents(request, &source, key.as_bytes(), start, &mut report).await?;

    let names = report.objects.iter().map(|object| object.namespace.clone()).collect();
    let namespaces = Namespaces::read(request, &source, BTreeMap::from([(report.revision, names)])).await?;
    for object in &mut report.objects {
        object.namespace_identity = namespaces.at(&object.namespace, report.revision);
    }
    Ok(report)
}

/// People delete what an operator has created again, to make room. The last deletion is then not the one that they want to undo.
/// `revisions` ends with the creation of the chosen object. The undelete works without this, so a failure is a note too.
async fn note_on_earlier_deletion(
    source: &Source<'_>,
    root: Location<'_>,
    key: &[u8],
    revisions: Range<u64>,
) -> Option<String> {
    if revisions.end <= source.coverage.start().revision {
        return None;
    }

    let title = root.title();
    let versions = match source.versions(key, VERSIONS_MAX).await {
        Ok(versions) => versions,
        Err(status) => {
            return Some(format!(
                "It is unknown whether {title} had been deleted before: {}.",
                status.message
            ));
        }
    };
    // Unlike a time, a revision is exact however short the life of an object was.
    let earlier: Vec<String> = versions
        .iter()
        .filter(|version| version.is_deletion() && revisions.contains(&version.revision))
        .take(NAMED_DELETIONS_MAX)
        .map(|deletion| format!("`--at revision={}`", deletion.revision - 1))
        .collect();
    (!earlier.is_empty()).then(|| {
        format!(
            "{title} had been deleted before, and this is the one that was created after that. For the earlier ones, \
             newest first, pass {}.",
            earlier.join(" or ")
        )
    })
}

fn add_gap(report: &mut DeletedReport, gap: Gap) {
    report.is_incomplete = true;
    report.notes.push(gap.text.clone());
    report.gaps.get_or_insert_default().push(gap);
}

/// `note` names objects of which nothing shows whether the named one owned them.
fn add_unknown_dependents(report: &mut DeletedReport, note: String) {
    report.is_incomplete = true;
    report.may_lack_dependents = true;
    report.notes.push(note);
}

/// A known revision, and the version of the named object at it.
type Found = Option<(u64, Record)>;

async fn add_root(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    root: Location<'_>,
    found: Found,
    first_visible: u64,
    report: &mut DeletedReport,
) -> Result<(), Status> {
    let Some((revision, record)) = found.filter(|(_, record)| record.revision >= first_visible) else {
        let when = match request.when("at")? {
            Some(when) => format!("at {when}"),
            None => "from before a deletion".to_owned(),
        };
        let mut sentences = vec![format!("history has no version of {} {when}.", root.title())];
        sentences.append(&mut report.notes);
        sentences.extend(source.coverage.notes(first_visible, u64::MAX));
        if let Some(when @ When::Time(_)) = request.when("at")?
            && source.revision_at(when, Ambiguity::Refuse).await? == 0
        {
            let first = source.coverage.start().revision.max(first_visible);
            sentences.push(format!(
                "No known revision has that time, but one from before the start of this server may. Choose one with \
                 `pintle history --since revision={first}`, and pass it as --at revision=N."
            ));
        }
        if source.archive_count() > 0 {
            sentences.extend(source.notes_on_unread_archives());
        }
        sentences.extend(request.objects.note_if_unknown(root));
        if first_visible > 0 {
            sentences.push("Your right does not cover an earlier namespace of that name.".to_owned());
        }
        return Err(Status::expired(sentences.join(" ")));
    };

    report.revision = revision;
    report.time = source.time_of(revision).await?;
    let object = decode(request, root, &record).await?;
    report.objects.push(deleted_object(request, root, object).await?);
    Ok(())
}

async fn at_moment(
    source: &Source<'_>,
    key: &[u8],
    when: When,
    report: &mut DeletedReport,
) -> Result<Found, Status> {
    let revision = source.revision_at(when, Ambiguity::Refuse).await?;
    let is_in_gap = matches!(when, When::Time(time) if source.coverage.is_gap(time));
    if is_in_gap || source.coverage.last_known(revision) != Some(revision) {
        return Ok(None);
    }

    if let When::Time(time) = when
        && let Some((earliest, latest)) = source.times_of_next(revision).await?
        && earliest < time
        && latest.since(earliest) > EXACT_WITHIN
    {
        let text = format!(
            "Changes from before {time} may be missing, because the times of those after revision {revision} are unknown. \
             Choose a revision with `pintle history`, and pass it as --at revision=N."
        );
        add_gap(report, Gap { text, after_revision: revision, after_time: earliest, ends_at: None });
    }
    Ok(source.value(key, revision).await?.map(|record| (revision, record)))
}

/// The requested moment, or the last one before the last deletion. It is never a moment within a deletion, because a
/// namespace has lost most of its objects by then.
async fn choose_version(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    root: Location<'_>,
    key: &[u8],
    report: &mut DeletedReport,
) -> Result<Found, Status> {
    let mut deleting = match request.when("at")? {
        Some(when) => {
            let Some((revision, record)) = at_moment(source, key, when, report).await? else {
                return Ok(None);
            };
            if !is_terminating(request, root, &record).await {
                return Ok(Some((revision, record)));
            }

            let note =
                "It was being deleted at that time, so the objects are those from before the deletion began.";
            report.notes.push(note.to_owned());
            record.revision
        }
        None => match last_deletion(request, source, root, key).await? {
            Some(revision) => revision,
            None => return Ok(None),
        },
    };

    while let Some(revision) = source.coverage.last_known(deleting.saturating_sub(1)) {
        let Some(record) = source.value(key, revision).await? else { break };
        if !is_terminating(request, root, &record).await {
            // The last deletion may be another one, in a later gap.
            let until = if request.when("at")?.is_some() { deleting } else { u64::MAX };
            for gap in source.coverage.gaps(revision, until) {
                add_gap(report, gap);
            }
            return Ok(Some((revision, record)));
        }
        deleting = record.revision;
    }
    Ok(None)
}

/// A revision of the last deletion, which may still be running. One by which an undo has replaced the object does not count.
async fn last_deletion(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    root: Location<'_>,
    key: &[u8],
) -> Result<Option<u64>, Status> {
    let is_replaced = async |version: &Record| {
        let object = request.objects.decode(root, version).await;
        object.is_ok_and(|object| !object["metadata"]["annotations"][BEING_REPLACED].is_null())
    };

    let live = source.value(key, source.current()).await?;
    if let Some(live) = &live
        && is_terminating(request, root, live).await
        && !is_replaced(live).await
    {
        return Ok(Some(live.revision));
    }

    // At first only the versions since the deletion are read, so that the search ends there.
    let since_deletion = live.map_or(0, |live| usize::try_from(live.version).unwrap_or(VERSIONS_MAX));
    for limit in [since_deletion.min(VERSIONS_MAX) + 1, VERSIONS_MAX] {
        let mut deletions = source.versions(key, limit).await?;
        deletions.retain(Record::is_deletion);
        if deletions.is_empty() {
            break;
        }

        for deletion in deletions {
            let Some(before) = source.coverage.last_known(deletion.revision - 1) else {
                return Ok(Some(deletion.revision));
            };
            match source.value(key, before).await? {
                Some(deleted) if is_replaced(&deleted).await => {}
                _ => return Ok(Some(deletion.revision)),
            }
        }
    }
    Ok(None)
}

/// If the record can't be decoded, [`add_root`] reports that.
async fn is_terminating(request: &HistoryRequest<'_>, root: Location<'_>, record: &Record) -> bool {
    request.objects.decode(root, record).await.is_ok_and(|object| object.deletion_timestamp().is_some())
}

/// Adds one page of the objects that were deleted with the named one, from the key `start` on.
async fn add_contents(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    root_key: &[u8],
    start: &str,
    report: &mut DeletedReport,
) -> Result<(), Status> {
    let root = request.objects.locate(root_key).ok_or_else(not_stored)?;
    let contents = Contents::of(root);
    let (namespace, mut resources) = match &contents {
        Contents::OfNamespace(name) | Contents::Owned(name) => (*name, request.objects.prefixes(true)),
        Contents::OfResource(prefix) => ("", vec![prefix.clone()]),
        Contents::Unknown => return Ok(()),
    };
    if let Some(note) = request.note_on_other_clusters(&resources, source.cluster) {
        report.is_incomplete = true;
        report.notes.push(note);
    }
    let restriction = request.viewer.note_if_restricted().await?;
    report.is_restricted = restriction.is_some();
    report.notes.extend(restriction);

    // An operator that does not find its Secret makes a new one.
    let may_have_secrets = start.is_empty() && (root.is_custom() || !matches!(contents, Contents::Owned(_)));
    let within = Some(namespace).filter(|namespace| !namespace.is_empty());
    if may_have_secrets && !request.viewer.may_list_secrets(within, report.revision, source.cluster).await? {
        add_unknown_dependents(report, NO_SECRETS.to_owned());
    }

    let storage_prefix = request.objects.storage_prefix;
    let mut in_namespace = String::new();
    if !namespace.is_empty() {
        in_namespace = format!("{namespace}/");
        // A CRD may have been deleted since.
        for key in source.stored_keys(format!("{storage_prefix}{CRDS}/"), report.revision).await? {
            resources.extend(request.objects.locate(&key).and_then(|crd| prefix_of_crd(crd.name)));
        }
    }
    let prefixes: BTreeSet<String> =
        resources.iter().map(|resource| format!("{storage_prefix}{resource}/{in_namespace}")).collect();

    let is_content = |key: &[u8]| match &contents {
        Contents::OfResource(prefix) => {
            request.objects.locate(key).is_some_and(|found| found.prefix == prefix)
        }
        _ => request.objects.is_in(key, namespace),
    };
    let mut page = Page::default();
    let mut room = Room::of(request);
    let mut keep = |record: Record| {
        room.grow_to(page.bytes)?;
        let is_wanted =
            is_content(&record.key) && record.key != root_key && &record.key[..] >= start.as_bytes();
        if is_wanted { page.add(&record) } else { ControlFlow::Continue(()) }
    };
    let no_keys = BTreeSet::new();
    let selection = Selection::Directories(&is_content, &no_keys);
    source.state(selection, &prefixes, start.as_bytes(), report.revision, &mut keep).await?;
    room.finish()?;
    request.reserve(page.records.values())?;

    let revision = report.revision;
    let mut listed = Listed::new();
    for key in page.records.keys().chain(&page.next) {
        let location = request.objects.locate(key).expect("only keys of objects are kept");
        let first_visible =
            request.viewer.first_listed(location, namespace, source.cluster, &mut listed).await?;
        let is_visible = first_visible.is_some_and(|first| revision >= first);

        match page.records.get(key) {
            Some(record) if is_visible => match request.objects.decode(location, record).await {
                Ok(object)
                    if matches!(contents, Contents::Owned(_)) && !may_depend(root, location, &object) => {}
                Ok(object) => report.objects.push(deleted_object(request, location, object).await?),
                Err(error) if matches!(contents, Contents::Owned(_)) => {
                    add_unknown_dependents(report, format!("{} can't be read: {error}.", location.title()));
                }
                Err(error) => report.unreadable.push(format!("{}: {error}", location.title())),
            },
            Some(_) => {}
            None if is_visible => report.next = Some(format!("{revision} {}", String::from_utf8_lossy(key))),
            // The token must not name a hidden object. `0` follows the slash, so the whole resource is skipped.
            None => report.next = Some(format!("{revision} {storage_prefix}{}0", location.prefix)),
        }
    }
    Ok(())
}

/// The server deletes the Endpoints of a Service with it, although they have no owner reference.
fn may_depend(root: Location<'_>, location: Location<'_>, object: &Value) -> bool {
    let is_of_service =
        location.prefix == ENDPOINTS && (root.prefix != SERVICES || root.name == location.name);
    is_of_service || !object.owner_references().is_empty()
}

impl<'a> Contents<'a> {
    fn of(root: Location<'a>) -> Contents<'a> {
        match root.prefix {
            NAMESPACES => Contents::OfNamespace(root.name),
            CRDS => prefix_of_crd(root.name).map_or(Contents::Unknown, Contents::OfResource),
            _ if root.namespace.is_empty() => Contents::Unknown,
            _ => Contents::Owned(root.namespace),
        }
    }
}

impl Page {
    /// Breaks if no key from this one on fits.
    fn add(&mut self, record: &Record) -> ControlFlow<()> {
        if self.next.as_ref().is_some_and(|next| record.key >= *next) {
            return ControlFlow::Break(());
        }

        let record = record.detached();
        self.bytes += record.size();
        self.records.insert(record.key.clone(), record);

        while self.bytes > PAGE_BYTES
            && self.records.len() > 1
            && let Some((key, highest)) = self.records.pop_last()
        {
            self.bytes -= highest.size();
            self.next = Some(key);
        }
        ControlFlow::Continue(())
    }
}

async fn decode(request: &HistoryRequest<'_>, root: Location<'_>, record: &Record) -> Result<Value, Status> {
    request.objects.decode(root, record).await.map_err(|error| Status::internal(error.to_string()))
}

async fn deleted_object(
    request: &HistoryRequest<'_>,
    location: Location<'_>,
    object: Value,
) -> Result<DeletedObject, Status> {
    let json = request.whole(location, object).await?;
    Ok(DeletedObject {
        plural: location.plural.to_owned(),
        is_custom: location.is_custom(),
        json,
        namespace: location.namespace.to_owned(),
        namespace_identity: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_has_the_lowest_keys_in_any_order_of_arrival() {
        let value = Bytes::from(vec![0; PAGE_BYTES / 3]);
        let mut page = Page::default();

        let flows = ["d", "b", "a", "e", "c"].map(|key| {
            page.add(&Record { key: key.into(), value: value.clone(), ..Record::default() }).is_break()
        });

        assert_eq!(flows, [false, false, false, true, false]);
        assert_eq!(Vec::from_iter(page.records.into_keys()), ["a", "b"]);
        assert_eq!(page.next.unwrap(), "c");
    }
}
