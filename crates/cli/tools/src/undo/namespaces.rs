//! Identity is a UID, never a name. A namespace that was created again may belong to another team, so no object of the earlier
//! one is written into it without consent. This is the only place that decides that.

use super::step::{Action, Former, Step};
use super::{REQUESTS_AT_ONCE, StepError, Target, rules};
use crate::api_client::segment;
use crate::history_client::shell_word;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::StatusCode;
use pintle_command::failure::{Failure, failed};
use pintle_meta::{Object, Value};
use std::collections::{BTreeSet, HashMap};

/// What has the name of a namespace now.
enum Present {
    Nothing,
    /// The user may not get it.
    Hidden,
    Namespace(Value),
}

/// Fails unless the object may be written now. Each write of an object begins with this.
pub(super) async fn check(target: Target<'_>, former: &Former) -> Result<(), StepError> {
    match former.place() {
        "" => Ok(()),
        name => judge(target, former, &read(target, name).await?),
    }
}

/// Fails each row that [`check`] would stop. Returns a refusal if a removed Namespace is among them: what it had elsewhere,
/// such as a ClusterRoleBinding for its ServiceAccounts, must stay away too.
pub(super) async fn check_plan(target: Target<'_>, steps: &mut [Step]) -> Result<Option<Failure>, StepError> {
    let is_checked = |step: &Step| {
        matches!(step.action, Action::Create | Action::Update(_) | Action::Await)
            && !step.former.place().is_empty()
    };
    let names: BTreeSet<String> =
        steps.iter().filter(|step| is_checked(step)).map(|step| step.former.place().to_owned()).collect();
    let reads =
        stream::iter(names).map(async |name| read(target, &name).await.map(|present| (name, present)));
    let mut present: HashMap<String, Present> =
        reads.buffer_unordered(REQUESTS_AT_ONCE).try_collect().await?;

    for step in
        steps.iter().filter(|step| step.former.is("Namespace") && matches!(step.action, Action::Create))
    {
        if let Some(entry @ Present::Nothing) = present.get_mut(step.former.place()) {
            *entry = Present::Namespace(rules::for_create(&step.former, false));
        }
    }

    let mut refusal = None;
    for step in steps.iter_mut().filter(|step| is_checked(step)) {
        let Err(error) = judge(target, &step.former, &present[step.former.place()]) else { continue };
        let was_removed = matches!(step.action, Action::Create) || step.replacement.is_some();
        if step.former.is("Namespace") && was_removed {
            refusal.get_or_insert_with(|| failed(&error));
        }

        if matches!(step.action, Action::Await) {
            step.skip("its namespace does not come back");
        } else {
            step.fail(error);
        }
    }
    Ok(refusal)
}

async fn read(target: Target<'_>, name: &str) -> Result<Present, StepError> {
    match target.get(&format!("/api/v1/namespaces/{}", segment(name)?)).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => Ok(Present::Hidden),
        other => Ok(other?.map_or(Present::Nothing, Present::Namespace)),
    }
}

fn judge(target: Target<'_>, former: &Former, present: &Present) -> Result<(), StepError> {
    let name = former.place();
    match present {
        Present::Nothing if former.is("Namespace") => Ok(()),
        Present::Nothing => {
            let command = target.advice.pintle(&format!("undelete namespace/{}", shell_word(name)));
            Err(StepError::Refused(format!("its namespace is deleted; {command} brings that back")))
        }
        _ if target.args.choices.into_recreated_namespace => Ok(()),
        Present::Hidden if former.namespace.as_ref().is_some_and(|namespace| namespace.is_current) => Ok(()),
        Present::Namespace(live) if was_in(former, live) => Ok(()),
        Present::Hidden | Present::Namespace(_) => Err(StepError::NamespaceRecreated(name.to_owned())),
    }
}

fn was_in(former: &Former, live: &Value) -> bool {
    let created = ["metadata", "creationTimestamp"];
    match &former.namespace {
        _ if former.is("Namespace") => rules::is_same_namespace(former.object.uid(), live),
        Some(namespace) => rules::is_same_namespace(&namespace.uid, live),
        // A namespace that is older than the object has had its name all the time.
        None => live.text_at(&created) <= former.object.text_at(&created),
    }
}
