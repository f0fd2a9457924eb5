//! The history that storage members keep on their own disks. The right answer is the list of the test's own writes.

use super::Archive;
use crate::releases::formats;
use crate::support::all_keys;
use pintle_meta::{Object, Value};
use pintle_skip::releases::PREVIOUS_RELEASE;
use pintle_storage::{Error, Revision, Storage};
use pintle_testkit::process::Process;
use pintle_testkit::{eventually, visible_entries};
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Cluster, Directory, Protocol, pintle, released};
use pintle_wire::pintle::history::ReadRequest;
use serde_json::json;
use std::path::{Path, PathBuf};

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const OF_OBJECT: &str = "/debug/history?resource=configmaps&namespace=default&name=counter";

struct Members {
    plan: Plan,
    directory: Directory,
}

impl Members {
    fn new(count: usize) -> Members {
        Members { plan: Plan::new(count, "history"), directory: Directory::new() }
    }

    fn data(&self, index: usize) -> PathBuf {
        self.directory.path().join(Plan::name(index))
    }

    fn start(&self, index: usize, flags: &[&str]) -> Process {
        self.start_program(pintle(), index, flags)
    }

    fn start_program(&self, program: &Path, index: usize, flags: &[&str]) -> Process {
        let own = ["--initial-cluster", &self.plan.initial_cluster(), "--history-retention=24h"];
        self.plan.start_program(program, index, &self.data(index), &[&own, flags].concat())
    }

    /// Waits until these members have the current revision in their history, and returns it.
    async fn archived(&self, running: impl IntoIterator<Item = usize>) -> Revision {
        let storage = self.plan.storage();
        let revision = eventually!(storage.revision().await).await;
        for index in running {
            archive_in(&self.data(index)).until(revision.get()).await;
        }
        revision
    }

    /// Compacts all revisions, once these members have them in their history.
    async fn compact(&self, running: impl IntoIterator<Item = usize>) {
        let revision = self.archived(running).await;
        let storage = self.plan.storage();
        eventually!(
            matches!(storage.compact(revision).await, Ok(_) | Err(Error::Compacted { .. })),
            "the compaction fails"
        )
        .await;
    }
}

pub(super) fn archive_in(data: &Path) -> Archive {
    let url = data.join("history").display().to_string();
    Archive { url, key_file: data.join("history/key"), variables: Vec::new() }
}

/// Returns the revision. The write can be repeated, because an election may leave its outcome unknown.
async fn write(api: &mut Cluster, count: usize) -> i64 {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "counter"}, "data": {"count": count.to_string()}});
    let path = format!("{CONFIG_MAPS}/counter?fieldManager=test");
    eventually!(api.apply(&path, &object).await.json().resource_version().parse::<i64>()).await
}

fn revisions(report: &Value) -> Vec<i64> {
    report.items_at(&["changes"]).iter().filter_map(|change| change["revision"].as_int()).collect()
}

#[tokio::test]
async fn history_is_whole_after_an_upgrade_and_a_downgrade() {
    let members = Members::new(1);
    let Some(old) = released(PREVIOUS_RELEASE, &members.directory) else { return };

    let mut written = Vec::new();
    for (count, program) in [&old, pintle(), &old].into_iter().enumerate() {
        let member = members.start_program(program, 0, &[]);
        members.plan.healthy().await;
        let server = Apiserver::start_program(program, &[&members.plan.etcd_servers()]);
        server.until("/readyz", 200).await;
        let mut api = Cluster { client: server.connect(Protocol::H2).await, server };

        members.archived([0]).await;
        written.push(write(&mut api, count).await);
        members.compact([0]).await;
        api.until(OF_OBJECT, |report| revisions(report) == written).await;
        drop(api);
        member.stop().await;
    }
}

#[tokio::test]
async fn history_in_the_files_of_release_0_4_0_is_continued() {
    assert_history_is_continued("dd422fa").await;
}

#[tokio::test]
async fn history_in_the_packs_of_release_0_5_0_is_continued() {
    assert_history_is_continued("30f378b").await;
}

async fn assert_history_is_continued(release: &str) {
    let directory = Directory::new();
    formats::unpack(release, "history.tar.gz", &directory);
    let members = Members { plan: Plan::new(1, "history"), directory };

    // The files get older each day, but must not expire.
    let _member = members.plan.start_with(0, &members.data(0), &["--history-retention=876000h"]);
    members.plan.healthy().await;
    let mut api = Cluster::start_with(&[&members.plan.etcd_servers()]).await;
    let written = write(&mut api, 3).await;
    members.compact([0]).await;

    let report = api.until(OF_OBJECT, |report| revisions(report).last() == Some(&written)).await;
    assert_eq!(revisions(&report).len(), 4, "{report:?}");
}

#[tokio::test]
async fn damaged_files_of_one_member_do_not_hide_the_other_copies() {
    let members = Members::new(3);
    let _processes: Vec<Process> = (0..3).map(|index| members.start(index, &[])).collect();
    members.plan.healthy().await;
    let mut api = Cluster::start_with(&[&members.plan.etcd_servers()]).await;
    members.compact(0..3).await;
    let written = [write(&mut api, 1).await];
    members.compact(0..3).await;

    // Only a snapshot knows that this object has never existed.
    let of_missing = format!("{OF_OBJECT}-missing");
    for damaged in 0..3 {
        let packs = visible_entries(&members.data(damaged).join("history/packs"));
        let snapshot = packs.iter().find(|pack| pack.extension().unwrap() == "snapshot").unwrap();
        let intact = std::fs::read(snapshot).unwrap();
        // All but the first header, so that the member still lists the snapshot.
        std::fs::write(snapshot, [&intact[..100], &vec![0; intact.len() - 100]].concat()).unwrap();
        api.server.until(&of_missing, 200).await;
        api.until(OF_OBJECT, |report| revisions(report) == written).await;
        std::fs::write(snapshot, intact).unwrap();
    }
}

#[tokio::test]
async fn archiver_copies_compacted_revisions_from_the_history() {
    let members = Members::new(1);
    let _member = members.start(0, &[]);
    let plan = &members.plan;
    plan.healthy().await;
    members.archived([0]).await;

    let archive = Archive::in_directory(&members.directory);
    let start_archiver = || archive.start(&plan.clients, &[], members.directory.path().join("archiver.log"));
    let archiver = start_archiver();
    plan.ctl("put kept before").await.assert_success();
    archive.until(2).await;
    archiver.stop().await;

    plan.ctl("put deleted during").await.assert_success();
    let during = all_keys(&plan.storage()).await;
    plan.ctl("del deleted").await.assert_success();
    members.compact([0]).await;

    let _archiver = start_archiver();
    assert_eq!(archive.until(4).await.len(), 1, "the archive has a gap");
    assert_eq!(archive.restored_keys(&["--to-revision", "3"]).await, during);
}

#[tokio::test]
async fn time_comes_from_an_archive_that_saw_the_change_happen() {
    let members = Members::new(1);
    let _member = members.start(0, &[]);
    members.plan.healthy().await;
    let preferred = Archive::in_directory(&members.directory);
    let start_archiver =
        || preferred.start(&members.plan.clients, &[], members.directory.path().join("archiver.log"));
    let mut archiver = start_archiver();
    preferred.until(1).await;
    let [url, key_file] = preferred.apiserver_flags();
    let mut api = Cluster::start_with(&[&members.plan.etcd_servers(), &url, &key_file]).await;

    // On a busy machine, the member may see a change late, too. Then the test tries again.
    let mut count = 0;
    eventually!(
        {
            count += 1;
            archiver.kill();
            let revision = write(&mut api, count).await;
            archive_in(&members.data(0)).until(revision.unsigned_abs()).await;
            let time = jiff::Timestamp::now().as_millisecond();

            // An archiver counts as late after two seconds.
            tokio::time::sleep(std::time::Duration::from_secs(3)).await;
            archiver = start_archiver();
            preferred.until(revision.unsigned_abs()).await;
            let report = api.send("GET", &format!("{OF_OBJECT}&view=object&at={time}"), "").await.json();
            report["revision"].as_int() >= Some(revision)
        },
        "the state at a time lacks an earlier change"
    )
    .await;
}

#[tokio::test]
async fn state_at_a_time_that_no_archive_saw_has_a_warning() {
    let directory = Directory::new();
    let flags = [&directory.flag("--embedded-storage", "data"), "--embedded-storage-history-retention=24h"];
    let archive = archive_in(&directory.path().join("data"));
    let mut api = Cluster::start_with(&flags).await;
    archive.until(write(&mut api, 1).await.unsigned_abs()).await;
    api.server.stop().await;

    let mut api = Cluster::start_with(&flags[..1]).await;
    let unseen = write(&mut api, 2).await;
    // A time counts as exact within five seconds.
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    let path = format!("{OF_OBJECT}&view=object&at={}", jiff::Timestamp::now().as_millisecond());
    api.server.stop().await;

    let mut api = Cluster::start_with(&flags).await;
    archive.until(unseen.unsigned_abs()).await;
    api.send("GET", &path, "").await.assert_contains(200, "may be missing");
}

#[tokio::test]
async fn clock_that_differs_selects_nothing_for_an_undo() {
    let members = Members::new(1);
    let archive = archive_in(&members.data(0));
    let Some((faked, clock)) = archive.with_fake_clock(&members.directory) else { return };
    std::fs::write(clock, "-1h\n").unwrap();
    let _member = members.start(0, &[]);
    archive.until(1).await;

    let variables: Vec<_> = faked.variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let server = Apiserver::ready_with_env(&[&members.plan.etcd_servers()], &variables).await;

    let changes = "/debug/history?namespace=default&objects=true";
    server.get(&format!("{changes}&since=0")).await.assert_contains(400, "the clock of member");
    server.get(&format!("{changes}&sinceRevision=1")).await.assert_contains(200, "Times may be wrong");
}

#[tokio::test]
async fn clock_that_was_wrong_and_is_corrected_selects_nothing_alone() {
    let members = Members::new(1);
    let preferred = Archive::in_directory(&members.directory);
    let Some((behind, clock)) = preferred.with_fake_clock(&members.directory) else { return };
    std::fs::write(clock, "-1h\n").unwrap();
    let _member = members.start(0, &[]);
    members.plan.healthy().await;
    let log = members.directory.path().join("archiver.log");
    let archiver = behind.start(&members.plan.clients, &[], log.clone());
    let both_have = async |revision: i64| {
        preferred.until(revision.unsigned_abs()).await;
        archive_in(&members.data(0)).until(revision.unsigned_abs()).await;
    };
    both_have(1).await;

    let [url, key_file] = preferred.apiserver_flags();
    let mut api = Cluster::start_with(&[&members.plan.etcd_servers(), &url, &key_file]).await;
    both_have(write(&mut api, 1).await).await;
    archiver.stop().await;
    let _archiver = preferred.start(&members.plan.clients, &[], log);
    both_have(write(&mut api, 2).await).await;

    // The object did not exist yet, but the wrong clock says so.
    let time = jiff::Timestamp::now().as_millisecond() - 30 * 60_000;
    api.until(&format!("{OF_OBJECT}&view=object&at={time}"), |status| {
        status.text_at(&["message"]).contains("differed then")
    })
    .await;
}

#[tokio::test]
async fn embedded_storage_keeps_history_and_reports_its_reach() {
    let directory = Directory::new();
    let flags = [&directory.flag("--embedded-storage", "data"), "--embedded-storage-history-retention=24h"];
    let mut api = Cluster::start_with(&flags).await;
    archive_in(&directory.path().join("data")).until(1).await;
    let written = [write(&mut api, 1).await, write(&mut api, 2).await];
    api.server.stop().await;

    let mut api = Cluster::start_with(&flags).await;
    let report = api.ok("GET", OF_OBJECT, "").await;
    assert_eq!(revisions(&report), written);
    assert!(!report.text_at(&["reach"]).contains("No archive"), "{report:?}");

    api.server.until_logged("History reaches back to", 1).await;
    api.send("GET", "/metrics", "").await.assert_contains(200, "\npintle_history_oldest_timestamp_seconds 1");
}

#[tokio::test]
async fn new_history_hides_nothing_that_storage_still_has() {
    let directory = Directory::new();
    let storage = directory.flag("--embedded-storage", "data");
    let mut api = Cluster::start_with(&[&storage]).await;
    let mut written = vec![write(&mut api, 1).await, write(&mut api, 2).await];
    api.server.stop().await;

    let mut api = Cluster::start_with(&[&storage, "--embedded-storage-history-retention=24h"]).await;
    written.push(write(&mut api, 3).await);
    archive_in(&directory.path().join("data")).until(written[2].unsigned_abs()).await;
    written.push(write(&mut api, 4).await);

    for path in [OF_OBJECT, "/debug/history?namespace=default&resource=configmaps&since=0"] {
        let report = api.ok("GET", path, "").await;
        assert_eq!(revisions(&report), written, "{report:?}");
        assert_eq!(report["isIncomplete"].as_bool(), Some(false), "{report:?}");
    }
}

#[tokio::test]
async fn only_root_reads_the_files_and_a_purge_begins_again() {
    let members = Members::new(1);
    let _member = members.start(0, &[]);
    let plan = &members.plan;
    plan.healthy().await;
    let archive = archive_in(&members.data(0));
    archive.until(1).await;

    let storage = plan.storage();
    let id = storage.status().await.unwrap().member;
    let read = |path: &str| storage.read_history(ReadRequest { path: format!("{id:x}/{path}"), offset: 0 });
    assert!(read("key").await.unwrap().outcome.is_some());
    for outside in ["../member.json", members.data(0).join("member.json").to_str().unwrap()] {
        assert_eq!(read(outside).await.unwrap().outcome, None, "{outside}");
    }

    plan.ctl("put secret old").await.assert_success();
    plan.ctl("put secret new").await.assert_success();
    assert!(plan.ctl("defrag --purge-log").await.stderr.contains("still has old values"));
    assert_eq!(archive.until(3).await[0]["firstRevision"], 1);
    plan.ctl("defrag --purge-history").await.assert_success();
    assert_eq!(archive.until(3).await[0]["firstRevision"], 3);

    for line in ["user add root:secret", "user grant-role root root", "auth enable"] {
        plan.ctl(line).await.assert_success();
    }
    assert!(read("key").await.unwrap_err().is_denied());
}

#[tokio::test]
async fn history_outlasts_the_absence_of_its_key() {
    let members = Members::new(1);
    let member = members.start(0, &[]);
    let archive = archive_in(&members.data(0));
    archive.until(1).await;
    members.plan.ctl("put key value").await.assert_success();
    archive.until(2).await;
    member.stop().await;

    let key = members.data(0).join("history/key");
    let aside = members.directory.path().join("key-aside");
    std::fs::rename(&key, &aside).unwrap();
    let member = members.start(0, &[]);
    eventually!(
        key.exists() || member.log().contains("put it back"),
        "the member has not looked for the key"
    )
    .await;

    assert!(!key.exists(), "a new history has replaced the old one");
    std::fs::rename(aside, key).unwrap();
    assert_eq!(archive.until(2).await[0]["firstRevision"], 1);
}

mod long {
    use super::*;

    #[tokio::test]
    async fn history_is_whole_after_each_member_was_down_and_one_lost_its_disk() {
        let members = Members::new(3);
        let mut processes: Vec<Process> = (0..3).map(|index| members.start(index, &[])).collect();
        members.plan.healthy().await;
        let mut api = Cluster::start_with(&[&members.plan.etcd_servers()]).await;
        members.compact(0..3).await;
        let mut written = vec![write(&mut api, 0).await];

        for down in 0..3 {
            processes.remove(0).stop().await;
            written.push(write(&mut api, 2 * down + 1).await);
            written.push(write(&mut api, 2 * down + 2).await);
            members.compact((0..3).filter(|index| *index != down)).await;

            if down == 2 {
                std::fs::remove_dir_all(members.data(down)).unwrap();
            }
            processes.push(members.start(down, &["--replace-lost-member=true"]));
            members.plan.healthy().await;
            // The others must have all up to the end of its gap, before the next one stops.
            members.archived([down]).await;
            members.archived(0..3).await;
        }

        // As with kubeadm, this server knows only one member. It is the one without the old files.
        let mut api = Cluster::start_with(&[&format!("--etcd-servers={}", members.plan.clients[2])]).await;
        let of_namespace =
            format!("/debug/history?namespace=default&resource=configmaps&sinceRevision={}", written[0] - 1);
        for path in [OF_OBJECT, &of_namespace] {
            let report = api.until(path, |report| revisions(report) == written).await;
            assert_eq!(report["isIncomplete"].as_bool(), Some(false), "{report:?}");
        }

        processes[0].kill();
        api.until(OF_OBJECT, |report| report.text_at(&["reach"]).contains("does not serve its history"))
            .await;
    }
}
