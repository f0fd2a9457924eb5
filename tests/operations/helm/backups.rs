//! The CronJob saves a backup, and the Jobs of a restore bring it back.

use super::cli::{self, find};
use super::release::{Cluster, MEMBERS};
use pintle_meta::Value;

const VALUES: &str = "--set=storage.replicas=1,backup.enabled=true,backup.claimName=backups";

#[tokio::test]
async fn scheduled_backup_is_restored_and_no_rollback_undoes_that() {
    if !cli::is_installed().await {
        return;
    }

    let member = &MEMBERS[..1];
    let mut cluster = Cluster::new().await;
    cluster.render(&[VALUES]).await;
    cluster.start_ready(member).await;

    cluster.ctl(&["put", "key", "saved"]).await.assert_success();
    let log = cluster.run("backup").await.assert_success();
    let file = log.lines().last().unwrap().trim();
    cluster.ctl(&["put", "key", "later"]).await.assert_success();

    let count = "--set=backup.restore.count=1";
    cluster.render(&[VALUES, count, &format!("--set=backup.restore.file={file}")]).await;
    for (kind, name) in [("StatefulSet", "pintle-storage"), ("Deployment", "pintle-apiserver")] {
        assert_eq!(find(&cluster.objects, kind, name).at(&["spec", "replicas"]), Some(&Value::Int(0)));
    }
    cluster.stop(member).await;
    cluster.run("restore-1-0").await.assert_success();

    // Until a member has started on the restored data, a rollback cancels the restore.
    cluster.render(&[VALUES]).await;
    cluster.start_ready(member).await;
    cluster.stop(member).await;

    cluster.render(&[VALUES, count]).await;
    cluster.start_ready(member).await;
    assert_eq!(cluster.ctl(&["get", "key"]).await.assert_success(), "key\nsaved\n");
    cluster.stop(member).await;

    cluster.render(&[VALUES]).await;
    cluster
        .run(MEMBERS[0])
        .await
        .assert_failure("data/superseded says that a restore has replaced this data");

    cluster.render(&[VALUES, "--set=storage.extraArgs.cancel-restore=/var/lib/pintle/data-1"]).await;
    cluster.start_ready(member).await;
    assert_eq!(cluster.ctl(&["get", "key"]).await.assert_success(), "key\nlater\n");
}
