//! Counts and rewrites.

use super::*;
use crate::scan::Scan;
use crate::{Inventory, ScanAction};
use pintle_storage::TxnResponse;
use pintle_storage::memory::TxnHook;
use std::time::Duration;

async fn scan(server: &Server, action: ScanAction) -> Inventory {
    let mut inventory = Inventory::default();
    let mut token = None;
    loop {
        let page = server.encryption.scan_page(action, token.as_deref()).await.unwrap();
        inventory.merge(page.inventory);
        token = page.next;
        if token.is_none() {
            return inventory;
        }
    }
}

fn rows(inventory: &Inventory) -> Vec<String> {
    let rows = inventory.counts.iter();
    rows.map(|row| format!("{} {} {} {}", row.resource, row.key.name, row.state.as_str(), row.values))
        .collect()
}

#[tokio::test]
async fn interrupted_rewrite_goes_on_with_what_is_left() {
    let old = key("aescbc", "old", 1);
    let writer = Server::new(&for_secrets(&[&old])).await;
    for number in 0..600 {
        writer.put(&format!("{SECRET}{number:03}")).await;
    }
    writer.put("/registry/configmaps/default/plain").await;
    put(&*writer.raw, "/registry/pods/default/lost", "k8s:enc:aescbc:v1:lost:").await;

    let server = writer.peer(&for_secrets(&[&key("aesgcm", "new", 2), &old])).await;
    let first = server.encryption.scan_page(ScanAction::Rewrite, None).await.unwrap();
    assert_eq!((first.read, first.remaining, first.inventory.rewritten), (500, 102, 498));
    assert_eq!(
        rows(&server.encryption.count().await.unwrap()),
        ["secrets old stale 102", "secrets new current 498"]
    );

    assert_eq!(scan(&server, ScanAction::Rewrite).await.rewritten, 102);
    let after = scan(&server, ScanAction::Count).await;
    assert_eq!(rows(&after), ["pods lost unreadable 1", "secrets new current 600"]);
    assert!(after.read_failures[0].contains("/registry/pods/default/lost"));
    assert_eq!(server.is_stale(&format!("{SECRET}599")).await, Ok(false));
}

#[tokio::test]
async fn small_values_do_not_enlarge_the_pages_of_the_next_resource() {
    let server = Server::new(&for_secrets(&[IDENTITY])).await;
    let large = Bytes::from(vec![b'x'; 1 << 20]);
    for number in 0..60 {
        put(&*server.raw, &format!("/registry/example.com/bars/{number}"), VALUE).await;
        put(&*server.raw, &format!("/registry/example.com/foos/{number}"), large.clone()).await;
    }

    let mut scan = Scan::new(&server.encryption, vec!["/registry/".to_owned()]);
    let mut read = 0;
    while let Some(page) = scan.next_page().await.unwrap() {
        let large_values =
            page.kvs.iter().filter(|kv| kv.key.starts_with(b"/registry/example.com/foos/")).count();
        assert!(large_values <= 8, "{large_values}");
        read += page.kvs.len();
    }
    assert_eq!(read, 120);
}

#[tokio::test]
async fn rewrite_keeps_leases_in_all_storage_clusters() {
    let event = "/registry/events/default/a";
    let server = Server::new(&config(&[("'*.*'", &[&key("aesgcm", "new", 2), IDENTITY])])).await;
    put(&*server.raw, SECRET, VALUE).await;

    let events: Arc<dyn Storage> = Arc::new(Memory::new());
    let lease = events.lease_grant(Duration::from_secs(3600), None).await.unwrap().id;
    events.txn(Txn::new().then(Op::put_leased(event, VALUE, lease))).await.unwrap();
    server.encryption.wrap(Arc::clone(&events));

    assert_eq!(scan(&server, ScanAction::Rewrite).await.rewritten, 2);
    let kv = get(&*events, event).await;
    assert!(kv.bytes().unwrap().starts_with(b"k8s:enc:"));
    assert_eq!(kv.lease, Some(lease));
}

/// Storage on which another client is faster than each transaction.
struct Overtaken(Memory);

impl TxnHook for Overtaken {
    fn memory(&self) -> &Memory {
        &self.0
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        put(&self.0, SECRET, "newer").await;
        self.0.txn(txn).await
    }
}

#[tokio::test]
async fn rewrite_does_not_undo_a_concurrent_write() {
    let memory = Memory::new();
    put(&memory, SECRET, VALUE).await;
    let server =
        Server::on(Arc::new(Overtaken(memory)), &for_secrets(&[&key("aesgcm", "a", 1), IDENTITY])).await;

    assert_eq!(scan(&server, ScanAction::Rewrite).await.rewritten, 0);
    assert_eq!(server.stored(SECRET).await, "newer");
}

#[tokio::test]
async fn tokens_outside_of_the_storage_prefix_are_rejected() {
    let server = Server::new(&for_secrets(&[IDENTITY])).await;
    // The last two are "/other/" in the first cluster, and "/registry/" in one that does not exist.
    for token in ["", "0", "a.b", "0.L290aGVyLw", "1.L3JlZ2lzdHJ5Lw"] {
        assert_fails(server.encryption.scan_page(ScanAction::Count, Some(token)).await, "token is not valid");
    }
}
