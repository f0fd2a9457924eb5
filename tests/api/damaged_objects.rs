//! A list with a selector fails if the stored bytes of an object are too damaged to tell whether it is selected.

use crate::fixtures::PODS;
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::member::{self, Plan};
use pintle_tests::{Apiserver, Directory};

const BY_LABEL: &str = "labelSelector=app=damaged";
const BY_NODE: &str = "fieldSelector=spec.nodeName=damaged";
const BY_OTHER_NODE: &str = "fieldSelector=spec.nodeName=a";
const BY_PHASE: &str = "fieldSelector=status.phase=Failed";

const JSON: &str = r#"{"kind":"Pod","apiVersion":"v1","metadata":{"labels":{"app":"damaged"}},"spec":{"nodeName":"damaged"},"status":{"phase":"Failed"}}"#;

#[tokio::test]
async fn truncated_pod_is_never_left_out() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let server = start_with_running_pods(&storage).await;

    let parts = parts_of_pod("damaged", "Failed");
    let whole = stored(&parts);
    let mut values = Vec::new();
    for bytes in [&whole[..], JSON.as_bytes()] {
        values.extend((1..bytes.len()).step_by(3).map(|end| bytes[..end].to_vec()));
    }
    for damaged in 0..parts.len() {
        let mut parts = parts.clone();
        parts[damaged].pop();
        values.push(stored(&parts));
    }

    for value in values {
        put(&storage, "damaged", value.clone()).await;
        for selector in [BY_LABEL, BY_NODE, BY_PHASE] {
            let reply = server.get(&format!("{PODS}?{selector}")).await;
            assert_eq!(reply.status, 500, "{selector} with {}: {}", value.escape_ascii(), reply.text());
        }
    }
}

/// The response to a get is the right answer: each list fails like it, or selects by the object that it returns.
#[tokio::test]
async fn selectors_agree_with_a_get() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let server = start_with_running_pods(&storage).await;

    for value in altered_values() {
        put(&storage, "damaged", value.clone()).await;
        let got = server.get(&format!("{PODS}/damaged")).await;
        let pod = got.json();

        for (selector, is_selected) in [
            (BY_LABEL, pod.text_at(&["metadata", "labels", "app"]) == "damaged"),
            (BY_NODE, pod.text_at(&["spec", "nodeName"]) == "damaged"),
            (BY_PHASE, pod.text_at(&["status", "phase"]) == "Failed"),
        ] {
            let list = server.get(&format!("{PODS}?{selector}")).await;
            let context = format!("{selector} with {}: {}", value.escape_ascii(), list.text());
            assert_eq!(list.status, got.status, "{context}");
            if got.status == 200 {
                assert_eq!(list.json().items_at(&["items"]).len(), usize::from(is_selected), "{context}");
            }
        }
    }
}

/// Every truncation of a Pod in both formats, a wrong byte in every place, and JSON that no API server writes.
fn altered_values() -> Vec<Vec<u8>> {
    let parts = parts_of_pod("damaged", "Failed");
    let mut values = Vec::new();
    for (whole, wrong_byte) in [(stored(&parts), 0x7f), (format!("{JSON}\n").into_bytes(), b'?')] {
        for place in 1..whole.len() {
            values.push(whole[..place].to_vec());
            let mut changed = whole.clone();
            changed[place] = wrong_byte;
            values.push(changed);
        }
    }
    for damaged in 0..parts.len() {
        let mut parts = parts.clone();
        parts[damaged].pop();
        values.push(stored(&parts));
    }
    values.push(JSON.replace('e', r"\u0065").into_bytes());
    values.push(JSON.replace(r#""app""#, r#""a":null,"app""#).into_bytes());
    values
}

#[tokio::test]
async fn damaged_status_does_not_fail_the_lists_of_other_nodes() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let [metadata, spec, mut status] = parts_of_pod("damaged", "Failed");
    status.pop();
    put(&storage, "damaged", stored(&[metadata, spec, status])).await;
    let server = start_with_running_pods(&storage).await;

    for (selector, status) in [(BY_PHASE, 500), (BY_NODE, 500), (BY_OTHER_NODE, 200)] {
        let reply = server.get(&format!("{PODS}?{selector}")).await;
        assert_eq!(reply.status, status, "{selector}: {}", reply.text());
    }
}

/// Most Pods are running, so that a list of failed ones uses the index.
async fn start_with_running_pods(storage: &Plan) -> Apiserver {
    for name in ["a", "b", "c", "d"] {
        put(storage, name, stored(&parts_of_pod(name, "Running"))).await;
    }
    let server = Apiserver::start(&[&storage.etcd_servers()]);
    server.until("/readyz", 200).await;
    server
}

async fn put(storage: &Plan, name: &str, value: Vec<u8>) {
    let put = Op::put(format!("/registry/pods/default/{name}"), value);
    storage.storage().txn(Txn::new().then(put)).await.unwrap();
}

/// The metadata, the spec and the status in protobuf. The name of the Pod is also its app and its node.
fn parts_of_pod(name: &str, phase: &str) -> [Vec<u8>; 3] {
    let name = name.as_bytes();
    let label = field(11, &[field(1, b"app"), field(2, name)].concat());
    [[field(1, name), field(3, b"default"), label].concat(), field(10, name), field(1, phase.as_bytes())]
}

fn stored([metadata, spec, status]: &[Vec<u8>; 3]) -> Vec<u8> {
    let type_meta = [field(1, b"v1"), field(2, b"Pod")].concat();
    let message = [field(1, metadata), field(2, spec), field(3, status)].concat();
    [b"k8s\0".to_vec(), field(1, &type_meta), field(2, &message)].concat()
}

/// A length-delimited field with fewer than 128 bytes.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, u8::try_from(content.len()).unwrap()], content].concat()
}
