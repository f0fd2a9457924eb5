//! One call of a webhook, and what its failure policy makes of a failure.

use super::Webhook;
use super::clients::CallError;
use super::review::{self, Patch, Response};
use crate::dynamic::context::{AdmissionContext, VersionedAttributes};
use pintle_context::{Step, Verdict};
use pintle_meta::Status;
use pintle_sources::Sources;
use pintle_transport::WebhookError;
use tokio::time::Instant;

/// First bytes of an object in protobuf.
const PROTOBUF_PREFIX: &[u8] = b"k8s\0";

/// Call without a valid response.
struct Failure {
    why: String,
    /// HTTP status code for metrics.
    code: u16,
    cause: Cause,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// The call fails in kube-apiserver, too.
    Webhook,
    BreakerOpen,
    /// kube-apiserver would read the response, which may be a denial, so no failure policy ignores it.
    UnsupportedResponse,
}

impl Failure {
    fn new(code: u16, why: String) -> Failure {
        Failure { why, code, cause: Cause::Webhook }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Failure {
        let (code, cause) = match &error {
            CallError::Failed(WebhookError::Rejected { code, .. }) => (code.as_u16(), Cause::Webhook),
            CallError::Failed(WebhookError::TooLarge { .. }) => (503, Cause::UnsupportedResponse),
            CallError::Failed(_) => (503, Cause::Webhook),
            CallError::BreakerOpen(_) => (503, Cause::BreakerOpen),
        };
        Failure { why: format!("failed to call webhook: {error}"), code, cause }
    }
}

impl Webhook {
    /// Calls the webhook. Returns its patch, if it has one. `call` names the call in audit annotations.
    ///
    /// # Errors
    /// Its denial, or 500 if it fails and its failure policy is Fail.
    pub(super) async fn call(
        &self,
        context: &AdmissionContext<'_>,
        versioned: &VersionedAttributes,
        call: &str,
        step: &mut Step<'_>,
    ) -> Result<Option<Patch>, Status> {
        let request = context.request;
        let name = &self.name;
        let started = Instant::now();
        let operation = request.attributes.operation.name();
        if request.attributes.is_dry_run && !self.supports_dry_run {
            self.metrics.failed_internally(operation);
            return Err(Status::bad_request(format!("admission webhook {name:?} does not support dry run")));
        }

        let failure = match self.send_review(context, versioned).await {
            Ok(response) => {
                let denial_code = response.denial.as_ref().map(|denial| denial.code);
                self.metrics.responded(operation, denial_code, started.elapsed());
                return response.conclude(name, request);
            }
            Err(failure) => failure,
        };

        let is_ignored = self.ignores_failures && failure.cause != Cause::UnsupportedResponse;
        self.metrics.failed(operation, failure.code, is_ignored, started.elapsed());
        if request.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Err(Status::timeout("request did not complete within requested timeout", 0));
        }
        if !is_ignored {
            return Err(Status::internal(format!("failed calling webhook {name:?}: {}", failure.why)));
        }

        step.fault(Verdict::FailedOpen, &failure.why);
        let phase = if self.is_mutating { "mutation" } else { "validating" };
        let key = format!("failed-open.{phase}.webhook.admission.k8s.io/{call}");
        request.annotations.add(&key, || name.as_str());

        if failure.cause == Cause::BreakerOpen {
            request.warnings.add(format!("admission webhook {name:?} was skipped: circuit breaker open"));
        } else {
            tracing::warn!(webhook = %name, error = failure.why, "admission webhook failed; its failure policy is Ignore");
        }
        Ok(None)
    }

    async fn send_review(
        &self,
        context: &AdmissionContext<'_>,
        versioned: &VersionedAttributes,
    ) -> Result<Response, Failure> {
        let unknown = "could not create admission objects: webhook does not accept known AdmissionReview \
                       versions (v1, v1beta1)";
        let version = self.review_version.ok_or_else(|| Failure::new(400, unknown.to_owned()))?;
        let server = self
            .server
            .as_ref()
            .map_err(|why| Failure::new(500, format!("could not get REST client: {why}")))?;
        let timeout = match context.request.deadline {
            Some(deadline) => self.timeout.min(deadline.saturating_duration_since(Instant::now())),
            None => self.timeout,
        };

        let uid = Sources.uuid();
        let usage = pintle_flowcontrol::RequestUsage::current();
        let _call = usage.as_ref().map(|usage| usage.slowest_webhook.call(&self.name));
        let body = || review::request(version, &uid, context, versioned);
        let response = server.call(body, timeout).await?;

        if response.starts_with(PROTOBUF_PREFIX) {
            let why = "failed to call webhook: the response is protobuf, but JSON was requested".to_owned();
            return Err(Failure { why, code: 503, cause: Cause::UnsupportedResponse });
        }

        Response::read(self, version, &uid, &response).map_err(|error| Failure::new(503, error.to_string()))
    }
}
