//! Peers: the other API servers on the same storage, and the built-in resources that they have and this one lacks.
//! A 404 for such a resource would make the garbage collector delete the dependents of its objects.
//!
//! Each Pintle publishes its resources in its key in storage. Those of other peers are known only from their
//! discovery, which needs `--peer-ca-file`. `background/membership/peers` keeps both current;
//! `request/route/peers` proxies or rejects requests.
//!
//! What a server serves has names such as `apps`, `apps/v1`, `apps/v1/deployments` and `apps/v1/deployments/scale`.
//! The core group is empty, as in `/v1/pods`.
//!
//! A server publishes them as one word for each version: `apps/v1:deployments,deployments/scale`. Servers of all
//! releases read that text, so its format must not change.

mod client;
mod merge;
#[cfg(test)]
mod tests;

pub use client::{PeerClient, PeerError, PeerSettingsError};

use crate::served::ServedResources;
use pintle_config::Config;
use pintle_meta::{GroupResource, Object, Str, Value};
use pintle_storage::override_covers;
use pintle_transport::HttpClient;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Time for which the resources of a peer still count after its key is gone. It covers the shutdown delay of that
/// peer, a restart, and the 30 seconds after which a garbage collector reads discovery again.
const GRACE_PERIOD: Duration = Duration::from_secs(60);

/// The peers of one API server.
#[derive(Debug)]
pub struct Peers {
    /// Built-in resources of this server, as it publishes them.
    own_text: String,
    own: Names,
    /// `None` if requests are not proxied.
    http: Option<Arc<HttpClient>>,
    /// By the names of their keys; `None` until those are read.
    known: watch::Sender<Option<BTreeMap<Str, Peer>>>,
}

/// What a peer has published in storage.
#[derive(Clone, Debug, Default)]
pub struct PeerKey {
    /// `None` until the peer is ready.
    pub address: Option<SocketAddr>,
    /// Its [`Peers::own_resources`]; `None` for kube-apiserver.
    pub resources: Option<String>,
    /// Its overrides of custom resources, separated by commas; `None` for servers that ignore placements.
    pub custom_overrides: Option<String>,
}

/// Who serves something that this server lacks.
#[derive(Debug)]
pub enum ServedBy {
    /// No known peer.
    Nobody,
    /// This server has yet to find out.
    Unknown,
    /// At least one peer. The list has those to which a request can be proxied, and may be empty.
    Peers(Vec<PeerClient>),
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Peer {
    /// `None` while it starts or stops.
    address: Option<SocketAddr>,
    /// Whether `extra` comes from its key, and not from its discovery.
    publishes_resources: bool,
    /// What it serves and this server does not.
    extra: Names,
    /// Whether its discovery was fetched since it has this address.
    was_discovered: bool,
    custom_overrides: Option<String>,
    discovery: Discovery,
    /// Since when its key is gone.
    left: Option<Instant>,
}

/// Outcome of the last request for the discovery of a peer, which is also its health check.
#[derive(Clone, Debug, Default, PartialEq)]
enum Discovery {
    #[default]
    Pending,
    Failed,
    /// Its built-in APIGroupDiscovery objects.
    Fetched(Arc<[Value]>),
}

impl Peers {
    /// No peer is known until [`sync`](Self::sync) is called.
    ///
    /// # Errors
    /// If the settings of the proxy are unusable.
    pub fn new(config: &Config, built_in: &ServedResources) -> Result<Peers, PeerSettingsError> {
        Ok(Peers::with_client(client::http_client(config)?, built_in))
    }

    fn with_client(http: Option<HttpClient>, built_in: &ServedResources) -> Peers {
        let own_text = names_to_text(built_in);
        Peers {
            own: names_from_text(&own_text),
            own_text,
            http: http.map(Arc::new),
            known: watch::Sender::new(None),
        }
    }

    /// The built-in resources of this server, as a text for its key.
    pub fn own_resources(&self) -> &str {
        &self.own_text
    }

    /// Whether the settings allow requests to peers.
    pub fn can_proxy(&self) -> bool {
        self.http.is_some()
    }

    /// Who serves `GROUP`, `GROUP/VERSION`, `GROUP/VERSION/RESOURCE` or `GROUP/VERSION/RESOURCE/SUBRESOURCE`, which
    /// this server does not. Reads no storage and waits for no peer. `name` is called only if some peer has more
    /// than this server.
    pub fn served_by(&self, name: impl FnOnce() -> String) -> ServedBy {
        let known = self.known.borrow();
        let Some(peers) = known.as_ref() else { return ServedBy::Unknown };

        if peers.values().any(|peer| !peer.extra.is_empty()) {
            let name = name();
            let serving: Vec<&Peer> = peers.values().filter(|peer| peer.extra.contains(&name)).collect();
            if !serving.is_empty() {
                let reachable =
                    serving.into_iter().filter(|peer| matches!(peer.discovery, Discovery::Fetched(_)));
                return ServedBy::Peers(reachable.filter_map(|peer| self.client(peer)).collect());
            }
        }

        if self.can_proxy() && peers.values().any(Peer::awaits_first_discovery) {
            return ServedBy::Unknown;
        }
        ServedBy::Nobody
    }

    /// Whether this is a built-in resource that this server lacks, while the resources of some peer are unknown: it
    /// publishes none, and the proxy is off or has never fetched its discovery. That can last as long as the peer runs.
    pub fn may_be_served_by_unknown_peer(&self, group: &str, version: &str, resource: &str) -> bool {
        if !self.known.borrow().iter().flat_map(BTreeMap::values).any(Peer::has_unknown_resources) {
            return false;
        }

        let built_in = pintle_catalog::catalog().resource(group, resource);
        let is_built_in = built_in.is_some_and(|built_in| built_in.version(version).is_some());
        is_built_in && !self.own.contains(&format!("{group}/{version}/{resource}"))
    }

    /// The resources that a peer serves in a version in which this server does not, and all built-in ones if the
    /// resources of some peer are unknown. It covers the known peers, and those of `keys`, which may be newer.
    pub fn possible_extra_resources(&self, keys: &BTreeMap<Str, PeerKey>) -> BTreeSet<GroupResource> {
        let mut peers = self.known.borrow().clone().unwrap_or_default();
        for (name, key) in keys {
            peers.entry(name.clone()).or_default().update(key, &self.own);
        }

        let mut resources = BTreeSet::new();
        for name in peers.values().flat_map(|peer| &peer.extra) {
            let segments: Vec<&str> = name.split('/').collect();
            if let [group, _version, resource] = segments[..] {
                resources.insert(GroupResource::new(group, resource));
            }
        }

        if peers.values().any(Peer::has_unknown_resources) {
            let built_in = pintle_catalog::catalog().resources().iter();
            resources.extend(built_in.map(|resource| resource.group_resource()));
        }
        resources
    }

    /// Whether every peer has an override for the custom resource with this prefix. One that is shutting down only
    /// counts if it ignores placements, and so would still write to the main cluster.
    pub fn all_override(&self, prefix: &str) -> bool {
        let agrees = |peer: &Peer| {
            let Some(overrides) = &peer.custom_overrides else { return false };
            peer.left.is_some() || overrides.split(',').any(|overridden| override_covers(overridden, prefix))
        };
        self.known.borrow().as_ref().is_some_and(|peers| peers.values().all(agrees))
    }

    /// The groups in the discovery of each peer that serves something which this server lacks.
    pub fn discovered_groups(&self) -> Vec<Arc<[Value]>> {
        let mut lists = Vec::new();
        for peer in self.known.borrow().iter().flat_map(BTreeMap::values) {
            if let Discovery::Fetched(groups) = &peer.discovery
                && !peer.extra.is_empty()
            {
                lists.push(Arc::clone(groups));
            }
        }
        lists
    }

    /// Adds what can be proxied to the APIGroupDiscoveryList of `/apis`.
    pub fn add_to_discovery(&self, document: &mut Value) {
        for groups in self.discovered_groups() {
            let named: Vec<Value> = groups.iter().filter(|group| !group.name().is_empty()).cloned().collect();
            merge::add_groups(document, &named);
        }
    }

    /// Replaces the keys of all other servers, by their names. Returns whether anything has changed.
    pub fn sync(&self, keys: BTreeMap<Str, PeerKey>) -> bool {
        let now = Instant::now();

        self.known.send_if_modified(|known| {
            let mut peers = known.clone().unwrap_or_default();
            for (name, peer) in &mut peers {
                if !keys.contains_key(name) {
                    peer.leave(now);
                }
            }
            peers.retain(|_, peer| peer.left.is_none_or(|left| now < left + GRACE_PERIOD));

            for (name, key) in keys {
                peers.entry(name).or_default().update(&key, &self.own);
            }

            let is_changed = known.as_ref() != Some(&peers);
            *known = Some(peers);
            is_changed
        })
    }

    /// Clients of the peers whose discovery is needed, by the names of their keys. Servers with the same resources
    /// never connect to each other.
    pub fn to_discover(&self) -> Vec<(Str, PeerClient)> {
        let mut clients = Vec::new();
        for (name, peer) in self.known.borrow().iter().flatten() {
            let may_have_more = !peer.publishes_resources || !peer.extra.is_empty();
            if may_have_more && let Some(client) = self.client(peer) {
                clients.push((name.clone(), client));
            }
        }
        clients
    }

    /// Records the [discovery](PeerClient::discovery) of the peer at `address`; `None` if the request has failed.
    /// Its resources then stay known, but nothing is proxied to it. Returns whether anything has changed.
    pub fn set_discovery(&self, name: &str, address: SocketAddr, groups: Option<Vec<Value>>) -> bool {
        let discovery = match groups {
            Some(groups) => Discovery::Fetched(groups.into()),
            None => Discovery::Failed,
        };

        self.known.send_if_modified(|known| {
            let Some(peer) = known.as_mut().and_then(|peers| peers.get_mut(name)) else { return false };
            if peer.address != Some(address) || peer.discovery == discovery {
                return false;
            }

            if let Discovery::Fetched(groups) = &discovery
                && !peer.publishes_resources
            {
                peer.extra = &names_in_discovery(groups) - &self.own;
                peer.was_discovered = true;
            }
            peer.discovery = discovery;
            true
        })
    }

    /// Waits for the first [`sync`](Self::sync).
    pub async fn wait_loaded(&self) {
        self.wait_until(|_| true).await;
    }

    /// Waits until no peer has this address any more: it has stopped, or no longer renews its key.
    pub async fn wait_gone(&self, address: SocketAddr) {
        self.wait_until(|peers| peers.values().all(|peer| peer.address != Some(address))).await;
    }

    async fn wait_until(&self, condition: impl Fn(&BTreeMap<Str, Peer>) -> bool) {
        let mut known = self.known.subscribe();
        let reached = known.wait_for(|known| known.as_ref().is_some_and(&condition)).await;
        assert!(reached.is_ok(), "the sender is borrowed, so it is not dropped");
    }

    fn client(&self, peer: &Peer) -> Option<PeerClient> {
        Some(PeerClient { address: peer.address?, http: Arc::clone(self.http.as_ref()?) })
    }
}

impl Peer {
    fn update(&mut self, key: &PeerKey, own: &Names) {
        let extra = match &key.resources {
            Some(text) => &names_from_text(text) - own,
            None => self.extra.clone(),
        };
        if key.address != self.address || extra != self.extra {
            self.discovery = Discovery::Pending;
        }

        // It may have started again with other resources.
        if key.address != self.address {
            self.was_discovered = false;
        }

        self.address = key.address;
        self.publishes_resources = key.resources.is_some();
        self.extra = extra;
        self.custom_overrides.clone_from(&key.custom_overrides);
        self.left = None;
    }

    fn leave(&mut self, now: Instant) {
        self.address = None;
        self.discovery = Discovery::Pending;
        self.left.get_or_insert(now);
    }

    /// Whether it publishes no resources, and its discovery was never fetched.
    fn has_unknown_resources(&self) -> bool {
        !self.publishes_resources && !self.was_discovered
    }

    /// Whether it may serve anything, for all that this server knows.
    fn awaits_first_discovery(&self) -> bool {
        !self.publishes_resources && self.address.is_some() && self.discovery == Discovery::Pending
    }
}

type Names = BTreeSet<String>;

/// Text with all resources and subresources of `served`.
fn names_to_text(served: &ServedResources) -> String {
    let mut words = Vec::new();

    for group in served.groups() {
        for version in &group.versions {
            let mut resources = Vec::new();
            for (resource, at) in &version.resources {
                let plural = &resource.names.plural;
                resources.push(plural.to_string());

                let subresources = resource.versions[*at].subresources.iter();
                resources.extend(subresources.map(|subresource| format!("{plural}/{}", subresource.name)));
            }
            words.push(format!("{}/{}:{}", group.name, version.version, resources.join(",")));
        }
    }
    words.join(" ")
}

/// Names in a published text. Words of another form are left to later releases.
fn names_from_text(text: &str) -> Names {
    let mut names = Names::new();

    for word in text.split(' ') {
        let Some((group_version, resources)) = word.split_once(':') else { continue };
        let Some((group, version)) = group_version.split_once('/') else { continue };
        for resource in resources.split(',') {
            insert(&mut names, group, version, resource);
        }
    }
    names
}

/// Names in a list of APIGroupDiscovery objects.
fn names_in_discovery(groups: &[Value]) -> Names {
    let mut names = Names::new();

    for group in groups {
        for version in group.items_at(&["versions"]) {
            let version_name = version.text_at(&["version"]);
            for resource in version.items_at(&["resources"]) {
                let plural = resource.text_at(&["resource"]);
                insert(&mut names, group.name(), version_name, plural);

                for subresource in resource.items_at(&["subresources"]) {
                    let path = format!("{plural}/{}", subresource.text_at(&["subresource"]));
                    insert(&mut names, group.name(), version_name, &path);
                }
            }
        }
    }
    names
}

fn insert(names: &mut Names, group: &str, version: &str, resource: &str) {
    names.insert(group.to_owned());
    names.insert(format!("{group}/{version}"));
    names.insert(format!("{group}/{version}/{resource}"));
}
