//! The providers of all resources, as one version of the configuration file lists them. The providers of a storage key
//! are those of its resource, under the name that the configuration has for it.

use crate::configuration::{KmsSettings, ProviderSettings, Rule};
use crate::encryption::Retries;
use crate::kms::Kms;
use crate::provider::Provider;
use crate::transformer::Transformer;
use parking_lot::Mutex;
use pintle_catalog::catalog;
use pintle_meta::field::aggregate;
use pintle_meta::{GroupResource, Str};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock};

pub(crate) struct Keyring {
    /// Hash of the file; empty without one.
    pub(crate) hash: String,
    /// Prefix of all keys, with a slash at its end.
    pub(crate) storage_prefix: String,
    /// By resource or wildcard.
    rules: HashMap<GroupResource, Vec<Arc<Provider>>>,
    /// Providers of all other keys.
    identity: [Arc<Provider>; 1],
    /// In the order of the file.
    pub(crate) plugins: Vec<Arc<Kms>>,
    /// Resources of which this keyring or an earlier one could not decrypt a value.
    pub(crate) failed_resources: Arc<Mutex<BTreeSet<GroupResource>>>,
}

impl Keyring {
    /// Keyring that encrypts nothing.
    pub(crate) fn empty(storage_prefix: &str) -> Keyring {
        Keyring {
            hash: String::new(),
            storage_prefix: storage_prefix.to_owned(),
            rules: HashMap::new(),
            identity: [Arc::new(Provider::identity())],
            plugins: Vec::new(),
            failed_resources: Arc::default(),
        }
    }

    /// The keyring of another file. It shares unchanged KMS providers with this one, so that they keep their
    /// seeds, and probes new ones once.
    pub(crate) async fn successor(
        &self,
        rules: Vec<Rule>,
        hash: &str,
        server_id_hash: &str,
        retries: &Arc<Retries>,
    ) -> Keyring {
        let mut keyring = Keyring {
            hash: hash.to_owned(),
            failed_resources: Arc::clone(&self.failed_resources),
            ..Keyring::empty(&self.storage_prefix)
        };
        for rule in rules {
            let mut providers = Vec::new();
            for settings in rule.providers {
                providers.push(Arc::new(match settings {
                    ProviderSettings::Identity => Provider::identity(),
                    ProviderSettings::Key(key) => Provider::key(key),
                    ProviderSettings::Kms(settings) => {
                        let kms = match self.plugin(&settings) {
                            Some(kms) => kms,
                            None => Arc::new(Kms::start(settings, server_id_hash, Arc::clone(retries)).await),
                        };
                        keyring.plugins.push(Arc::clone(&kms));
                        Provider::kms(kms)
                    }
                }));
            }

            // As in kube-apiserver, a resource in several entries has the providers of all.
            for resource in rule.resources {
                keyring.rules.entry(resource).or_default().extend_from_slice(&providers);
            }
        }
        keyring
    }

    fn plugin(&self, settings: &KmsSettings) -> Option<Arc<Kms>> {
        self.plugins.iter().find(|kms| kms.settings() == settings).cloned()
    }

    pub(crate) fn plugin_named(&self, name: &str) -> Option<&Arc<Kms>> {
        self.plugins.iter().find(|kms| kms.settings().name == name)
    }

    /// The resource of a storage key; `None` if it is no object of the API.
    pub(crate) fn resource_of(&self, key: &[u8]) -> Option<GroupResource> {
        resource_of(key.strip_prefix(self.storage_prefix.as_bytes())?)
    }

    /// Transformer of a key, which records metrics; `None` if the file does not list its resource.
    pub(crate) fn configured(&self, key: &[u8]) -> Option<Transformer<'_>> {
        if self.rules.is_empty() {
            return None;
        }
        let resource = self.resource_of(key)?;
        Some(Transformer { providers: self.rule(&resource)?, measured_as: Some(resource) })
    }

    /// Transformer of the keys that are not [`configured`](Self::configured).
    pub(crate) fn plain(&self) -> Transformer<'_> {
        Transformer { providers: &self.identity, measured_as: None }
    }

    /// Transformer of a resource or wildcard that records no metrics, for reads that no client has asked for.
    pub(crate) fn unmeasured(&self, resource: &GroupResource) -> Transformer<'_> {
        Transformer { providers: self.rule(resource).unwrap_or(&self.identity), measured_as: None }
    }

    pub(crate) fn lists(&self, resource: &GroupResource) -> bool {
        self.rule(resource).is_some()
    }

    /// Upstream: encryptionconfig.transformerFromOverrides
    fn rule(&self, resource: &GroupResource) -> Option<&[Arc<Provider>]> {
        let providers = self
            .rules
            .get(resource)
            .or_else(|| self.rules.get(&all_of(&resource.group)))
            .or_else(|| self.rules.get(&all_of(WILDCARD)))?;
        Some(providers)
    }

    /// The resources and wildcards of the file.
    pub(crate) fn resources(&self) -> impl Iterator<Item = &GroupResource> {
        self.rules.keys()
    }

    /// Key prefixes of the resources of the file, and of others that were found to be encrypted.
    pub(crate) fn encrypted_prefixes(&self) -> Vec<String> {
        let failed = self.failed_resources.lock();
        self.resources().chain(failed.iter()).flat_map(|resource| self.key_prefixes(resource)).collect()
    }

    /// Prefixes below which all keys of a resource or wildcard are.
    pub(crate) fn key_prefixes(&self, rule: &GroupResource) -> Vec<String> {
        let base = &self.storage_prefix;
        if rule.group == WILDCARD {
            return vec![base.clone()];
        }

        let is_whole_group = rule.resource == WILDCARD;
        let built_in = BUILT_IN.iter().filter(|(_, resource)| covers(rule, resource));
        let mut prefixes: Vec<String> = built_in.map(|(prefix, _)| format!("{base}{prefix}/")).collect();

        if is_custom_group(&rule.group) {
            let plural = if is_whole_group { String::new() } else { format!("{}/", rule.resource) };
            prefixes.push(format!("{base}{}/{plural}", rule.group));
        }
        prefixes
    }

    pub(crate) fn has_plugins(&self) -> bool {
        !self.plugins.is_empty()
    }

    /// Health of all KMS plugins. Upstream: encryptionconfig.kmsHealthChecker
    pub(crate) fn health(&self) -> Result<(), String> {
        let mut failures = Vec::new();
        for (index, kms) in self.plugins.iter().enumerate() {
            if let Err(error) = kms.health() {
                failures.push(format!("kms-provider-{index}: {error}"));
            }
        }
        if failures.is_empty() { Ok(()) } else { Err(aggregate(failures)) }
    }
}

/// Any group, or any resource of a group.
pub(crate) const WILDCARD: &str = "*";

/// Built-in resources by their key prefix, which has one or two segments. Events of both groups are those of
/// the core group.
pub(crate) static BUILT_IN: LazyLock<HashMap<Str, GroupResource>> = LazyLock::new(|| {
    let stored = catalog().resources().iter().filter_map(|resource| {
        let storage = resource.storage.as_ref()?;
        let name = GroupResource::new(storage.kind.group.clone(), resource.names.plural.clone());
        Some((storage.prefix.clone(), name))
    });
    stored.collect()
});

/// The resource of a key without the storage prefix. `None` for keys that are no objects of the API, such as
/// the bitmaps of allocators and the leases of API servers: kube-apiserver does not encrypt them under `*.*`.
pub fn resource_of(key: &[u8]) -> Option<GroupResource> {
    let key = std::str::from_utf8(key).ok()?;
    let (first, rest) = key.split_once('/')?;
    if let Some(resource) = BUILT_IN.get(first) {
        return Some(resource.clone());
    }

    let (second, _) = rest.split_once('/')?;
    if let Some(resource) = BUILT_IN.get(&key[..first.len() + 1 + second.len()]) {
        return Some(resource.clone());
    }
    is_custom_group(first).then(|| GroupResource::new(first, second))
}

/// Whether a CRD can have this group.
pub(crate) fn is_custom_group(group: &str) -> bool {
    group.contains('.')
}

/// Reads `secrets`, `deployments.apps` or `*.`. Upstream: schema.ParseGroupResource
pub(crate) fn parse(text: &str) -> GroupResource {
    let (resource, group) = text.split_once('.').unwrap_or((text, ""));
    GroupResource::new(group, resource)
}

/// Whether a resource or wildcard of the file stands for `resource`.
pub(crate) fn covers(rule: &GroupResource, resource: &GroupResource) -> bool {
    if rule.resource == WILDCARD {
        return rule.group == WILDCARD || rule.group == resource.group;
    }
    rule == resource
}

/// The rule for all resources of a group, which may be the wildcard.
pub(crate) fn all_of(group: &str) -> GroupResource {
    GroupResource::new(group, WILDCARD)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_belong_to_resources() {
        for (key, resource) in [
            ("secrets/default/a", Some("secrets")),
            ("minions/a", Some("nodes")),
            ("services/specs/default/a", Some("services")),
            ("services/endpoints/default/a", Some("endpoints")),
            ("events/default/a", Some("events")),
            ("ingress/default/a", Some("ingresses.networking.k8s.io")),
            ("apiregistration.k8s.io/apiservices/v1.", Some("apiservices.apiregistration.k8s.io")),
            ("example.com/secrets/default/a", Some("secrets.example.com")),
            ("example.com/widgets/a", Some("widgets.example.com")),
            ("ranges/servicenodeports", None),
            ("masterleases/192.0.2.1", None),
            ("peerserverleases/apiserver-a", None),
            ("health", None),
        ] {
            let found = resource_of(key.as_bytes()).map(|resource| resource.to_string());
            assert_eq!(found.as_deref(), resource, "{key}");
        }
    }
}
