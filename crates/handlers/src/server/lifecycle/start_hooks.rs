//! Start hooks: work that a server does once after its start, such as creating the bootstrap objects. Health
//! checks show each hook. The task that does the work adds its hooks before the first request, and reports
//! when they have passed.

use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Start hook. The order is that of kube-apiserver's health checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StartHook {
    /// The task runs that reloads the encryption configuration.
    EncryptionReload,
    /// The watch cache is loaded.
    Informers,
    /// The resources of the CRDs that existed at the start are served.
    CrdInformerSynced,
    /// The system namespaces exist.
    SystemNamespaces,
    /// The other API servers are known, and this one has tried to publish its resources to them.
    PeerEndpoint,
    /// The ConfigMap `extension-apiserver-authentication` is written.
    ClusterAuthenticationInfo,
    /// The task runs that renews this server's identity Lease.
    IdentityLease,
    /// The task runs that deletes expired identity Leases.
    IdentityLeaseGarbageCollector,
    /// The watch cache serves all resources.
    StorageReadiness,
    /// The ConfigMap with the date since which the use of legacy tokens is tracked is written.
    LegacyTokenTracking,
    /// Allocated ClusterIPs and node ports were compared with all Services.
    ServiceIpRepair,
    /// The default roles and bindings exist.
    RbacBootstrapRoles,
    /// The system priority classes exist.
    SystemPriorityClasses,
    /// The default objects of API priority and fairness exist.
    PriorityAndFairnessConfig,
    /// The Service `kubernetes` exists.
    KubernetesService,
    /// The ServiceCIDR `kubernetes` exists.
    KubernetesServiceCidr,
    /// The APIServices that existed at the start are read.
    ApiServiceRegistration,
    /// Their extension servers have sent their documents, have failed, or have had some seconds for that.
    ApiServiceDiscovery,
    /// The APIServices of the built-in groups are being created.
    Autoregistration,
    /// The APIServices of the built-in groups exist.
    AutoregisterCompletion,
    /// All bootstrap objects exist. Not in kube-apiserver.
    BootstrapObjects,
}

impl StartHook {
    /// Name of its health check.
    pub fn check_name(self) -> &'static str {
        match self {
            StartHook::EncryptionReload => "poststarthook/start-encryption-provider-config-automatic-reload",
            StartHook::Informers => "poststarthook/generic-apiserver-start-informers",
            StartHook::CrdInformerSynced => "poststarthook/crd-informer-synced",
            StartHook::SystemNamespaces => "poststarthook/start-system-namespaces-controller",
            StartHook::PeerEndpoint => "poststarthook/peer-endpoint-reconciler-controller",
            StartHook::ClusterAuthenticationInfo => {
                "poststarthook/start-cluster-authentication-info-controller"
            }
            StartHook::IdentityLease => "poststarthook/start-kube-apiserver-identity-lease-controller",
            StartHook::IdentityLeaseGarbageCollector => {
                "poststarthook/start-kube-apiserver-identity-lease-garbage-collector"
            }
            StartHook::StorageReadiness => "poststarthook/storage-readiness",
            StartHook::LegacyTokenTracking => "poststarthook/start-legacy-token-tracking-controller",
            StartHook::ServiceIpRepair => "poststarthook/start-service-ip-repair-controllers",
            StartHook::RbacBootstrapRoles => "poststarthook/rbac/bootstrap-roles",
            StartHook::SystemPriorityClasses => "poststarthook/scheduling/bootstrap-system-priority-classes",
            StartHook::PriorityAndFairnessConfig => "poststarthook/priority-and-fairness-config-producer",
            StartHook::KubernetesService => "poststarthook/bootstrap-controller",
            StartHook::KubernetesServiceCidr => "poststarthook/start-kubernetes-service-cidr-controller",
            StartHook::ApiServiceRegistration => "poststarthook/apiservice-registration-controller",
            StartHook::ApiServiceDiscovery => "poststarthook/apiservice-discovery-controller",
            StartHook::Autoregistration => "poststarthook/kube-apiserver-autoregistration",
            StartHook::AutoregisterCompletion => "autoregister-completion",
            StartHook::BootstrapObjects => "poststarthook/bootstrap-objects",
        }
    }
}

/// Start hooks of one server, and whether they have passed.
#[derive(Debug, Default)]
pub struct StartHooks(Mutex<BTreeMap<StartHook, bool>>);

impl StartHooks {
    /// Adds a hook that has not passed yet. Does nothing if it is there already.
    pub fn add(&self, hook: StartHook) {
        self.0.lock().entry(hook).or_insert(false);
    }

    /// Records that a hook has passed. It stays so.
    pub fn pass(&self, hook: StartHook) {
        self.0.lock().insert(hook, true);
    }

    /// Whether a hook has passed.
    pub fn has_passed(&self, hook: StartHook) -> bool {
        self.0.lock().get(&hook).copied().unwrap_or_default()
    }

    /// Whether all hooks that were added have passed.
    pub fn have_all_passed(&self) -> bool {
        self.0.lock().values().all(|has_passed| *has_passed)
    }

    /// All hooks in the order of health checks, each with whether it has passed.
    pub fn all(&self) -> Vec<(StartHook, bool)> {
        self.0.lock().iter().map(|(hook, passed)| (*hook, *passed)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hooks_are_listed_in_kube_apiservers_order() {
        let hooks = StartHooks::default();
        for hook in [StartHook::KubernetesService, StartHook::Informers, StartHook::RbacBootstrapRoles] {
            hooks.add(hook);
        }
        hooks.pass(StartHook::RbacBootstrapRoles);
        hooks.add(StartHook::RbacBootstrapRoles);

        assert_eq!(
            hooks.all(),
            [
                (StartHook::Informers, false),
                (StartHook::RbacBootstrapRoles, true),
                (StartHook::KubernetesService, false)
            ]
        );
        assert!(hooks.has_passed(StartHook::RbacBootstrapRoles));
        assert!(!hooks.has_passed(StartHook::Informers));
        assert!(!hooks.has_passed(StartHook::IdentityLease));
    }
}
