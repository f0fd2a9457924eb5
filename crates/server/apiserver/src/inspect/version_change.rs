//! What a server accepts as one Kubernetes version, but not as another: APIs, fields of objects, the rules of
//! admission that it applies, and the permissions that suffice.
//!
//! There is no list of such fields. The server's own strategies and validation judge each object as both versions.

use super::{ValueRemark, decode_object, permissions, storage_of};
use pintle_catalog::feature_gates::bootstrap;
use pintle_catalog::validation::excluded_resources_named_by_rule;
use pintle_catalog::{BootstrapObject, catalog, server_resource};
use pintle_config::{FeatureGates, Gate, RuntimeConfig};
use pintle_meta::Value;
use pintle_schema::Resource;
use pintle_schema::resource::Scope;
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use std::collections::{BTreeSet, HashMap};

/// Change of the Kubernetes version of a server whose other flags stay.
#[derive(Debug)]
pub struct VersionChange {
    old: VersionApis,
    new: VersionApis,
    /// Default roles and other bootstrap objects of the new version.
    defaults: Vec<BootstrapObject>,
}

/// Built-in APIs of one version.
#[derive(Debug)]
struct VersionApis {
    gates: FeatureGates,
    /// Resources with a served version, by names such as `deployments.apps`.
    resources: HashMap<String, Resource>,
    /// Group, version, resource and subresource of all that is served.
    served: BTreeSet<[String; 4]>,
}

impl VersionChange {
    /// The change from a server with the `old` gates to one with the `new` ones.
    pub fn new(runtime_config: &RuntimeConfig, old: FeatureGates, new: FeatureGates) -> VersionChange {
        VersionChange {
            old: VersionApis::new(runtime_config, old),
            new: VersionApis::new(runtime_config, new),
            defaults: bootstrap(new),
        }
    }

    /// Group, version, resource and subresource of each API that only the old version serves.
    pub fn removed_apis(&self) -> BTreeSet<[String; 4]> {
        self.old.served.difference(&self.new.served).cloned().collect()
    }

    /// Descriptions of the requests that need a further permission in the new version.
    pub fn added_permissions(&self) -> impl Iterator<Item = &'static str> + use<> {
        permissions::added(self.old.gates, self.new.gates).map(|further| further.description)
    }

    /// Remarks on a decrypted value.
    pub(super) fn remarks(&self, resource: &Resource, bytes: &[u8]) -> Vec<ValueRemark> {
        let Some(old) = self.old.serving(resource) else { return Vec::new() };
        let Some(new) = self.new.serving(resource) else { return vec![ValueRemark::NoLongerServed] };

        // Each version has its own fields. What the new one can't decode is reported by the caller, and what the
        // old one can't decode is not in use.
        let Ok(mut old_object) = decode_object(old, bytes) else { return Vec::new() };
        let Ok(mut new_object) = decode_object(new, bytes) else { return Vec::new() };

        // The status of a built-in object has its own rules, and no create has it. That of a custom object must fit the
        // same schema as the rest, no matter who writes it.
        if !resource.is_custom() {
            old_object.take_at(&["status"]);
            new_object.take_at(&["status"]);
        }

        let mut after = unaccepted_fields(new, self.new.gates, &new_object);
        add_dropped(&old_object, &new_object, "", &mut after);

        // A stored object may be no valid new one in either version.
        let before = unaccepted_fields(old, self.old.gates, &old_object);
        let unaccepted = after.difference(&before).cloned().map(ValueRemark::NoLongerAccepted);

        let skipped = self.skipped_requests(resource, &new_object);
        let skipped = skipped.into_iter().map(ValueRemark::NoLongerApplied);

        let insufficient = self.insufficient_rules(resource, &new_object);
        unaccepted
            .chain(skipped)
            .chain(insufficient.into_iter().map(ValueRemark::NoLongerSufficient))
            .collect()
    }

    /// Reasons why a role allows requests only in the old version.
    fn insufficient_rules(&self, resource: &Resource, object: &Value) -> Vec<&'static str> {
        // The roles from which an aggregated one gets its rules are judged instead.
        let is_role =
            resource.group == "rbac.authorization.k8s.io" && resource.names.plural.ends_with("roles");
        if !is_role || !object["aggregationRule"].is_null() {
            return Vec::new();
        }

        let rules = permissions::reconciled_rules(object, &self.defaults);
        let missing = permissions::added(self.old.gates, self.new.gates)
            .filter(|further| further.is_missing_in(&rules));
        let mut reasons = Vec::from_iter(missing.map(|further| further.description));

        let gate = Gate::ConstrainedImpersonation;
        let ends_constraints = self.old.gates.is_enabled(gate) && !self.new.gates.is_enabled(gate);
        if ends_constraints && permissions::constrains_impersonation(object) {
            reasons.push("the verbs of constrained impersonation grant nothing");
        }
        reasons
    }

    /// Requests to which only the old version applies a policy or a webhook configuration.
    fn skipped_requests(&self, resource: &Resource, object: &Value) -> BTreeSet<String> {
        let mut skipped = BTreeSet::new();
        if resource.group != "admissionregistration.k8s.io" {
            return skipped;
        }
        let states = |gate: Gate| (self.old.gates.is_enabled(gate), self.new.gates.is_enabled(gate));

        // Their beta version is served without the gate too.
        if resource.names.plural == "mutatingadmissionpolicies"
            && states(Gate::MutatingAdmissionPolicy) == (true, false)
        {
            skipped.insert("any request".to_owned());
        }

        if states(Gate::ExcludeAdmissionWebhookVirtualResources) == (false, true) {
            let rules =
                object.items_at(&["webhooks"]).iter().flat_map(|webhook| webhook.items_at(&["rules"]));
            skipped.extend(rules.clone().flat_map(groups_of_reviews));
            skipped.extend(rules.flat_map(excluded_resources_named_by_rule).map(|named| named.to_string()));
        }
        skipped
    }
}

/// The API groups of reviews that a rule of a webhook names with all their resources, such as `*.authorization.k8s.io`.
fn groups_of_reviews(rule: &Value) -> Vec<String> {
    if !rule.texts_at(&["resources"]).any(|resource| matches!(resource, "*" | "*/*")) {
        return Vec::new();
    }

    let has_reviews = |group: &&str| matches!(*group, "authentication.k8s.io" | "authorization.k8s.io");
    rule.texts_at(&["apiGroups"]).filter(has_reviews).map(|group| format!("*.{group}")).collect()
}

impl VersionApis {
    fn new(runtime_config: &RuntimeConfig, gates: FeatureGates) -> VersionApis {
        let mut apis = VersionApis { gates, resources: HashMap::new(), served: BTreeSet::new() };
        for original in catalog().resources() {
            let resource = server_resource(original, gates);
            let group = original.group.as_str();
            let plural = original.names.plural.as_str();
            let mut is_served = false;

            for version in &resource.versions {
                if !runtime_config.serves(gates, group, &version.name, plural) {
                    continue;
                }
                is_served = true;

                let subresources = version.subresources.iter().map(|subresource| subresource.name.as_str());
                for subresource in subresources.chain([""]) {
                    apis.served
                        .insert([group, version.name.as_str(), plural, subresource].map(str::to_owned));
                }
            }

            if is_served {
                apis.resources.insert(original.group_resource().to_string(), resource);
            }
        }
        apis
    }

    /// The resource as this version has it; `None` if it is not served.
    fn serving<'a>(&'a self, resource: &'a Resource) -> Option<&'a Resource> {
        if resource.is_custom() {
            return Some(resource);
        }
        self.resources.get(&resource.group_resource().to_string())
    }
}

/// Fields that a create of the object would reject or drop, without the indexes and keys in their paths.
fn unaccepted_fields(resource: &Resource, gates: FeatureGates, object: &Value) -> BTreeSet<String> {
    let namespaced = resource.scope == Scope::Namespaced;
    let context =
        ValidationContext { gates, namespaced, allow_privileged: true, ..ValidationContext::default() };

    let mut prepared = object.clone();
    resource.strategy.prepare_for_create(&mut prepared, &context);

    let mut errors = ErrorList::in_version(gates.version());
    let root = FieldValue::root(&prepared, &storage_of(resource).schema);
    resource.validation.validate(&root, &context, &mut errors);

    // Some errors of custom objects have no path.
    let paths = errors.iter().map(|error| if error.path == "<nil>" { "a value" } else { &error.path });
    let mut fields: BTreeSet<String> = paths.map(without_keys).collect();
    add_dropped(object, &prepared, "", &mut fields);
    fields
}

/// Adds the paths at which `prepared` lacks a field or a list item of `object`.
fn add_dropped(object: &Value, prepared: &Value, path: &str, fields: &mut BTreeSet<String>) {
    if object == prepared {
        return;
    }

    match (object, prepared) {
        (Value::Map(map), Value::Map(_)) => {
            for (key, value) in map.iter() {
                let path = if path.is_empty() { key.to_string() } else { format!("{path}.{key}") };
                add_dropped(value, &prepared[key.as_str()], &path, fields);
            }
        }
        (Value::List(items), Value::List(kept)) if items.len() <= kept.len() => {
            for (item, kept) in items.iter().zip(kept.iter()) {
                add_dropped(item, kept, &format!("{path}[]"), fields);
            }
        }
        (_, Value::List(_) | Value::Null) => {
            fields.insert(path.to_owned());
        }
        _ => {}
    }
}

/// `a[].b[]` for `a[1].b[key]`. A key is a part of the stored value.
fn without_keys(path: &str) -> String {
    let mut parts = path.split('[');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        text.push_str("[]");
        text.push_str(part.split_once(']').map_or("", |(_, rest)| rest));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::custom::{self, CrdSource};
    use pintle_config::default_gates;
    use pintle_meta::value::parse;
    use pintle_meta::{EffectiveVersion, KubernetesVersion};
    use serde_json::json;
    use std::sync::Arc;

    fn gates(minor: u8) -> FeatureGates {
        default_gates(EffectiveVersion::of(KubernetesVersion::new(minor)))
    }

    fn change(old: u8, new: u8) -> VersionChange {
        VersionChange::new(&RuntimeConfig::default(), gates(old), gates(new))
    }

    /// Remarks on an object of the core group.
    fn remarks(change: &VersionChange, kind: &str, spec: &serde_json::Value) -> Vec<ValueRemark> {
        let metadata = json!({"name": "a", "namespace": "default"});
        remarks_on(change, &json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}))
    }

    fn remarks_on(change: &VersionChange, stored: &serde_json::Value) -> Vec<ValueRemark> {
        let kind = stored["kind"].as_str().unwrap();
        let resource = catalog().resources().iter().find(|resource| resource.names.kind == kind).unwrap();
        change.remarks(resource, stored.to_string().as_bytes())
    }

    #[test]
    fn field_counts_if_only_the_new_version_rejects_it() {
        let spec = json!({"ports": [{"port": 0}], "externalIPs": ["192.0.2.1", "192.0.2.02"]});

        let expected = ValueRemark::NoLongerAccepted("spec.externalIPs[]".to_owned());
        assert_eq!(remarks(&change(35, 36), "Service", &spec), [expected]);
        assert!(remarks(&change(36, 35), "Service", &spec).is_empty());
    }

    #[test]
    fn field_counts_if_only_the_new_version_drops_it() {
        let spec = json!({
            "containers": [{"name": "a", "image": "a"}],
            "volumes": [{"name": "a", "image": {"reference": "a", "pullPolicy": "Always"}}],
        });

        let expected = ValueRemark::NoLongerAccepted("spec.volumes".to_owned());
        assert_eq!(remarks(&change(35, 34), "Pod", &spec), [expected]);
        assert!(remarks(&change(35, 36), "Pod", &spec).is_empty());
    }

    #[test]
    fn field_counts_if_the_new_version_lacks_it() {
        let [old, new] = [36, 37].map(|minor| gates(minor).with(Gate::DRANodeAllocatableResources, true));
        let change = VersionChange::new(&RuntimeConfig::default(), old, new);
        let mappings = json!({"cpu": {"allocationMultiplier": "1"}});
        let spec = json!({"devices": [{"name": "a", "nodeAllocatableResourceMappings": mappings}]});
        let slice = json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceSlice", "spec": spec});

        let expected = "spec.devices[].nodeAllocatableResourceMappings".to_owned();
        assert!(remarks_on(&change, &slice).contains(&ValueRemark::NoLongerAccepted(expected)));
    }

    #[test]
    fn status_of_a_custom_object_counts() {
        let status =
            json!({"type": "object", "properties": {"bytes": {"type": "integer", "format": "int32"}}});
        let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"status": status}}});
        let version = json!({"name": "v1", "served": true, "storage": true, "schema": schema, "subresources": {"status": {}}});
        let names = json!({"plural": "disks", "singular": "disk", "kind": "Disk", "listKind": "DiskList"});
        let crd = json!({
            "spec": {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]},
            "status": {"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]},
        });
        let crd = parse(crd.to_string().as_bytes()).unwrap();
        let disks = custom::resource(
            &crd.clone(),
            1,
            &(Arc::new(move || crd.clone()) as CrdSource),
            &Default::default(),
        )
        .unwrap();

        let disk = json!({
            "apiVersion": "example.com/v1", "kind": "Disk", "metadata": {"name": "a"}, "status": {"bytes": 1_u64 << 32},
        });
        assert!(!change(35, 36).remarks(&disks, disk.to_string().as_bytes()).is_empty());
        assert_eq!(change(34, 35).remarks(&disks, disk.to_string().as_bytes()), []);
    }

    #[test]
    fn webhook_counts_if_only_the_new_version_skips_it_for_a_review() {
        let rules = json!([
            {"apiGroups": ["authentication.k8s.io"], "resources": ["tokenreviews"]},
            {"apiGroups": ["authorization.k8s.io"], "resources": ["*"]},
        ]);
        let configuration = json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "webhooks": [{"name": "a.example.com", "rules": rules}],
        });

        for requests in ["*.authorization.k8s.io", "tokenreviews.authentication.k8s.io"] {
            let expected = ValueRemark::NoLongerApplied(requests.to_owned());
            assert!(remarks_on(&change(36, 37), &configuration).contains(&expected));
            assert!(!remarks_on(&change(37, 36), &configuration).contains(&expected));
        }
    }

    #[test]
    fn served_policy_counts_if_the_new_version_lacks_its_gate() {
        let mut config = RuntimeConfig::default();
        config.set("api/beta", true).unwrap();
        let policy =
            json!({"apiVersion": "admissionregistration.k8s.io/v1beta1", "kind": "MutatingAdmissionPolicy"});
        let remarks_as =
            |new: FeatureGates| remarks_on(&VersionChange::new(&config, gates(36), new), &policy);

        let expected = ValueRemark::NoLongerApplied("any request".to_owned());
        assert_eq!(remarks_as(gates(35)), [expected]);
        assert!(remarks_as(gates(35).with(Gate::MutatingAdmissionPolicy, true)).is_empty());
    }

    #[test]
    fn way_back_removes_the_apis_of_the_newer_version() {
        let policies = ["admissionregistration.k8s.io", "v1", "mutatingadmissionpolicies", ""];

        assert!(change(36, 35).removed_apis().contains(&policies.map(str::to_owned)));
        assert!(change(35, 36).removed_apis().is_empty());
    }

    #[test]
    fn taint_rule_counts_if_the_new_version_lacks_its_selector() {
        let mut config = RuntimeConfig::default();
        config.set("api/alpha", true).unwrap();
        let [old, new] = [34, 35].map(|minor| gates(minor).with(Gate::DRADeviceTaints, true));
        let spec = json!({"deviceSelector": {"deviceClassName": "gpu"}});
        let rule = json!({"apiVersion": "resource.k8s.io/v1alpha3", "kind": "DeviceTaintRule", "spec": spec});

        let expected = ValueRemark::NoLongerAccepted("spec.deviceSelector.deviceClassName".to_owned());
        assert_eq!(remarks_on(&VersionChange::new(&config, old, new), &rule), [expected]);
    }

    #[test]
    fn role_counts_if_its_requests_need_a_further_permission() {
        let rule = |group: &str, resource: &str, verb: &str| json!({"apiGroups": [group], "resources": [resource], "verbs": [verb]});
        let exec = |verb| rule("", "pods/exec", verb);
        let mut named = exec("create");
        named["resourceNames"] = json!(["a"]);
        let update = rule("resource.k8s.io", "resourceclaims/status", "update");
        let status = rule("resource.k8s.io", "resourceclaims/status", "patch");
        let driver = rule("resource.k8s.io", "resourceclaims/driver", "associated-node:patch");

        for (old, new, rules, expected) in [
            (34, 35, json!([exec("get")]), 1),
            (34, 35, json!([exec("get"), rule("", "pods/attach", "create")]), 1),
            (34, 35, json!([exec("get"), rule("*", "*", "create")]), 0),
            (34, 35, json!([exec("get"), named]), 1),
            (34, 35, json!([exec("*")]), 0),
            (34, 35, json!([rule("*", "*", "get")]), 0),
            (35, 36, json!([exec("get")]), 0),
            (35, 36, json!([status]), 1),
            (35, 36, json!([status, driver]), 0),
            (35, 36, json!([update, driver]), 1),
            (36, 35, json!([status]), 0),
            (36, 35, json!([rule("authentication.k8s.io", "users", "impersonate:user-info")]), 1),
        ] {
            // A copy of a default role has its label.
            let metadata = json!({"name": "a", "labels": {"kubernetes.io/bootstrapping": "rbac-defaults"}});
            let role = json!({
                "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata, "rules": rules,
            });
            assert_eq!(
                remarks_on(&change(old, new), &role).len(),
                expected,
                "{rules} from 1.{old} to 1.{new}"
            );
        }
    }

    #[test]
    fn default_roles_get_the_permissions_of_the_new_version() {
        let roles = catalog().resource("rbac.authorization.k8s.io", "clusterroles").unwrap();
        for old in [34, 35, 36] {
            let change = change(old, old + 1);
            for role in bootstrap(gates(old)).iter().filter(|default| default.resource == "clusterroles") {
                assert_eq!(change.insufficient_rules(roles, &role.object), [""; 0], "{:?}", role.object);
            }
        }
    }
}
