//! Creates the missing objects. Those that fail are tried again after the others: a CRD takes a moment to be
//! served, and a quota or a ServiceAccount to take effect.

use super::plan::{State, Step};
use super::{StepError, UndeleteArgs, rules};
use crate::api_client::{ApiError, segment};
use crate::history_client::{HistoryClient, collection_path, get};
use crate::manifests::request_body;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::request::Builder;
use http::{Request, Response, StatusCode};
use pintle_command::terminal::progress_bar;
use pintle_meta::value::parse;
use pintle_meta::{List, Object, ObjectMut, Value};
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time without a new object, after which the others have failed.
const IDLE_TIME_MAX: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
const MANAGER_QUERY: &str = "?fieldManager=pintle-undelete";
const MERGE_PATCH: &str = "application/merge-patch+json";

struct Creator<'a> {
    client: &'a HistoryClient,
    args: &'a UndeleteArgs,
    /// Former UID of the Namespace that its objects wait for. Until it is back, its name may be somebody else's.
    awaited_namespace: Option<String>,
    /// For the former UID of each planned object, the current one; `None` while it is missing.
    uids: HashMap<String, Option<String>>,
}

/// Afterwards no step is missing.
pub(super) async fn all(client: &HistoryClient, steps: &mut [Step], args: &UndeleteArgs) {
    let namespace = steps.first().filter(|root| root.is("Namespace") && !args.into_recreated_namespace);
    let awaited_namespace = namespace.map(|root| root.object.uid().to_owned());
    let mut creator = Creator { client, args, awaited_namespace, uids: HashMap::new() };
    for step in steps.iter() {
        creator.record(step);
    }

    let mut pending: Vec<&mut Step> =
        steps.iter_mut().filter(|step| matches!(step.state, State::Missing)).collect();
    let progress = progress_bar("{msg} {wide_bar} {pos}/{len}", "creating", pending.len() as u64);
    let mut idle_since = Instant::now();
    loop {
        for step in &mut pending {
            match creator.create(step).await {
                Ok(state) => {
                    step.state = state;
                    creator.record(step);
                    progress.inc(1);
                    idle_since = Instant::now();
                }
                Err(error) => step.state = State::Failed(error.to_string()),
            }
        }

        pending.retain(|step| matches!(step.state, State::Failed(_)));
        if pending.is_empty() || idle_since.elapsed() >= IDLE_TIME_MAX {
            break;
        }
        sleep(RETRY_INTERVAL).await;
    }

    for claim in steps {
        if let Err(error) = creator.rebind(claim).await {
            claim.state = State::Failed(format!("it exists, but its volume was not bound: {error}"));
        }
    }
}

impl Creator<'_> {
    fn record(&mut self, step: &Step) {
        let current = match &step.state {
            State::Created(uid) | State::Exists(uid) => Some(uid.clone()),
            State::Missing | State::Failed(_) => None,
            // A controller may create it.
            State::Skipped(_) => return,
        };
        self.uids.insert(step.object.uid().to_owned(), current);
    }

    async fn create(&self, step: &mut Step) -> Result<State, StepError> {
        let namespace = self.awaited_namespace.as_ref().and_then(|uid| self.uids.get(uid));
        if matches!(namespace, Some(None)) && !step.is("Namespace") {
            return Err(StepError::NamespaceMissing);
        }

        let keeps_status = self.args.status && step.is_custom;
        let mut object = rules::for_create(&step.object, step.is_custom, keeps_status);
        let mut remarks = Vec::new();
        self.set_owners(&mut object, &mut remarks).await?;

        let url = format!("{}{MANAGER_QUERY}", step.collection);
        let mut response = self.send(Request::post(&url), "application/json", &object).await?;
        while response.status() == StatusCode::UNPROCESSABLE_ENTITY
            && let Ok(status) = parse(response.body())
            && let Some(remark) = rules::remove_taken_addresses(&mut object, &status)
        {
            remarks.push(remark.to_owned());
            response = self.send(Request::post(&url), "application/json", &object).await?;
        }

        if response.status() == StatusCode::CONFLICT
            && let Some(live) = get(self.client, &step.path).await?
        {
            step.check_tenant(&live, self.args)?;
            step.yield_to(&live);
            return Ok(State::Exists(live.uid().to_owned()));
        }
        if !response.status().is_success() {
            return Err(ApiError::of_response(&response).into());
        }

        let created = parse(response.body()).map_err(|error| self.client.api.failed(error))?;
        if let Err(error) = self.restore_field_managers(step, created.uid()).await {
            remarks
                .push(format!("a server-side apply may conflict, because it has no field managers: {error}"));
        }
        if keeps_status && let Err(error) = self.restore_status(step, created.uid()).await {
            remarks.push(format!("without its status: {error}"));
        }

        step.remarks.extend(remarks);
        Ok(State::Created(created.uid().to_owned()))
    }

    /// With a former UID in a reference, the garbage collector would delete the object again.
    async fn set_owners(&self, object: &mut Value, remarks: &mut Vec<String>) -> Result<(), StepError> {
        let mut references = List::new();
        for former in object.owner_references() {
            let owner = format!("{} {}", former.text_at(&["kind"]), former.text_at(&["name"]));
            let uid = match self.uids.get(former.text_at(&["uid"])) {
                Some(Some(uid)) => Some(uid.clone()),
                Some(None) => return Err(StepError::OwnerMissing(owner)),
                None => self.live_uid(former, object.namespace()).await?,
            };
            let Some(uid) = uid else {
                remarks.push(format!("without its owner {owner}, which does not exist"));
                continue;
            };

            let mut reference = former.clone();
            if let Some(field) = reference.entry_at(&["uid"]) {
                *field = uid.into();
            }
            references.push(reference);
        }

        if references.is_empty() {
            object.remove_meta("ownerReferences");
        } else {
            object.set_meta("ownerReferences", references);
        }
        Ok(())
    }

    /// UID of the object that has the kind and name of an owner now, unless it is being deleted.
    async fn live_uid(&self, reference: &Value, namespace: &str) -> Result<Option<String>, StepError> {
        let Some(resource) = self.client.discovery.of_kind(reference.api_version(), reference.kind()) else {
            return Ok(None);
        };

        let namespace = if resource.is_namespaced { namespace } else { "" };
        let collection = collection_path(&resource.api_version, namespace, &resource.plural)?;
        let live =
            get(self.client, &format!("{collection}/{}", segment(reference.text_at(&["name"]))?)).await?;
        Ok(live.filter(|live| live.deletion_timestamp().is_none()).map(|live| live.uid().to_owned()))
    }

    /// A create makes its client the manager of all fields. The next apply of Helm or kubectl would conflict.
    async fn restore_field_managers(&self, step: &Step, uid: &str) -> Result<(), ApiError> {
        let entries = step.object.meta_list("managedFields").iter();
        let entries: List =
            entries.filter(|entry| entry.text_at(&["subresource"]) != "status").cloned().collect();
        if entries.is_empty() {
            return Ok(());
        }

        // With the UID, the patch fails on any other object of that name.
        let metadata = Value::from([("uid", uid.into()), ("managedFields", entries.into())]);
        self.patch(&step.path, MERGE_PATCH, &Value::from([("metadata", metadata)])).await
    }

    async fn restore_status(&self, step: &Step, uid: &str) -> Result<(), ApiError> {
        let Some(status) = step.object.get("status") else { return Ok(()) };
        let patch =
            Value::from([("metadata", Value::from([("uid", uid.into())])), ("status", status.clone())]);

        match self.patch(&format!("{}/status", step.path), MERGE_PATCH, &patch).await {
            // Without the subresource, the create has stored it.
            Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => Ok(()),
            other => other,
        }
    }

    /// Hands a volume to the new claim, if it still names the former one.
    async fn rebind(&self, claim: &Step) -> Result<(), ApiError> {
        let (Some(volume), State::Created(uid) | State::Exists(uid)) = (&claim.volume, &claim.state) else {
            return Ok(());
        };

        let operation = |op: &str, value: &str| {
            Value::from([("op", op.into()), ("path", "/spec/claimRef/uid".into()), ("value", value.into())])
        };
        let patch = Value::from_iter([operation("test", claim.object.uid()), operation("replace", uid)]);
        self.patch(volume, "application/json-patch+json", &patch).await
    }

    async fn patch(&self, path: &str, content_type: &str, patch: &Value) -> Result<(), ApiError> {
        let response =
            self.send(Request::patch(format!("{path}{MANAGER_QUERY}")), content_type, patch).await?;
        if response.status().is_success() { Ok(()) } else { Err(ApiError::of_response(&response)) }
    }

    async fn send(
        &self,
        request: Builder,
        content_type: &str,
        body: &Value,
    ) -> Result<Response<Bytes>, ApiError> {
        let request = request.header(CONTENT_TYPE, content_type).body(request_body(body));
        self.client.api.send(request.map_err(|error| self.client.api.failed(error))?).await
    }
}
