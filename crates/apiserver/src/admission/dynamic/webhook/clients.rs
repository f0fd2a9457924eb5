//! Servers of webhooks. Webhooks with the same `clientConfig` share connections and a circuit breaker, which last as long as
//! one of them exists.

use super::breaker::{Breaker, Permission};
use crate::admission::configuration_file::PluginSettings;
use crate::cluster_services::ClusterServices;
use crate::config::ConfigurationKind;
use crate::webhook_client::{KubeconfigUsers, WebhookClient, WebhookError};
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use std::collections::HashMap;
use std::path::Path;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const KINDS: [ConfigurationKind; 2] = [
    ConfigurationKind {
        group: "apiserver.config.k8s.io",
        versions: &["v1"],
        kind: "WebhookAdmissionConfiguration",
    },
    ConfigurationKind { group: "apiserver.config.k8s.io", versions: &["v1alpha1"], kind: "WebhookAdmission" },
];
/// Wait for an answer after which the connection is tested; and the pause between two tests.
const TEST_INTERVAL: Duration = Duration::from_secs(1);
/// Time that a test has for the TCP and TLS handshakes.
const TEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Wait from which a call counts as unanswered when its request gives up. Controllers renew their Leases with a timeout of
/// 5 s, half the default timeout of a webhook.
const ABANDONED: Duration = Duration::from_secs(3);

/// Servers of the webhooks of one phase.
#[derive(Debug)]
pub(in crate::admission::dynamic) struct Clients {
    services: Arc<ClusterServices>,
    users: KubeconfigUsers,
    has_breakers: bool,
    /// By their `clientConfig` as JSON.
    servers: Mutex<HashMap<Vec<u8>, Weak<Server>>>,
}

/// Server of one or more webhooks.
#[derive(Debug)]
pub(super) struct Server {
    connection: Arc<Connection>,
    has_breaker: bool,
    /// Tests and trial calls, which end when the server is dropped.
    background: Mutex<JoinSet<()>>,
}

/// The part of a server that its background tasks share.
#[derive(Debug)]
struct Connection {
    client: WebhookClient,
    breaker: Mutex<Breaker>,
}

/// Call without a response.
#[derive(Debug)]
pub(super) enum CallError {
    Failed(WebhookError),
    /// It was not made, or nobody waits for it. With the last error.
    BreakerOpen(String),
}

/// Call in progress, which the breaker learns of even if its request is dropped.
struct Pending<'a> {
    connection: &'a Connection,
    sent: Instant,
    /// Wait from which it counts as unanswered; `None` once it has an outcome.
    patience: Option<Duration>,
}

impl Clients {
    pub(in crate::admission::dynamic) fn new(
        settings: &PluginSettings<'_>,
        services: &Arc<ClusterServices>,
    ) -> Result<Clients, String> {
        let configuration = settings.decode(&KINDS, KINDS[0].kind)?;
        let users = match configuration.text_at(&["kubeConfigFile"]) {
            "" => KubeconfigUsers::default(),
            path if Path::new(path).is_absolute() => {
                KubeconfigUsers::read(Path::new(path)).map_err(|error| error.to_string())?
            }
            path => {
                return Err(format!(
                    "kubeConfigFile: Invalid value: {path:?}: must be an absolute file path"
                ));
            }
        };
        Ok(Clients {
            services: Arc::clone(services),
            users,
            has_breakers: settings.flags.circuit_breaker,
            servers: Mutex::default(),
        })
    }

    /// # Errors
    /// What is wrong with the `clientConfig`.
    pub(super) fn server(&self, config: &Value) -> Result<Arc<Server>, String> {
        let (key, mut servers) = (to_json(config), self.servers.lock());
        if let Some(server) = servers.get(&key).and_then(Weak::upgrade) {
            return Ok(server);
        }
        let connection = Connection {
            client: self.services.webhook_client(config, &self.users)?,
            breaker: Mutex::default(),
        };
        let server = Arc::new(Server {
            connection: Arc::new(connection),
            has_breaker: self.has_breakers,
            background: Mutex::default(),
        });
        servers.retain(|_, server| server.strong_count() > 0);
        servers.insert(key, Arc::downgrade(&server));
        Ok(server)
    }
}

impl Server {
    /// Posts a review, unless the breaker is open. The call may take `limit`, or what is `left` of the request's time.
    /// `needs_answer`: whether the request fails without one, so that it loses nothing by waiting for a trial call.
    pub(super) async fn call(
        &self,
        body: impl FnOnce() -> Bytes,
        limit: Duration,
        left: Option<Duration>,
        needs_answer: bool,
    ) -> Result<Bytes, CallError> {
        let time = left.map_or(limit, |left| left.min(limit));
        if !self.has_breaker {
            return self.connection.client.call(body(), time).await.map_err(CallError::Failed);
        }
        let permission = self.connection.breaker.lock().permission(Instant::now());
        match permission {
            Permission::Denied(last) => return Err(CallError::BreakerOpen(last)),
            Permission::Trial(last) if !needs_answer => {
                let (connection, body) = (Arc::clone(&self.connection), body());
                // Only the breaker needs the outcome.
                self.spawn(async move { _ = connection.call(body, limit, limit).await });
                return Err(CallError::BreakerOpen(last));
            }
            Permission::Granted | Permission::Trial(_) => {}
        }
        let mut call = pin!(self.connection.call(body(), time, limit));
        let answer = match timeout(TEST_INTERVAL, call.as_mut()).await {
            Ok(answer) => answer,
            Err(_slow) => {
                self.start_tests();
                call.await
            }
        };
        if matches!(answer, Err(WebhookError::Unreachable { .. } | WebhookError::TimedOut { .. })) {
            self.start_tests();
        }
        answer.map_err(CallError::Failed)
    }

    /// For how long the breaker has been open, and the last error.
    pub(super) fn open_since(&self) -> Option<(Duration, String)> {
        self.connection.breaker.lock().open_since(Instant::now())
    }

    /// Tests the connection until that succeeds. A test sends no review, which could have side effects.
    fn start_tests(&self) {
        if !self.connection.breaker.lock().begin_tests() {
            return;
        }
        let connection = Arc::clone(&self.connection);
        self.spawn(async move {
            loop {
                let outcome = connection.client.test_connection(TEST_TIMEOUT).await;
                if !connection.update(|breaker, now| breaker.tested(outcome, now)) {
                    return;
                }
                sleep(TEST_INTERVAL).await;
            }
        });
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.background.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}

impl Connection {
    /// Posts a review within `time`, and tells the breaker the outcome. `limit` is the timeout of the webhook.
    async fn call(&self, body: Bytes, time: Duration, limit: Duration) -> Result<Bytes, WebhookError> {
        let mut pending =
            Pending { connection: self, sent: Instant::now(), patience: Some(limit.min(ABANDONED)) };
        let answer = self.client.call(body, time).await;
        match &answer {
            // A client with a short timeout must not open the breaker, so `pending` decides by the wait.
            Err(WebhookError::TimedOut { .. }) => return answer,
            Err(error @ WebhookError::Unreachable { .. }) => self.unanswered(pending.sent, error.to_string()),
            Ok(_) | Err(WebhookError::Rejected { .. } | WebhookError::Invalid(_)) => {
                self.update(|breaker, _| breaker.answered())
            }
        }
        pending.patience = None;
        answer
    }

    fn unanswered(&self, sent: Instant, error: String) {
        self.update(|breaker, now| breaker.unanswered(sent, error, now));
        // They may lead to the same dead server.
        self.client.close_idle_connections();
    }

    /// Changes the breaker, and logs when it opens or closes.
    fn update<T>(&self, change: impl FnOnce(&mut Breaker, Instant) -> T) -> T {
        let (mut breaker, now) = (self.breaker.lock(), Instant::now());
        let was_open = breaker.is_open();
        let result = change(&mut breaker, now);
        let url = self.client.url();
        match (was_open, breaker.open_since(now)) {
            (false, Some((_, error))) => {
                tracing::warn!(%url, error, "admission webhook does not answer; circuit breaker open")
            }
            (true, None) => {
                tracing::info!(%url, "admission webhook is reachable again; circuit breaker closed")
            }
            _ => {}
        }
        result
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        let waited = self.sent.elapsed();
        if self.patience.is_some_and(|patience| waited >= patience) {
            self.connection.unanswered(self.sent, format!("no answer within {}s", waited.as_secs()));
        }
    }
}
