//! Members whose files are deleted while they run. They must not lose a write that they have acknowledged.

use crate::support::{all_keys, get, put, start_members};
use futures_util::future::join_all;
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_tests::Directory;
use pintle_tests::member::{Plan, ctl};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// What a member does after its files were deleted. That decides which of its parts misses them first.
#[derive(Clone, Copy, Debug)]
enum Activity {
    Idle,
    Writes,
    /// It can't create the segment, so its consensus stops. Sometimes it misses its log just before that.
    BeginsLogSegment,
}

const ACTIVITIES: [Activity; 3] = [Activity::Idle, Activity::Writes, Activity::BeginsLogSegment];
/// Stands for all files of the data directory.
const EVERYTHING: &[&str] = &[];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn emptied_member_waits_to_be_stopped_and_rejoins_when_it_is_told_to() {
    let directory = Directory::new();
    let plan = Plan::new(3, "emptied").with_default_election_timeout();
    let data = directory.path().join(Plan::name(0));
    let mut members = start_members(&plan, &directory).await;
    let mut member = members.remove(0);

    let is_frozen = || {
        assert!(!member.has_ended() && !member.log().contains("restarting"));
        member.log().contains("stop this member instead")
    };
    let acknowledged = delete_and_act(&plan, &data, EVERYTHING, Activity::Writes, is_frozen).await;
    let errors = || member.log().matches(" ERROR ").count();
    let errors_before = errors();
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(errors() < errors_before + 5, "errors bury the advice");
    member.stop().await;

    let (_, log) = plan.start(0, &data).ended().await;
    let consent = data.join("replace-lost-member");
    assert!(log.contains(&format!("`touch {}`", consent.display())), "{log}");

    fs::write(&consent, "").unwrap();
    let _member = plan.start(0, &data);
    assert_has_keys(&plan, &acknowledged).await;
    assert!(!consent.exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn busy_member_repairs_a_deleted_state_database() {
    assert_repair(3, &["state"], Activity::Writes).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sole_member_without_its_log_keeps_all_writes_for_the_procedure() {
    let cases: [(&[&str], Activity); 5] = [
        (&["log"], Activity::Idle),
        (&["log"], Activity::Writes),
        (&["log"], Activity::BeginsLogSegment),
        (&["state", "log"], Activity::Writes),
        (&["snapshots", "state", "log"], Activity::Writes),
    ];
    join_all(cases.map(|(names, activity)| assert_rescue_by_procedure(names, activity))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sole_member_writes_deleted_data_again_from_its_open_files() {
    let cases: [&[&str]; 2] = [&["state"], &["snapshots", "state"]];
    join_all(cases.map(|names| assert_repair(1, names, Activity::Writes))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sole_member_with_an_emptied_directory_rejects_writes_and_can_be_backed_up() {
    join_all(ACTIVITIES.map(assert_rescue_by_backup)).await;
}

/// The learner has never started, as after a failed `kubeadm join`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sole_voter_goes_on_when_its_directory_is_moved_back() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "back");
    let mut member = plan.start(0, &data);
    plan.healthy().await;
    let learner = Plan::new(1, "learner");
    plan.reconfigure(&format!("member add new --learner --peer-urls {}", learner.peers[0]))
        .await
        .assert_success();

    plan.ctl("put key value").await.assert_success();
    let moved = directory.path().join("moved");
    fs::rename(&data, &moved).unwrap();
    eventually!(member.log().contains("directory is moved back")).await;
    assert!(!member.has_ended() && !data.exists());

    fs::rename(&moved, &data).unwrap();
    assert_has_keys(&plan, &["key".to_owned()]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sole_member_spares_a_restored_directory() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let backup = directory.path().join("backup");
    let restored = directory.path().join("restored");
    let plan = Plan::new(1, "replaced");
    let member = plan.start(0, &data);
    plan.healthy().await;
    plan.ctl(&format!("snapshot save {}", backup.display())).await.assert_success();
    plan.ctl(&format!("snapshot restore {} --data-dir {}", backup.display(), restored.display()))
        .await
        .assert_success();
    let restored_identity = fs::read(restored.join("member.json")).unwrap();
    plan.ctl("put later value").await.assert_success();

    delete(&data, EVERYTHING);
    fs::rename(&restored, &data).unwrap();
    eventually!(member.log().contains("save a backup now") || member.log().contains("restarting")).await;
    assert!(plan.ctl("get later").await.assert_success().contains("value"));
    member.stop().await;
    assert_eq!(fs::read(data.join("member.json")).unwrap(), restored_identity);

    let _member = plan.start(0, &data);
    plan.healthy().await;
    assert!(all_keys(&plan.storage()).await.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_that_are_all_emptied_give_a_backup_to_a_user_with_a_password() {
    let directory = Directory::new();
    let plan = Plan::new(3, "all");
    let data = |index| directory.path().join(Plan::name(index));
    let members = [0, 1, 2].map(|index| plan.start(index, &data(index)));
    plan.healthy().await;
    plan.ctl("put key value").await.assert_success();
    eventually!(plan.ctl("user add root:secret").await.code == Some(0)).await;
    plan.ctl("user grant-role root root").await.assert_success();
    plan.ctl("auth enable").await.assert_success();

    (0..3).for_each(|index| delete(&data(index), EVERYTHING));
    eventually!(members.iter().all(|member| member.log().contains("save a backup now"))).await;

    let backup = directory.path().join("backup");
    let save = ["--endpoints", &plan.clients[0], "snapshot", "save", backup.to_str().unwrap()];
    ctl(&[&save[..], &["--user=root:wrong"]].concat()).await.assert_failure("authentication failed");
    ctl(&[&save[..], &["--user=root:secret"]].concat()).await.assert_success();
    assert!(members.iter().all(|member| !member.log().contains("restarting")));
}

/// Both directories have the same IDs, because those follow from the flags.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_spares_its_volume_when_that_is_mounted_late() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let volume = directory.path().join("volume");
    let plan = Plan::new(1, "late");
    let member = plan.start(0, &volume);
    plan.healthy().await;
    plan.ctl(&format!("put key {}", "value".repeat(100))).await.assert_success();
    member.stop().await;
    let identity = fs::read(volume.join("member.json")).unwrap();

    let member = plan.start(0, &data);
    plan.healthy().await;
    delete(&data, EVERYTHING);
    fs::rename(&volume, &data).unwrap();
    eventually!(member.log().contains("save a backup now") || member.log().contains("restarting")).await;
    member.stop().await;

    assert_eq!(fs::read(data.join("member.json")).unwrap(), identity);
    assert_eq!(pintle_testkit::visible_entries(&data.join("snapshots")).len(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_spares_an_earlier_copy_that_overwrites_its_open_files() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let cold = directory.path().join("cold");

    let plan = Plan::new(1, "cold");
    let member = plan.start(0, &data);
    plan.healthy().await;
    plan.ctl("put key value").await.assert_success();
    member.stop().await;

    copy(&data, &cold);

    let member = plan.start(0, &data);
    plan.healthy().await;
    plan.ctl("del key").await.assert_success();
    // These come first, so that the outcome does not depend on the speed of the copy.
    for name in ["member.json", "member.copy"] {
        fs::copy(cold.join(name), data.join(name)).unwrap();
    }
    // The member could still be writing the deletion to its state database.
    delete(&data, &["state"]);
    copy(&cold, &data);
    eventually!(member.log().contains("save a backup now") || member.log().contains("restarting")).await;
    member.stop().await;

    let _member = plan.start(0, &data);
    assert_has_keys(&plan, &["key".to_owned()]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_keeps_its_writes_when_its_log_is_replaced_by_an_earlier_one() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let earlier = directory.path().join("earlier");
    let plan = Plan::new(1, "slow");
    let member = plan.start(0, &data);
    plan.healthy().await;
    copy(&data.join("log"), &earlier);
    plan.ctl("put key value").await.assert_success();

    let segment = fs::read_dir(&earlier).unwrap().next().unwrap().unwrap();
    fs::rename(segment.path(), data.join("log").join(segment.file_name())).unwrap();
    eventually!(member.log().contains("repairing damaged data")).await;
    assert_has_keys(&plan, &["key".to_owned()]).await;
}

/// `kubeadm reset` takes these steps, and `kubeadm join` needs an empty directory afterwards.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_member_leaves_its_emptied_directory_empty() {
    let directory = Directory::new();
    let data = directory.path().join("removed");
    let plan = Plan::new(3, "reset");
    let _others = [0, 2].map(|index| plan.start(index, &directory.path().join(Plan::name(index))));
    let member = plan.start(1, &data);
    plan.healthy().await;

    // With this timeout, the member stays a follower, and misses its files before it misses its leader.
    member.stop().await;
    let mut member = plan.start_with(1, &data, &["--election-timeout=30000"]);
    plan.healthy().await;

    plan.remove(1).await;
    delete(&data, EVERYTHING);

    eventually!(
        member.log().contains("was removed from the cluster") || member.log().contains("save a backup now")
    )
    .await;
    member.kill();
    assert_eq!(fs::read_dir(&data).unwrap().count(), 0, "{}", member.log());
}

/// Deletes files of the first member, which must then restart by itself.
async fn assert_repair(count: usize, names: &[&str], activity: Activity) {
    let directory = Directory::new();
    let plan = Plan::new(count, "deleted");
    let data = |index| directory.path().join(Plan::name(index));
    let mut members: Vec<_> = (0..count).map(|index| plan.start(index, &data(index))).collect();

    let has_restarted = || {
        assert!(!members[0].has_ended(), "exit after the deletion of {names:?}: {activity:?}");
        members[0].log().matches("serving clients").count() > 1
    };
    let acknowledged = delete_and_act(&plan, &data(0), names, activity, has_restarted).await;

    assert_has_keys(&plan, &acknowledged).await;
    let member_file = fs::read_to_string(data(0).join("member.json")).unwrap();
    assert!(member_file.contains(r#""repairs""#), "{member_file}");
}

/// Deletes files of a sole member, stops it without a backup, and runs the command that its next start prints.
async fn assert_rescue_by_procedure(names: &[&str], activity: Activity) {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "procedure");
    let member = plan.start(0, &data);
    let is_frozen = || member.log().contains("save a backup now");
    let acknowledged = delete_and_act(&plan, &data, names, activity, is_frozen).await;
    member.stop().await;

    let command = format!("accept-loss {}", data.display());
    let (_, log) = plan.start(0, &data).ended().await;
    assert!(log.contains(&format!("`pintle ctl {command}`")), "{names:?}, {activity:?}: {log}");
    plan.ctl(&command).await.assert_success();

    let _member = plan.start(0, &data);
    assert_has_keys(&plan, &acknowledged).await;
}

/// Empties the directory of a sole member, and takes the steps that the manual describes.
async fn assert_rescue_by_backup(activity: Activity) {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let backup = directory.path().join("backup");
    let plan = Plan::new(1, "sole");
    let mut member = plan.start(0, &data);

    let asks_for_backup = || {
        assert!(!member.has_ended() && !member.log().contains("restarting"), "{activity:?}");
        member.log().contains("save a backup now")
    };
    let acknowledged = delete_and_act(&plan, &data, EVERYTHING, activity, asks_for_backup).await;

    plan.ctl("put late value").await.assert_failure("serves only backups");
    assert_eq!(get(&plan.clients[0], "/readyz").await.status, 503);
    assert_eq!(get(&plan.clients[0], "/livez").await.status, 200, "a kubelet must not restart the member");
    plan.ctl(&format!("snapshot save {}", backup.display())).await.assert_success();
    member.stop().await;
    assert_eq!(fs::read_dir(&data).unwrap().count(), 0);

    let plan = Plan::new(1, "restored");
    let restore = format!("snapshot restore {} --data-dir {}", backup.display(), data.display());
    let cluster = format!("--initial-cluster-token restored --initial-advertise-peer-urls {}", plan.peers[0]);
    plan.ctl(&format!("{restore} --name member-0 {cluster}")).await.assert_success();
    let _member = plan.start(0, &data);
    assert_has_keys(&plan, &acknowledged).await;
}

/// Deletes files of a new cluster, and then goes on with the activity. Returns the keys of all acknowledged writes.
async fn delete_and_act(
    plan: &Plan,
    data: &Path,
    names: &[&str],
    activity: Activity,
    mut is_done: impl FnMut() -> bool,
) -> Vec<String> {
    plan.healthy().await;

    let storage = plan.storage();
    eventually!(storage.txn(put("first", "value")).await.is_ok()).await;
    let mut acknowledged = vec!["first".to_owned()];
    // After this, the log no longer has the first key.
    eventually!(plan.ctl("defrag --purge-log").await.code == Some(0)).await;

    delete(data, names);
    if let Activity::BeginsLogSegment = activity {
        plan.ctl("defrag --purge-log").await;
    }

    let mut random = Rng::new(1);
    eventually!(every = Duration::from_millis(50), {
        let key = format!("key-{}", random.below(u64::MAX));
        // The state database needs a new file for the first large value that it can't compress.
        let value: Vec<u8> = (0..256).flat_map(|_| random.below(u64::MAX).to_le_bytes()).collect();
        if matches!(activity, Activity::Writes) && storage.txn(put(key.clone(), value)).await.is_ok() {
            acknowledged.push(key);
        }
        is_done()
    })
    .await;
    acknowledged
}

/// Deletes files and directories. They are moved away first, so that the member can't add to them meanwhile.
fn delete(data: &Path, names: &[&str]) {
    let trash = data.with_file_name("trash");
    if names == EVERYTHING {
        fs::rename(data, &trash).unwrap();
    }
    fs::create_dir_all(data).unwrap();
    fs::create_dir_all(&trash).unwrap();

    for name in names {
        fs::rename(data.join(name), trash.join(name)).unwrap();
    }
    fs::remove_dir_all(trash).unwrap();
}

async fn assert_has_keys(plan: &Plan, acknowledged: &[String]) {
    plan.healthy().await;
    eventually!(plan.storage().txn(put("last", "value")).await.is_ok(), "writes work again").await;
    let stored = all_keys(&plan.storage()).await;
    for key in acknowledged {
        assert!(stored.iter().any(|stored| stored.key == key.as_bytes()), "{key} is lost");
    }
}

/// Overwrites the files of a directory in place.
fn copy(from: &Path, to: &Path) {
    assert!(
        std::process::Command::new("cp").arg("-a").arg(from.join(".")).arg(to).status().unwrap().success()
    );
}
