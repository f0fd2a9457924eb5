//! Users in an archive. `ctl/tenants.rs` has an archiver with a certificate.

use super::Archive;
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, start_single};
use std::time::Duration;

#[tokio::test]
async fn passwords_are_restored_and_unknown_users_are_only_discarded_on_request() {
    let directory = Directory::new();
    let path = |name: &str| directory.path().join(name);
    let archive = Archive::in_directory(&directory);
    let (plan, _member) = start_single(&directory).await;
    plan.ctl("user add root:secret").await.assert_success();
    let _archiver = archive.start(&plan.clients, &[], path("archiver.log"));
    archive.until(1).await;

    let restored = Plan::new(1, "restored");
    archive.restore(&restored, &path("restored"), &[]).await.assert_success();
    let _restored_member = restored.start(0, &path("restored"));
    restored.healthy().await;
    restored.ctl("auth enable").await.assert_success();
    assert_eq!(restored.ctl("--user root:secret user list").await.assert_success(), "root\n");

    // The archiver has no user, so this locks it out.
    plan.ctl("auth enable").await.assert_success();
    eventually!(every = Duration::from_millis(200), {
        let ended = archive.restore(&restored, Directory::new().path(), &[]).await;
        if ended.stderr.contains("the archiver lacked the role root") { Ok(()) } else { Err(ended.stderr) }
    })
    .await;
    archive.restore(&restored, &path("open"), &["--discard-auth"]).await.assert_success();
}
