//! Manifests in JSON, with random names, IDs, addresses and times. Reordering two random draws changes all later
//! objects, and with them the published figures.

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};
use std::ops::Range;

/// Number of words that names and texts consist of.
const WORDS: usize = 2000;
const LETTERS: &[u8] = b"aaabcddeeeefghiiiklmnnooopprrssstttuuvw";
const HEX: &[u8] = b"0123456789abcdef";
const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const POD_CONDITIONS: [&str; 5] =
    ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"];
const NODE_CONDITIONS: [&str; 4] = ["MemoryPressure", "DiskPressure", "PIDPressure", "Ready"];

/// What the objects of one application have in common.
pub(super) struct Application {
    pub(super) name: String,
    pub(super) namespace: String,
    /// Name and UID of its ReplicaSet.
    replica_set: String,
    replica_set_uid: String,
    labels: Value,
    containers: Vec<Container>,
}

struct Container {
    name: String,
    image: String,
    digest: String,
    spec: Value,
}

/// Source of manifests.
pub(super) struct Generator {
    pub(super) random: StdRng,
    words: Vec<String>,
}

impl Generator {
    pub(super) fn new() -> Generator {
        let mut generator = Generator { random: StdRng::seed_from_u64(1), words: Vec::new() };
        for _ in 0..WORDS {
            let length = generator.number(3..11);
            let word = generator.text(LETTERS, length);
            generator.words.push(word);
        }
        generator
    }

    pub(super) fn application(&mut self) -> Application {
        let name = self.name();
        let hash = self.text(HEX, 10);

        let mut labels = json!({"app.kubernetes.io/name": name, "pod-template-hash": hash});
        for _ in 0..self.number(1..5) {
            let key = format!("example.com/{}", self.name());
            labels[key] = json!(self.word());
        }
        let count = self.number(1..4);

        Application {
            namespace: self.word(),
            replica_set: format!("{name}-{hash}"),
            replica_set_uid: self.uid(),
            labels,
            containers: (0..count).map(|_| self.container()).collect(),
            name,
        }
    }

    fn container(&mut self) -> Container {
        let name = self.name();
        let image = self.image();
        let args = self.list(1..6, |generator| format!("--{}={}", generator.name(), generator.word()));
        let env = self.list(1..10, |generator| {
            let name = generator.name().replace('-', "_").to_uppercase();
            json!({"name": name, "value": format!("{}:{}", generator.name(), generator.number(1..10_000))})
        });
        let port = self.number(1024..10_000);
        let cpu = format!("{}m", self.number(10..2000));
        let memory = format!("{}Mi", self.number(32..4096));

        let spec = json!({
            "name": name, "image": image, "args": args, "env": env,
            "ports": [{"name": "http", "containerPort": port, "protocol": "TCP"}],
            "resources": {"requests": {"cpu": cpu, "memory": memory}, "limits": {"memory": memory}},
            "readinessProbe": {"httpGet": {"path": format!("/{}", self.word()), "port": port}},
            "volumeMounts": [{"name": "config", "mountPath": format!("/etc/{name}")}],
        });
        Container { name, image, digest: self.text(HEX, 64), spec }
    }

    pub(super) fn deployment(&mut self, application: &Application) -> Value {
        let Application { name, namespace, labels, .. } = application;
        let template = json!({"metadata": {"labels": labels}, "spec": pod_spec(application)});

        json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": name, "namespace": namespace, "labels": labels},
            "spec": {"replicas": self.number(1..17), "selector": {"matchLabels": labels}, "template": template},
        })
    }

    pub(super) fn pod(&mut self, application: &Application) -> Value {
        let Application { namespace, labels, replica_set, replica_set_uid: uid, containers, .. } =
            application;
        let name = format!("{replica_set}-{}", self.text(LETTERS, 5));
        let owner = json!({
            "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": replica_set, "uid": uid, "controller": true,
        });
        let metadata =
            json!({"name": name, "namespace": namespace, "labels": labels, "ownerReferences": [owner]});

        let mut spec = pod_spec(application);
        spec["nodeName"] = json!(self.node_name());

        let host_ip = self.address();
        let pod_ip = self.address();
        let mut status = json!({
            "phase": "Running", "hostIP": host_ip, "podIP": pod_ip, "podIPs": [{"ip": pod_ip}],
            "startTime": self.time(), "conditions": self.conditions(&POD_CONDITIONS),
        });
        status["containerStatuses"] =
            containers.iter().map(|container| self.container_status(container)).collect();

        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status})
    }

    fn container_status(&mut self, container: &Container) -> Value {
        let Container { name, image, digest, .. } = container;

        json!({
            "name": name, "ready": true, "restartCount": 0,
            "image": image, "imageID": format!("{image}@sha256:{digest}"),
            "containerID": format!("containerd://{}", self.text(HEX, 64)),
            "state": {"running": {"startedAt": self.time()}},
        })
    }

    pub(super) fn event(&mut self, application: &Application) -> Value {
        let Application { namespace, replica_set, containers, .. } = application;
        let pod = format!("{replica_set}-{}", self.text(LETTERS, 5));
        let name = format!("{pod}.{}", self.text(HEX, 16));
        let uid = self.uid();
        let millis = self.number(100..90_000);
        let node = self.node_name();
        let time = self.time();

        json!({
            "apiVersion": "v1", "kind": "Event", "metadata": {"name": name, "namespace": namespace},
            "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": namespace, "name": pod, "uid": uid},
            "type": "Normal", "reason": "Pulled", "count": 1,
            "message": format!("Successfully pulled image {} in {millis}ms", containers[0].image),
            "source": {"component": "kubelet", "host": node}, "firstTimestamp": time, "lastTimestamp": time,
        })
    }

    pub(super) fn config_map(&mut self, application: &Application) -> Value {
        let settings = self.list(5..200, |generator| format!("{}: {}\n", generator.name(), generator.word()));
        with_data("ConfigMap", application, json!({"config.yaml": settings.join(",")}))
    }

    /// Its data is random.
    pub(super) fn secret(&mut self, application: &Application) -> Value {
        let length = 4 * self.number(10..1200);
        with_data("Secret", application, json!({"key": self.text(BASE64, length)}))
    }

    /// A custom object.
    pub(super) fn route(&mut self, application: &Application) -> Value {
        let Application { name, namespace, labels, .. } = application;
        let metadata = json!({
            "name": name, "namespace": namespace, "uid": self.uid(), "creationTimestamp": self.time(), "labels": labels,
        });
        let rules = self.list(1..20, |generator| {
            let path = format!("/{}", generator.name());
            json!({"path": path, "backend": generator.name(), "port": generator.number(80..10_000)})
        });

        json!({
            "apiVersion": "example.com/v1", "kind": "Route", "metadata": metadata, "spec": {"rules": rules},
            "status": {"conditions": self.conditions(&["Accepted", "ResolvedRefs"])},
        })
    }

    pub(super) fn node(&mut self) -> Value {
        let name = self.node_name();
        let addresses = json!([{"type": "InternalIP", "address": self.address()}]);
        let conditions = self.conditions(&NODE_CONDITIONS);
        let images = self.list(10..50, |generator| {
            let image = generator.image();
            let by_digest = format!("{image}@sha256:{}", generator.text(HEX, 64));
            json!({"names": [by_digest, image], "sizeBytes": generator.number(1_000_000..900_000_000)})
        });
        let capacity = json!({"cpu": "16", "memory": "64Gi", "pods": "110"});

        json!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}},
            "status": {"addresses": addresses, "conditions": conditions, "capacity": capacity, "images": images},
        })
    }

    pub(super) fn lease(&mut self) -> Value {
        let name = self.node_name();
        let owner = json!({"apiVersion": "v1", "kind": "Node", "name": name, "uid": self.uid()});
        let renew_time = self.time().replace('Z', ".000000Z");

        json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"name": name, "namespace": "kube-node-lease", "ownerReferences": [owner]},
            "spec": {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": renew_time},
        })
    }

    fn conditions(&mut self, types: &[&str]) -> Value {
        types
            .iter()
            .map(|name| json!({"type": name, "status": "True", "lastTransitionTime": self.time()}))
            .collect()
    }

    pub(super) fn uid(&mut self) -> String {
        [8, 4, 4, 4, 12].map(|length| self.text(HEX, length)).join("-")
    }

    pub(super) fn time(&mut self) -> String {
        let [day, hour, minute, second] = [1..29, 0..24, 0..60, 0..60].map(|range| self.number(range));
        format!("2026-01-{day:02}T{hour:02}:{minute:02}:{second:02}Z")
    }

    fn image(&mut self) -> String {
        let repository = format!("registry.example.com/{}/{}", self.word(), self.name());
        format!("{repository}:{}.{}.{}", self.number(0..9), self.number(0..40), self.number(0..20))
    }

    fn node_name(&mut self) -> String {
        format!("ip-{}.internal", self.address().replace('.', "-"))
    }

    fn address(&mut self) -> String {
        format!("10.{}.{}.{}", self.number(0..256), self.number(0..256), self.number(1..255))
    }

    fn name(&mut self) -> String {
        format!("{}-{}", self.word(), self.word())
    }

    fn word(&mut self) -> String {
        let index = self.number(0..WORDS);
        self.words[index].clone()
    }

    /// A random number of items.
    fn list<T>(&mut self, count: Range<usize>, item: impl Fn(&mut Generator) -> T) -> Vec<T> {
        let count = self.number(count);
        (0..count).map(|_| item(self)).collect()
    }

    fn text(&mut self, alphabet: &[u8], length: usize) -> String {
        let mut bytes = vec![0u8; length];
        self.random.fill(bytes.as_mut_slice());
        bytes.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
    }

    fn number(&mut self, range: Range<usize>) -> usize {
        self.random.random_range(range)
    }
}

fn with_data(kind: &str, application: &Application, data: Value) -> Value {
    let Application { name, namespace, .. } = application;
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, "data": data})
}

fn pod_spec(application: &Application) -> Value {
    let name = &application.name;
    let containers: Vec<&Value> = application.containers.iter().map(|container| &container.spec).collect();
    let volume = json!({"name": "config", "configMap": {"name": name}});

    json!({"serviceAccountName": name, "containers": containers, "volumes": [volume]})
}
