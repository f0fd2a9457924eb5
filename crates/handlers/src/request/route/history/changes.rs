//! The changes of one object, and those in a namespace.

use super::describe::{Detail, describe};
use super::objects::not_stored;
use super::source::Source;
use super::viewer::{Listed, NAMESPACES};
use super::{ChangesReport, HistoryRequest, PAGE_BYTES};
use bytes::Bytes;
use pintle_archive::{Record, Timestamp, is_at_limit};
use pintle_meta::Status;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// Versions of an object that are read, by default and at most.
const VERSIONS_DEFAULT: usize = 100;
pub(super) const VERSIONS_MAX: usize = 1000;
/// Changes in a namespace after which a page is full.
const PAGE_CHANGES: usize = 2000;

pub(super) async fn of_object(request: &HistoryRequest<'_>) -> Result<ChangesReport, Status> {
    let limit = match request.number("limit")?.map(usize::try_from) {
        None => VERSIONS_DEFAULT,
        Some(Ok(limit)) if (1..=VERSIONS_MAX).contains(&limit) => limit,
        Some(_) => return Err(Status::bad_request(format!("the limit must be from 1 to {VERSIONS_MAX}"))),
    };
    let key = request.key()?;
    let location = request.objects.locate(key.as_bytes()).ok_or_else(not_stored)?;
    let cluster = request.objects.cluster_of(location.prefix);
    let first_visible = request.viewer.first_revision(location, cluster).await?;

    let source = Source::open(request.server, cluster).await?;
    let mut versions = source.versions(key.as_bytes(), limit).await?;
    request.reserve(&versions)?;

    // The deletion of a hidden version is hidden, too.
    while versions.pop_if(|oldest| oldest.revision < first_visible).is_some() {
        versions.pop_if(|oldest| oldest.is_deletion());
    }

    let mut report = ChangesReport::default();
    for index in (0..versions.len()).rev() {
        let earlier = versions.get(index + 1);
        let change = describe(request, location, earlier, &versions[index], Detail::WholeObjects).await;
        report.changes.extend(change);
    }

    let mut complete_after = first_visible;
    if is_at_limit(&versions, limit)
        && let Some(oldest) = versions.last()
    {
        complete_after = oldest.revision;
        let count = versions.len();
        report.notes.push(format!("Only the last {count} versions were read; a higher limit may show more."));
    }
    report.notes.extend(source.coverage.notes(complete_after, u64::MAX));
    if first_visible > 0 {
        let note = "You may read it only within its namespace, so its history begins with that namespace.";
        report.notes.push(note.to_owned());
    }
    report.notes.extend(location.note_if_unknown());
    Ok(report)
}

/// One page, which never spans a gap.
pub(super) async fn of_namespace(request: &HistoryRequest<'_>) -> Result<ChangesReport, Status> {
    let namespace = request.segment("namespace")?;
    let since =
        request.number("since")?.ok_or_else(|| Status::bad_request("since or resource is missing"))?;
    let continued = request.number("continue")?;

    let source = Source::open(request.server, request.objects.cluster_of(NAMESPACES)).await?;
    let after = match continued {
        Some(revision) => revision.unsigned_abs(),
        None => source.revision_at(Timestamp(since)).await?,
    };
    let period = source.coverage.period_after(after);
    let start = after.clamp(period.first.revision, period.last.revision);

    let mut report = ChangesReport { notes: source.coverage.notes(after, start), ..ChangesReport::default() };
    let prefixes = request.objects.namespaced_prefixes();
    report.notes.extend(request.objects.note_on_other_clusters(&prefixes, source.cluster));
    report.notes.extend(request.viewer.note_if_restricted().await);

    let (records, full_at) = read_page(request, &source, namespace, start).await?;
    let end = full_at.unwrap_or(period.last.revision);
    if end < source.current() {
        report.next = Some(end.to_string());
    }

    let mut latest = earlier_versions(&source, &records, start).await?;
    request.reserve(records.iter().chain(latest.values()))?;

    let mut listed = Listed::new();
    for record in records {
        let earlier = latest.insert(record.key.clone(), record.clone());
        let location = request.objects.locate(&record.key).expect("only keys of objects are kept");
        let first_visible =
            request.viewer.first_listed(location, namespace, source.cluster, &mut listed).await?;
        let Some(first_visible) = first_visible.filter(|first| record.revision >= *first) else { continue };

        let earlier = earlier.filter(|earlier| earlier.revision >= first_visible);
        let change = describe(request, location, earlier.as_ref(), &record, Detail::OnlyUpdates).await;
        report.changes.extend(change);
    }
    Ok(report)
}

/// The changes of a namespace and in it after a revision, and the revision with which the page became full.
async fn read_page(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    namespace: &str,
    after: u64,
) -> Result<(Vec<Record>, Option<u64>), Status> {
    let own_key = format!("{}{NAMESPACES}/{namespace}", request.server.config.storage_prefix);
    let mut records = Vec::new();
    let mut bytes = 0;
    let mut full_at: Option<u64> = None;

    let mut keep = |record: Record| {
        // A page has whole revisions.
        if full_at.is_some_and(|revision| record.revision > revision) {
            return ControlFlow::Break(());
        }

        if record.key == own_key.as_bytes() || request.objects.is_in(&record.key, namespace) {
            bytes += record.size();
            records.push(record.detached());
            if records.len() >= PAGE_CHANGES || bytes >= PAGE_BYTES {
                full_at = Some(record.revision);
            }
        }
        ControlFlow::Continue(())
    };
    source.changes(after, &mut keep).await?;
    Ok((records, full_at))
}

/// The versions at a revision of the keys that the records update first, as far as they fit into a page.
async fn earlier_versions(
    source: &Source<'_>,
    records: &[Record],
    revision: u64,
) -> Result<BTreeMap<Bytes, Record>, Status> {
    let updated = records.iter().filter(|record| record.version > 1 && record.create_revision <= revision);
    let keys: BTreeSet<Bytes> = updated.map(|record| record.key.clone()).collect();

    let mut versions = BTreeMap::new();
    if keys.is_empty() {
        return Ok(versions);
    }

    let mut bytes = 0;
    let mut keep = |record: Record| {
        bytes += record.size();
        if bytes <= 2 * PAGE_BYTES {
            versions.insert(record.key.clone(), record);
        }
    };
    source.values(keys, revision, &mut keep).await?;
    Ok(versions)
}
