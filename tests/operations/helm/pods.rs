//! Runs containers of rendered pods as processes, as a kubelet would: with their volumes, variables, ports
//! and probes.

use super::cli::find;
use crate::support::{probe_http, probe_https};
use pintle_launcher::free_ports;
use pintle_meta::Value;
use pintle_tests::{Directory, pintle};
use regex::{Captures, Regex};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Addresses in command lines and files: of the container itself, of storage members by their host names, and of
/// the API server's Service.
const ADDRESSES: &str = concat!(
    r"(?:0\.0\.0\.0|127\.0\.0\.1",
    r"|(?<member>[-a-z0-9]+)\.pintle-(?:storage|events)\.default\.svc\.[.a-z]+",
    r"|pintle-(?<service>apiserver)\.default\.svc",
    r"):(?<port>\d+)",
);

/// A node with the Secrets and volumes of all pods. Each port of a pod is a free local port.
pub(crate) struct Node {
    directory: Directory,
    ports: RefCell<BTreeMap<(String, u16), u16>>,
    addresses: Regex,
}

/// Pod of a workload. Only its first container is run.
pub(crate) struct Pod<'a> {
    pub(crate) name: String,
    /// Rendered objects, for ConfigMaps.
    objects: &'a [Value],
    spec: &'a Value,
}

impl<'a> Pod<'a> {
    /// Pod `name` of the workload `owner`.
    pub(crate) fn of(objects: &'a [Value], (kind, owner): (&str, &str), name: &str) -> Pod<'a> {
        let spec = template_of(find(objects, kind, owner)).unwrap().get("spec").unwrap();
        Pod { name: name.to_owned(), objects, spec }
    }

    /// The container.
    pub(crate) fn container(&self) -> &'a Value {
        &self.spec.items_at(&["containers"])[0]
    }

    fn volume(&self, name: &str) -> Option<&'a Value> {
        self.spec.items_at(&["volumes"]).iter().find(|volume| volume.text_at(&["name"]) == name)
    }

    fn data(&self, config_map: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let data = find(self.objects, "ConfigMap", config_map).get("data").and_then(Value::as_map).unwrap();
        data.iter().map(|(key, text)| (key.as_str(), text.as_str().unwrap()))
    }

    /// Environment variables. The pod has the IP address 127.0.0.1.
    fn variables(&self) -> BTreeMap<String, String> {
        let container = self.container();
        let mut variables = BTreeMap::new();
        for source in container.items_at(&["envFrom"]) {
            for (name, value) in self.data(source.text_at(&["configMapRef", "name"])) {
                variables.insert(name.to_owned(), value.to_owned());
            }
        }

        for variable in container.items_at(&["env"]) {
            let value = match variable.text_at(&["valueFrom", "fieldRef", "fieldPath"]) {
                "metadata.name" => &self.name,
                "status.podIP" => "127.0.0.1",
                "" => variable.text_at(&["value"]),
                other => panic!("{other} is unknown"),
            };
            variables.insert(variable.text_at(&["name"]).to_owned(), value.to_owned());
        }
        variables
    }
}

impl Node {
    pub(crate) fn new() -> Node {
        let addresses = Regex::new(ADDRESSES).unwrap();
        Node { directory: Directory::new(), ports: RefCell::default(), addresses }
    }

    /// Sets a key of a Secret.
    pub(crate) fn secret(&self, name: &str, key: &str, text: &str) {
        write(&self.secret_file(name, key), text);
    }

    /// File with one key of a Secret.
    pub(crate) fn secret_file(&self, name: &str, key: &str) -> PathBuf {
        self.directory.path().join("secrets").join(name).join(key)
    }

    /// Log file of a pod.
    pub(crate) fn log(&self, pod: &Pod<'_>) -> PathBuf {
        self.directory.path().join(format!("{}.log", pod.name))
    }

    /// Local address of a port of a pod.
    pub(crate) fn address(&self, pod: &str, port: u16) -> SocketAddr {
        let mut ports = self.ports.borrow_mut();
        let local = ports.entry((pod.to_owned(), port)).or_insert_with(|| free_ports(1).unwrap()[0]);
        ([127, 0, 0, 1], *local).into()
    }

    /// Makes a port of a pod the local port of the same number, for programs that listen on a port without an
    /// address.
    pub(crate) fn publish(&self, pod: &str, port: u16) {
        self.ports.borrow_mut().insert((pod.to_owned(), port), port);
    }

    /// Command of the container.
    pub(crate) fn command(&self, pod: &Pod<'_>) -> Command {
        let container = pod.container();
        let words: Vec<&str> =
            container.texts_at(&["command"]).chain(container.texts_at(&["args"])).collect();
        self.command_with(pod, &words)
    }

    /// Command with these words in the container, as by `kubectl exec`.
    pub(crate) fn command_with(&self, pod: &Pod<'_>, words: &[&str]) -> Command {
        for mount in pod.container().items_at(&["volumeMounts"]) {
            self.fill(pod, mount);
        }

        let mut command = program(words[0]);
        let variables = pod.variables();
        for word in &words[1..] {
            let mut word = (*word).to_owned();
            for (name, value) in &variables {
                word = word.replace(&format!("$({name})"), value);
            }
            command.arg(self.local(pod, &word));
        }
        command.envs(variables.iter().map(|(name, value)| (name, self.local(pod, value))));
        command
    }

    /// Replaces the paths and addresses of a pod by those of this machine.
    fn local(&self, pod: &Pod<'_>, text: &str) -> String {
        let mut text = text.to_owned();
        for mount in pod.container().items_at(&["volumeMounts"]) {
            text = text.replace(mount.text_at(&["mountPath"]), self.mounted(pod, mount).to_str().unwrap());
        }

        let address = |found: &Captures<'_>| {
            let host = found.name("member").or_else(|| found.name("service"));
            let owner = host.map_or(pod.name.as_str(), |host| host.as_str());
            self.address(owner, found["port"].parse().unwrap()).to_string()
        };
        self.addresses.replace_all(&text, address).into_owned()
    }

    /// Directory with the content of a PersistentVolumeClaim.
    pub(crate) fn claim(&self, name: &str) -> PathBuf {
        self.directory.path().join("claims").join(name)
    }

    /// Directory with the content of a mount.
    fn mounted(&self, pod: &Pod<'_>, mount: &Value) -> PathBuf {
        let name = mount.text_at(&["name"]);
        let Some(volume) = pod.volume(name) else {
            // One of the claims of a StatefulSet.
            return self.claim(&format!("{name}-{}", pod.name));
        };
        match volume.text_at(&["persistentVolumeClaim", "claimName"]) {
            "" => self.directory.path().join("volumes").join(&pod.name).join(name),
            claim => self.claim(claim),
        }
    }

    /// Creates the directory of a mount, with the files of its Secret or ConfigMap. Those of missing Secrets are
    /// missing, too.
    fn fill(&self, pod: &Pod<'_>, mount: &Value) {
        assert_eq!(mount.text_at(&["subPath"]), "", "such a mount is never updated");
        let directory = self.mounted(pod, mount);
        fs::create_dir_all(&directory).unwrap();
        let Some(volume) = pod.volume(mount.text_at(&["name"])) else { return };

        if let Some(config_map) = volume.get("configMap") {
            for (key, text) in pod.data(config_map.text_at(&["name"])) {
                write(&directory.join(key), &self.local(pod, text));
            }
        }
        for item in volume.items_at(&["secret", "items"]) {
            let from = self.secret_file(volume.text_at(&["secret", "secretName"]), item.text_at(&["key"]));
            if from.exists() {
                fs::copy(from, directory.join(item.text_at(&["path"]))).unwrap();
            }
        }
    }

    /// Deletes the data of a storage member.
    pub(crate) fn empty(&self, pod: &Pod<'_>) {
        fs::remove_dir_all(self.claim(&format!("data-{}", pod.name))).unwrap();
    }

    /// Result of a probe: `startupProbe`, `livenessProbe` or `readinessProbe`.
    pub(crate) async fn passes(&self, pod: &Pod<'_>, probe: &str) -> bool {
        let container = pod.container();
        let request = container.at(&[probe, "httpGet"]).unwrap();
        let is_probed = |port: &&Value| port.text_at(&["name"]) == request.text_at(&["port"]);
        let port = container.items_at(&["ports"]).iter().find(is_probed).unwrap().get("containerPort");
        let port = port.and_then(Value::as_int).and_then(|port| u16::try_from(port).ok()).unwrap();

        let address = self.address(&pod.name, port);
        let path = request.text_at(&["path"]);
        let status = match request.text_at(&["scheme"]) {
            "HTTPS" => probe_https(address, &self.secret_file("pintle-ca", "ca.crt"), path).await,
            _ => probe_http(address, path).await,
        };
        // A kubelet accepts these codes.
        matches!(status, Ok(200..400))
    }
}

/// Template of the pods, if the object is a workload.
pub(crate) fn template_of(object: &Value) -> Option<&Value> {
    let workload = object.at(&["spec", "jobTemplate"]).unwrap_or(object);
    workload.at(&["spec", "template"])
}

/// Program of an image, without the environment of the test.
fn program(name: &str) -> Command {
    if name == "pintle" {
        let mut command = Command::new(pintle());
        command.env_clear();
        return command;
    }

    assert!(name.starts_with("kube-"), "no image has the program {name}");
    let configured = std::env::var_os("KUBERNETES_SERVER_BIN").filter(|directory| !directory.is_empty());
    let mut command = Command::new(name);
    command.env_clear().env("PATH", configured.or_else(|| std::env::var_os("PATH")).unwrap());
    command
}

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}
