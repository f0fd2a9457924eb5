//! Static Pods in kubeadm's layout.

use super::machine::Machine;
use super::read;
use crate::support::{deploy, run};
use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use pintle_schema::yaml;
use pintle_tests::{Directory, Kubectl};

/// Address of the node, in place of that in the manifests. All of 127.0.0.0/8 is on this machine.
const NODE: &str = "127.0.0.2";
/// Address of another node.
const OTHER_NODE: &str = "127.0.0.3";

fn manifest(name: &str) -> Value {
    yaml::parse(read(&format!("kubeadm/manifests/{name}.yaml")).as_bytes()).unwrap().value
}

fn container(pod: &mut Value) -> &mut Value {
    &mut pod.entry_at(&["spec", "containers"]).unwrap().as_list_mut().unwrap().make_mut()[0]
}

/// Starts the command of a manifest like the kubelet of `node`, only with other paths and ports. The flags in
/// `overrides` replace those in the manifest.
fn start(machine: &mut Machine, name: &str, node: &str, overrides: &[String]) {
    let mut pod = manifest(name);
    let command = container(&mut pod).get("command").unwrap().as_list().unwrap();

    let data = machine.text(&format!("data-{node}"));
    let words = command.iter().map(|word| {
        let word = machine.with_ports(word.as_str().unwrap()).replace("10.0.0.1", node);
        word.replace("/etc/kubernetes", &machine.text("")).replace("/var/lib/etcd", &data)
    });
    let flag = |word: &str| word.split('=').next().unwrap().to_owned();
    let words: Vec<String> =
        words.filter(|word| overrides.iter().all(|other| flag(other) != flag(word))).collect();

    let mut command = machine.program(&words[0]);
    command.args(&words[1..]).args(overrides);
    machine.start(&format!("{name}-{node}"), command);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn static_pods_form_a_control_plane() {
    let mut machine = Machine::new(&[NODE]).await;
    for name in ["etcd", "kube-apiserver"] {
        start(&mut machine, name, NODE, &[]);
    }

    for name in ["etcd", "kube-apiserver"] {
        let mut pod = manifest(name);
        for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
            let get = container(&mut pod).at(&[probe, "httpGet"]).unwrap();
            let host = get.text_at(&["host"]).replace("10.0.0.1", NODE);
            machine.succeeds(get.text_at(&["scheme"]), &host, get.text_at(&["path"])).await;
        }
    }
}

/// `kubeadm join` adds the storage member of the new node as a learner, writes its manifest, and promotes it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn storage_member_of_another_node_joins_as_learner() {
    let mut machine = Machine::new(&[NODE, OTHER_NODE]).await;
    start(&mut machine, "etcd", NODE, &[]);

    let first = format!("https://{NODE}:{}", machine.ports().client);
    let peer = |node: &str| format!("https://{node}:{}", machine.ports().peer);
    let peers = [peer(NODE), peer(OTHER_NODE)];
    let joining = format!("--peer-urls={}", peer(OTHER_NODE));
    machine.etcdctl(&first, &format!("member add control-plane-2 --learner {joining}")).await;

    let overrides = [
        "--name=control-plane-2".to_owned(),
        "--initial-cluster-state=existing".to_owned(),
        format!("--initial-cluster=control-plane-1={},control-plane-2={}", peers[0], peers[1]),
        // The manifest listens on 127.0.0.1 too, where the first node does already.
        format!("--listen-client-urls=https://{OTHER_NODE}:{}", machine.ports().client),
        format!("--listen-metrics-urls=http://{OTHER_NODE}:{}", machine.ports().metrics),
    ];
    start(&mut machine, "etcd", OTHER_NODE, &overrides);

    let members = machine.etcdctl(&first, "member list").await;
    let learner = members.lines().find(|line| line.contains(&peers[1])).unwrap();
    machine.etcdctl(&first, &format!("member promote {}", learner.split(',').next().unwrap())).await;
    machine.etcdctl(&first, "endpoint health --cluster").await;
}

/// kubeadm applies the patches to its own manifests. The result must be the manifests in this repository,
/// except for flags.
#[tokio::test]
async fn patches_turn_the_manifests_of_kubeadm_into_ours() {
    if !Kubectl::is_installed().await {
        return;
    }

    let directory = Directory::new();
    let kubectl = Kubectl::with_config(&directory.path().join("none"));
    for (name, image) in [
        ("etcd", "registry.k8s.io/etcd:3.6.5-0"),
        ("kube-apiserver", "registry.k8s.io/kube-apiserver:v1.36.2"),
    ] {
        let expected = manifest(name);
        let mut original = expected.clone();
        original.take_at(&["spec", "terminationGracePeriodSeconds"]).unwrap();
        let changed = container(&mut original);
        changed.take_at(&["securityContext"]).unwrap();
        *changed.entry_at(&["image"]).unwrap() = image.into();
        *changed.entry_at(&["livenessProbe", "httpGet", "path"]).unwrap() = "/livez".into();
        let startup_path = if name == "etcd" { "/readyz" } else { "/livez" };
        *changed.entry_at(&["startupProbe", "httpGet", "path"]).unwrap() = startup_path.into();

        let file = directory.path().join(format!("{name}.json"));
        std::fs::write(&file, to_json(&original)).unwrap();
        let patch = deploy(&format!("kubeadm/patches/{name}0+strategic.yaml"));
        let filename = format!("--filename={}", file.display());
        let patch_file = format!("--patch-file={}", patch.display());
        let words = ["patch", "--local", "--type=strategic", "--output=json", &filename, &patch_file];
        let patched = parse(kubectl.words(&words, "").await.assert_success().as_bytes()).unwrap();
        assert_eq!(sorted(&patched), sorted(&expected), "{name}");
    }
}

/// JSON with sorted keys, since kubectl writes them in another order.
fn sorted(value: &Value) -> Value {
    match value {
        Value::Map(map) => {
            let mut entries: Vec<_> = map.iter().map(|(key, value)| (key.clone(), sorted(value))).collect();
            entries.sort_by(|left, right| left.0.cmp(&right.0));
            Value::Map(entries.into_iter().collect())
        }
        Value::List(list) => list.iter().map(sorted).collect(),
        other => other.clone(),
    }
}

/// An upgrade of a cluster with etcd must not start with an empty store.
#[tokio::test]
async fn data_of_etcd_is_rejected() {
    let directory = Directory::new();
    std::fs::create_dir_all(directory.path().join("member/wal")).unwrap();
    std::os::unix::fs::symlink(pintle_tests::pintle(), directory.path().join("etcd")).unwrap();
    let data = format!("--data-dir={}", directory.path().display());

    let ended = run(directory.path().join("etcd"), &[&data]).await;

    assert_eq!(ended.code, Some(1));
    assert!(ended.stderr.contains("is the data directory of an etcd"), "{ended:#?}");
    assert!(ended.stderr.contains("pintle ctl snapshot restore"), "{ended:#?}");
}
