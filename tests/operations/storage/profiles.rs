//! `--enable-pprof`.

use pintle_tests::member::{Plan, one};
use pintle_tests::{Connection, Directory, Protocol, Reply};

async fn get(plan: &Plan, path: &str) -> Reply {
    Connection::plain(&plan.clients[0], Protocol::H1).await.unwrap().get(path, &[]).await
}

#[tokio::test]
async fn profiles_are_served_only_with_the_flag() {
    let directory = Directory::new();
    let (plan, member) = one(&directory).await;
    assert_eq!(get(&plan, "/debug/pprof/").await.status, 404);
    member.stop().await;

    let flags = ["--initial-cluster", &plan.initial_cluster(), "--enable-pprof"];
    let _member = plan.start_with(0, &directory.path().join("first"), &flags);
    plan.healthy().await;
    assert_eq!(get(&plan, "/debug/pprof/").await.status, 200);
    let profile = get(&plan, "/debug/pprof/profile?seconds=1").await;
    assert_eq!(profile.status, 200);
    assert!(profile.body.starts_with(b"\x1f\x8b"));
}
