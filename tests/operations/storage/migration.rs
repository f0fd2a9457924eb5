//! Migration of data from etcd, with its revisions, and back; etcd's data directory itself is rejected.

use crate::support::{all_keys, put, run};
use pintle_storage::etcd::{Etcd as Client, Options};
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::eventually;
use pintle_tests::member::{Plan, ctl, start_single};
use pintle_tests::{Apiserver, Directory, Etcd, pintle};
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

#[tokio::test]
async fn data_directory_of_etcd_is_rejected() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    fs::create_dir_all(data.join("member/snap")).unwrap();
    fs::write(data.join("member/snap/db"), "etcd's").unwrap();

    let path = data.display().to_string();
    let embedded = Apiserver::run(&[&format!("--embedded-storage={path}")]).await;
    for ended in [run(pintle(), &["storage", "--data-dir", &path]).await, embedded] {
        ended.assert_failure("is the data directory of an etcd");
        assert!(ended.stderr.contains("pintle ctl snapshot restore"), "{ended:?}");
        let names: Vec<_> = fs::read_dir(&data).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["member"], "nothing was created in it");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_data_directory_is_guarded_against_etcd() {
    let directory = Directory::new();
    let path = |name: &str| directory.path().join(name);
    let text = |name: &str| path(name).display().to_string();

    let (plan, member) = start_single(&directory).await;
    save(&plan.clients[0], &text("backup.db")).await;
    member.stop().await;
    ctl(&["snapshot", "restore", &text("backup.db"), "--data-dir", &text("restored")]).await.assert_success();
    let server = Apiserver::start(&[&format!("--embedded-storage={}", text("embedded"))]);
    server.until("/livez/ping", 200).await;

    for name in ["first", "restored", "embedded"] {
        assert!(path(name).join("member/snap").is_file(), "{name}");
        // RKE2 exits on any other error.
        assert_eq!(fs::metadata(path(name).join("member/wal")).unwrap_err().kind(), ErrorKind::NotFound);
    }

    // A directory of an earlier release, on which etcd has run.
    fs::remove_file(path("first/member.copy")).unwrap();
    fs::remove_file(path("first/member/snap")).unwrap();
    fs::create_dir_all(path("first/member/snap")).unwrap();
    fs::write(path("first/member/snap/db"), "etcd's").unwrap();
    let member = plan.start(0, &path("first"));
    plan.healthy().await;
    assert!(path("first/member/snap").is_file());
    assert_eq!(fs::read_to_string(path("first/member.etcd/snap/db")).unwrap(), "etcd's");
    member.stop().await;

    // The guard is not taken for data of etcd.
    fs::remove_file(path("first/member.json")).unwrap();
    fs::remove_file(path("first/member.copy")).unwrap();
    let ended = Apiserver::run(&[&format!("--embedded-storage={}", text("first"))]).await;
    assert!(ended.stderr.contains("no member.json says whose it is"), "{ended:?}");
}

/// Client of an etcd that was just started; waits until it responds.
async fn connect(etcd: &Etcd) -> Client {
    let storage = Client::new(Options::new(vec![etcd.url()])).unwrap();
    let serving = async { while storage.revision().await.is_err() {} };
    tokio::time::timeout(Duration::from_secs(60), serving).await.expect("etcd responds");
    storage
}

/// Saves a backup of the server at `url`.
async fn save(url: &str, file: &str) {
    ctl(&["--endpoints", url, "snapshot", "save", file]).await.assert_success();
    assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o600);
}

/// Values, versions, revisions and leases stay the same in both directions, and revisions never decrease.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migration_from_etcd_and_back_keeps_revisions() {
    if !Etcd::is_installed() || !Etcd::can_be_restored() {
        return;
    }

    let directory = Directory::new();
    let file = |name: &str| directory.path().join(name).display().to_string();
    let etcd = Etcd::start();
    let storage = connect(&etcd).await;
    let lease = storage.lease_grant(Duration::from_secs(3600), None).await.unwrap().id;
    for number in 0..300 {
        let key = format!("/registry/{number:03}");
        let value = vec![1_u8; number * 20];
        let op = if number % 7 == 0 { Op::put_leased(key, value, lease) } else { Op::put(key, value) };
        storage.txn(Txn::new().then(op)).await.unwrap();
    }
    storage.txn(put("/registry/007", "again")).await.unwrap();
    // The last change is a deletion, so that no key has the last revision.
    storage.txn(Txn::new().then(Op::delete("/registry/299"))).await.unwrap();

    let before = all_keys(&storage).await;
    let revision = storage.revision().await.unwrap().get();
    save(&etcd.url(), &file("etcd.db")).await;
    drop(etcd);

    let plan = Plan::new(1, "moved");
    let data = directory.path().join("data");
    let restore =
        ["snapshot", "restore", &file("etcd.db"), "--data-dir", data.to_str().unwrap(), "--name", "member-0"];
    let cluster_flags =
        ["--initial-cluster-token", plan.token(), "--initial-advertise-peer-urls", &plan.peers[0]];
    ctl(&[&restore[..], &cluster_flags].concat()).await.assert_success();
    let member = plan.start(0, &data);
    plan.healthy().await;

    let storage = plan.storage();
    assert_eq!(all_keys(&storage).await, before);
    assert!(storage.revision().await.unwrap().get() >= revision);
    let kept = storage.lease_time_to_live(lease, true).await.unwrap();
    assert_eq!(kept.keys.len(), 42);

    storage.txn(put("/registry/new", "here")).await.unwrap();
    let before = all_keys(&storage).await;
    let revision = storage.revision().await.unwrap().get();
    save(&plan.clients[0], &file("pintle.db")).await;
    drop(member);

    ctl(&["snapshot", "export", &file("pintle.db"), &file("back.db")]).await.assert_success();
    let etcd = Etcd::restored(&directory.path().join("back.db"));

    let storage = connect(&etcd).await;
    assert_eq!(all_keys(&storage).await, before);
    assert_eq!(storage.revision().await.unwrap().get(), revision);
    assert_eq!(storage.lease_time_to_live(lease, true).await.unwrap().keys.len(), 42);
    let written = storage.txn(put("/registry/newer", "there")).await.unwrap();
    assert_eq!(written.revision.get(), revision + 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_migrate_from_etcd_and_back_unless_they_are_discarded() {
    if !Etcd::is_installed() || !Etcd::can_be_restored() {
        return;
    }

    let directory = Directory::new();
    let file = |name: &str| directory.path().join(name).display().to_string();
    let at = async |url: &str, line: &str| {
        ctl(&["--endpoints", url].into_iter().chain(line.split(' ')).collect::<Vec<_>>()).await
    };
    let check_and_save = async |url: &str, name: &str| {
        eventually!(every = Duration::from_millis(200), {
            let ended = at(url, "--user alice:secret get /a/key").await;
            if ended.code == Some(0) { Ok(()) } else { Err(ended.stderr) }
        })
        .await;
        at(url, "--user alice:secret put /a/key value").await.assert_failure("permission denied");
        at(url, "--user alice:wrong get /a/key").await.assert_failure("authentication failed");
        at(url, "get /a/key").await.assert_failure("user name is empty");
        at(url, &format!("--user root:password snapshot save {}", file(name))).await.assert_success();
    };

    let etcd = Etcd::start();
    connect(&etcd).await;
    for line in [
        "user add root:password",
        "user add alice:secret",
        "role add reader",
        "role grant-permission reader read /a/ --prefix",
        "user grant-role alice reader",
        "auth enable",
    ] {
        at(&etcd.url(), line).await.assert_success();
    }
    check_and_save(&etcd.url(), "etcd.db").await;

    let restore = async |backup: &str, name: &str, flags: &str| {
        let plan = Plan::new(1, name);
        let restore = format!("snapshot restore {} --data-dir {} --name member-0", file(backup), file(name));
        let cluster =
            format!("--initial-cluster-token {name} --initial-advertise-peer-urls {}", plan.peers[0]);
        let notes = plan.ctl(&format!("{restore} {cluster} {flags}")).await.stderr;
        (plan.start(0, &directory.path().join(name)), plan, notes)
    };
    let (_member, plan, notes) = restore("etcd.db", "closed", "").await;
    assert!(notes.contains("authentication enabled (users: 2, roles: 2, tenants: 0)"), "{notes}");
    check_and_save(&plan.clients[0], "pintle.db").await;

    ctl(&["snapshot", "export", &file("pintle.db"), &file("back.db")]).await.assert_success();
    let etcd = Etcd::restored(&directory.path().join("back.db"));
    check_and_save(&etcd.url(), "last.db").await;

    let (_member, plan, notes) = restore("last.db", "open", "--discard-auth").await;
    assert!(notes.contains("users and roles were not restored"), "{notes}");
    plan.healthy().await;
    assert_eq!(plan.ctl("user list").await.assert_success(), "");
}
