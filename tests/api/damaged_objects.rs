//! A request with a selector fails if the stored bytes of an object are too damaged to tell whether it is selected.

use crate::fixtures::{
    CRDS, PODS, PROTOBUF, SECRETS, crd_version, crd_with_versions, named, open_schema, with,
};
use pintle_schema::protobuf::END;
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::member::{self, Plan};
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN};
use serde_json::json;

const BY_LABEL: &str = "labelSelector=app=damaged";
const BY_NODE: &str = "fieldSelector=spec.nodeName=damaged";
const BY_OTHER_NODE: &str = "fieldSelector=spec.nodeName=a";
const BY_PHASE: &str = "fieldSelector=status.phase=Failed";

const JSON: &str = r#"{"kind":"Pod","apiVersion":"v1","metadata":{"labels":{"app":"damaged"}},"spec":{"nodeName":"damaged"},"status":{"phase":"Failed"}}"#;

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

fn flipped_bits() -> Vec<Vec<u8>> {
    let whole = stored(&parts_of_pod("damaged", "Failed"));
    let flipped = |bit: usize| {
        let mut value = whole.clone();
        value[bit / 8] ^= 1 << (bit % 8);
        value
    };
    (0..whole.len() * 8).map(flipped).collect()
}

/// Pods that a decoder accepts. A later field replaces the app or the node with "other", or leaves them as they are.
fn repeated_fields() -> Vec<Vec<u8>> {
    let [metadata, spec, status] = parts_of_pod("damaged", "Failed");
    let [other_metadata, other_spec, _] = parts_of_pod("other", "Failed");
    let message = [field(1, &metadata), field(2, &spec)].concat();
    let with_further = |further: Vec<u8>| enveloped(&[message.clone(), further].concat());

    vec![
        with_further(field(1, &other_metadata)),
        with_further(field(2, &other_spec)),
        with_further(field(2, b"")),
        [enveloped(&message), field(2, &field(1, &other_metadata))].concat(),
        stored(&[[metadata, other_metadata].concat(), [spec, other_spec].concat(), status]),
        JSON.replace(r#""labels":"#, r#""name":"damaged","labels":{"app":"other"},"labels":"#).into_bytes(),
        JSON.replace(r#""spec":"#, r#""metadata":{"name":"damaged"},"spec":{"nodeName":"other"},"spec":"#)
            .into_bytes(),
    ]
}

#[tokio::test]
async fn damaged_labels_fail_only_the_requests_that_select_by_labels() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let server = start_with_running_pods(&storage).await;
    let mut connection = server.connect(Protocol::H2).await;

    let [mut metadata, spec, status] = parts_of_pod("damaged", "Failed");
    metadata.extend(field(11, b"\x0a\x7f"));
    let with_labels_twice = JSON.replace(r#""labels":"#, r#""labels":{},"labels":"#);

    for value in [stored(&[metadata, spec, status]), with_labels_twice.into_bytes()] {
        let before = server.get(&format!("{PODS}?{BY_OTHER_NODE}")).await.json();
        put(&storage, "damaged", value).await;

        let version = before.text_at(&["metadata", "resourceVersion"]);
        let resumed = format!("watch=1&timeoutSeconds=1&resourceVersion={version}");
        // The first list waits until the cache has the damaged Pod.
        for request in ["", "resourceVersion=0", "watch=1&timeoutSeconds=1", &resumed] {
            for (selector, fails) in [("labelSelector=app=a", true), (BY_OTHER_NODE, false)] {
                // The server ends a failing watch by itself, so a slow machine can't cut it short.
                let request =
                    if fails { request.replace("&timeoutSeconds=1", "") } else { request.to_owned() };
                let path = format!("{PODS}?{selector}&{request}");
                let reply = connection.get(&path, &[("authorization", TOKEN), ("accept", PROTOBUF)]).await;
                let context = format!("{path}: {}", reply.body.escape_ascii());
                assert!(!contains(&reply, "Failed"), "{context}");
                assert_eq!(contains(&reply, "object is damaged"), fails, "{context}");
            }
        }
    }
}

#[tokio::test]
async fn damaged_pod_does_not_cost_its_node_the_secrets_of_other_pods() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let server = start_with_running_pods(&storage).await;
    server.create(SECRETS, &named("registry")).await;

    // The field 15 is an image pull secret, and the field 2 is a container.
    for (name, further) in [("a", field(2, b"\x0a\x7f")), ("b", field(15, &field(1, b"registry")))] {
        let [metadata, _, status] = parts_of_pod(name, "Running");
        put(&storage, name, stored(&[metadata, [further, field(10, b"n")].concat(), status])).await;
    }

    let as_node = [
        ("authorization", TOKEN),
        ("impersonate-user", "system:node:n"),
        ("impersonate-group", "system:nodes"),
    ];
    let reply = server.connect(Protocol::H2).await.get(&format!("{SECRETS}/registry"), &as_node).await;
    assert_eq!(reply.status, 200, "{}", reply.text());
}

#[tokio::test]
async fn unusual_text_of_a_custom_object_is_selected_as_it_is_served() {
    const WIDGETS: &str = "/apis/example.com/v1/widgets";
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let server = start_with_running_pods(&storage).await;

    let schema = with(open_schema(), &json!({"properties": {"size": {"type": "integer"}}}));
    let version = with(crd_version("v1", &schema), &json!({"selectableFields": [{"jsonPath": ".size"}]}));
    server.create(CRDS, &crd_with_versions("widgets", "Cluster", "Widget", &[version])).await;
    server.until(WIDGETS, 200).await;

    for (app, size, selector) in [
        (&b"a"[..], "-0", "fieldSelector=size=0"),
        (b"a", "-0.0", "fieldSelector=size=0"),
        (b"a", "5.0", "fieldSelector=size=5"),
        (b"a", r#"["red"]"#, "fieldSelector=size!="),
        (b"a", "{}", "fieldSelector=size=map[]"),
        (b"\xff", "1", "labelSelector=app,app!="),
    ] {
        let start =
            br#"{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w","labels":{"app":""#;
        let value = [start, app, br#""}},"size":"#, size.as_bytes(), b"}"].concat();
        storage
            .storage()
            .txn(Txn::new().then(Op::put("/registry/example.com/widgets/w", value)))
            .await
            .unwrap();

        let list = server.get(&format!("{WIDGETS}?{selector}")).await;
        assert_eq!(list.json().items_at(&["items"]).len(), 1, "{selector} with {size}: {}", list.text());
    }
}

fn contains(reply: &Reply, text: &str) -> bool {
    reply.body.windows(text.len()).any(|window| window == text.as_bytes())
}

/// Most Pods are running, so that a list of failed ones uses the index.
async fn start_with_running_pods(storage: &Plan) -> Apiserver {
    for name in ["a", "b", "c", "d"] {
        put(storage, name, stored(&parts_of_pod(name, "Running"))).await;
    }
    Apiserver::ready(&[&storage.etcd_servers(), "--authorization-mode=Node,RBAC"]).await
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
    enveloped(&[field(1, metadata), field(2, spec), field(3, status)].concat())
}

fn enveloped(message: &[u8]) -> Vec<u8> {
    let type_meta = [field(1, b"v1"), field(2, b"Pod")].concat();
    [b"k8s\0".to_vec(), field(1, &type_meta), field(2, message), END.to_vec()].concat()
}

/// A length-delimited field with fewer than 128 bytes.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, u8::try_from(content.len()).unwrap()], content].concat()
}

mod long {
    use super::*;

    /// A response in protobuf is a copy of the stored bytes, so no decoder stops a Pod that is wrongly selected.
    #[tokio::test]
    async fn no_flipped_bit_or_repeated_field_selects_a_pod_wrongly() {
        let directory = Directory::new();
        let (storage, _member) = member::start_single(&directory).await;
        let server = start_with_running_pods(&storage).await;
        let mut connection = server.connect(Protocol::H2).await;
        let in_json = [("authorization", TOKEN)];
        let in_protobuf = [("authorization", TOKEN), ("accept", PROTOBUF)];

        for value in flipped_bits().into_iter().chain(repeated_fields()) {
            put(&storage, "damaged", value.clone()).await;
            let got = connection.get(&format!("{PODS}/damaged"), &in_json).await;
            let pod = got.json();
            let app = pod.at(&["metadata", "labels", "app"]).and_then(|app| app.as_str());
            let node = pod.text_at(&["spec", "nodeName"]);

            // The second value says whether the selector matches what the get has returned.
            for (selector, matches) in [
                ("labelSelector=app=other", app == Some("other")),
                ("fieldSelector=spec.nodeName=other", node == "other"),
                ("labelSelector=app=", app == Some("")),
                ("labelSelector=!app", app.is_none()),
                ("fieldSelector=spec.nodeName=", node.is_empty()),
            ] {
                let list = connection.get(&format!("{PODS}?{selector}"), &in_protobuf).await;
                let context =
                    format!("{selector} with {}: {}", value.escape_ascii(), list.body.escape_ascii());
                let is_returned = contains(&list, "damaged") || contains(&list, "default");
                match (got.status, list.status) {
                    (_, 500) => {}
                    (200, 200) => assert_eq!(is_returned, matches, "{context}"),
                    // The field of a Pod that can't be decoded may look empty, but it never gets another text.
                    (500, 200) => assert!(!(is_returned && selector.ends_with("other")), "{context}"),
                    statuses => panic!("{statuses:?} for {context}"),
                }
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

    #[tokio::test]
    async fn truncated_pod_is_never_left_out() {
        let directory = Directory::new();
        let (storage, _member) = member::start_single(&directory).await;
        let server = start_with_running_pods(&storage).await;

        let parts = parts_of_pod("damaged", "Failed");
        let whole = stored(&parts);
        let mut values = Vec::new();
        // The last fields of an envelope are optional.
        for bytes in [&whole[..whole.len() - END.len()], JSON.as_bytes()] {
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
}
