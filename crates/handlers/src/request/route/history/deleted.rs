//! A deleted object and what went with it, all at one revision: the last before its `deletionTimestamp` was set.
//! Later versions have lost finalizers, and dependents are deleted by then.

use super::changes::VERSIONS_MAX;
use super::objects::{Location, not_stored};
use super::source::Source;
use super::viewer::{Listed, NAMESPACES};
use super::{DeletedObject, DeletedReport, HistoryRequest, PAGE_BYTES};
use bytes::Bytes;
use pintle_archive::{Record, Timestamp};
use pintle_context::mask_secret;
use pintle_meta::value::to_json;
use pintle_meta::{Object, Status, Value};
use pintle_resources::placement_keys::prefix_of_crd;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

const CRDS: &str = "apiextensions.k8s.io/customresourcedefinitions";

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

pub(super) async fn report(request: &HistoryRequest<'_>) -> Result<DeletedReport, Status> {
    let key = request.key()?;
    let root = request.objects.locate(key.as_bytes()).ok_or_else(not_stored)?;
    let cluster = request.objects.cluster_of(root.prefix);
    let first_visible = request.viewer.first_revision(root, cluster).await?;
    let source = Source::open(request.server, cluster).await?;

    let mut report = DeletedReport::default();
    let mut start = "";
    if let Some(token) = request.query.first("continue") {
        let parsed =
            token.split_once(' ').and_then(|(revision, key)| Some((revision.parse::<u64>().ok()?, key)));
        (report.revision, start) = parsed.ok_or_else(|| Status::bad_request("continue is invalid"))?;
        if source.coverage.last_known(report.revision) != Some(report.revision) {
            return Err(Status::expired("history no longer has the revision of the first page; start again"));
        }
    } else {
        add_root(request, &source, key.as_bytes(), first_visible, &mut report).await?;
    }

    add_contents(request, &source, key.as_bytes(), start, &mut report).await?;
    Ok(report)
}

/// Chooses the revision, and adds the named object.
async fn add_root(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    key: &[u8],
    first_visible: u64,
    report: &mut DeletedReport,
) -> Result<(), Status> {
    let root = request.objects.locate(key).ok_or_else(not_stored)?;
    let at = request.number("at")?.map(Timestamp);
    let found = match at {
        Some(time) => at_time(source, key, time).await?,
        None => before_deletion(request, source, root, key, &mut report.notes).await?,
    };

    let Some((revision, record)) = found.filter(|(_, record)| record.revision >= first_visible) else {
        let when = if at.is_some() { "at that time" } else { "from before a deletion" };
        let mut sentences = vec![format!("history has no version of {} {when}.", root.title())];
        sentences.extend(source.coverage.notes(first_visible, u64::MAX));
        sentences.extend(root.note_if_unknown());
        if first_visible > 0 {
            sentences.push("Your right does not cover an earlier namespace of that name.".to_owned());
        }
        return Err(Status::expired(sentences.join(" ")));
    };

    report.revision = revision;
    report.time = source.time_of(revision).await?;
    report.objects.push(deleted_object(request, root, decode(request, root, &record).await?));
    Ok(())
}

async fn at_time(source: &Source<'_>, key: &[u8], time: Timestamp) -> Result<Option<(u64, Record)>, Status> {
    let revision = source.revision_at(time).await?;
    if source.coverage.is_gap(time) || source.coverage.last_known(revision) != Some(revision) {
        return Ok(None);
    }
    Ok(source.value(key, revision).await?.map(|record| (revision, record)))
}

/// The last known revision before the last deletion began, and the object then.
async fn before_deletion(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    root: Location<'_>,
    key: &[u8],
    notes: &mut Vec<String>,
) -> Result<Option<(u64, Record)>, Status> {
    let live = source.value(key, source.current()).await?;
    let is_terminating = match &live {
        Some(live) => decode(request, root, live).await?.deletion_timestamp().is_some(),
        None => false,
    };

    let mut deleting = source.current() + 1;
    if !is_terminating {
        // Reading more than is needed could take all indexes of the archive.
        let since_deletion = live.map_or(0, |live| usize::try_from(live.version).unwrap_or(VERSIONS_MAX));
        let versions = source.versions(key, since_deletion.min(VERSIONS_MAX) + 1).await?;
        let Some(deletion) = versions.iter().find(|version| version.is_deletion()) else { return Ok(None) };
        deleting = deletion.revision;
    }

    while let Some(revision) = source.coverage.last_known(deleting.saturating_sub(1)) {
        let Some(record) = source.value(key, revision).await? else { break };
        if decode(request, root, &record).await?.deletion_timestamp().is_none() {
            notes.extend(source.coverage.notes(revision, deleting));
            return Ok(Some((revision, record)));
        }
        deleting = record.revision;
    }
    Ok(None)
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
    if matches!(contents, Contents::OfResource(_) | Contents::Unknown) {
        let note = "Objects of other resources that were deleted with it as dependents are not included.";
        report.notes.push(note.to_owned());
    }

    let (namespace, mut resources) = match &contents {
        Contents::OfNamespace(name) | Contents::Owned(name) => (*name, request.objects.namespaced_prefixes()),
        Contents::OfResource(prefix) => ("", vec![prefix.clone()]),
        Contents::Unknown => return Ok(()),
    };
    report.notes.extend(request.objects.note_on_other_clusters(&resources, source.cluster));
    report.notes.extend(request.viewer.note_if_restricted().await);

    let storage_prefix = &request.server.config.storage_prefix;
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

    let mut page = Page::default();
    let mut keep = |record: Record| {
        let is_content = match &contents {
            Contents::OfResource(prefix) => {
                request.objects.locate(&record.key).is_some_and(|found| found.prefix == prefix.as_str())
            }
            _ => request.objects.is_in(&record.key, namespace),
        };
        let is_wanted = is_content && record.key != root_key && &record.key[..] >= start.as_bytes();
        if is_wanted { page.add(&record) } else { ControlFlow::Continue(()) }
    };
    source.state(&prefixes, start.as_bytes(), report.revision, &mut keep).await?;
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
                    if matches!(contents, Contents::Owned(_)) && object.owner_references().is_empty() => {}
                Ok(object) => report.objects.push(deleted_object(request, location, object)),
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

fn deleted_object(request: &HistoryRequest<'_>, location: Location<'_>, mut object: Value) -> DeletedObject {
    if location.is_secret() && !request.query.flag("secrets") {
        mask_secret(&mut object, "(hidden)");
    }

    let json = String::from_utf8_lossy(&to_json(&object)).into_owned();
    DeletedObject { plural: location.plural.to_owned(), is_custom: location.is_custom(), json }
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
