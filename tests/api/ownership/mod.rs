//! Managed fields of every stored resource: each managed field exists, and each manager has the fields that
//! it set, after a create, an apply, an update, a status update and an apply with fewer fields.

mod applies;
mod status;
mod story;
mod versions;

use pintle_samples::recordings;
use pintle_tests::{Protocol, Server, Who};
use story::Story;

#[tokio::test]
async fn every_resource_tracks_managed_fields() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    let namespace = r#"{"metadata":{"name":"ns1"}}"#;
    assert_eq!(connection.post("/api/v1/namespaces", namespace).await.status, 201);
    let mut problems = Vec::new();
    let mut count = 0;
    for entry in &recordings::examples_without_crds() {
        let mut story = Story::begin(&mut connection, entry);
        story.tell().await;
        problems.append(&mut story.problems);
        count += 1;
    }
    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
    assert!(count >= 59, "only {count} resources");
    server.stop().await;
}
