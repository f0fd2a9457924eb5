//! Commands of kube-apiserver and etcd in a static Pod manifest, as they would run on this node.

mod expand;
mod image;
#[cfg(test)]
mod tests;

use super::report::{Area, Finding, Report, Severity};
use super::skew;
use crate::flags::variables::Server;
use crate::storage::config::LogLine;
use expand::{Mounts, Variables};
use pintle_command::failure::Failure;
use pintle_meta::{KubernetesVersion, Object, Value};
use pintle_schema::yaml;
use std::path::Path;

/// Program that Pintle replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Component {
    Apiserver,
    Etcd,
}

/// Command that starts a component.
#[derive(Debug)]
pub(super) struct ContainerCommand {
    pub(super) component: Component,
    /// Arguments of the component, with the paths that its files have on the node.
    pub(super) arguments: Vec<String>,
    /// Environment of the container.
    pub(super) environment: Vec<(String, String)>,
    /// Image of the container; empty without a manifest.
    pub(super) image: String,
    /// What the container needs besides its flags, and would not get.
    findings: Vec<Finding>,
}

/// Reads the commands of all containers that run a component.
///
/// # Errors
/// If the file is no Pod with such a container, or the value of a variable in the command is not known.
pub(super) fn read(path: &Path) -> Result<Vec<ContainerCommand>, Failure> {
    let text = std::fs::read(path)
        .map_err(|error| Failure::file(path, &error, "pass the path of a static Pod manifest"))?;
    parse(&text, &|name| std::env::var(name).ok()).map_err(|reason| Failure::File {
        path: path.to_owned(),
        reason,
        help: "pass the static Pod manifest of kube-apiserver or etcd, or its command after `--`".to_owned(),
    })
}

/// Reads the version that the image in kubeadm's patch for kube-apiserver selects.
///
/// # Errors
/// If the file has no image of Pintle with such a tag.
pub(super) fn read_patch(path: &Path) -> Result<KubernetesVersion, Failure> {
    const HELP: &str = "pass your copy of deploy/kubeadm/patches/kube-apiserver0+strategic.yaml";
    let text = std::fs::read(path).map_err(|error| Failure::file(path, &error, HELP))?;
    let invalid = |reason: String| Failure::File { path: path.to_owned(), reason, help: HELP.to_owned() };

    let patch = document(&text).map_err(invalid)?;
    let mut containers = patch.items_at(&["spec", "containers"]).iter();
    let container = containers.find(|container| container.text_at(&["name"]) == Component::Apiserver.name());
    let version = container.and_then(|container| skew::selected_by(container.text_at(&["image"])));
    version.ok_or_else(|| {
        invalid("kube-apiserver has no image whose tag selects a version of Pintle".to_owned())
    })
}

fn document(text: &[u8]) -> Result<Value, String> {
    // The parser's error may quote the file, which could be one with secrets.
    let document = yaml::first_document(text)
        .map_err(|error| format!("it is neither YAML nor JSON: {}", error.without_content()))?;
    Ok(document.parsed.value)
}

/// `outside` has the values of variables that the kubelet would look up.
fn parse(text: &[u8], outside: &dyn Fn(&str) -> Option<String>) -> Result<Vec<ContainerCommand>, String> {
    let pod = document(text)?;
    if pod.kind() != "Pod" {
        return Err("it is not a Pod".to_owned());
    }

    let mut commands = Vec::new();
    for container in pod.items_at(&["spec", "containers"]) {
        commands.extend(ContainerCommand::of_container(&pod, container, outside)?);
    }
    if commands.is_empty() {
        return Err("no container has kube-apiserver or etcd as a word of its command".to_owned());
    }
    Ok(commands)
}

impl Component {
    fn name(self) -> &'static str {
        match self {
            Component::Apiserver => "kube-apiserver",
            Component::Etcd => "etcd",
        }
    }

    /// The component that these words begin with, and the words after its name.
    fn started_by<Word: AsRef<str>>(words: &[Word]) -> Option<(Component, &[Word])> {
        let (program, rest) = words.split_first()?;
        let program = program.as_ref();
        if program.starts_with('-') || program.contains(char::is_whitespace) {
            return None;
        }

        match (program.rsplit('/').next()?, rest.first().map(AsRef::as_ref)) {
            ("kube-apiserver", _) => Some((Component::Apiserver, rest)),
            ("etcd", _) => Some((Component::Etcd, rest)),
            ("pintle", Some("apiserver")) => Some((Component::Apiserver, &rest[1..])),
            ("pintle", Some("storage")) => Some((Component::Etcd, &rest[1..])),
            _ => None,
        }
    }
}

impl ContainerCommand {
    /// A command, or only the flags of kube-apiserver.
    pub(super) fn of_command_line(words: &[String]) -> ContainerCommand {
        let (component, arguments) = Component::started_by(words).unwrap_or((Component::Apiserver, words));
        ContainerCommand {
            component,
            arguments: arguments.to_vec(),
            environment: Vec::new(),
            findings: Vec::new(),
            image: String::new(),
        }
    }

    /// `None` if the container runs no component.
    fn of_container(
        pod: &Value,
        container: &Value,
        outside: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Option<ContainerCommand>, String> {
        let words: Vec<&str> =
            container.texts_at(&["command"]).chain(container.texts_at(&["args"])).collect();
        let found = (0..words.len()).find_map(|at| Component::started_by(&words[at..]));
        let Some((component, flags)) = found else { return Ok(None) };

        let variables = Variables::of(container, outside);
        let mounts = Mounts::of(pod, container);
        let mut arguments = Vec::new();
        for word in flags {
            arguments.push(mounts.on_node(&variables.expand(word)?));
        }
        let environment = variables.known().map(|(name, value)| (name.to_owned(), mounts.on_node(value)));

        let mut findings = image::check(pod, container, component, words[0]);
        findings.extend(unknown_environment(container, component, &variables, &arguments));
        findings.extend(ignored_variables(component, &variables));

        Ok(Some(ContainerCommand {
            component,
            arguments,
            environment: environment.collect(),
            findings,
            image: container.text_at(&["image"]).to_owned(),
        }))
    }

    /// Value of [`KubernetesVersion::VARIABLE`] in the container, if its image selects this version.
    pub(super) fn version_variable(&self, of_image: Option<KubernetesVersion>) -> Option<String> {
        match self.environment.iter().find(|(name, _)| name == KubernetesVersion::VARIABLE) {
            Some((_, value)) => Some(value.clone()).filter(|value| !value.is_empty()),
            None => of_image.map(|version| version.to_string()),
        }
    }

    /// Reports what would keep the container from running Pintle.
    pub(super) fn check_container(&self, report: &mut Report) {
        for finding in &self.findings {
            report.add(finding.clone());
        }
    }
}

/// What the server would log about the variables of upstream's libraries.
fn ignored_variables(component: Component, variables: &Variables) -> Vec<Finding> {
    let server = match component {
        Component::Apiserver => Server::Apiserver,
        Component::Etcd => Server::Member,
    };
    let finding = |line: LogLine| {
        let (severity, text) = match line {
            LogLine::Info(text) => (Severity::Note, text),
            LogLine::Warning(text) => (Severity::Warning, text),
        };
        let help = "make sure that the cluster does not depend on it";
        Finding::new(severity, Area::Manifest, &format!("{}: {text}", component.name()), help)
    };
    variables.environment().log_lines(server).into_iter().map(finding).collect()
}

/// Error if settings may come from variables that only the kubelet knows. etcd reads each flag from one, too.
fn unknown_environment(
    container: &Value,
    component: Component,
    variables: &Variables,
    arguments: &[String],
) -> Option<Finding> {
    let is_etcd = component == Component::Etcd;
    let mut unknown = Vec::new();
    if is_etcd {
        unknown.extend(variables.unknown().filter(|name| name.starts_with("ETCD_")));
    } else {
        unknown.extend(variables.unknown().filter(|name| *name == KubernetesVersion::VARIABLE));
    }

    let has_references = arguments.iter().any(|argument| argument.contains("$("));
    if !container.items_at(&["envFrom"]).is_empty() && (is_etcd || has_references) {
        unknown.push("envFrom");
    }
    if unknown.is_empty() {
        return None;
    }

    let message = format!("{}: settings from {} were not checked", component.name(), unknown.join(", "));
    let help = "check a copy of the manifest that has their values in env";
    Some(Finding::new(Severity::Error, Area::Manifest, &message, help))
}
