//! Admission webhooks: mutating ones are called one after the other, validating ones in parallel.
//!
//! Upstream: mutating.mutatingDispatcher, validating.validatingDispatcher

mod breaker;
mod call;
mod review;

pub(super) use call::Clients;

use super::Reinvocation;
use super::configurations::{MatchResources, WebhookCandidate};
use super::context::{AdmissionContext, VersionedAttributes};
use super::expression::{Expression, Inputs};
use super::metrics::{ConditionMetrics, WebhookMetrics};
use crate::metrics::AdmissionPhase;
use crate::{AdmissionRequest, MUTATING_STAGE, VALIDATING_STAGE};
use call::Server;
use futures_util::future::join_all;
use pintle_catalog::admission_expressions::Compiler;
use pintle_context::{Sensitivity, Step, Verdict};
use pintle_meta::value::to_json;
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::ClientConfigError;
use review::Patch;
use std::sync::Arc;
use std::time::Duration;

const DEFAULT_TIMEOUT_SECONDS: u64 = 10;

/// One webhook of a configuration.
#[derive(Debug)]
pub(super) struct Webhook {
    pub(super) name: Str,
    pub(super) configuration: Str,
    is_mutating: bool,
    pub(super) resources: MatchResources,
    pub(super) conditions: Vec<Expression>,
    ignores_failures: bool,
    supports_dry_run: bool,
    is_reinvocable: bool,
    timeout: Duration,
    /// The first of its `admissionReviewVersions` that this server knows.
    review_version: Option<&'static str>,
    /// Its server, or what is wrong with its `clientConfig`.
    server: Result<Arc<Server>, ClientConfigError>,
    /// Set if this server is a copy that may not connect to the webhook, and therefore skips it.
    refused_address: Option<String>,
    metrics: WebhookMetrics,
    condition_metrics: ConditionMetrics,
}

/// State of the circuit breaker of a webhook.
#[derive(Clone, Debug)]
pub struct WebhookState {
    /// Name of its MutatingWebhookConfiguration or ValidatingWebhookConfiguration.
    pub configuration: Str,
    /// Unique only within its configuration.
    pub name: Str,
    /// False for a validating webhook.
    pub is_mutating: bool,
    /// Whether its failure policy is Ignore.
    pub ignores_failures: bool,
    /// For how long the breaker has been open, and the last error; `None` if it is closed.
    pub open: Option<(Duration, String)>,
}

impl Webhook {
    /// The webhooks of a configuration.
    pub(super) fn all_of(
        configuration: &Value,
        phase: AdmissionPhase,
        clients: &Clients,
    ) -> Vec<Arc<Webhook>> {
        let compiler = Compiler::new(false);
        let compile =
            |webhook| Arc::new(Webhook::new(webhook, configuration.name(), phase, &compiler, clients));
        configuration.items_at(&["webhooks"]).iter().map(compile).collect()
    }

    fn new(
        webhook: &Value,
        configuration: &str,
        phase: AdmissionPhase,
        compiler: &Compiler,
        clients: &Clients,
    ) -> Webhook {
        let name = webhook.text_at(&["name"]);
        let seconds = webhook["timeoutSeconds"].as_int().map_or(DEFAULT_TIMEOUT_SECONDS, i64::unsigned_abs);
        let timeout = Duration::from_secs(seconds);

        let as_supported =
            |version: &str| review::VERSIONS.into_iter().find(|supported| *supported == version);
        let review_version = webhook.texts_at(&["admissionReviewVersions"]).find_map(as_supported);

        Webhook {
            name: name.into(),
            configuration: configuration.into(),
            is_mutating: phase == AdmissionPhase::Admit,
            resources: MatchResources::of_webhook(webhook),
            conditions: Expression::conditions(compiler, webhook),
            ignores_failures: webhook.text_at(&["failurePolicy"]) == "Ignore",
            supports_dry_run: matches!(webhook.text_at(&["sideEffects"]), "None" | "NoneOnDryRun"),
            is_reinvocable: webhook.text_at(&["reinvocationPolicy"]) == "IfNeeded",
            timeout,
            review_version,
            server: clients.server(&webhook["clientConfig"], timeout),
            refused_address: clients.services.refused_address(&webhook["clientConfig"]),
            metrics: WebhookMetrics::new(name, phase),
            condition_metrics: ConditionMetrics::of_webhook(name, phase),
        }
    }

    pub(super) fn state(&self) -> WebhookState {
        let outage = self.server.as_ref().ok().and_then(|server| server.outage());
        WebhookState {
            configuration: self.configuration.clone(),
            name: self.name.clone(),
            is_mutating: self.is_mutating,
            ignores_failures: self.ignores_failures,
            open: outage.map(|outage| (outage.since.elapsed(), outage.last_error)),
        }
    }

    /// Begins its step in the trace of a request.
    fn step<'a>(&self, request: &AdmissionRequest<'a>) -> Step<'a> {
        request.trace.step(self.stage(), format_args!("webhook {} of {}", self.name, self.configuration))
    }

    /// Names it in the outline of a request that it has rejected.
    fn note_rejection(&self, request: &AdmissionRequest<'_>) {
        request
            .trace
            .rejected_by(self.stage(), format_args!("webhook {} of {}", self.name, self.configuration));
    }

    fn stage(&self) -> &'static str {
        if self.is_mutating { MUTATING_STAGE } else { VALIDATING_STAGE }
    }

    /// Audit annotation about a call, as JSON.
    fn annotation<const N: usize>(&self, more: [(&str, Value); N]) -> String {
        let names =
            [("configuration", self.configuration.clone().into()), ("webhook", self.name.clone().into())];
        let members = names.into_iter().chain(more).map(|(name, value)| (name.into(), value));
        String::from_utf8_lossy(&to_json(&Value::Map(members.collect()))).into_owned()
    }
}

/// Runs one round of the mutating webhooks.
pub(super) async fn mutate(
    candidates: &[WebhookCandidate],
    context: &mut AdmissionContext<'_>,
    rounds: &mut Reinvocation,
) -> Result<(), Status> {
    let request = context.request;
    rounds.webhooks.begin(context.object());

    for candidate in candidates {
        if !rounds.webhooks.is_due(&candidate.position) {
            continue;
        }
        let Some(versioned) = matched(candidate, context).await? else { continue };

        let webhook = &candidate.webhook;
        let call = format!("round_{}_index_{}", rounds.webhooks.round(), candidate.position);
        let mut step = webhook.step(request);
        step.before(context.object());

        let patched = call_mutating(webhook, context, &versioned, &call, &mut step).await;
        if let Err(status) = &patched {
            webhook.note_rejection(request);
            step.fault(Verdict::Rejected, &status.message);
        }

        // Before the defaults: a patch that removes one is a change.
        let is_changed = match &patched {
            Ok(Some(object)) => rounds.patch_truncates_time() || !versioned.is_same(object),
            Ok(None) | Err(_) => false,
        };
        let annotation = || webhook.annotation([("mutated", is_changed.into())]);
        request.annotations.add(&format!("mutation.webhook.admission.k8s.io/{call}"), annotation);

        if let Some(object) = patched? {
            let object = versioned.defaulted(object);
            context.replace(&versioned, object).await.map_err(|status| Status::internal(status.message))?;
        }
        step.after(context.object());

        if is_changed {
            rounds.webhooks.changed();
        }
        if webhook.is_reinvocable {
            rounds.webhooks.invoked(candidate.position);
        }
    }

    rounds.webhooks.end(context.object());
    Ok(())
}

/// Calls a mutating webhook. Returns the patched object without defaults; `None` if there is no patch.
async fn call_mutating(
    webhook: &Webhook,
    context: &AdmissionContext<'_>,
    versioned: &VersionedAttributes,
    call: &str,
    step: &mut Step<'_>,
) -> Result<Option<Value>, Status> {
    let request = context.request;
    let Some(patch) = webhook.call(context, versioned, call, step).await? else { return Ok(None) };
    let object = apply(webhook, &patch, versioned)
        .inspect_err(|_| webhook.metrics.failed_internally(request.attributes.operation.name()))?;

    if request.audits_objects {
        let annotation =
            || webhook.annotation([("patch", patch.sorted()), ("patchType", "JSONPatch".into())]);
        request.annotations.add(&format!("patch.webhook.admission.k8s.io/{call}"), annotation);
    }
    Ok(Some(object))
}

/// Calls the validating webhooks. Returns the error of the first one in their order, whichever responds
/// first.
pub(super) async fn validate(
    candidates: &[WebhookCandidate],
    context: &mut AdmissionContext<'_>,
) -> Result<(), Status> {
    let mut matching = Vec::new();
    for candidate in candidates {
        if let Some(versioned) = matched(candidate, context).await? {
            let call = format!("round_0_index_{}", matching.len());
            matching.push((&candidate.webhook, versioned, call));
        }
    }

    let calls =
        matching.iter().map(|(webhook, versioned, call)| call_validating(webhook, context, versioned, call));
    let outcomes = join_all(calls).await;
    outcomes.into_iter().collect()
}

async fn call_validating(
    webhook: &Webhook,
    context: &AdmissionContext<'_>,
    versioned: &VersionedAttributes,
    call: &str,
) -> Result<(), Status> {
    let mut step = webhook.step(context.request);
    let outcome = webhook.call(context, versioned, call, &mut step).await;
    step.outcome(outcome.as_ref(), Sensitivity::Values);
    outcome.inspect_err(|_| webhook.note_rejection(context.request))?;
    Ok(())
}

/// Like [`select`], with a step in the trace for a webhook that is not called.
async fn matched(
    candidate: &WebhookCandidate,
    context: &mut AdmissionContext<'_>,
) -> Result<Option<Arc<VersionedAttributes>>, Status> {
    let mut step = candidate.webhook.step(context.request);
    let selected = select(candidate, context).await;
    match &selected {
        Ok(Some(_)) => step.discard(),
        Ok(None) => step.verdict(Verdict::Skipped),
        Err(status) => step.fault(Verdict::Rejected, &status.message),
    }
    selected
}

/// The objects that the webhook gets; `None` if its selectors or match conditions exclude the request.
async fn select(
    candidate: &WebhookCandidate,
    context: &mut AdmissionContext<'_>,
) -> Result<Option<Arc<VersionedAttributes>>, Status> {
    let webhook = &candidate.webhook;
    let Some(endpoint) = candidate.matcher.matches(context)? else { return Ok(None) };
    if let Some(address) = &webhook.refused_address {
        let name = &webhook.name;
        let warning =
            format!("admission webhook {name:?} was skipped: this copy does not connect to {address}");
        context.request.warnings.add(warning);
        return Ok(None);
    }

    let versioned = context.in_version(endpoint).await.map_err(|status| {
        let status = Status::internal(status.message);
        // kube-apiserver wraps it twice for a mutating webhook.
        if webhook.is_mutating { Status::internal(status.message) } else { status }
    })?;

    match Inputs::new(context, &versioned).meets(&webhook.conditions, &webhook.condition_metrics).await? {
        Ok(true) => Ok(Some(versioned)),
        Ok(false) => Ok(None),
        Err(_) if webhook.ignores_failures && context.may_ignore_errors() => Ok(None),
        Err(error) => {
            Err(Status::forbidden(&context.request.attributes.resource, &context.name, &error.to_string()))
        }
    }
}

/// The patched object. These errors fail the request, whatever the failure policy is.
fn apply(webhook: &Webhook, patch: &Patch, versioned: &VersionedAttributes) -> Result<Value, Status> {
    if versioned.object.is_null() {
        let name = &webhook.name;
        let why = format!(
            "admission webhook {name:?} attempted to modify the object, which is not supported for this \
             operation"
        );
        return Err(Status::internal(why));
    }

    let patched = patch.apply(&versioned.object).map_err(|error| Status::internal(error.to_string()))?;
    let (object, _unknown_fields) =
        versioned.decode(patched).map_err(|error| Status::internal(error.to_string()))?;
    Ok(object)
}
