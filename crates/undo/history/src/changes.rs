//! The changes of one object, and those in a namespace or in the whole cluster.

use crate::describe::{Detail, describe};
use crate::namespaces::Namespaces;
use crate::objects::{Location, NAMESPACES, not_stored};
use crate::request::{HistoryRequest, PAGE_BYTES, Room};
use crate::source::{Ambiguity, Source};
use crate::viewer::{Listed, NO_SECRETS};
use bytes::Bytes;
use pintle_archive::{Record, ScanEnd, Selection, is_at_limit};
use pintle_meta::value::parse;
use pintle_meta::{Object, Status};
use pintle_reports::history::{ChangeAction, ChangesReport, ObjectChange};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// Changes of an object that are shown by default.
const SHOWN_DEFAULT: usize = 100;
/// Most versions of an object that are read.
pub(crate) const VERSIONS_MAX: usize = 1000;
/// Changes in a namespace after which a page is full.
const PAGE_CHANGES: usize = 2000;

pub(crate) async fn of_object(request: &HistoryRequest<'_>) -> Result<ChangesReport, Status> {
    // Hidden writes of the status must not use up the default: a rollout has hundreds of them.
    let (limit, shown_max) = match request.number("limit")?.map(usize::try_from) {
        None => (VERSIONS_MAX, SHOWN_DEFAULT),
        Some(Ok(limit)) if (1..=VERSIONS_MAX).contains(&limit) => (limit, limit),
        Some(_) => return Err(Status::bad_request(format!("the limit must be from 1 to {VERSIONS_MAX}"))),
    };
    let key = request.key()?;
    let location = request.objects.locate(key.as_bytes()).ok_or_else(not_stored)?;
    let cluster = request.cluster_of(location.prefix);
    let first_visible = request.viewer.first_revision(location, cluster).await?;

    let source = request.host.open(cluster).await?;
    let mut versions = source.versions(key.as_bytes(), limit).await?;
    request.reserve(&versions)?;

    // The deletion of a hidden version is hidden, too.
    while versions.pop_if(|oldest| oldest.revision < first_visible).is_some() {
        versions.pop_if(|oldest| oldest.is_deletion());
    }

    let mut report = ChangesReport { reach: Some(source.reach()), ..ChangesReport::default() };
    let mut count = 0;
    while count < versions.len() && report.changes.len() < shown_max {
        let earlier = versions.get(count + 1);
        let change =
            describe(request, &source, location, earlier, &versions[count], Detail::WholeObjects).await?;
        report.changes.extend(change);
        count += 1;
    }
    report.changes.reverse();
    attribute(request, &source, &mut report).await?;

    let mut complete_after = first_visible;
    if (count < versions.len() || is_at_limit(&versions, limit))
        && let Some(oldest) = versions[..count].last()
    {
        complete_after = oldest.revision;
        let advice = if count < VERSIONS_MAX {
            "a higher limit may show more"
        } else {
            "the history of its resource goes further back"
        };
        report.notes.push(format!("Only the last {count} versions were read; {advice}."));
    }
    report.notes.extend(source.coverage.notes(complete_after, u64::MAX));
    if first_visible > 0 {
        let note = "You may read it only within its namespace, so its history begins with that namespace.";
        report.notes.push(note.to_owned());
    }
    report.notes.extend(request.objects.note_if_unknown(location));
    Ok(report)
}

/// The objects whose changes are listed. Leases and Events are never among them.
struct Scope<'a> {
    /// `None` for the whole cluster, and empty for only the cluster-scoped objects.
    namespace: Option<&'a str>,
    /// Whether the cluster-scoped objects are listed with those of the namespace.
    has_cluster_scoped: bool,
    /// The last revision whose new objects are listed.
    created_until: Option<u64>,
    /// Prefix of the only resource.
    resource: Option<String>,
}

impl<'a> Scope<'a> {
    fn read(request: &'a HistoryRequest<'_>) -> Result<Scope<'a>, Status> {
        let has_cluster_scoped = request.query.flag("clusterScoped");
        let namespace = match request.query.first("namespace") {
            _ if request.query.flag("allNamespaces") => None,
            None | Some("") if has_cluster_scoped => Some(""),
            _ => Some(request.segment("namespace")?),
        };
        let created_until = request.number("createdUntilRevision")?.map(i64::unsigned_abs);
        let resource = match request.query.first("resource") {
            Some(_) => Some(request.objects.prefix_of(request.segment("resource")?)?.0),
            None => None,
        };
        Ok(Scope { namespace, has_cluster_scoped, created_until, resource })
    }

    fn contains(&self, object: Location<'_>) -> bool {
        let is_in_place = self.namespace.is_none_or(|namespace| namespace == object.namespace)
            || (self.has_cluster_scoped && object.namespace.is_empty());
        !object.is_noise()
            && is_in_place
            && self.resource.as_ref().is_none_or(|prefix| prefix == object.prefix)
    }

    /// The namespace in which the user must be allowed to list an object. A Namespace counts as a part of itself.
    fn namespace_of_right<'k>(&self, object: Location<'k>) -> &'k str {
        let is_own = object.prefix == NAMESPACES && self.namespace == Some(object.name);
        if is_own { object.name } else { object.namespace }
    }

    fn is_too_new(&self, version: &Record) -> bool {
        self.created_until.is_some_and(|last| version.create_revision > last)
    }
}

/// One page, which never spans a gap.
pub(crate) async fn of_scope(request: &HistoryRequest<'_>) -> Result<ChangesReport, Status> {
    let scope = Scope::read(request)?;
    let since = request.when("since")?.ok_or_else(|| Status::bad_request("since or resource is missing"))?;
    // Whole objects are requested to undo the changes, and that must not begin earlier than was asked.
    let ambiguity = if request.query.flag("objects") { Ambiguity::Refuse } else { Ambiguity::TakeEarliest };

    let source =
        request.host.open(request.cluster_of(scope.resource.as_deref().unwrap_or(NAMESPACES))).await?;
    let after = match request.number("continue")? {
        Some(revision) => revision.unsigned_abs(),
        None => source.revision_at(since, ambiguity).await?,
    };
    let period = source.coverage.period_after(after);
    let start = after.clamp(period.first.revision, period.last.revision);

    let mut gaps = source.coverage.gaps(after, start);
    if !gaps.is_empty() && is_before_creation(request, &source, start).await? {
        gaps.clear();
    }

    let mut report = ChangesReport {
        notes: gaps.iter().map(|gap| gap.text.clone()).collect(),
        gaps: Some(gaps),
        reach: Some(source.reach()),
        ..ChangesReport::default()
    };
    if scope.resource.is_none() {
        let prefixes = request.objects.prefixes(scope.namespace.is_some());
        report.notes.extend(request.note_on_other_clusters(&prefixes, source.cluster));
    }
    if request.query.flag("objects")
        && scope.namespace != Some("")
        && !request.viewer.may_list_secrets(scope.namespace, start, source.cluster).await?
    {
        report.notes.push(NO_SECRETS.to_owned());
    }
    report.is_incomplete = !report.notes.is_empty();
    let restriction = request.viewer.note_if_restricted().await?;
    report.is_restricted = restriction.is_some();
    report.notes.extend(restriction);
    if ambiguity == Ambiguity::TakeEarliest
        && request.query.first("continue").is_none()
        && let Some(why) = source.doubt_about_times(start).await?
    {
        report.notes.push(format!("The list may begin too early or too late, because {why}."));
    }
    if request.query.first("continue").is_none() && source.has_only_one_clock_for(start) {
        let note = "Only one copy of history reaches back that far, so nothing confirms its clock. Check that these \
                    are the changes that you mean.";
        report.notes.push(note.to_owned());
    }

    let mut page = Page::read(request, &source, &scope, start, period.last.revision).await?;
    let mut latest = page.earlier_versions(request, &source, start).await?;
    request.reserve(page.records.iter().chain(latest.values()))?;
    report.revisions = Some([start, page.end]);
    if page.end < source.current() {
        report.next = Some(page.end.to_string());
    }

    let mut listed = Listed::new();
    // For each change, a known revision at which its object existed.
    let mut existed_at = Vec::new();
    for record in page.records {
        let earlier = latest.insert(record.key.clone(), record.clone());
        let location = request.objects.locate(&record.key).expect("only keys of objects are kept");
        let namespace = scope.namespace_of_right(location);
        let first_visible =
            request.viewer.first_listed(location, namespace, source.cluster, &mut listed).await?;
        let Some(first_visible) = first_visible.filter(|first| record.revision >= *first) else { continue };

        let earlier = earlier.filter(|earlier| earlier.revision >= first_visible);
        // A deletion does not say when its object was created. The version before it does.
        let is_wanted = |earlier: &Record| !earlier.is_deletion() && !scope.is_too_new(earlier);
        if scope.created_until.is_some() && record.is_deletion() && !earlier.as_ref().is_some_and(is_wanted) {
            continue;
        }

        let change =
            describe(request, &source, location, earlier.as_ref(), &record, Detail::OnlyUpdates).await?;
        if let Some(change) = change {
            report.changes.push(change);
            existed_at.push(earlier.map_or(start, |earlier| earlier.create_revision.max(start)));
        }
    }
    add_namespaces(request, &source, &mut report.changes, &existed_at).await?;
    attribute(request, &source, &mut report).await?;

    if !request.query.flag("status") {
        report.changes.retain(|change| !is_derived_from_status(change));
    }
    Ok(report)
}

/// Whether the cluster did not exist yet at a revision, so that it had no change before. Storage may be much older, as
/// for a tenant. An API server creates `kube-system` before it is ready, and nobody can delete that.
async fn is_before_creation(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    revision: u64,
) -> Result<bool, Status> {
    if request.cluster_of(NAMESPACES) != source.cluster {
        return Ok(false);
    }
    let key = format!("{}{NAMESPACES}/kube-system", request.objects.storage_prefix);
    let system = source.value(key.as_bytes(), source.current()).await?;
    Ok(system.is_some_and(|system| system.create_revision > revision))
}

/// Says for each earlier version in which namespace it was.
async fn add_namespaces(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    changes: &mut [ObjectChange],
    existed_at: &[u64],
) -> Result<(), Status> {
    let mut wanted: BTreeMap<u64, BTreeSet<String>> = BTreeMap::new();
    for (change, revision) in changes.iter().zip(existed_at).filter(|(change, _)| change.before.is_some()) {
        wanted.entry(*revision).or_default().insert(change.namespace.clone());
    }

    let namespaces = Namespaces::read(request, source, wanted).await?;
    for (change, revision) in changes.iter_mut().zip(existed_at).filter(|(change, _)| change.before.is_some())
    {
        change.namespace_identity = namespaces.at(&change.namespace, *revision);
    }
    Ok(())
}

/// The controller manager changes these whenever the status of a Pod does.
fn is_derived_from_status(change: &ObjectChange) -> bool {
    let is_derived = ["endpoints/", "endpointslices.discovery.k8s.io/"]
        .iter()
        .any(|start| change.object.starts_with(start));
    is_derived && change.is_by_controller && change.action == ChangeAction::Changed
}

/// Whether a controller has updated an object without giving it other owners, or scaling a ReplicaSet. An undo must know
/// what controllers have created or adopted, because those objects come and go with their owners.
fn is_routine_update(change: &ObjectChange) -> bool {
    let relevant = |json: &Option<String>| {
        let object = parse(json.as_ref()?.as_bytes()).ok()?;
        let replicas = object["spec"]["replicas"].as_int().filter(|_| object.kind() == "ReplicaSet");
        Some((object.owner_references().to_vec(), replicas))
    };
    change.is_by_controller
        && change.action == ChangeAction::Changed
        && relevant(&change.before) == relevant(&change.after)
}

/// Adds the users, and applies what depends on them.
async fn attribute(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    report: &mut ChangesReport,
) -> Result<(), Status> {
    source.add_authors(&mut report.changes).await?;

    // Nobody undoes these, and in a busy cluster they are most of the objects.
    for change in report.changes.iter_mut().filter(|change| is_routine_update(change)) {
        change.before = None;
        change.after = None;
    }

    if let Some(user) = request.query.first("user") {
        if report.changes.iter().any(ObjectChange::may_be_by_anybody) {
            report.notes.push("Some changes have no known user, and are left out.".to_owned());
        }
        report.changes.retain(|change| change.author.as_ref().is_some_and(|author| author.is(user)));
    }
    Ok(())
}

/// Whole revisions, oldest first.
struct Page {
    records: Vec<Record>,
    /// The revision up to which it has all changes.
    end: u64,
}

impl Page {
    /// Size of the records at which it is full. Whole objects are much larger in a response than diffs.
    fn bytes_max(request: &HistoryRequest<'_>) -> usize {
        if request.query.flag("objects") { PAGE_BYTES / 4 } else { PAGE_BYTES }
    }

    async fn read(
        request: &HistoryRequest<'_>,
        source: &Source<'_>,
        scope: &Scope<'_>,
        after: u64,
        last: u64,
    ) -> Result<Page, Status> {
        let mut own_keys = BTreeSet::new();
        if let Some(namespace) = scope.namespace
            && scope.resource.is_none()
        {
            own_keys.insert(format!("{}{NAMESPACES}/{namespace}", request.objects.storage_prefix).into());
        }
        let is_wanted =
            |directory: &[u8]| request.objects.locate(directory).is_some_and(|found| scope.contains(found));

        let mut page = Page { records: Vec::new(), end: last.max(after) };
        let mut bytes = 0;
        let mut room = Room::of(request);
        let mut keep = |record: Record| {
            let is_full = page.records.len() >= PAGE_CHANGES || bytes >= Page::bytes_max(request);
            if let Some(newest) =
                page.records.last().filter(|newest| is_full && newest.revision < record.revision)
            {
                page.end = newest.revision;
                return ControlFlow::Break(());
            }

            // A name that is not UTF-8 is no object here, although its directory is wanted.
            if request.objects.locate(&record.key).is_some() && !scope.is_too_new(&record) {
                bytes += record.size();
                room.grow_to(bytes)?;
                page.records.push(record.detached());
            }
            ControlFlow::Continue(())
        };

        let selection = Selection::Directories(&is_wanted, &own_keys);
        if let ScanEnd::Paused(revision) = source.changes(selection, after, last, &mut keep).await? {
            page.end = revision;
        }
        room.finish()?;
        Ok(page)
    }

    /// The versions at `start` that the records replace first. If they are too large, the page gets shorter.
    async fn earlier_versions(
        &mut self,
        request: &HistoryRequest<'_>,
        source: &Source<'_>,
        start: u64,
    ) -> Result<BTreeMap<Bytes, Record>, Status> {
        let bytes_max = 2 * Page::bytes_max(request);
        let needs_earlier = |record: &&Record| match record.version {
            0 => request.query.flag("objects"),
            1 => false,
            _ => record.create_revision <= start,
        };

        loop {
            let keys = self.records.iter().filter(needs_earlier).map(|record| record.key.clone()).collect();
            let mut versions = BTreeMap::new();
            let mut bytes = 0;
            let mut room = Room::of(request);
            let mut keep = |record: Record| {
                bytes += record.size();
                if bytes <= bytes_max && room.grow_to(bytes).is_continue() {
                    versions.insert(record.key.clone(), record.detached());
                }
            };
            source.values(&keys, start, &mut keep).await?;
            room.finish()?;

            if bytes <= bytes_max || !self.shorten(bytes.div_ceil(bytes_max)) {
                return Ok(versions);
            }
        }
    }

    /// Keeps about one of `parts` parts. Returns false if the page has only one revision.
    fn shorten(&mut self, parts: usize) -> bool {
        let count = self.records.len();
        let end = self.records[(count / parts).saturating_sub(1)].revision;
        self.records.retain(|record| record.revision <= end);

        let is_shorter = self.records.len() < count;
        if is_shorter {
            self.end = end;
        }
        is_shorter
    }
}
