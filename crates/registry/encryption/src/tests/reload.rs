//! Reloads that are rejected, and those that must not be.

use super::*;
use std::time::Duration;

#[tokio::test]
async fn key_in_use_is_not_dropped() {
    let old = key("aescbc", "old", 1);
    let widget = "/registry/example.com/widgets/a";
    for (resources, stored) in [
        ("secrets", SECRET),
        ("'*.'", SECRET),
        ("'*.*'", widget),
        ("'*.example.com'", widget),
        ("widgets.example.com", widget),
    ] {
        let first = config(&[(resources, &[&old])]);
        let writer = Server::new(&first).await;
        writer.put(stored).await;
        let server = writer.peer(&first).await;
        let hash = server.encryption.config_hash();

        for next in [
            config(&[(resources, &[&key("aescbc", "new", 2), IDENTITY])]),
            config(&[(resources, &[&key("aescbc", "old", 2)])]),
            config(&[("leases.coordination.k8s.io", &[&old])]),
        ] {
            assert_fails(server.reload(&next).await, &format!("but {stored} needs it"));
        }
        assert_fails(server.reload("resources: [").await, "keys.yaml");
        assert_eq!(server.encryption.config_hash(), hash);
        assert_eq!(server.is_stale(stored).await, Ok(false));
    }
}

#[tokio::test(start_paused = true)]
async fn plain_values_need_the_provider_identity() {
    let aescbc = key("aescbc", "a", 1);
    let server = Server::new(&config(&[("configmaps", &[&aescbc])])).await;
    server.put(SECRET).await;

    let all = config(&[("'*.*'", &[&aescbc])]);
    assert_fails(server.reload(&all).await, "lacks the provider identity for secrets");
    server.reload(&config(&[("'*.*'", &[&aescbc, IDENTITY])])).await.unwrap();
    assert_eq!(server.is_stale(SECRET).await, Ok(true));

    server.put(SECRET).await;
    tokio::time::advance(Duration::from_secs(11)).await;
    server.reload(&all).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn resource_with_a_plain_write_in_flight_needs_the_provider_identity() {
    let aescbc = key("aescbc", "a", 1);
    let server = Server::new(&config(&[("configmaps", &[&aescbc])])).await;
    let _not_stored_yet = server.encryption.encrypt_txn(Txn::new().then(Op::put(SECRET, VALUE))).unwrap();

    let without_identity = for_secrets(&[&aescbc]);
    assert_fails(server.reload(&without_identity).await, "has written with it in the last 10s");
    server.reload(&for_secrets(&[&aescbc, IDENTITY])).await.unwrap();
    assert_fails(server.reload(&without_identity).await, "has written with it in the last 10s");

    tokio::time::advance(Duration::from_secs(11)).await;
    server.reload(&without_identity).await.unwrap();
}

#[tokio::test]
async fn all_storage_clusters_are_checked() {
    let first = for_secrets(&[&key("aescbc", "old", 1)]);
    let second_cluster = Server::new(&first).await;
    second_cluster.put(SECRET).await;

    let server = Server::new(&first).await;
    server.encryption.wrap(Arc::clone(&second_cluster.raw));
    assert_fails(server.reload(&for_secrets(&[IDENTITY])).await, SECRET);
}

#[tokio::test]
async fn wrong_key_can_be_replaced_although_values_are_unreadable() {
    let right = for_secrets(&[&key("aescbc", "a", 1)]);
    let writer = Server::new(&right).await;
    writer.put(SECRET).await;
    put(&*writer.raw, "/registry/secrets/default/lost", "k8s:enc:aescbc:v1:lost:").await;

    let server = writer.peer(&for_secrets(&[&key("aescbc", "a", 2)])).await;
    server.reload(&right).await.unwrap();
    assert_eq!(server.is_stale(SECRET).await, Ok(false));
}

#[tokio::test(start_paused = true)]
async fn key_of_a_write_in_flight_is_not_dropped() {
    let new = key("aescbc", "new", 2);
    for old in [key("aescbc", "old", 1), IDENTITY.to_owned()] {
        let server = Server::new(&for_secrets(&[&old])).await;
        let _not_stored_yet = server.encryption.encrypt_txn(Txn::new().then(Op::put(SECRET, VALUE))).unwrap();

        let only_new = for_secrets(&[&new]);
        assert_fails(server.reload(&only_new).await, "has written with it in the last 10s");
        server.reload(&for_secrets(&[&new, &old])).await.unwrap();
        assert_fails(server.reload(&only_new).await, "has written with it in the last 10s");

        tokio::time::advance(Duration::from_secs(11)).await;
        server.reload(&only_new).await.unwrap();
    }
}
