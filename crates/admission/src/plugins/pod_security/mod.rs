//! PodSecurity: applies the Pod Security Standards that the labels of a namespace choose. Pods are rejected;
//! workloads whose pods would be only get warnings and audit annotations.
//!
//! Upstream: k8s.io/pod-security-admission/admission

mod configuration;
mod namespaces;
mod recorder;

use super::namespace_lifecycle::namespace_of;
use crate::{Attributes, Finding, Lister, Operation, Rejection, Validates};
use metrics::Counter;
use pintle_catalog::pod_security::{Mode, Policy, Standard, describe, violations};
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, Value};
use recorder::PodSecurityRecorder;
use std::borrow::Cow;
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
