//! Servers of webhooks. Webhooks with the same `clientConfig` share connections and a circuit breaker, which
//! last as long as one of them exists.

use super::breaker::{Breaker, Outage, Probed};
use crate::configuration_file::PluginSettings;
use crate::settings_error::{PathProblem, SettingsError};
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_config::ConfigurationKind;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_resources::{ClientConfigError, ClusterServices, ServicePort};
use pintle_transport::{KubeconfigUsers, WebhookClient, WebhookError};
use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::task::JoinSet;

const KINDS: [ConfigurationKind; 2] = [
    ConfigurationKind {
        group: "apiserver.config.k8s.io",
        versions: &["v1"],
        kind: "WebhookAdmissionConfiguration",
    },
    ConfigurationKind { group: "apiserver.config.k8s.io", versions: &["v1alpha1"], kind: "WebhookAdmission" },
];

/// Servers of the webhooks of one phase.
#[derive(Debug)]
pub(in crate::dynamic) struct Clients {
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
    /// Posts a review, unless the breaker is open.
    pub(super) async fn call(
        &self,
        body: impl FnOnce() -> Bytes,
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        if let Some(outage) = self.outage() {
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
