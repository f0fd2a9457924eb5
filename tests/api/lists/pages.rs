//! Pagination: the pages add up to the whole list, from the watch cache and from storage, with and without
//! selectors.

use super::{EVENTS, get};
use crate::fixtures::{CONFIG_MAPS, PODS, SECRETS, named, pod_spec, with};
use pintle_meta::{Object, Value};
use pintle_tests::{Cluster, Connection, Server, request};
use serde_json::json;

const COUNT: usize = 12;

/// Creates ConfigMaps or Events; every third one is `rare`.
async fn fill(connection: &mut Connection, path: &str) {
    for index in 0..COUNT {
        let kind = if index.is_multiple_of(3) { "rare" } else { "usual" };
        let mut object = json!({"metadata": {"name": format!("o{index:02}"), "labels": {"kind": kind}}});
        if path == EVENTS {
            object["involvedObject"] = json!({"namespace": "default", "name": kind});
            object["reason"] = json!("R");
        }
        connection.create(path, &object).await;
    }
}

fn names(list: &Value) -> Vec<String> {
    list["items"].as_list().unwrap().iter().map(|item| item.name().to_owned()).collect()
}

/// Names and `remainingItemCount` of each page.
async fn pages(connection: &mut Connection, path: &str, query: &str) -> Vec<(Vec<String>, Option<i64>)> {
    let mut pages = Vec::new();
    let mut token = String::new();
    loop {
        let page = get(connection, &format!("{path}?{query}&continue={token}")).await;
        let remaining = page.at(&["metadata", "remainingItemCount"]).and_then(Value::as_int);
        pages.push((names(&page), remaining));
        token = page.text_at(&["metadata", "continue"]).to_owned();
        if token.is_empty() {
            return pages;
        }
        assert!(pages.len() <= COUNT + 1, "too many pages of {path}?{query}");
    }
}

#[tokio::test]
async fn pages_are_full_and_add_up_to_the_whole_list() {
    let (server, mut connection) = Server::start().with_admin().await;
    for path in [CONFIG_MAPS, EVENTS] {
        fill(&mut connection, path).await;
        let mut selections = vec!["", "labelSelector=kind=rare", "fieldSelector=metadata.name!=o05"];
        if path == EVENTS {
            selections.push("fieldSelector=involvedObject.name=rare");
        }

        for selection in selections {
            let all = names(&get(&mut connection, &format!("{path}?{selection}")).await);
            for limit in [1, 2, 4, 5, COUNT, 100] {
                let pages = pages(&mut connection, path, &format!("{selection}&limit={limit}")).await;
                let context = format!("{path}?{selection}&limit={limit}: {pages:?}");
                let (last, others) = pages.split_last().unwrap();
                assert!(others.iter().all(|(names, _)| names.len() == limit), "{context}");
                assert!(last.0.len() <= limit && last.1.is_none(), "{context}");

                for (index, (_, remaining)) in others.iter().enumerate() {
                    // With a selector, the server does not know how many objects remain.
                    let left = i64::try_from(COUNT - (index + 1) * limit).unwrap();
                    let expected = if selection.is_empty() { Some(left) } else { None };
                    assert_eq!(*remaining, expected, "{context}");
                }

                let together: Vec<String> = pages.into_iter().flat_map(|(names, _)| names).collect();
                assert_eq!(together, all, "{path}?{selection}&limit={limit}");
            }
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn continue_returns_the_state_at_the_revision_of_the_first_page() {
    let (server, mut connection) = Server::start().with_admin().await;
    for path in [CONFIG_MAPS, EVENTS] {
        fill(&mut connection, path).await;
        let first = get(&mut connection, &format!("{path}?limit=5")).await;
        for index in 0..COUNT {
            let path = format!("{path}/o{index:02}");
            assert_eq!(connection.send(request("DELETE", &path, &[], "")).await.unwrap().status, 200);
        }

        let token = first.text_at(&["metadata", "continue"]);
        let rest = get(&mut connection, &format!("{path}?continue={token}")).await;
        assert_eq!([names(&first), names(&rest)].concat().len(), COUNT, "{path}");
        let version = first.text_at(&["metadata", "resourceVersion"]);
        assert_eq!(rest.text_at(&["metadata", "resourceVersion"]), version);

        let exact = format!("{path}?resourceVersion={version}&resourceVersionMatch=Exact");
        assert_eq!(names(&get(&mut connection, &exact).await).len(), COUNT, "{path}");
        assert!(names(&get(&mut connection, path).await).is_empty(), "{path}");
    }
    server.stop().await;
}

#[tokio::test]
async fn list_by_name_has_no_continue_token() {
    let (server, mut connection) = Server::start().with_admin().await;
    for path in [CONFIG_MAPS, EVENTS] {
        fill(&mut connection, path).await;
        let everywhere = path.replace("/namespaces/default", "");
        for query in [
            format!("{path}?fieldSelector=metadata.name=o03&limit=1"),
            format!("{everywhere}?fieldSelector=metadata.name=o03,metadata.namespace=default&limit=1"),
        ] {
            let found = get(&mut connection, &query).await;
            assert_eq!(names(&found), ["o03"], "{query}");
            assert_eq!(found.text_at(&["metadata", "continue"]), "", "{query}");
        }

        let elsewhere = format!("{path}?fieldSelector=metadata.name=o03,metadata.namespace=other");
        assert!(names(&get(&mut connection, &elsewhere).await).is_empty());
    }
    server.stop().await;
}

#[tokio::test]
async fn pods_of_a_node_are_paginated() {
    let (server, mut connection) = Server::start().with_admin().await;
    for (name, node) in [("a", "n1"), ("b", "n2"), ("c", "n1"), ("d", "n2"), ("e", "n1")] {
        let spec = with(pod_spec(), &json!({"nodeName": node, "automountServiceAccountToken": false}));
        connection.create(PODS, &json!({"metadata": {"name": name}, "spec": spec})).await;
    }

    let cases: [(&str, i32, &[&[&str]]); 4] = [
        ("n1", 2, &[&["a", "c"], &["e"]]),
        // A page has a continue token when any object follows, also one of another node.
        ("n2", 2, &[&["b", "d"], &[]]),
        ("n2", 3, &[&["b", "d"]]),
        ("n3", 1, &[&[]]),
    ];
    for (node, limit, wanted) in cases {
        let query = format!("fieldSelector=spec.nodeName={node},status.phase=Pending&limit={limit}");
        let pages = pages(&mut connection, PODS, &query).await;
        let names: Vec<Vec<String>> = pages.into_iter().map(|(names, _)| names).collect();
        assert_eq!(names, wanted, "{query}");
    }
    server.stop().await;
}

#[tokio::test]
async fn continue_token_expires_with_its_revision_and_is_replaced() {
    let mut cluster = Cluster::in_memory(&["--etcd-compaction-interval=300ms"]).await;
    for name in ["a", "b"] {
        cluster.ok("POST", SECRETS, &named(name)).await;
    }
    let after =
        |page: &Value| format!("{SECRETS}?limit=1&continue={}", page.text_at(&["metadata", "continue"]));

    let first = cluster.ok("GET", &format!("{SECRETS}?limit=1"), "").await;
    let expired = cluster.until(&after(&first), |page| page["code"].as_int() == Some(410)).await;
    assert_eq!(cluster.names(&after(&expired)).await, ["b"]);
}
