//! Runs containers of rendered pods as processes, as a kubelet would: with their volumes, variables, ports
//! and probes.

use super::cli::find;
use super::probe;
use pintle_meta::Value;
use pintle_storage::suite::free_ports;
use pintle_tests::{Directory, pintle};
use regex::{Captures, Regex};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Addresses in command lines: of the container itself, and of storage members by their host names.
const ADDRESSES: &str =
    r"(?:0\.0\.0\.0|127\.0\.0\.1|([-a-z0-9]+)\.pintle-storage\.default\.svc\.[.a-z]+):(\d+)";

/// A node with the Secrets and volumes of all pods. Each port of a pod is a free local port.
pub(crate) struct Node {
    directory: Directory,
    ports: RefCell<BTreeMap<(String, u16), u16>>,
    addresses: Regex,
}

/// Pod of a workload. All pods of the chart have one container.
pub(crate) struct Pod<'a> {
    pub(crate) name: String,
    /// Rendered objects, for ConfigMaps.
    objects: &'a [Value],
    spec: &'a Value,
}

impl<'a> Pod<'a> {
    /// Pod `name` of the workload `owner`.
    pub(crate) fn of(objects: &'a [Value], (kind, owner): (&str, &str), name: &str) -> Pod<'a> {
        let spec = find(objects, kind, owner).at(&["spec", "template", "spec"]).unwrap();
        Pod { name: name.to_owned(), objects, spec }
    }

    fn container(&self) -> &'a Value {
        &list(self.spec, "containers")[0]
    }

    fn data(&self, config_map: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let data = find(self.objects, "ConfigMap", config_map).get("data").and_then(Value::as_map).unwrap();
        data.iter().map(|(key, text)| (key.as_str(), text.as_str().unwrap()))
    }

    /// Environment variables. The pod has the IP address 127.0.0.1.
    fn variables(&self) -> BTreeMap<String, String> {
        let container = self.container();
        let maps = list(container, "envFrom")
            .iter()
            .flat_map(|from| self.data(from.text_at(&["configMapRef", "name"])));
        let mut variables: BTreeMap<String, String> =
            maps.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        for variable in list(container, "env") {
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
        let words = ["command", "args"].into_iter().flat_map(|field| list(container, field));
        let words: Vec<&str> = words.map(|word| word.as_str().unwrap()).collect();
        self.command_with(pod, &words)
    }

    /// Command with these words in the container, as by `kubectl exec`.
    pub(crate) fn command_with(&self, pod: &Pod<'_>, words: &[&str]) -> Command {
        assert_eq!(words[0], "pintle", "the image has no other program");
        let (variables, mounts) = (pod.variables(), self.mounts(pod));
        let local = |text: &str| {
            let text =
                mounts.iter().fold(text.to_owned(), |text, (path, directory)| text.replace(path, directory));
            let address = |found: &Captures<'_>| {
                let owner = found.get(1).map_or(pod.name.as_str(), |name| name.as_str());
                self.address(owner, found[2].parse().unwrap()).to_string()
            };
            self.addresses.replace_all(&text, address).into_owned()
        };
        let mut command = Command::new(pintle());
        for word in &words[1..] {
            let expand =
                |word: String, (name, value): (&String, &String)| word.replace(&format!("$({name})"), value);
            command.arg(local(&variables.iter().fold((*word).to_owned(), expand)));
        }
        command.env_clear().envs(variables.iter().map(|(name, value)| (name, local(value))));
        command
    }

    /// Mounted paths, and the directories with their contents.
    fn mounts(&self, pod: &Pod<'_>) -> Vec<(String, String)> {
        let mounts = list(pod.container(), "volumeMounts").iter().map(|mount| {
            assert_eq!(mount.text_at(&["subPath"]), "", "such a mount is never updated");
            let name = mount.text_at(&["name"]);
            let directory = self.directory.path().join("volumes").join(&pod.name).join(name);
            fs::create_dir_all(&directory).unwrap();
            let volume = list(pod.spec, "volumes").iter().find(|volume| volume.text_at(&["name"]) == name);
            // Without a volume in the pod, it is one of the claims of a StatefulSet.
            if let Some(volume) = volume {
                self.fill(pod, volume, &directory);
            }
            (mount.text_at(&["mountPath"]).to_owned(), directory.to_str().unwrap().to_owned())
        });
        mounts.collect()
    }

    /// Writes the files of a Secret or ConfigMap. Those of missing Secrets are missing, too.
    fn fill(&self, pod: &Pod<'_>, volume: &Value, directory: &Path) {
        let config_map = volume.text_at(&["configMap", "name"]);
        if !config_map.is_empty() {
            return pod.data(config_map).for_each(|(key, text)| write(&directory.join(key), text));
        }
        let secret = volume.get("secret").unwrap();
        for item in list(secret, "items") {
            let from = self.secret_file(secret.text_at(&["secretName"]), item.text_at(&["key"]));
            if from.exists() {
                fs::copy(from, directory.join(item.text_at(&["path"]))).unwrap();
            }
        }
    }

    /// Deletes the data of a pod.
    pub(crate) fn empty(&self, pod: &Pod<'_>) {
        fs::remove_dir_all(self.directory.path().join("volumes").join(&pod.name)).unwrap();
    }

    /// Result of a probe: `startupProbe`, `livenessProbe` or `readinessProbe`.
    pub(crate) async fn passes(&self, pod: &Pod<'_>, probe: &str) -> bool {
        let container = pod.container();
        let request = container.at(&[probe, "httpGet"]).unwrap();
        let named = |port: &&Value| port.text_at(&["name"]) == request.text_at(&["port"]);
        let port = list(container, "ports").iter().find(named).unwrap().get("containerPort");
        let port = port.and_then(Value::as_int).and_then(|port| u16::try_from(port).ok()).unwrap();
        let (address, path) = (self.address(&pod.name, port), request.text_at(&["path"]));
        match request.text_at(&["scheme"]) {
            "HTTPS" => probe::https(address, &self.secret_file("pintle-ca", "ca.crt"), path).await,
            _ => probe::http(address, path).await,
        }
    }
}

/// Items of a field; none if it is missing.
fn list<'a>(object: &'a Value, field: &str) -> &'a [Value] {
    object.get(field).and_then(Value::as_list).map_or(&[], |items| &items[..])
}

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}
