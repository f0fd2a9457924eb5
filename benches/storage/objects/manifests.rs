//! Manifests in JSON, with random names, IDs, addresses and times.

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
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
    labels: String,
    containers: Vec<Container>,
}

struct Container {
    name: String,
    image: String,
    digest: String,
    spec: String,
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
        let more_labels = self
            .list(1..5, |generator| format!(r#""example.com/{}":"{}""#, generator.name(), generator.word()));
        let count = self.number(1..4);

        Application {
            namespace: self.word(),
            replica_set: format!("{name}-{hash}"),
            replica_set_uid: self.uid(),
            labels: format!(
                r#"{{"app.kubernetes.io/name":"{name}","pod-template-hash":"{hash}",{more_labels}}}"#
            ),
            containers: (0..count).map(|_| self.container()).collect(),
            name,
        }
    }

    fn container(&mut self) -> Container {
        let name = self.name();
        let image = self.image();
        let args = self.list(1..6, |generator| format!(r#""--{}={}""#, generator.name(), generator.word()));
        let env = self.list(1..10, |generator| {
            let name = generator.name().replace('-', "_").to_uppercase();
            format!(r#"{{"name":"{name}","value":"{}:{}"}}"#, generator.name(), generator.number(1..10_000))
        });
        let port = self.number(1024..10_000);
        let cpu = self.number(10..2000);
        let memory = self.number(32..4096);
        let path = self.word();

        let spec = format!(
            r#"{{"name":"{name}","image":"{image}","args":[{args}],"env":[{env}],
            "ports":[{{"name":"http","containerPort":{port},"protocol":"TCP"}}],
            "resources":{{"requests":{{"cpu":"{cpu}m","memory":"{memory}Mi"}},"limits":{{"memory":"{memory}Mi"}}}},
            "readinessProbe":{{"httpGet":{{"path":"/{path}","port":{port}}}}},
            "volumeMounts":[{{"name":"config","mountPath":"/etc/{name}"}}]}}"#
        );
        Container { name, image, digest: self.text(HEX, 64), spec }
    }

    pub(super) fn deployment(&mut self, application: &Application) -> String {
        let Application { name, namespace, labels, .. } = application;
        let spec = pod_spec(application);
        let replicas = self.number(1..17);

        format!(
            r#"{{"apiVersion":"apps/v1","kind":"Deployment",
            "metadata":{{"name":"{name}","namespace":"{namespace}","labels":{labels}}},
            "spec":{{"replicas":{replicas},"selector":{{"matchLabels":{labels}}},
            "template":{{"metadata":{{"labels":{labels}}},"spec":{{{spec}}}}}}}}}"#
        )
    }

    pub(super) fn pod(&mut self, application: &Application) -> String {
        let Application { namespace, labels, replica_set, replica_set_uid, .. } = application;
        let suffix = self.text(LETTERS, 5);
        let spec = pod_spec(application);
        let node = self.node_name();
        let host_ip = self.address();
        let pod_ip = self.address();
        let started = self.time();
        let conditions = self.conditions(&POD_CONDITIONS);
        let statuses: Vec<String> =
            application.containers.iter().map(|container| self.container_status(container)).collect();
        let statuses = statuses.join(",");

        format!(
            r#"{{"apiVersion":"v1","kind":"Pod",
            "metadata":{{"name":"{replica_set}-{suffix}","namespace":"{namespace}","labels":{labels},
            "ownerReferences":[{{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"{replica_set}",
            "uid":"{replica_set_uid}","controller":true}}]}},
            "spec":{{"nodeName":"{node}",{spec}}},
            "status":{{"phase":"Running","hostIP":"{host_ip}","podIP":"{pod_ip}","podIPs":[{{"ip":"{pod_ip}"}}],
            "startTime":"{started}","conditions":[{conditions}],"containerStatuses":[{statuses}]}}}}"#
        )
    }

    fn container_status(&mut self, container: &Container) -> String {
        let Container { name, image, digest, .. } = container;
        let id = self.text(HEX, 64);
        let started = self.time();

        format!(
            r#"{{"name":"{name}","ready":true,"restartCount":0,"image":"{image}","imageID":"{image}@sha256:{digest}",
            "containerID":"containerd://{id}","state":{{"running":{{"startedAt":"{started}"}}}}}}"#
        )
    }

    pub(super) fn event(&mut self, application: &Application) -> String {
        let Application { namespace, replica_set, .. } = application;
        let pod = format!("{replica_set}-{}", self.text(LETTERS, 5));
        let suffix = self.text(HEX, 16);
        let uid = self.uid();
        let image = &application.containers[0].image;
        let millis = self.number(100..90_000);
        let node = self.node_name();
        let time = self.time();

        format!(
            r#"{{"apiVersion":"v1","kind":"Event","metadata":{{"name":"{pod}.{suffix}","namespace":"{namespace}"}},
            "involvedObject":{{"apiVersion":"v1","kind":"Pod","namespace":"{namespace}","name":"{pod}","uid":"{uid}"}},
            "reason":"Pulled","message":"Successfully pulled image {image} in {millis}ms","type":"Normal","count":1,
            "source":{{"component":"kubelet","host":"{node}"}},"firstTimestamp":"{time}","lastTimestamp":"{time}"}}"#
        )
    }

    pub(super) fn config_map(&mut self, application: &Application) -> String {
        let Application { name, namespace, .. } = application;
        let settings =
            self.list(5..200, |generator| format!("{}: {}\\n", generator.name(), generator.word()));

        format!(
            r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"{name}","namespace":"{namespace}"}},
            "data":{{"config.yaml":"{settings}"}}}}"#
        )
    }

    /// Its data is random.
    pub(super) fn secret(&mut self, application: &Application) -> String {
        let Application { name, namespace, .. } = application;
        let length = 4 * self.number(10..1200);
        let data = self.text(BASE64, length);

        format!(
            r#"{{"apiVersion":"v1","kind":"Secret","metadata":{{"name":"{name}","namespace":"{namespace}"}},
            "data":{{"key":"{data}"}}}}"#
        )
    }

    /// A custom object.
    pub(super) fn route(&mut self, application: &Application) -> String {
        let Application { name, namespace, labels, .. } = application;
        let uid = self.uid();
        let time = self.time();
        let rules = self.list(1..20, |generator| {
            let path = generator.name();
            format!(
                r#"{{"path":"/{path}","backend":"{}","port":{}}}"#,
                generator.name(),
                generator.number(80..10_000)
            )
        });
        let conditions = self.conditions(&["Accepted", "ResolvedRefs"]);

        let metadata = format!(
            r#"{{"name":"{name}","namespace":"{namespace}","uid":"{uid}","creationTimestamp":"{time}","labels":{labels}}}"#
        );
        let content = format!(r#""spec":{{"rules":[{rules}]}},"status":{{"conditions":[{conditions}]}}"#);
        format!(r#"{{"apiVersion":"example.com/v1","kind":"Route","metadata":{metadata},{content}}}"#)
    }

    pub(super) fn node(&mut self) -> String {
        let name = self.node_name();
        let address = self.address();
        let conditions = self.conditions(&NODE_CONDITIONS);
        let images = self.list(10..50, |generator| {
            let image = generator.image();
            let digest = generator.text(HEX, 64);
            let size = generator.number(1_000_000..900_000_000);
            format!(r#"{{"names":["{image}@sha256:{digest}","{image}"],"sizeBytes":{size}}}"#)
        });

        format!(
            r#"{{"apiVersion":"v1","kind":"Node",
            "metadata":{{"name":"{name}","labels":{{"kubernetes.io/hostname":"{name}","kubernetes.io/os":"linux"}}}},
            "status":{{"addresses":[{{"type":"InternalIP","address":"{address}"}}],"conditions":[{conditions}],
            "capacity":{{"cpu":"16","memory":"64Gi","pods":"110"}},"images":[{images}]}}}}"#
        )
    }

    pub(super) fn lease(&mut self) -> String {
        let name = self.node_name();
        let uid = self.uid();
        let renewed = self.time().replace('Z', ".000000Z");

        format!(
            r#"{{"apiVersion":"coordination.k8s.io/v1","kind":"Lease",
            "metadata":{{"name":"{name}","namespace":"kube-node-lease",
            "ownerReferences":[{{"apiVersion":"v1","kind":"Node","name":"{name}","uid":"{uid}"}}]}},
            "spec":{{"holderIdentity":"{name}","leaseDurationSeconds":40,"renewTime":"{renewed}"}}}}"#
        )
    }

    fn conditions(&mut self, types: &[&str]) -> String {
        let condition = |name: &&str| {
            format!(r#"{{"type":"{name}","status":"True","lastTransitionTime":"{}"}}"#, self.time())
        };
        types.iter().map(condition).collect::<Vec<_>>().join(",")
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

    /// A random number of items, separated by commas.
    fn list(&mut self, count: Range<usize>, item: impl Fn(&mut Generator) -> String) -> String {
        let count = self.number(count);
        (0..count).map(|_| item(self)).collect::<Vec<_>>().join(",")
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

/// The fields of a Pod's spec, without braces.
fn pod_spec(application: &Application) -> String {
    let name = &application.name;
    let containers: Vec<&str> =
        application.containers.iter().map(|container| container.spec.as_str()).collect();

    format!(
        r#""serviceAccountName":"{name}","containers":[{}],"volumes":[{{"name":"config","configMap":{{"name":"{name}"}}}}]"#,
        containers.join(",")
    )
}
