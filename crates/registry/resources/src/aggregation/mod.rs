//! API aggregation: the extension servers that APIServices name, and what this server knows of them.
//!
//! `background/api_services` keeps it current; `request/route/aggregation` proxies requests.

mod availability;
mod discovery;
mod extension;
mod informer;
mod objects;
mod openapi;

pub use availability::Availability;
pub(crate) use discovery::of_groups;
pub use extension::{Extension, ExtensionResource};
pub(crate) use extension::{FETCH_OPTIONS, add_user_headers, client_tls};
pub use informer::ExtensionEvent;
pub use objects::{ExtensionClient, ExtensionList};

use crate::cluster_services::{ClusterServices, ServiceError, ServicePort};
use crate::synced_revision::SyncedRevision;
use http::uri::InvalidUri;
use parking_lot::RwLock;
use pintle_config::AggregationConfig;
use pintle_meta::base64::Base64Error;
use pintle_meta::{Object, Str, Value};
use pintle_tls::{ClientTls, TlsError};
use pintle_transport::{SendError, UnreadableBody};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// API group of APIServices. It is never proxied: nobody could undo that.
pub const API_REGISTRATION_GROUP: &str = "apiregistration.k8s.io";
/// Priorities of the group and version of custom resources.
pub const CUSTOM_PRIORITY: Priority = Priority { group: 1000, version: 100 };

/// The APIServices of the cluster.
#[derive(Debug)]
pub struct Aggregation {
    /// Keeps the client certificate loaded, so that its expiry is announced even without an extension server.
    _identity: ClientTls,
    config: AggregationConfig,
    services: Arc<ClusterServices>,
    /// `None` until they are read.
    known: RwLock<Option<Arc<ApiServices>>>,
    synced_revision: SyncedRevision,
}

/// The APIServices at one moment, by their names: `VERSION.GROUP`.
#[derive(Debug, Default)]
pub struct ApiServices {
    extensions: BTreeMap<Str, Arc<Extension>>,
    priorities: BTreeMap<Str, Priority>,
    unreadable: BTreeSet<Str>,
}

/// Priority of a version in discovery; higher numbers come first.
#[derive(Clone, Copy, Debug)]
pub struct Priority {
    /// The group has the highest of those of its versions.
    pub group: i64,
    /// Among the versions of the group.
    pub version: i64,
}

impl Aggregation {
    /// Checks the client certificate for extension servers. There are none until [`sync`](Self::sync) is
    /// called.
    ///
    /// # Errors
    /// If the certificate or its key is unusable.
    pub fn new(config: &AggregationConfig, services: &Arc<ClusterServices>) -> Result<Aggregation, TlsError> {
        Ok(Aggregation {
            _identity: extension::client_tls(config, None, true)?,
            config: config.clone(),
            services: Arc::clone(services),
            known: RwLock::default(),
            synced_revision: SyncedRevision::default(),
        })
    }

    /// Revision up to which [`api_services`](Self::api_services) has all changes.
    pub fn synced_revision(&self) -> &SyncedRevision {
        &self.synced_revision
    }

    /// The Services behind which extension servers run.
    pub fn services(&self) -> &ClusterServices {
        &self.services
    }

    /// The APIServices now; `None` shortly after the start.
    pub fn api_services(&self) -> Option<Arc<ApiServices>> {
        self.known.read().clone()
    }

    /// The servers of all APIServices that name a Service.
    pub fn extensions(&self) -> Vec<Arc<Extension>> {
        self.known.read().iter().flat_map(|known| known.extensions().cloned()).collect()
    }

    /// Replaces the APIServices. An extension whose object has the same UID and specification keeps its
    /// state, and so does one whose name is among the `unreadable` ones.
    pub fn sync(&self, objects: &[Arc<Value>], unreadable: BTreeSet<Str>) {
        let previous = self.api_services().unwrap_or_default();
        let mut current = ApiServices { unreadable, ..ApiServices::default() };

        for name in &current.unreadable {
            let priority = previous.priorities.get(name).copied().unwrap_or(CUSTOM_PRIORITY);
            current.priorities.insert(name.clone(), priority);
            if let Some(known) = previous.extensions.get(name) {
                current.extensions.insert(name.clone(), Arc::clone(known));
            }
        }

        for object in objects {
            let name = Str::from(object.name());
            let spec = &object["spec"];
            current.priorities.insert(name.clone(), Priority::of(spec));

            let Some(service) = ServicePort::of(&spec["service"]) else { continue };
            let can_be_proxied = !matches!(spec.text_at(&["group"]), "" | API_REGISTRATION_GROUP);
            if !can_be_proxied {
                continue;
            }

            let extension = match previous.extensions.get(&name) {
                Some(known) if known.is_of(object) => Arc::clone(known),
                former => Arc::new(Extension::new(object, service, self, former.map(Arc::as_ref))),
            };
            current.extensions.insert(name, extension);
        }

        *self.known.write() = Some(Arc::new(current));
    }
}

impl Priority {
    fn of(spec: &Value) -> Priority {
        Priority {
            group: spec["groupPriorityMinimum"].as_int().unwrap_or_default(),
            version: spec["versionPriority"].as_int().unwrap_or_default(),
        }
    }
}

impl ApiServices {
    /// The extension that serves a version of a group.
    pub fn extension(&self, group: &str, version: &str) -> Option<&Arc<Extension>> {
        if self.extensions.is_empty() {
            return None;
        }

        let name = format!("{version}.{group}");
        self.extensions.get(name.as_str()).filter(|found| found.group == group)
    }

    /// All extensions, in the order of the names of their APIServices.
    pub fn extensions(&self) -> impl Iterator<Item = &Arc<Extension>> {
        self.extensions.values()
    }

    /// Names of all APIServices, also of the unreadable ones.
    pub fn names(&self) -> impl Iterator<Item = &Str> {
        self.priorities.keys()
    }

    /// Names of the APIServices that can't be decrypted or decoded.
    pub fn unreadable(&self) -> &BTreeSet<Str> {
        &self.unreadable
    }

    /// Priorities of a version. One without an APIService belongs to a CRD that is very new.
    pub fn priority(&self, group: &str, version: &str) -> Priority {
        let name = format!("{version}.{group}");
        self.priorities.get(name.as_str()).copied().unwrap_or(CUSTOM_PRIORITY)
    }
}

/// Why a request to an extension server has no response.
#[derive(Debug, thiserror::Error)]
pub enum ExtensionError {
    /// Its Service has no address.
    #[error("{0}")]
    Service(ServiceError),
    /// The address and the path make no URL.
    #[error("invalid URL: {0}")]
    Url(InvalidUri),
    /// Its APIService makes no client.
    #[error("{0}")]
    Client(ExtensionTlsError),
    /// The user has a text that no header may have.
    #[error("the user can't be sent in headers: {0}")]
    User(http::Error),
    /// The connection has failed.
    #[error("{0}")]
    Connection(SendError),
    /// The response is not complete in time.
    #[error("context deadline exceeded")]
    Timeout,
    /// The body of the response is too large, or damaged.
    #[error("{0}")]
    Body(UnreadableBody),
}

/// Why TLS to an extension server can't be set up.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ExtensionTlsError {
    /// The `caBundle` of its APIService is not base64.
    #[error("{0}")]
    CaBundle(Base64Error),
    /// A certificate or key is unusable.
    #[error("{0}")]
    Tls(TlsError),
}
