//! `--enable-pprof`.

use crate::support::get;
use pintle_tests::Directory;
use pintle_tests::member::start_single;

#[tokio::test]
async fn profiles_are_served_only_with_the_flag() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let url = &plan.clients[0];
    assert_eq!(get(url, "/debug/pprof/").await.status, 404);
    member.stop().await;

    let flags = ["--initial-cluster", &plan.initial_cluster(), "--enable-pprof"];
    let _member = plan.start_with(0, &directory.path().join("first"), &flags);
    plan.healthy().await;

    assert_eq!(get(url, "/debug/pprof/").await.status, 200);
    let profile = get(url, "/debug/pprof/profile?seconds=1").await;
    assert_eq!(profile.status, 200);
    assert!(profile.body.starts_with(b"\x1f\x8b"));
}
