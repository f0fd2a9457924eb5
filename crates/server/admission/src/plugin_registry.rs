//! Registry of admission plugins: all that kube-apiserver has, in the order in which they run, with their
//! default (on or off), their resources, and their implementation, if there is one. Register a new plugin
//! here.

use super::PluginPhases;
use super::configuration_file::{AdmissionConfigError, ConfigurationFile, PluginSettings, SettingsError};
use super::plugins::{
    AlwaysDeny, AlwaysPullImages, CertificateApproval, CertificateSigning, CertificateSubjectRestriction,
    ClusterTrustBundleAttest, DefaultIngressClass, DefaultStorageClass, DefaultTolerationSeconds,
    DenyServiceExternalIps, EventRateLimit, ExtendedResourceToleration, ImagePolicyWebhook, JobValidation,
    LimitPodHardAntiAffinityTopology, LimitRanger, NamespaceExists, NamespaceLifecycle,
    NodeDeclaredFeatureValidator, NodeRestriction, OwnerReferencesPermissionEnforcement,
    PersistentVolumeClaimResize, PodGroupProtection, PodGroupWorkloadExists, PodNodeSelector,
    PodResizeValidator, PodSecurity, PodTolerationRestriction, PodTopologyLabels, Priority, RuntimeClass,
    ServiceAccount, StorageObjectInUseProtection, TaintNodesByCondition,
};
use pintle_meta::{GroupResource, KubernetesVersion};

/// Makes a plugin from its settings, or says what is wrong with them.
type Start = fn(&PluginSettings<'_>) -> Result<PluginPhases, SettingsError>;

/// Registered plugin.
#[derive(Clone, Copy, Debug)]
pub struct PluginEntry {
    /// Name in `--enable-admission-plugins` and `--disable-admission-plugins`.
    pub name: &'static str,
    /// First Kubernetes version that enables it by default; `None` if none does.
    default_since: Option<KubernetesVersion>,
    /// First Kubernetes version that no longer has it.
    removed_in: Option<KubernetesVersion>,
    scope: PluginScope,
    /// `None` for plugins that are no part of the chains.
    start: Option<Start>,
}

/// Resources that share a chain of plugins.
#[derive(Clone, Copy, Debug)]
pub(super) enum ChainKey<'a> {
    /// A resource that a plugin names.
    Named(&'a GroupResource),
    OtherNamespaced,
    OtherClusterScoped,
}

/// Resources that a plugin handles.
#[derive(Clone, Copy, Debug)]
enum PluginScope {
    /// All resources.
    All,
    /// All namespaced resources, and these, by group and plural.
    InNamespacesAnd(&'static [(&'static str, &'static str)]),
    /// These, by group and plural.
    Only(&'static [(&'static str, &'static str)]),
}

const PODS: (&str, &str) = ("", "pods");
const POD_GROUPS: (&str, &str) = ("scheduling.k8s.io", "podgroups");
const CLAIMS: (&str, &str) = ("", "persistentvolumeclaims");
const CERTIFICATE_REQUESTS: (&str, &str) = ("certificates.k8s.io", "certificatesigningrequests");
const RESOURCE_SLICES: (&str, &str) = ("resource.k8s.io", "resourceslices");
/// Resources that kubelets write.
const NODE_OBJECTS: [(&str, &str); 9] = [
    PODS,
    CLAIMS,
    CERTIFICATE_REQUESTS,
    ("", "nodes"),
    ("", "serviceaccounts"),
    ("certificates.k8s.io", "podcertificaterequests"),
    ("coordination.k8s.io", "leases"),
    RESOURCE_SLICES,
    ("storage.k8s.io", "csinodes"),
];

/// Resources with pods or their templates, and Namespaces, whose labels choose the standard.
const POD_SOURCES: [(&str, &str); 10] = [
    PODS,
    ("", "namespaces"),
    ("", "podtemplates"),
    ("", "replicationcontrollers"),
    ("apps", "daemonsets"),
    ("apps", "deployments"),
    ("apps", "replicasets"),
    ("apps", "statefulsets"),
    ("batch", "cronjobs"),
    ("batch", "jobs"),
];

/// All plugins, in the order in which they run.
pub static PLUGINS: [PluginEntry; 41] = [
    off("AlwaysAdmit"),
    // It writes, so the stage `mutating_admission` runs it.
    off("NamespaceAutoProvision"),
    on("NamespaceLifecycle").handles(PluginScope::InNamespacesAnd(&[("", "namespaces")]), |_| {
        Ok(PluginPhases::mutating(NamespaceLifecycle))
    }),
    off("NamespaceExists")
        .handles(PluginScope::InNamespacesAnd(&[]), |_| Ok(PluginPhases::validating(NamespaceExists))),
    off("LimitPodHardAntiAffinityTopology").handles(PluginScope::Only(&[PODS]), |_| {
        Ok(PluginPhases::validating(LimitPodHardAntiAffinityTopology))
    }),
    on("LimitRanger").handles(PluginScope::Only(&[PODS, CLAIMS]), |_| Ok(PluginPhases::both(LimitRanger))),
    on("ServiceAccount")
        .handles(PluginScope::Only(&[PODS]), |_| Ok(PluginPhases::both(ServiceAccount::new()))),
    off("NodeRestriction")
        .handles(PluginScope::Only(&NODE_OBJECTS), |_| Ok(PluginPhases::mutating(NodeRestriction))),
    on("TaintNodesByCondition").handles(PluginScope::Only(&[("", "nodes")]), |_| {
        Ok(PluginPhases::mutating(TaintNodesByCondition::new()))
    }),
    off("AlwaysPullImages").handles(PluginScope::Only(&[PODS]), |_| Ok(PluginPhases::both(AlwaysPullImages))),
    off("ImagePolicyWebhook").handles(PluginScope::Only(&[PODS]), |settings| {
        Ok(PluginPhases::validating(ImagePolicyWebhook::new(settings)?))
    }),
    on("PodSecurity").handles(PluginScope::Only(&POD_SOURCES), |settings| {
        Ok(PluginPhases::validating(PodSecurity::new(settings)?))
    }),
    off("PodNodeSelector").handles(PluginScope::Only(&[PODS]), |settings| {
        Ok(PluginPhases::both(PodNodeSelector::new(settings)?))
    }),
    on("Priority")
        .handles(PluginScope::Only(&[PODS, POD_GROUPS, ("scheduling.k8s.io", "priorityclasses")]), |_| {
            Ok(PluginPhases::both(Priority))
        }),
    on("DefaultTolerationSeconds").handles(PluginScope::Only(&[PODS]), |settings| {
        Ok(PluginPhases::mutating(DefaultTolerationSeconds::new(settings.flags)))
    }),
    off("PodTolerationRestriction").handles(PluginScope::Only(&[PODS]), |settings| {
        Ok(PluginPhases::both(PodTolerationRestriction::new(settings)?))
    }),
    off("EventRateLimit").handles(PluginScope::Only(&[("", "events")]), |settings| {
        Ok(PluginPhases::validating(EventRateLimit::new(settings)?))
    }),
    off("ExtendedResourceToleration")
        .handles(PluginScope::Only(&[PODS]), |_| Ok(PluginPhases::mutating(ExtendedResourceToleration))),
    on("DefaultStorageClass")
        .handles(PluginScope::Only(&[CLAIMS]), |_| Ok(PluginPhases::mutating(DefaultStorageClass))),
    on("StorageObjectInUseProtection").handles(
        PluginScope::Only(&[
            ("", "persistentvolumes"),
            CLAIMS,
            ("storage.k8s.io", "volumeattributesclasses"),
        ]),
        |_| Ok(PluginPhases::mutating(StorageObjectInUseProtection)),
    ),
    on("PodGroupProtection")
        .since(36)
        .handles(PluginScope::Only(&[POD_GROUPS]), |_| Ok(PluginPhases::mutating(PodGroupProtection))),
    off("OwnerReferencesPermissionEnforcement")
        .handles(PluginScope::All, |_| Ok(PluginPhases::validating(OwnerReferencesPermissionEnforcement))),
    on("PersistentVolumeClaimResize")
        .handles(PluginScope::Only(&[CLAIMS]), |_| Ok(PluginPhases::validating(PersistentVolumeClaimResize))),
    on("RuntimeClass").handles(PluginScope::Only(&[PODS]), |_| Ok(PluginPhases::both(RuntimeClass))),
    on("CertificateApproval").handles(PluginScope::Only(&[CERTIFICATE_REQUESTS]), |_| {
        Ok(PluginPhases::validating(CertificateApproval))
    }),
    on("CertificateSigning").handles(PluginScope::Only(&[CERTIFICATE_REQUESTS]), |_| {
        Ok(PluginPhases::validating(CertificateSigning))
    }),
    on("ClusterTrustBundleAttest")
        .handles(PluginScope::Only(&[("certificates.k8s.io", "clustertrustbundles")]), |_| {
            Ok(PluginPhases::validating(ClusterTrustBundleAttest))
        }),
    on("CertificateSubjectRestriction").handles(PluginScope::Only(&[CERTIFICATE_REQUESTS]), |_| {
        Ok(PluginPhases::validating(CertificateSubjectRestriction))
    }),
    on("DefaultIngressClass").handles(PluginScope::Only(&[("networking.k8s.io", "ingresses")]), |_| {
        Ok(PluginPhases::mutating(DefaultIngressClass))
    }),
    off("DenyServiceExternalIPs").handles(PluginScope::Only(&[("", "services")]), |_| {
        Ok(PluginPhases::validating(DenyServiceExternalIps))
    }),
    on("PodTopologyLabels")
        .handles(PluginScope::Only(&[PODS]), |_| Ok(PluginPhases::mutating(PodTopologyLabels))),
    on("PodGroupWorkloadExists")
        .since(36)
        .removed(37)
        .handles(PluginScope::Only(&[POD_GROUPS]), |_| Ok(PluginPhases::validating(PodGroupWorkloadExists))),
    on("NodeDeclaredFeatureValidator").since(35).handles(PluginScope::Only(&[PODS, RESOURCE_SLICES]), |_| {
        Ok(PluginPhases::validating(NodeDeclaredFeatureValidator))
    }),
    on("JobValidation")
        .since(36)
        .removed(37)
        .handles(PluginScope::Only(&[("batch", "jobs")]), |_| Ok(PluginPhases::validating(JobValidation))),
    on("PodResizeValidator")
        .since(36)
        .handles(PluginScope::Only(&[PODS]), |_| Ok(PluginPhases::validating(PodResizeValidator))),
    // These five run after the chains: see `dynamic/` and `quota.rs`.
    on("MutatingAdmissionPolicy"),
    on("MutatingAdmissionWebhook"),
    on("ValidatingAdmissionPolicy"),
    on("ValidatingAdmissionWebhook"),
    on("ResourceQuota"),
    off("AlwaysDeny").handles(PluginScope::All, |_| Ok(PluginPhases::mutating(AlwaysDeny))),
];

const fn on(name: &'static str) -> PluginEntry {
    PluginEntry {
        name,
        default_since: Some(KubernetesVersion::OLDEST),
        removed_in: None,
        scope: PluginScope::Only(&[]),
        start: None,
    }
}

const fn off(name: &'static str) -> PluginEntry {
    PluginEntry { default_since: None, ..on(name) }
}

impl PluginEntry {
    /// Whether a server of this version enables the plugin by default.
    pub fn is_default(&self, version: KubernetesVersion) -> bool {
        self.default_since.is_some_and(|first| first <= version)
            && self.removed_in.is_none_or(|removed| version < removed)
    }

    /// The plugin came with Kubernetes 1.`minor`.
    const fn since(self, minor: u8) -> PluginEntry {
        PluginEntry { default_since: Some(KubernetesVersion::new(minor)), ..self }
    }

    /// Kubernetes 1.`minor` has removed the plugin. The flags still accept its name.
    const fn removed(self, minor: u8) -> PluginEntry {
        PluginEntry { removed_in: Some(KubernetesVersion::new(minor)), ..self }
    }

    const fn handles(self, scope: PluginScope, start: Start) -> PluginEntry {
        PluginEntry { scope, start: Some(start), ..self }
    }

    /// The plugin, if it is enabled and a part of the chains.
    pub(super) fn start(
        &self,
        file: &ConfigurationFile<'_>,
    ) -> Result<Option<PluginPhases>, AdmissionConfigError> {
        let Some(start) = self.start else { return Ok(None) };
        file.start(self.name, start)
    }

    /// Resources that the plugin names.
    pub(super) fn named(&self) -> impl Iterator<Item = GroupResource> + use<> {
        let named = match self.scope {
            PluginScope::InNamespacesAnd(named) | PluginScope::Only(named) => named,
            PluginScope::All => &[],
        };
        named.iter().map(|(group, plural)| GroupResource::new(*group, *plural))
    }

    /// Whether the plugin belongs to the chain of these resources.
    pub(super) fn is_for(&self, key: ChainKey<'_>) -> bool {
        // A named resource may be namespaced, so `InNamespacesAnd` includes all of them.
        match (self.scope, key) {
            (PluginScope::All, _)
            | (PluginScope::InNamespacesAnd(_), ChainKey::Named(_) | ChainKey::OtherNamespaced) => true,
            (PluginScope::Only(_), ChainKey::Named(resource)) => self.named().any(|named| named == *resource),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_config::AdmissionConfig;

    #[test]
    fn flags_enable_and_disable_plugins() {
        let flags = |enabled: &[&str], disabled: &[&str]| AdmissionConfig {
            enabled: enabled.iter().map(|name| (*name).to_owned()).collect(),
            disabled: disabled.iter().map(|name| (*name).to_owned()).collect(),
            ..AdmissionConfig::default()
        };
        let is_on = |name: &str, config: &AdmissionConfig| {
            ConfigurationFile::read(config, KubernetesVersion::new(35), Default::default())
                .unwrap()
                .is_enabled(name)
        };

        assert!(is_on("Priority", &flags(&[], &[])));
        assert!(is_on("Priority", &flags(&["Priority"], &[])));
        assert!(!is_on("Priority", &flags(&[], &["Priority"])));
        assert!(!is_on("NodeRestriction", &flags(&[], &[])));
        assert!(is_on("NodeRestriction", &flags(&["NodeRestriction"], &[])));

        assert!(is_on("NodeDeclaredFeatureValidator", &flags(&[], &[])));
        assert!(!is_on("PodResizeValidator", &flags(&[], &[])), "it came with 1.36");
        assert!(is_on("PodResizeValidator", &flags(&["PodResizeValidator"], &[])));
    }

    #[test]
    fn removed_plugins_are_no_defaults() {
        let [before, after] = [36, 37].map(KubernetesVersion::new);
        let changed = PLUGINS.iter().filter(|plugin| plugin.is_default(before) && !plugin.is_default(after));

        let names: Vec<&str> = changed.map(|plugin| plugin.name).collect();
        assert_eq!(names, ["PodGroupWorkloadExists", "JobValidation"]);
    }

    #[test]
    fn plugins_name_existing_resources() {
        let resources = pintle_catalog::catalog().resources();
        for named in PLUGINS.iter().flat_map(PluginEntry::named) {
            assert!(resources.iter().any(|resource| resource.group_resource() == named), "{named}");
        }
    }
}
