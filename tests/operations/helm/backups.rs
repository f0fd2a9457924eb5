//! The CronJob saves a backup, and the Jobs of a restore bring it back.

use super::cli::{self, find};
use super::release::{Cluster, MEMBERS};
use pintle_meta::Value;
use pintle_tests::member::good;

const VALUES: &str = "--set=storage.replicas=1,backup.enabled=true,backup.claimName=backups";

#[tokio::test]
async fn scheduled_backup_is_restored_beside_the_old_data() {
    if !cli::is_here().await {
        return;
    }

    let member = &MEMBERS[..1];
    let mut cluster = Cluster::new().await;
    cluster.render(&[VALUES]).await;
    cluster.start_ready(member).await;

    good(cluster.ctl(&["put", "key", "saved"]).await);
    let log = good(cluster.run("backup").await);
    let file = log.lines().last().unwrap().trim();
    good(cluster.ctl(&["put", "key", "later"]).await);

    let count = "--set=backup.restore.count=1";
    cluster.render(&[VALUES, count, &format!("--set=backup.restore.file={file}")]).await;
    for (kind, name) in [("StatefulSet", "pintle-storage"), ("Deployment", "pintle-apiserver")] {
        assert_eq!(find(&cluster.objects, kind, name).at(&["spec", "replicas"]), Some(&Value::Int(0)));
    }
    cluster.stop(member).await;
    good(cluster.run("restore-1-0").await);

    cluster.render(&[VALUES, count]).await;
    cluster.start_ready(member).await;
    assert_eq!(good(cluster.ctl(&["get", "key"]).await), "key\nsaved\n");
    assert!(cluster.node.claim("data-pintle-storage-0").join("data/member.json").exists());
}
