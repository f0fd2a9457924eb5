//! What a Pod expects of the image that Pintle's would replace. That one has no shell and no other tools, and its
//! user is not root.

use super::Component;
use crate::preflight::report::{Area, Finding, Severity};
use pintle_meta::Value;

/// Names of `pintle` in `/usr/bin` of the image.
const PROGRAMS: [&str; 4] = ["pintle", "kube-apiserver", "etcd", "etcdctl"];

/// Fields of a container that may run a command. Only a failed `preStop` leaves it running and ready.
const HANDLERS: [(&[&str], Severity); 5] = [
    (&["startupProbe"], Severity::Error),
    (&["livenessProbe"], Severity::Error),
    (&["readinessProbe"], Severity::Error),
    (&["lifecycle", "postStart"], Severity::Error),
    (&["lifecycle", "preStop"], Severity::Warning),
];

/// Findings about the container of a component, which starts `program`.
pub(super) fn check(pod: &Value, container: &Value, component: Component, program: &str) -> Vec<Finding> {
    let name = component.name();
    let mut findings = Vec::new();

    if ![name, "pintle"].contains(&without_directory(program)) {
        let help =
            format!("when you change the image, let the command begin with {name}, followed by its flags");
        findings.push(missing(Severity::Warning, "the container", program, &help));
    }

    for (field, severity) in HANDLERS {
        if let Some(program) = container.at(field).and_then(|handler| missing_program(&handler["exec"])) {
            let help = "replace it: probes can use httpGet or tcpSocket, and hooks can use sleep";
            findings.push(missing(severity, &format!("the {} of {name}", field.join(".")), program, help));
        }
    }

    let all = pod.items_at(&["spec", "initContainers"]).iter().chain(pod.items_at(&["spec", "containers"]));
    for other in all.filter(|other| *other != container && other["image"] == container["image"]) {
        if let Some(program) = missing_program(other) {
            let subject = format!("the container {}, with the image of {name},", other.text_at(&["name"]));
            findings.push(missing(Severity::Warning, &subject, program, "let it keep its image"));
        }
    }

    if [container, &pod["spec"]].iter().all(|holder| holder["securityContext"]["runAsUser"].is_null()) {
        let message = format!("{name} runs as the user of its image, which is not root in Pintle's");
        let help = "if only root can use its files, set runAsUser to 0, as the patches for kubeadm do";
        findings.push(Finding::new(Severity::Note, Area::Manifest, &message, help));
    }
    findings
}

/// The program of a `command`, if the image lacks it.
fn missing_program(holder: &Value) -> Option<&str> {
    holder.texts_at(&["command"]).next().filter(|program| !PROGRAMS.contains(&without_directory(program)))
}

fn without_directory(program: &str) -> &str {
    program.strip_prefix("/usr/bin/").unwrap_or(program)
}

fn missing(severity: Severity, subject: &str, program: &str, help: &str) -> Finding {
    let message = format!("{subject} starts {program}, which Pintle's image does not have");
    Finding::new(severity, Area::Manifest, &message, help)
}
