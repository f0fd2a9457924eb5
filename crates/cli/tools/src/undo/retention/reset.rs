//! `revert --retained-volumes`: gives volumes the reclaim policy that they had before an undo. `Delete` erases a released volume at
//! once, so each is checked when this command runs, and not when it was advised.

use super::{Mark, RETAINED_FROM};
use crate::api_client::segment;
use crate::history_client::collection_path;
use crate::undo::rules::{self, CLAIM_POLICY};
use crate::undo::volumes::{self, CLAIM_NAMESPACE, CLAIM_UID, RECLAIM_POLICY};
use crate::undo::{REQUESTS_AT_ONCE, StepError, Target, UPDATE_MANAGER, claims, finish};
use futures_util::{StreamExt, stream};
use http::Method;
use pintle_command::failure::Failure;
use pintle_command::terminal::{self, columns, printable};
use pintle_meta::{Object, Value};

enum Outcome {
    /// It gets this policy.
    Reset(String),
    /// It stays as it is, for this reason.
    Kept(&'static str),
}

/// Prints a row for each volume. Writes only with `--apply`.
pub(in crate::undo) async fn reset(target: Target<'_>, names: &[String]) -> Result<(), Failure> {
    let outcomes: Vec<_> =
        stream::iter(names).map(|name| reset_one(target, name)).buffered(REQUESTS_AT_ONCE).collect().await;
    let count = outcomes.iter().filter(|outcome| matches!(outcome, Ok(Outcome::Reset(_)))).count();
    let failures = outcomes.iter().filter(|outcome| outcome.is_err()).count();

    let row = |(name, outcome): (&String, Result<Outcome, StepError>)| {
        let (result, text) = match outcome {
            Ok(Outcome::Reset(policy)) => (
                if target.args.apply { "updated" } else { "update" },
                format!("reclaim policy: Retain -> {policy}"),
            ),
            Ok(Outcome::Kept(reason)) => ("keep", reason.to_owned()),
            Err(error) => ("failed", error.to_string()),
        };
        vec![result.to_owned(), printable(&format!("PersistentVolume {name}")), printable(&text)]
    };
    let mut lines = columns(&Vec::from_iter(names.iter().zip(outcomes).map(row)));
    let summary = if target.args.apply { "Set back" } else { "Nothing was changed. --apply would set back" };
    lines.extend([String::new(), format!("{summary} {count} of {} volumes.", names.len())]);
    terminal::print(&(lines.join("\n") + "\n"))?;

    if failures > 0 {
        let help = "the rows with `failed` say why; after you remove a cause, run the command again";
        return Err(Failure::with_help(format!("{failures} of the volumes can't be set back"), help));
    }
    Ok(())
}

async fn reset_one(target: Target<'_>, name: &str) -> Result<Outcome, StepError> {
    let path = volumes::path_of(name)?;
    let volume =
        target.get(&path).await?.ok_or_else(|| StepError::Refused("it does not exist".to_owned()))?;
    let Some(mark) = Mark::of(&volume).filter(|_| volume.text_at(&RECLAIM_POLICY) == "Retain") else {
        return Ok(Outcome::Kept("it is set back already, or no undo has retained it"));
    };
    if let Some(reason) = obstacle(target, &volume, mark.claim_uid).await? {
        return Ok(Outcome::Kept(reason));
    }

    if target.args.apply {
        // If the controller has released the volume meanwhile, it has another resourceVersion.
        let mut patch =
            Value::from([("metadata", Value::from([("resourceVersion", volume.resource_version().into())]))]);
        rules::set(&mut patch, &["metadata", "annotations", RETAINED_FROM], Value::Null);
        rules::set(&mut patch, &RECLAIM_POLICY, mark.policy.to_owned().into());

        let patched =
            target.send(Method::PATCH, &format!("{path}?fieldManager={UPDATE_MANAGER}"), &patch).await?;
        if patched.text_at(&RECLAIM_POLICY) != mark.policy {
            return Err(StepError::Refused("admission has given it another reclaim policy".to_owned()));
        }
    }
    Ok(Outcome::Reset(mark.policy.to_owned()))
}

/// Why the former policy could erase the volume without a further act of a person.
async fn obstacle(
    target: Target<'_>,
    volume: &Value,
    claim_uid: &str,
) -> Result<Option<&'static str>, StepError> {
    if volume.text_at(&CLAIM_UID) != claim_uid {
        return Ok(Some(
            "it no longer belongs to the claim that it had; if it should be erased with its new one, edit it",
        ));
    }

    let namespace = volume.text_at(&CLAIM_NAMESPACE);
    let claims = collection_path("v1", namespace, "persistentvolumeclaims")?;
    let claim =
        target.get(&format!("{claims}/{}", segment(volume.text_at(&["spec", "claimRef", "name"]))?)).await?;
    let Some(claim) = claim.filter(|claim| claim.uid() == claim_uid) else {
        return Ok(Some("its claim is gone, so the former policy would erase its data now"));
    };

    let home = target.get(&format!("/api/v1/namespaces/{}", segment(namespace)?)).await?;
    if [Some(volume), Some(&claim), home.as_ref()]
        .into_iter()
        .any(|object| object.is_none_or(rules::is_terminating))
    {
        return Ok(Some("it is being deleted, or its claim is, so the former policy would erase its data"));
    }
    for owner in claim.owner_references() {
        let uid = finish::live_uid(target, owner, namespace).await?;
        if owner.kind() == "Pod" || uid.as_deref() != Some(owner.text_at(&["uid"])) {
            return Ok(Some("its claim is about to go with its owner"));
        }
    }
    let is_scaled_away = may_be_scaled_away(target, &claim).await?;
    Ok(is_scaled_away
        .then_some("its StatefulSet deletes its claim when it is scaled down, which may still happen"))
}

/// An autoscaler waits for minutes before it scales down, so what counts is its minimum.
async fn may_be_scaled_away(target: Target<'_>, claim: &Value) -> Result<bool, StepError> {
    let namespace = claim.namespace();
    for set in target.list(&collection_path("apps/v1", namespace, "statefulsets")?).await? {
        let Some(position) = claims::position_in(&set, claim.name()) else { continue };
        if set.text_at(&["spec", CLAIM_POLICY, "whenScaled"]) != "Delete" {
            continue;
        }

        let autoscalers =
            target.list(&collection_path("autoscaling/v2", namespace, "horizontalpodautoscalers")?).await?;
        let own = autoscalers.iter().filter(|autoscaler| claims::scales(autoscaler, &set));
        let bounds =
            own.map(|autoscaler| &autoscaler["spec"]["minReplicas"]).chain([&set["spec"]["replicas"]]);
        let fewest = bounds.map(|bound| bound.as_int().unwrap_or(1)).min().unwrap_or_default();
        if !(0..fewest).contains(&position) {
            return Ok(true);
        }
    }
    Ok(false)
}
