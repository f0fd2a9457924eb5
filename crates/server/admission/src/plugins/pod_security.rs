//! PodSecurity: applies the Pod Security Standards that the labels of a namespace choose. Pods are rejected; workloads
//! whose pods would be only get warnings and audit annotations. The labels of a Namespace must be valid, and a user who
//! makes them stricter learns which pods violate them. A PodSecurityConfiguration has the default policy, and
//! exemptions.
//!
//! Upstream: k8s.io/pod-security-admission/admission

use super::namespace_lifecycle::namespace_of;
use crate::configuration_file::{PluginSettings, SettingsError};
use crate::{Attributes, Finding, Lister, Operation, Rejection, Validates, WatchedResource};
use metrics::{Counter, Label, counter};
use pintle_catalog::pod_security::{Level, Mode, Policy, Standard, Version, describe, violations};
use pintle_config::ConfigurationKind;
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, KubernetesVersion, Object, Status, Value, names};
use std::borrow::Cow;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::OnceLock;

const ENFORCED: &str = "pod-security.kubernetes.io/enforce-policy";
/// Subresources of pods that can't change what the standards check.
const IGNORED: [&str; 8] = ["exec", "attach", "binding", "eviction", "log", "portforward", "proxy", "status"];

/// Settings from the PodSecurityConfiguration.
#[derive(Debug, Default)]
pub(crate) struct PodSecurity {
    /// Policy of namespaces without labels.
    defaults: Policy,
    exempt_users: Vec<String>,
    exempt_namespaces: Vec<String>,
    exempt_runtime_classes: Vec<String>,
    /// Counter of new pods in privileged namespaces, which are too many to look it up each time.
    privileged_creates: OnceLock<Counter>,
}

/// Check of a pod or of a pod template.
struct PodCheck<'a> {
    attributes: &'a Attributes<'a>,
    lister: &'a dyn Lister,
    recorder: PodSecurityRecorder<'a>,
    is_pod: bool,
}

impl Validates for PodSecurity {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let is_pod = attributes.is_about("", "pods");
        let is_checked = match attributes.operation {
            Operation::Create | Operation::Update { .. } if is_pod => {
                !IGNORED.contains(&attributes.subresource)
            }
            _ => attributes.writes_object(),
        };
        if !is_checked {
            return Ok(());
        }

        if attributes.is_about("", "namespaces") {
            return self.validate_namespace(attributes, object, lister);
        }

        let recorder = PodSecurityRecorder {
            is_create: attributes.is_create(),
            is_pod,
            subresource: attributes.subresource,
            newest: attributes.gates.version().into(),
        };
        self.validate_pod(&PodCheck { attributes, lister, recorder, is_pod }, object)
    }
}

impl PodSecurity {
    fn validate_pod(&self, check: &PodCheck<'_>, object: &Value) -> Result<(), Rejection> {
        let attributes = check.attributes;
        if has(&self.exempt_namespaces, attributes.namespace) {
            return check.exempt("namespace");
        }
        if has(&self.exempt_users, &attributes.user.name) {
            return check.exempt("user");
        }

        let namespace = namespace_of(attributes, check.lister)?;
        let (policy, errors) = self.defaults.of_namespace(&namespace);
        if errors.is_empty() && policy.is_privileged() {
            if check.is_pod {
                check.annotate(ENFORCED, "privileged:latest");
                self.count_privileged(check);
            }
            return Ok(());
        }

        let pod = if check.is_pod { object } else { template(object) };
        if pod.is_null() {
            return Ok(());
        }
        // Existing pods can still get labels, finalizers and a deadline.
        if check.is_pod && attributes.old().is_some_and(|old| images(old).eq(images(pod))) {
            return Ok(());
        }

        if has(&self.exempt_runtime_classes, pod.text_at(&["spec", "runtimeClassName"])) {
            return check.exempt("runtimeClass");
        }
        check.evaluate(&policy, &errors, pod)
    }

    fn count_privileged(&self, check: &PodCheck<'_>) {
        let look_up = || check.recorder.evaluation(Mode::Enforce, Standard::default(), true);
        let counter = if check.attributes.creates_object() {
            self.privileged_creates.get_or_init(look_up).clone()
        } else {
            look_up()
        };
        check.lister.report(Finding::Count(counter));
    }
}

impl PodCheck<'_> {
    /// Upstream: admission.Admission.EvaluatePod
    fn evaluate(&self, policy: &Policy, errors: &[FieldError], pod: &Value) -> Result<(), Rejection> {
        if !errors.is_empty() {
            self.annotate(
                "pod-security.kubernetes.io/error",
                format!("Failed to parse policy: {}", aggregate(errors)),
            );
            self.lister.report(Finding::Count(self.recorder.error()));
        }

        let check_mode = |mode: Mode| {
            let standard = policy.get(mode);
            let found = violations(standard.known_to(self.attributes.gates.version()), pod);
            if mode == Mode::Enforce || !found.is_empty() {
                self.count(mode, standard, found.is_empty());
            }

            if found.is_empty() {
                None
            } else {
                Some(format!("PodSecurity \"{standard}\": {}", describe(&found)))
            }
        };

        if let Some(text) = check_mode(Mode::Audit) {
            self.annotate("pod-security.kubernetes.io/audit-violations", format!("would violate {text}"));
        }
        if self.is_pod {
            self.annotate(ENFORCED, policy.get(Mode::Enforce).to_string());
            if let Some(text) = check_mode(Mode::Enforce) {
                return Err(self.attributes.forbid(pod, format!("violates {text}")));
            }
        }
        if let Some(text) = check_mode(Mode::Warn) {
            self.lister.report(Finding::Warning(format!("would violate {text}")));
        }
        Ok(())
    }

    fn exempt(&self, reason: &'static str) -> Result<(), Rejection> {
        self.annotate("pod-security.kubernetes.io/exempt", reason);
        self.lister.report(Finding::Count(self.recorder.exemption()));
        Ok(())
    }

    fn annotate(&self, key: &'static str, value: impl Into<Cow<'static, str>>) {
        self.lister.report(Finding::Annotation(key.into(), value.into()));
    }

    fn count(&self, mode: Mode, standard: Standard, is_allowed: bool) {
        self.lister.report(Finding::Count(self.recorder.evaluation(mode, standard, is_allowed)));
    }
}

/// Pod template of a workload, or of a PodTemplate.
fn template(object: &Value) -> &Value {
    let templates = [
        &object["spec"]["template"],
        &object["spec"]["jobTemplate"]["spec"]["template"],
        &object["template"],
    ];
    templates.into_iter().find(|template| !template.is_null()).unwrap_or(&Value::Null)
}

/// Names and images of all containers.
fn images(pod: &Value) -> impl Iterator<Item = (&Value, &Value)> {
    let containers = ["initContainers", "containers", "ephemeralContainers"]
        .into_iter()
        .flat_map(|list| pod.items_at(&["spec", list]));
    containers.map(|container| (&container["name"], &container["image"]))
}

fn has(names: &[String], name: &str) -> bool {
    names.iter().any(|listed| listed == name)
}

const KIND: ConfigurationKind = ConfigurationKind {
    group: "pod-security.admission.config.k8s.io",
    versions: &["v1", "v1beta1", "v1alpha1"],
    kind: "PodSecurityConfiguration",
};

impl PodSecurity {
    pub(crate) fn new(settings: &PluginSettings<'_>) -> Result<PodSecurity, SettingsError> {
        let configuration = match settings.text.as_deref() {
            // Only this plugin accepts an empty file. Upstream: load.LoadFromData
            Some([]) => Value::Null,
            _ => settings.decode(&[KIND], KIND.kind)?,
        };

        let mut defaults = Policy::default();
        for mode in Mode::ALL {
            let level = default(&configuration, mode.as_str(), Level::parse)?;
            let version = default(&configuration, &format!("{}-version", mode.as_str()), Version::parse)?;
            defaults.set(mode, Standard { level, version });
        }

        let not_empty = |name: &str| match name {
            "" => vec!["username must not be empty".to_owned()],
            _ => Vec::new(),
        };
        Ok(PodSecurity {
            defaults,
            exempt_users: exemptions(&configuration, "usernames", not_empty)?,
            exempt_namespaces: exemptions(&configuration, "namespaces", |name| {
                names::name_is_dns_label(name, false)
            })?,
            exempt_runtime_classes: exemptions(&configuration, "runtimeClasses", |name| {
                names::name_is_dns_subdomain(name, false)
            })?,
            ..PodSecurity::default()
        })
    }
}

fn default<T: Default>(
    configuration: &Value,
    field: &str,
    parse: fn(&str) -> Result<T, &'static str>,
) -> Result<T, SettingsError> {
    match configuration.text_at(&["defaults", field]) {
        "" => Ok(T::default()),
        text => parse(text)
            .map_err(|why| FieldError::invalid(format!("defaults.{field}"), &text.into(), why).into()),
    }
}

fn exemptions(
    configuration: &Value,
    field: &str,
    check: fn(&str) -> Vec<String>,
) -> Result<Vec<String>, SettingsError> {
    let mut names = Vec::new();
    for (at, name) in configuration.texts_at(&["exemptions", field]).enumerate() {
        if let Some(why) = check(name).first() {
            let error = FieldError::invalid(format!("exemptions.{field}[{at}]"), &name.into(), why);
            return Err(error.into());
        }
        names.push(name.to_owned());
    }
    Ok(names)
}

/// Number of existing pods that are checked.
const PODS_MAX: usize = 3000;

/// Pods that violate a standard for the same reasons.
struct Violators<'a> {
    first: &'a str,
    others: usize,
}

impl PodSecurity {
    /// Upstream: admission.Admission.ValidateNamespace
    fn validate_namespace(
        &self,
        attributes: &Attributes<'_>,
        namespace: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let (policy, errors) = self.defaults.of_namespace(namespace);
        let old = attributes.old().map(|old| self.defaults.of_namespace(old));
        if !errors.is_empty() && old.as_ref().is_none_or(|(_, before)| *before != errors) {
            return Err(Status::invalid("", "Namespace", namespace.name(), &errors).into());
        }

        let enforced = policy.get(Mode::Enforce);
        let is_stricter = |before: Standard| {
            enforced.level != Level::Privileged
                && (enforced.version != before.version || enforced.level > before.level)
        };
        let warnings = match old {
            Some((before, _)) if !is_stricter(before.get(Mode::Enforce)) => Vec::new(),
            _ if has(&self.exempt_namespaces, namespace.name()) => {
                Vec::from_iter(self.ignored_labels(namespace, &policy))
            }
            Some(_) => self.violating_pods(namespace.name(), enforced, attributes.gates.version(), lister)?,
            // A new namespace has no pods.
            None => Vec::new(),
        };

        for warning in warnings {
            lister.report(Finding::Warning(warning));
        }
        Ok(())
    }

    /// Warning for the labels of an exempt namespace.
    fn ignored_labels(&self, namespace: &Value, policy: &Policy) -> Option<String> {
        if policy.is_privileged() || policy.is_equivalent(&self.defaults) {
            return None;
        }

        let is_chosen = |mode: &Mode| {
            policy.get(*mode).level != Level::Privileged && mode.labels(namespace) != (None, None)
        };
        let chosen: Vec<String> = Mode::ALL
            .into_iter()
            .filter(is_chosen)
            .map(|mode| format!("{}={}", mode.as_str(), policy.get(mode)))
            .collect();

        Some(format!(
            "namespace {:?} is exempt from Pod Security, and the policy ({}) will be ignored",
            namespace.name(),
            chosen.join(", ")
        ))
    }

    /// Warnings about the existing pods. Upstream: admission.Admission.EvaluatePodsInNamespace
    fn violating_pods(
        &self,
        namespace: &str,
        standard: Standard,
        version: KubernetesVersion,
        lister: &dyn Lister,
    ) -> Result<Vec<String>, Rejection> {
        let (pods, total) = lister.first(WatchedResource::Pods, PODS_MAX)?;

        let mut groups: HashMap<String, Violators<'_>> = HashMap::new();
        for pod in &pods {
            if has(&self.exempt_runtime_classes, pod.text_at(&["spec", "runtimeClassName"])) {
                continue;
            }

            let reasons: Vec<&str> = violations(standard.known_to(version), pod)
                .iter()
                .map(|violation| violation.reason)
                .collect();
            if reasons.is_empty() {
                continue;
            }

            match groups.entry(reasons.join(", ")) {
                Entry::Occupied(mut group) => group.get_mut().others += 1,
                Entry::Vacant(group) => {
                    group.insert(Violators { first: pod.name(), others: 0 });
                }
            }
        }

        let describe = |(reasons, Violators { first, others }): (String, Violators<'_>)| match others {
            0 => format!("{first}: {reasons}"),
            1 => format!("{first} (and 1 other pod): {reasons}"),
            _ => format!("{first} (and {others} other pods): {reasons}"),
        };
        let mut warnings: Vec<String> = groups.into_iter().map(describe).collect();
        warnings.sort();

        if !warnings.is_empty() {
            let heading = format!(
                "existing pods in namespace {namespace:?} violate the new PodSecurity enforce level \
                 \"{standard}\""
            );
            warnings.insert(0, heading);
        }
        if total > pods.len() {
            let heading = format!(
                "new PodSecurity enforce level only checked against the first {PODS_MAX} of {total} existing \
                 pods"
            );
            warnings.insert(0, heading);
        }
        Ok(warnings)
    }
}

/// Counters for one request.
///
/// Upstream: k8s.io/pod-security-admission/metrics
#[derive(Clone, Copy, Debug)]
struct PodSecurityRecorder<'a> {
    /// Whether the request is a create; otherwise it is an update.
    is_create: bool,
    /// Whether the object is a pod, and not a workload.
    is_pod: bool,
    /// Subresource of the request, or empty.
    subresource: &'a str,
    /// Newest version that gets a label of its own. Users choose versions, so later ones share a label.
    newest: Version,
}

impl PodSecurityRecorder<'_> {
    /// Counter of evaluations with this mode, standard and decision.
    fn evaluation(&self, mode: Mode, standard: Standard, is_allowed: bool) -> Counter {
        let version = match standard.version {
            _ if standard.level == Level::Privileged => Label::new("policy_version", "latest"),
            Version::Latest => Label::new("policy_version", "latest"),
            version if version > self.newest => Label::new("policy_version", "future"),
            version => Label::new("policy_version", version.to_string()),
        };

        let own = [
            Label::new("decision", if is_allowed { "allow" } else { "deny" }),
            Label::new("mode", mode.as_str()),
            Label::new("policy_level", standard.level.as_str()),
            version,
        ];
        counter!("pod_security_evaluations_total", self.labels(own))
    }

    /// Counter of requests that are exempt from the checks.
    fn exemption(&self) -> Counter {
        counter!("pod_security_exemptions_total", self.labels([]))
    }

    /// Counter of evaluations in namespaces with invalid labels.
    fn error(&self) -> Counter {
        counter!("pod_security_errors_total", self.labels([Label::new("fatal", "false")]))
    }

    fn labels(&self, own: impl IntoIterator<Item = Label>) -> Vec<Label> {
        let common = [
            Label::new("request_operation", if self.is_create { "create" } else { "update" }),
            Label::new("resource", if self.is_pod { "pod" } else { "controller" }),
            Label::new("subresource", self.subresource.to_owned()),
        ];
        own.into_iter().chain(common).collect()
    }
}
