//! One call of a webhook, and what its failure policy makes of a failure.

use super::Webhook;
use super::clients::CallError;
use super::review::{self, Patch, Response};
use crate::admission::dynamic::subject::{Subject, Versioned};
use crate::sources::Sources;
use crate::webhook_client::WebhookError;
use pintle_meta::Status;
use tokio::time::Instant;

/// Call without a valid response.
struct Failure {
    why: String,
    /// HTTP status code for metrics.
    code: u16,
    is_breaker_open: bool,
}

impl Failure {
    fn new(code: u16, why: String) -> Failure {
        Failure { why, code, is_breaker_open: false }
    }
}

impl Webhook {
    /// Asks the webhook. Returns its patch, if it has one. `call` names the call in audit annotations.
    ///
    /// # Errors
    /// Its denial, or 500 if it fails and its failure policy is Fail.
    pub(super) async fn call(
        &self,
        subject: &Subject<'_>,
        versioned: &Versioned,
        call: &str,
    ) -> Result<Option<Patch>, Status> {
        let (request, name, begun) = (subject.request, &self.name, Instant::now());
        let operation = request.attributes.operation.name();
        if request.attributes.is_dry_run && !self.supports_dry_run {
            self.metrics.failed_internally(operation);
            return Err(Status::bad_request(format!("admission webhook {name:?} does not support dry run")));
        }
        let failure = match self.ask(subject, versioned).await {
            Ok(response) => {
                self.metrics.answered(
                    operation,
                    response.denial.as_ref().map(|denial| denial.code),
                    begun.elapsed(),
                );
                return response.conclude(name, request);
            }
            Err(failure) => failure,
        };
        self.metrics.failed(operation, failure.code, self.ignores_failures, begun.elapsed());
        if request.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Err(Status::timeout("request did not complete within requested timeout", 0));
        }
        if !self.ignores_failures {
            return Err(Status::internal(format!("failed calling webhook {name:?}: {}", failure.why)));
        }
        let phase = if self.is_mutating { "mutation" } else { "validating" };
        request
            .annotations
            .add(&format!("failed-open.{phase}.webhook.admission.k8s.io/{call}"), || name.as_str());
        if failure.is_breaker_open {
            request.warnings.add(format!("admission webhook {name:?} was skipped: circuit breaker open"));
        } else {
            tracing::warn!(webhook = %name, error = failure.why, "admission webhook failed; its failure policy is Ignore");
        }
        Ok(None)
    }

    async fn ask(&self, subject: &Subject<'_>, versioned: &Versioned) -> Result<Response, Failure> {
        let unknown = "could not create admission objects: webhook does not accept known AdmissionReview versions (v1, v1beta1)";
        let version = self.review_version.ok_or_else(|| Failure::new(400, unknown.to_owned()))?;
        let server = self
            .server
            .as_ref()
            .map_err(|why| Failure::new(500, format!("could not get REST client: {why}")))?;
        let left =
            subject.request.deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        let uid = Sources.uuid();
        let body = || review::request(version, &uid, subject, versioned);
        let answer =
            server.call(body, self.timeout, left, !self.ignores_failures).await.map_err(|error| {
                let (code, why) = match &error {
                    CallError::Failed(WebhookError::Rejected { code, reported, .. }) => {
                        (code.as_u16(), reported.clone())
                    }
                    CallError::Failed(error) => (503, error.to_string()),
                    CallError::BreakerOpen(last) => (503, format!("circuit breaker open: {last}")),
                };
                Failure {
                    why: format!("failed to call webhook: {why}"),
                    code,
                    is_breaker_open: matches!(error, CallError::BreakerOpen(_)),
                }
            })?;
        Response::read(self, version, &uid, &answer).map_err(|why| Failure::new(503, why))
    }
}
