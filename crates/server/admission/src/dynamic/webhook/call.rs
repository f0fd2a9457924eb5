//! One call of a webhook, and what its failure policy makes of a failure.

use super::Webhook;
use super::breaker::{Breaker, Outage, Probed};
use super::review::{self, Patch, Response};
use crate::AdmissionRequest;
use crate::configuration_file::{PathProblem, PluginSettings, SettingsError};
use crate::dynamic::context::{AdmissionContext, VersionedAttributes};
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_config::ConfigurationKind;
use pintle_context::{Step, Verdict};
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value};
use pintle_resources::{ClientConfigError, ClusterServices, ServicePort};
use pintle_sources::Sources;
use pintle_transport::{KubeconfigUsers, WebhookClient, WebhookError};
use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::task::JoinSet;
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
            CallError::Failed(_) | CallError::BreakerOpen(_) => (503, Cause::Webhook),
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
        let operation = request.attributes.operation.name();
        if request.attributes.is_dry_run && !self.supports_dry_run {
            self.metrics.failed_internally(operation);
            return Err(Status::bad_request(format!("admission webhook {name:?} does not support dry run")));
        }

        let sent = pintle_calls::measure(self.send_review(context, versioned), |outcome, duration| {
            self.record(request, outcome, duration);
        });
        let failure = match sent.await {
            Ok(response) => return response.conclude(name, request),
            Err(failure) => failure,
        };

        if is_late(request) {
            return Err(Status::timeout("request did not complete within requested timeout", 0));
        }
        if !self.ignores(&failure) {
            return Err(Status::internal(format!("failed calling webhook {name:?}: {}", failure.why)));
        }

        step.fault(Verdict::FailedOpen, &failure.why);
        let phase = if self.is_mutating { "mutation" } else { "validating" };
        let key = format!("failed-open.{phase}.webhook.admission.k8s.io/{call}");
        request.annotations.add(&key, || name.as_str());

        tracing::warn!(webhook = %name, error = failure.why, "admission webhook failed; its failure policy is Ignore");
        Ok(None)
    }

    fn ignores(&self, failure: &Failure) -> bool {
        self.ignores_failures && failure.cause != Cause::UnsupportedResponse
    }

    /// `outcome` is `None` if the call was dropped with its request.
    fn record(
        &self,
        request: &AdmissionRequest<'_>,
        outcome: Option<&Result<Response, Failure>>,
        duration: Duration,
    ) {
        let operation = request.attributes.operation.name();
        match outcome {
            Some(Ok(response)) => {
                let denial_code = response.denial.as_ref().map(|denial| denial.code);
                self.metrics.responded(operation, denial_code, duration);
            }
            Some(Err(failure)) => {
                self.metrics.failed(operation, failure.code, self.ignores(failure), duration)
            }
            // The call and its request have the same deadline, and either may notice it first.
            None if is_late(request) => self.metrics.failed(operation, 503, self.ignores_failures, duration),
            None => self.metrics.cancelled(operation, self.ignores_failures, duration),
        }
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
        let _waiting = usage.as_ref().map(|usage| {
            if self.is_mutating { usage.mutating_webhooks.begin() } else { usage.validating_webhooks.begin() }
        });
        let body = || review::request(version, &uid, context, versioned);
        let response = server.call(self.ignores_failures, body, timeout).await?;

        if response.starts_with(PROTOBUF_PREFIX) {
            let why = "failed to call webhook: the response is protobuf, but JSON was requested".to_owned();
            return Err(Failure { why, code: 503, cause: Cause::UnsupportedResponse });
        }

        Response::read(self, version, &uid, &response).map_err(|error| Failure::new(503, error.to_string()))
    }
}

fn is_late(request: &AdmissionRequest<'_>) -> bool {
    request.deadline.is_some_and(|deadline| Instant::now() >= deadline)
}

const KINDS: [ConfigurationKind; 2] = [
    ConfigurationKind {
        group: "apiserver.config.k8s.io",
        versions: &["v1"],
        kind: "WebhookAdmissionConfiguration",
    },
    ConfigurationKind { group: "apiserver.config.k8s.io", versions: &["v1alpha1"], kind: "WebhookAdmission" },
];

/// Servers of the webhooks of one phase. Webhooks with the same `clientConfig` share connections and a circuit breaker,
/// which last as long as one of them exists.
#[derive(Debug)]
pub(in crate::dynamic) struct Clients {
    pub(super) services: Arc<ClusterServices>,
    users: KubeconfigUsers,
    has_breakers: bool,
    /// By their `clientConfig` as JSON.
    servers: Mutex<HashMap<Vec<u8>, Weak<Server>>>,
}

/// Server of one or more webhooks.
#[derive(Debug)]
pub(super) struct Server {
    connection: Arc<Connection>,
    /// Task that runs the breaker until the server is dropped; none if breakers are off.
    _probes: JoinSet<()>,
}

/// The part of a server that its probes share.
#[derive(Debug)]
struct Connection {
    client: WebhookClient,
    breaker: Breaker,
    services: Arc<ClusterServices>,
    /// `None` if the `clientConfig` has a URL.
    service: Option<ServicePort>,
}

/// Call without a response.
#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error(transparent)]
    Failed(WebhookError),
    /// It was not made. With the error of the last probe.
    #[error("circuit breaker open: {0}")]
    BreakerOpen(String),
}

/// Call in progress, which the breaker learns of even if its request is dropped.
struct Pending<'a> {
    connection: &'a Connection,
    has_response: bool,
}

impl Clients {
    /// Decodes the settings of a webhook plugin.
    pub(in crate::dynamic) fn configuration(settings: &PluginSettings<'_>) -> Result<Value, SettingsError> {
        settings.decode(&KINDS, KINDS[0].kind)
    }

    pub(in crate::dynamic) fn new(
        configuration: &Value,
        has_breakers: bool,
        services: &Arc<ClusterServices>,
    ) -> Result<Clients, SettingsError> {
        let field = "kubeConfigFile";
        let users = match configuration.text_at(&[field]) {
            "" => KubeconfigUsers::default(),
            path if Path::new(path).is_absolute() => KubeconfigUsers::read(Path::new(path))?,
            path => {
                let problem = PathProblem::Relative;
                return Err(SettingsError::Path { field, path: path.to_owned(), problem });
            }
        };

        Ok(Clients { services: Arc::clone(services), users, has_breakers, servers: Mutex::default() })
    }

    /// The server of a webhook with this `clientConfig` and timeout.
    ///
    /// # Errors
    /// What is wrong with the `clientConfig`.
    pub(super) fn server(&self, config: &Value, timeout: Duration) -> Result<Arc<Server>, ClientConfigError> {
        let key = to_json(config);
        let mut servers = self.servers.lock();
        let server = match servers.get(&key).and_then(Weak::upgrade) {
            Some(server) => server,
            None => {
                let server = Arc::new(self.new_server(config)?);
                servers.retain(|_, server| server.strong_count() > 0);
                servers.insert(key, Arc::downgrade(&server));
                server
            }
        };

        server.connection.breaker.add_webhook(timeout);
        Ok(server)
    }

    fn new_server(&self, config: &Value) -> Result<Server, ClientConfigError> {
        let client = self.services.webhook_client(config, &self.users)?;
        let connection = Arc::new(Connection {
            breaker: Breaker::new(client.url().to_string()),
            client,
            services: Arc::clone(&self.services),
            service: ServicePort::of(&config["service"]),
        });

        let mut probes = JoinSet::new();
        if self.has_breakers {
            let connection = Arc::clone(&connection);
            probes.spawn(async move { connection.breaker.run(&*connection).await });
        }
        Ok(Server { connection, _probes: probes })
    }
}

impl Server {
    /// Posts a review. While the breaker is open, it fails at once, unless the caller `ignores_failures`: the server may
    /// have recovered since the last probe, and deny the request.
    pub(super) async fn call(
        &self,
        ignores_failures: bool,
        body: impl FnOnce() -> Bytes,
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        if !ignores_failures && let Some(outage) = self.outage() {
            return Err(CallError::BreakerOpen(outage.last_error));
        }

        let mut pending = Pending { connection: &self.connection, has_response: false };
        let response = self.connection.client.read_response(body(), timeout).await;
        pending.has_response =
            !matches!(response, Err(WebhookError::Unreachable { .. } | WebhookError::TimedOut { .. }));
        drop(pending);

        response.map_err(CallError::Failed)
    }

    /// The current outage; `None` if the breaker is closed.
    pub(super) fn outage(&self) -> Option<Outage> {
        self.connection.breaker.outage()
    }
}

impl Probed for Connection {
    async fn probe(&self, timeout: Duration) -> Result<(), String> {
        let result = self.client.probe(timeout).await;
        if result.is_err() {
            // A server that handles one connection at a time may be waiting on one of them.
            self.client.close_idle_connections();
        }
        result
    }

    async fn endpoint_change(&self) -> impl Future<Output = ()> + Send {
        let change = match &self.service {
            Some(service) => Some(self.services.next_change(service).await),
            None => None,
        };
        async move {
            match change {
                Some(change) => change.await,
                None => std::future::pending().await,
            }
        }
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        if self.has_response {
            self.connection.breaker.close();
        } else {
            // They may lead to the same dead server.
            self.connection.client.close_idle_connections();
            self.connection.breaker.suspect();
        }
    }
}
