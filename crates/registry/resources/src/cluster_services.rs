//! Servers that objects of the cluster name by a Service or a URL: admission and conversion webhooks, and extension API
//! servers. Errors on the way to them have the words of kube-apiserver.

use crate::cached_resource::CachedResource;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use http::Uri;
use http::uri::InvalidUri;
use pintle_config::{EgressSelector, FeatureGates, Gate, Network};
use pintle_meta::url::Url;
use pintle_meta::{Status, Str, Value};
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, KubeconfigError, KubeconfigUsers, Resolver, WebhookClient, clean_path};
use pintle_watchcache::{Entry, Freshness, Start, WatchCache, WatchRequest, WatchScope};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};

/// Label of an EndpointSlice that names its Service.
const SERVICE_NAME: &str = "kubernetes.io/service-name";

/// Finds the addresses of Services.
#[derive(Debug)]
pub struct ClusterServices {
    services: CachedResource,
    slices: CachedResource,
    /// Whether connections go to an endpoint, because this host can't reach ClusterIPs.
    routes_to_endpoints: bool,
    /// Whether the address is chosen for each call of a webhook, and not only for each connection.
    balances_webhook_calls: bool,
    pub(crate) egress: EgressSelector,
    loopback: OnceLock<Loopback>,
}

/// How this server calls itself.
struct Loopback {
    address: SocketAddr,
    token: String,
}

/// Prints no token.
impl std::fmt::Debug for Loopback {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Loopback").field("address", &self.address).finish_non_exhaustive()
    }
}

/// Port of a Service, as a ServiceReference names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServicePort {
    /// Namespace in which the Service and its EndpointSlices are.
    pub namespace: Str,
    /// `metadata.name` of the Service.
    pub name: Str,
    /// A `port` in the Service's `spec.ports`, not a target port; 443 by default.
    pub port: u16,
}

#[derive(Debug)]
struct ServiceResolver {
    services: Arc<ClusterServices>,
    target: ServicePort,
}

impl Resolver for ServiceResolver {
    fn resolve(&self) -> BoxFuture<'_, Result<(String, u16), String>> {
        self.services.address(&self.target).map_err(|error| error.to_string()).boxed()
    }

    fn resolve_all(&self) -> BoxFuture<'_, Result<Vec<(String, u16)>, String>> {
        self.services.addresses(&self.target).map_err(|error| error.to_string()).boxed()
    }

    fn is_per_request(&self) -> bool {
        self.services.balances_webhook_calls
    }
}

impl ServicePort {
    /// Reads a ServiceReference; `None` if it is null.
    pub fn of(reference: &Value) -> Option<ServicePort> {
        reference.as_map()?;

        let port = reference["port"].as_int().and_then(|port| u16::try_from(port).ok());
        Some(ServicePort {
            namespace: reference.text_at(&["namespace"]).into(),
            name: reference.text_at(&["name"]).into(),
            port: port.unwrap_or(443),
        })
    }

    /// Name that the certificate of its servers must have.
    pub fn host(&self) -> String {
        format!("{}.{}.svc", self.name, self.namespace)
    }

    fn is_api_server(&self) -> bool {
        self.namespace == "default" && self.name == "kubernetes" && self.port == 443
    }

    /// Whether an EndpointSlice of its namespace belongs to the Service. No request is sent to the addresses of a damaged one.
    pub fn owns(&self, slice: &Entry) -> bool {
        slice.labels().is_ok_and(|labels| labels.get(SERVICE_NAME) == Some(self.name.as_str()))
    }

    /// The entry for this port in the `ports` of its Service.
    pub fn find_in<'a>(&self, service: &'a Value) -> Option<&'a Value> {
        service
            .items_at(&["spec", "ports"])
            .iter()
            .find(|port| port["port"].as_int() == Some(self.port.into()))
    }
}

impl ClusterServices {
    /// Reads Services and EndpointSlices from `cache`.
    pub fn new(
        cache: &WatchCache,
        routes_to_endpoints: bool,
        egress: &EgressSelector,
        gates: FeatureGates,
    ) -> Arc<ClusterServices> {
        Arc::new(ClusterServices {
            services: CachedResource::new(cache, "", "services"),
            slices: CachedResource::new(cache, "discovery.k8s.io", "endpointslices"),
            routes_to_endpoints,
            balances_webhook_calls: gates.is_enabled(Gate::WebhookRoundTripLoadBalancing),
            egress: egress.clone(),
            loopback: OnceLock::new(),
        })
    }

    /// Makes webhooks at the Service `default/kubernetes` go to the address on which this server listens,
    /// with `token`. That is how a webhook is called that an extension server serves. Only the first call
    /// counts.
    ///
    /// Upstream: webhook.NewDefaultAuthenticationInfoResolverWrapper
    pub fn set_loopback(&self, mut address: SocketAddr, token: String) {
        if address.ip().is_unspecified() {
            // The port is open for both IP families, and a host may lack IPv6.
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }

        self.loopback.get_or_init(|| Loopback { address, token });
    }

    /// Client for the `clientConfig` of a webhook, with the credentials that `users` has for it.
    ///
    /// Upstream: webhook.ClientManager.HookClient
    ///
    /// # Errors
    /// If its URL, CA bundle or user is invalid.
    pub fn webhook_client(
        self: &Arc<Self>,
        config: &Value,
        users: &KubeconfigUsers,
    ) -> Result<WebhookClient, ClientConfigError> {
        let path = clean_path(config.text_at(&["service", "path"]));

        let mut kubeconfig = match (ServicePort::of(&config["service"]), self.loopback.get()) {
            (Some(service), Some(Loopback { address, token })) if service.is_api_server() => {
                let url = parse_uri(format!("https://{address}{path}"))?;
                let kubeconfig =
                    Kubeconfig::for_loopback(url, token).map_err(ClientConfigError::Credentials)?;
                return WebhookClient::new(kubeconfig).map_err(ClientConfigError::Client);
            }
            (Some(service), _) => {
                let url = parse_uri(format!("https://{}:{}{path}", service.host(), service.port))?;
                let resolver = ServiceResolver { services: Arc::clone(self), target: service };
                Kubeconfig::for_server(url)
                    .with_resolver(Arc::new(resolver))
                    .with_egress(self.egress.to(Network::Cluster))
            }
            (None, _) => {
                let url = Url::parse(config.text_at(&["url"])).map_err(ClientConfigError::Url)?;
                let url = parse_uri(format!("{}://{}{}", url.scheme, url.host, clean_path(&url.path)))?;
                Kubeconfig::for_server(url).with_egress(self.egress.to(Network::ControlPlane))
            }
        };

        let authorities =
            BASE64_STANDARD.decode(config.text_at(&["caBundle"])).map_err(ClientConfigError::CaBundle)?;
        if !authorities.is_empty() {
            kubeconfig = kubeconfig.with_authorities(authorities);
        }

        let kubeconfig = kubeconfig.with_user_of(users).map_err(ClientConfigError::Credentials)?;
        WebhookClient::new(kubeconfig).map_err(ClientConfigError::Client)
    }

    /// The host and port in a `clientConfig` or in the `spec` of an APIService, if this is a copy that may not connect to it.
    pub fn refused_address(&self, config: &Value) -> Option<String> {
        let (network, host, port) = match ServicePort::of(&config["service"]) {
            Some(service) => (Network::Cluster, service.host(), service.port),
            None => {
                let url: Uri = Url::parse(config.text_at(&["url"])).ok()?.host.parse().ok()?;
                let host = url.host()?.trim_matches(['[', ']']).to_owned();
                (Network::ControlPlane, host, url.port_u16().unwrap_or(443))
            }
        };
        let is_refused = self.egress.to(network).permit(&host, port).is_err();
        is_refused.then(|| pintle_transport::authority(&host, &port.to_string()))
    }

    /// Reads the Service from the watch cache; `None` only if storage lacks it, too.
    ///
    /// # Errors
    /// Errors of the watch cache.
    pub async fn service(&self, target: &ServicePort) -> Result<Option<Arc<Value>>, Status> {
        let read = |freshness| self.services.get(&target.namespace, &target.name, freshness);
        match read(Freshness::Any).await {
            Ok(Some(service)) => Ok(Some(service)),
            // It may have been created a moment ago.
            Ok(None) | Err(_) => read(Freshness::Latest).await,
        }
    }

    /// The EndpointSlices of the Service.
    ///
    /// # Errors
    /// Errors of the watch cache.
    pub async fn slices(&self, target: &ServicePort) -> Result<Vec<Arc<Value>>, Status> {
        let in_namespace = self.slices.list(&target.namespace, Freshness::Any).await?;
        let of_service = in_namespace.iter().filter(|entry| target.owns(entry));
        of_service.map(|entry| self.slices.object(entry)).collect()
    }

    /// Returns a future that completes at the next change of the Service or its EndpointSlices; never if they
    /// can't be watched, so callers also poll.
    pub async fn next_change(&self, target: &ServicePort) -> impl Future<Output = ()> + Send + use<> {
        let request = |scope| WatchRequest::new(Start::Live(Freshness::Any)).scope(scope);
        let in_namespace = WatchScope::namespace(target.namespace.clone());
        let of_service = request(in_namespace.clone().named(target.name.clone()));
        let service = target.clone();
        let of_slices = request(in_namespace).filter(move |slice: &Entry| service.owns(slice));

        let services = self.services.view().watch(of_service).await;
        let slices = self.slices.view().watch(of_slices).await;

        async move {
            let Ok(mut services) = services else { return std::future::pending().await };
            let Ok(mut slices) = slices else { return std::future::pending().await };

            tokio::select! {
                _ = services.next() => {}
                _ = slices.next() => {}
            }
        }
    }

    /// Host and port to connect to.
    ///
    /// Upstream: proxy.ResolveCluster, proxy.ResolveEndpoint
    ///
    /// # Errors
    /// If the Service can't be read, or has no such address.
    pub async fn address(&self, target: &ServicePort) -> Result<(String, u16), ServiceError> {
        let mut addresses = self.addresses(target).await?;
        let chosen = usize::try_from(Sources.below(addresses.len() as u64)).unwrap_or_default();
        Ok(addresses.swap_remove(chosen))
    }

    /// All hosts and ports that a connection may go to: at least one.
    async fn addresses(&self, target: &ServicePort) -> Result<Vec<(String, u16)>, ServiceError> {
        let Some(service) = self.service(target).await.map_err(ServiceError::Read)? else {
            return Err(ServiceError::NotFound(target.name.clone()));
        };

        if service.text_at(&["spec", "type"]) == "ExternalName" {
            let host = service.text_at(&["spec", "externalName"]);
            return Ok(vec![(host.to_owned(), target.port)]);
        }

        let cluster_ip = service.text_at(&["spec", "clusterIP"]);
        let Some(port) = target.find_in(&service) else {
            return Err(ServiceError::NoPort(target.clone()));
        };
        if !self.routes_to_endpoints && cluster_ip != "None" {
            return Ok(vec![(cluster_ip.to_owned(), target.port)]);
        }

        let slices = self.slices(target).await.map_err(ServiceError::Read)?;
        let endpoints = preferred_endpoints(&service, &slices, port.text_at(&["name"]));
        if endpoints.is_empty() {
            return Err(ServiceError::NoEndpoints(target.name.clone()));
        }
        Ok(endpoints)
    }
}

fn parse_uri(url: String) -> Result<Uri, ClientConfigError> {
    url.parse().map_err(|error| ClientConfigError::Uri(url, error))
}

/// Ready endpoints in the primary IP family of a Service; those of the other family if there are none.
fn preferred_endpoints(service: &Value, slices: &[Arc<Value>], port_name: &str) -> Vec<(String, u16)> {
    let primary_family = service.texts_at(&["spec", "ipFamilies"]).next().unwrap_or_default();
    let (primary, others): (Vec<_>, Vec<_>) =
        slices.iter().partition(|slice| slice.text_at(&["addressType"]) == primary_family);

    for slices in [primary, others] {
        let ready = slices.iter().flat_map(|slice| ready_endpoints(slice, port_name));
        let ready: Vec<_> = ready.map(|(host, port)| (host.to_owned(), port)).collect();
        if !ready.is_empty() {
            return ready;
        }
    }
    Vec::new()
}

/// Addresses of the ready endpoints of an EndpointSlice, with the number of the port that has this name.
pub(crate) fn ready_endpoints<'a>(
    slice: &'a Value,
    port_name: &str,
) -> impl Iterator<Item = (&'a str, u16)> + use<'a> {
    let named = slice.items_at(&["ports"]).iter().find(|port| port.text_at(&["name"]) == port_name);
    let port = named.and_then(|port| u16::try_from(port["port"].as_int()?).ok());

    slice
        .items_at(&["endpoints"])
        .iter()
        .filter(|endpoint| endpoint["conditions"]["ready"].as_bool() != Some(false))
        .filter_map(move |endpoint| {
            let address = endpoint.texts_at(&["addresses"]).next()?;
            Some((address, port?))
        })
}

/// Why a Service has no address to connect to.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    /// The Service or its EndpointSlices can't be read.
    #[error("{0}")]
    Read(Status),
    /// No Service has this name.
    #[error("service {0:?} not found")]
    NotFound(Str),
    /// The Service lacks the port.
    #[error("no service port {} found for service {:?}", .0.port, .0.name)]
    NoPort(ServicePort),
    /// No endpoint of the Service with this name is ready.
    #[error("no endpoints available for service {0:?}")]
    NoEndpoints(Str),
}

/// Why the `clientConfig` of a webhook makes no client.
#[derive(Debug, thiserror::Error)]
pub enum ClientConfigError {
    /// Its `url` can't be parsed, for this reason.
    #[error("{0}")]
    Url(String),
    /// No request can go to this URL.
    #[error("invalid URL {0:?}: {1}")]
    Uri(String, InvalidUri),
    /// Its `caBundle` is not base64.
    #[error("{0}")]
    CaBundle(base64::DecodeError),
    /// The credentials for the webhook are invalid, for this reason.
    #[error("{0}")]
    Credentials(String),
    /// A certificate or key is unusable.
    #[error("{0}")]
    Client(KubeconfigError),
}
