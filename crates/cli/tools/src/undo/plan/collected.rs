//! What the garbage collector would delete together with the objects that a plan deletes. Each dependent of a new object has had
//! a change in the period, so a whole history has all of them. Without one, the objects of the cluster are listed.

use crate::api_client::ApiError;
use crate::discovery::ApiResource;
use crate::history_client::collection_path;
use crate::undo::helm::Record;
use crate::undo::step::{Former, Step};
use crate::undo::{REQUESTS_AT_ONCE, StepError, Target, Work, edits, rules};
use futures_util::{StreamExt, stream};
use http::header::ACCEPT;
use http::{Request, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Value};
use std::collections::{BTreeSet, HashMap, HashSet};

const ONLY_METADATA: &str =
    "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io,application/json";
const PAGE_SIZE: usize = 2000;

/// Fails each deletion that would take more with it than the plan deletes, and than controllers have made for its object.
pub(super) async fn check(target: Target<'_>, work: &mut Work, known: Option<Dependents>, skipped: &[Step]) {
    // Nothing depends on a record of Helm.
    let deletes = |step: &Step| step.deleted().is_some() && Record::of(&step.former).is_none();
    let Work { steps, protected, notes, .. } = work;
    if notes.is_incomplete {
        for step in steps.iter_mut().filter(|step| deletes(step)) {
            step.fail("it is not deleted, because history lacks what the notes name; check it, and delete it yourself");
        }
        return;
    }

    let namespaces =
        steps.iter().filter(|step| deletes(step)).map(|step| step.former.object.namespace()).collect();
    let dependents = match known {
        Some(dependents) => Ok(dependents),
        None => Dependents::read(target, namespaces).await,
    };

    let rows: HashSet<String> = steps.iter().chain(skipped).map(|step| step.uid().to_owned()).collect();
    let deleted: HashSet<String> =
        steps.iter().filter_map(|step| Some(step.deleted()?.uid().to_owned())).collect();
    let may_go = |is_last: bool, owner: &Value, dependent: &Former| {
        let uid = dependent.object.uid();
        // When an object is replaced, it is not known yet whether the deletions at the end will have to wait.
        (is_last && deleted.contains(uid))
            || (!rows.contains(uid) && !protected.contains(uid) && was_made_for(owner, dependent))
    };

    for step in steps.iter_mut().filter(|step| deletes(step)) {
        let owner = step.deleted().expect("only deletions are checked");
        match own_endpoints(target, &step.former, owner).await {
            Ok(Some(uid)) if !deleted.contains(&uid) => {
                step.fail("it is not deleted, because its hand-written Endpoints would go with it");
                continue;
            }
            Err(error) => {
                step.fail(format!("it is not deleted, because its Endpoints can't be read: {error}"));
                continue;
            }
            Ok(_) => {}
        }

        let reason = match &dependents {
            Err(error) => format!("its dependents can't be read: {error}"),
            Ok(dependents) if !dependents.forbidden.is_empty() => {
                let resources = edits::listed(dependents.forbidden.iter().cloned().collect());
                format!(
                    "it may own objects among {resources}, which you may not list; check it, and delete it yourself"
                )
            }
            Ok(dependents) => {
                match dependents
                    .of(owner.uid())
                    .into_iter()
                    .find(|other| !may_go(step.comes_last(), owner, other))
                {
                    Some(lost) => format!("{} would go with it", lost.title()),
                    None => continue,
                }
            }
        };
        step.fail(format!("it is not deleted, because {reason}"));
    }
}

/// The UID of the Endpoints of a Service without a selector. The server deletes them with it, and no controller makes them again.
async fn own_endpoints(
    target: Target<'_>,
    former: &Former,
    live: &Value,
) -> Result<Option<String>, StepError> {
    if !former.is("Service") || !live["spec"]["selector"].is_empty() {
        return Ok(None);
    }
    let endpoints = Former { plural: "endpoints".to_owned(), ..former.clone() };
    Ok(target.get(&endpoints.path()?).await?.map(|endpoints| endpoints.uid().to_owned()))
}

/// For example, the ReplicaSets and Pods of a Deployment.
fn was_made_for(owner: &Value, dependent: &Former) -> bool {
    let created = ["metadata", "creationTimestamp"];
    let is_older = dependent.object.text_at(&created) < owner.text_at(&created);

    // A network plugin keeps an object for each Pod, without making the Pod its controller.
    let is_of_pod = dependent.object.owner_references().iter().all(|owner| owner.kind() == "Pod");
    // `kubectl create job --from` also sets a controller.
    let entries = dependent.object.meta_list("managedFields");
    let is_by_hand = rules::is_by_hand(entries.iter().map(|entry| entry.text_at(&["manager"])));
    (dependent.controller().is_some() || is_of_pod)
        && !is_by_hand
        && !is_older
        && !rules::holds_data(dependent)
}

#[derive(Default)]
pub(in crate::undo) struct Dependents {
    /// The metadata of live objects, by the UIDs of their owners.
    by_owner: HashMap<String, Vec<Former>>,
    /// The resources that the user may not list. Even the role `admin` has some.
    forbidden: BTreeSet<String>,
}

impl Dependents {
    /// The empty name stands for the whole cluster.
    async fn read(target: Target<'_>, mut namespaces: BTreeSet<&str>) -> Result<Dependents, StepError> {
        if namespaces.contains("") {
            namespaces = BTreeSet::from([""]);
        }

        let mut dependents = Dependents::default();
        for namespace in namespaces {
            let resources = target
                .discovery
                .collected()
                .filter(|resource| resource.is_namespaced || namespace.is_empty());
            let mut lists = stream::iter(resources)
                .map(async |resource| (resource, list_owned(target, resource, namespace).await))
                .buffered(REQUESTS_AT_ONCE);
            while let Some((resource, list)) = lists.next().await {
                match list {
                    Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
                        dependents.forbidden.insert(resource.plural.clone());
                    }
                    list => list?.iter().for_each(|dependent| dependents.add(dependent)),
                }
            }
        }
        Ok(dependents)
    }

    pub(in crate::undo) fn add(&mut self, dependent: &Former) {
        for owner in dependent.object.owner_references() {
            self.by_owner.entry(owner.text_at(&["uid"]).to_owned()).or_default().push(dependent.clone());
        }
    }

    /// The direct and indirect dependents of an object. References may form a circle.
    fn of(&self, uid: &str) -> Vec<&Former> {
        let mut found = Vec::new();
        let mut seen = HashSet::new();
        let mut pending = vec![uid];
        while let Some(owner) = pending.pop() {
            for dependent in self.by_owner.get(owner).into_iter().flatten() {
                if seen.insert(dependent.object.uid()) {
                    pending.push(dependent.object.uid());
                    found.push(dependent);
                }
            }
        }
        found
    }
}

/// The objects of a resource that have an owner.
async fn list_owned(
    target: Target<'_>,
    resource: &ApiResource,
    namespace: &str,
) -> Result<Vec<Former>, StepError> {
    let collection = collection_path(&resource.api_version, namespace, &resource.plural)?;
    let mut owned = Vec::new();
    let mut next = String::new();

    loop {
        let url = format!(
            "{collection}?limit={PAGE_SIZE}&continue={}",
            utf8_percent_encode(&next, NON_ALPHANUMERIC)
        );
        let page = match target.api.body(Request::get(url).header(ACCEPT, ONLY_METADATA)).await {
            Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => {
                return Ok(owned);
            }
            other => parse(&other?).map_err(|error| target.api.failed(error))?,
        };

        for item in page.items_at(&["items"]).iter().filter(|item| !item.owner_references().is_empty()) {
            let mut object = Value::from([
                ("kind", resource.kind.as_str().into()),
                ("metadata", item["metadata"].clone()),
            ]);
            // The fields of the managers would be most of the memory.
            let managers = item
                .meta_list("managedFields")
                .iter()
                .map(|entry| Value::from([("manager", entry["manager"].clone())]));
            object.set_meta("managedFields", Value::from_iter(managers));
            // A custom kind with the name of one that holds data is then kept, too.
            owned.push(Former { object, plural: resource.plural.clone(), is_custom: false, namespace: None });
        }

        next = page.text_at(&["metadata", "continue"]).to_owned();
        if next.is_empty() {
            return Ok(owned);
        }
    }
}
