//! The APIs that a server serves: built-in resources, those of CRDs, and those of extension API servers.

use super::Server;
use arc_swap::{ArcSwap, Guard};
use pintle_config::Config;
use pintle_resources::{Aggregation, ClusterServices, Conversions, Crds, Peers, Placements, ServedResources};
use pintle_sources::Sources;
use pintle_watchcache::WatchCache;
use std::sync::Arc;
use tokio::sync::watch;

/// The served resources, which [`Server::served`] returns, and what they are made of.
pub struct Apis {
    /// CustomResourceDefinitions, and how far the served resources are synced with them.
    pub crds: Crds,
    /// Which custom resources are not in the main storage cluster.
    pub placements: Placements,
    /// Webhooks that convert custom objects.
    pub conversions: Conversions,
    /// Extension API servers.
    pub aggregation: Aggregation,
    /// Other API servers on the same storage.
    pub peers: Peers,
    served: ArcSwap<ServedResources>,
    /// Announces changes of `served`. Its lock lets one writer at a time make the next state, while readers
    /// go on.
    served_changes: watch::Sender<()>,
}

impl Apis {
    /// Serves the built-in resources; those of CRDs follow when they are synced. `services` finds the conversion
    /// webhooks that run behind Services.
    pub fn new(
        config: &Config,
        cache: &WatchCache,
        services: &Arc<ClusterServices>,
        aggregation: Aggregation,
    ) -> Apis {
        let built_in = ServedResources::new(&config.runtime_config, config.feature_gates, Sources.now());

        Apis {
            crds: Crds::new(cache),
            placements: Placements::new(cache),
            conversions: Conversions::new(services, cache.caches()),
            aggregation,
            peers: Peers::new(config, &built_in),
            served: ArcSwap::from_pointee(built_in),
            served_changes: watch::Sender::new(()),
        }
    }
}

impl Server {
    /// Resources served now. A request calls this once, so that it sees one state from start to end.
    pub fn served(&self) -> Arc<ServedResources> {
        self.apis.served.load_full()
    }

    /// Like [`served`](Self::served), but counts no reference. It gets slower while a thread holds many results.
    pub(crate) fn borrow_served(&self) -> Guard<Arc<ServedResources>> {
        self.apis.served.load()
    }

    /// Replaces the served resources by what `change` makes of them.
    pub fn change_served(&self, change: impl FnOnce(&ServedResources) -> ServedResources) {
        self.apis.served_changes.send_modify(|()| {
            let changed = Arc::new(change(&self.served()));
            self.apis.served.store(changed);
        });
    }

    /// Receiver that is woken by each later change of the served resources.
    pub fn served_changes(&self) -> watch::Receiver<()> {
        self.apis.served_changes.subscribe()
    }
}
