//! Managed fields of every stored resource: each managed field exists, and each manager has the fields that
//! it set, after a create, an apply, an update, a status update and an apply with fewer fields.

mod applies;
mod versions;
mod writes;

use crate::fixtures::named;
use pintle_samples::recordings;
use pintle_tests::Server;
use writes::WriteSequence;

#[tokio::test]
async fn every_resource_tracks_managed_fields() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    connection.create("/api/v1/namespaces", &named("ns1")).await;

    let mut problems = Vec::new();
    let mut count = 0;
    for entry in &recordings::examples_without_crds() {
        let mut writes = WriteSequence::new(&mut connection, entry);
        writes.run().await;
        problems.append(&mut writes.problems);
        count += 1;
    }

    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
    assert!(count >= 59, "only {count} resources");
    server.stop().await;
}
