//! Which key each value gets, and all ways in which values pass the layer.

use super::*;
use futures_util::{StreamExt, TryStreamExt};
use pintle_storage::{Compare, Event, OpResponse, WatchRequest, WatchUpdate};

#[tokio::test]
async fn most_specific_rule_encrypts() {
    let [exact, core, group, all] = ["exact", "core", "group", "all"].map(|name| key("aesgcm", name, 1));
    let rules: [(&str, &[&str]); 5] = [
        ("events", &[IDENTITY]),
        ("secrets, widgets.example.com", &[&exact]),
        ("'*.'", &[&core]),
        ("'*.example.com', '*.apps'", &[&group]),
        ("'*.*'", &[&all]),
    ];
    let server = Server::new(&config(&rules)).await;

    for (key, start) in [
        ("/registry/events/default/a", VALUE),
        ("/registry/secrets/default/a", "k8s:enc:aesgcm:v1:exact:"),
        ("/registry/example.com/widgets/a", "k8s:enc:aesgcm:v1:exact:"),
        ("/registry/minions/a", "k8s:enc:aesgcm:v1:core:"),
        ("/registry/example.com/secrets/default/a", "k8s:enc:aesgcm:v1:group:"),
        ("/registry/deployments/default/a", "k8s:enc:aesgcm:v1:group:"),
        ("/registry/leases/default/a", "k8s:enc:aesgcm:v1:all:"),
        ("/registry/ranges/servicenodeports", VALUE),
        ("compact_rev_key", VALUE),
    ] {
        server.put(key).await;
        assert!(server.stored(key).await.starts_with(start.as_bytes()), "{key}");
        assert_eq!(server.is_stale(key).await, Ok(false), "{key}");
    }
}

#[tokio::test]
async fn values_of_later_providers_are_stale() {
    for provider in ["aescbc", "aesgcm", "secretbox"] {
        let old = key(provider, "a", 1);
        let writer = Server::new(&for_secrets(&[&old])).await;
        writer.put(SECRET).await;

        // Each comes before the right key, and some match its name.
        for first in
            [IDENTITY.to_owned(), key(provider, "b", 1), key(provider, "a", 2), key(provider, "a:b", 1)]
        {
            let reader = writer.peer(&for_secrets(&[&first, &old])).await;
            assert_eq!(reader.is_stale(SECRET).await, Ok(true), "{first}");
        }

        let in_two_rules = config(&[("secrets", &[IDENTITY]), ("secrets", &[&old])]);
        assert_eq!(writer.peer(&in_two_rules).await.is_stale(SECRET).await, Ok(true));
    }
}

#[tokio::test]
async fn errors_say_what_is_missing() {
    let writer = Server::new(&for_secrets(&[&key("aescbc", "a", 1)])).await;
    writer.put(SECRET).await;
    let unknown = r#"/registry/secrets/default/a: it is encrypted with the aescbc key "a", which"#;

    for (config, part) in [
        (for_secrets(&[&key("aescbc", "b", 1), IDENTITY]), unknown),
        (config(&[("configmaps", &[&key("aescbc", "a", 1)])]), unknown),
        (for_secrets(&[&key("aescbc", "a", 2)]), r#"the aescbc key "a" is not the key of that name that"#),
    ] {
        assert_fails(writer.peer(&config).await.is_stale(SECRET).await, part);
    }
    let without_keys = Arc::new(Encryption::without_keys("/registry/")).wrap(Arc::clone(&writer.raw));
    assert_fails(get(&*without_keys, SECRET).await.bytes(), unknown);

    put(&*writer.raw, SECRET, VALUE).await;
    assert_fails(writer.is_stale(SECRET).await, "it is not encrypted");
}

#[tokio::test]
async fn all_parts_of_a_transaction_are_transformed() {
    let server = Server::new(&for_secrets(&[&key("aesgcm", "a", 1)])).await;
    let nested = Txn::new().then(Op::put(SECRET, VALUE)).then(Op::get(SECRET));
    let never = Compare::unchanged(SECRET, pintle_storage::Revision::new(99));
    let response = server.storage.txn(Txn::new().when(never).otherwise(Op::Txn(nested))).await.unwrap();

    assert!(server.stored(SECRET).await.starts_with(b"k8s:enc:"));
    let [OpResponse::Txn { responses, .. }] = &response.responses[..] else { panic!("{response:?}") };
    let read = responses[1].clone().into_range().unwrap();
    assert_eq!(read.kvs[0].bytes().unwrap(), VALUE);
}

#[tokio::test]
async fn watch_has_plain_values_and_goes_on_after_an_unreadable_one() {
    let server = Server::new(&for_secrets(&[&key("aesgcm", "a", 1)])).await;
    let mut watch = server.storage.watch(WatchRequest::new(KeyRange::all()).with_prev()).await.unwrap();
    put(&*server.raw, SECRET, "k8s:enc:aesgcm:v1:lost:").await;
    server.put(SECRET).await;
    server.storage.txn(Txn::new().then(Op::delete(SECRET))).await.unwrap();

    let mut events = Vec::new();
    while events.len() < 3 {
        if let WatchUpdate::Events(more) = watch.next().await.unwrap().unwrap() {
            events.extend(more);
        }
    }
    let [Event::Put { kv: lost, .. }, Event::Put { kv, .. }, deleted] = &events[..] else {
        panic!("{events:?}")
    };
    assert!(lost.bytes().is_err());
    assert_eq!(kv.bytes().unwrap(), VALUE);
    assert_eq!(deleted.prev().unwrap().bytes().unwrap(), VALUE);
}

#[tokio::test]
async fn long_lists_keep_their_order() {
    let server = Server::new(&for_secrets(&[&key("aesgcm", "a", 1)])).await;
    let keys: Vec<String> = (0..600).map(|number| format!("{SECRET}{number:03}")).collect();
    for key in &keys {
        put(&*server.storage, key, key.clone()).await;
    }

    let all = RangeRequest::new(KeyRange::all());
    let listed = server.storage.range(all.clone()).await.unwrap();
    assert!(listed.kvs.iter().map(|kv| &kv.bytes().unwrap()[..]).eq(keys.iter().map(String::as_bytes)));

    let scan = server.storage.scan(KeyRange::all(), listed.revision).await.unwrap().unwrap();
    let mut scanned: Vec<KeyValue> = scan.try_concat().await.unwrap();
    scanned.sort_by(|one, other| one.key.cmp(&other.key));
    assert_eq!(scanned, listed.kvs);

    let without_values = server.storage.range(all.keys_only()).await.unwrap();
    assert!(without_values.kvs.iter().all(|kv| kv.bytes().is_ok()));
}
