//! What people and machines do to a running archive: a wrong clock, a new key, a second cluster, a wrong setting.

use super::{Archive, KEY};
use crate::support::{all_keys, put};
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_testkit::pki::replace_file;
use pintle_tests::Directory;
use pintle_tests::member::start_single;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

const NEW_KEY: &str = "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA=\n";
const POLL: Duration = Duration::from_millis(200);

impl Archive {
    /// Lets the returned file set the wall clock of all later commands, such as `+8d`. `None` after `SKIPPED`.
    pub(super) fn with_fake_clock(&self, directory: &Directory) -> Option<(Archive, PathBuf)> {
        let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
        if !Path::new(&library).exists() {
            pintle_tests::skip("install faketime");
            return None;
        }

        let clock = directory.write("clock", "+0\n");
        let mut variables = self.variables.clone();
        variables.extend([("LD_PRELOAD", library), ("FAKETIME_TIMESTAMP_FILE", clock.display().to_string())]);
        variables.extend(["FAKETIME_NO_CACHE", "DONT_FAKE_MONOTONIC"].map(|name| (name, "1".to_owned())));
        Some((Archive { url: self.url.clone(), key_file: self.key_file.clone(), variables }, clock))
    }

    /// Waits until the output of `archive status` has a text this many times.
    pub(super) async fn until_status_has(&self, text: &str, times: usize) {
        let status = async || self.ctl(&["archive", "status", &self.url]).await.stdout;
        eventually!(every = POLL, status().await.matches(text).count() >= times, "the status lacks {text:?}")
            .await;
    }

    /// The first two steps of "Change the key" in the manual. No archiver is restarted.
    pub(super) async fn change_key(&self) {
        replace_file(&self.key_file, &format!("{KEY}{NEW_KEY}"));
        self.until_status_has("Key 2 is not needed by any file", 1).await;
        // A second archiver must have the key before the first one uses it.
        tokio::time::sleep(2 * POLL).await;

        replace_file(&self.key_file, &format!("{NEW_KEY}{KEY}"));
        self.until_status_has("is needed for files up to", 2).await;
    }

    /// Starts an archiver of another cluster, which must exit.
    pub(super) async fn assert_rejects_second_cluster(&self) {
        let directory = Directory::new();
        let (plan, _member) = start_single(&directory).await;
        let (code, log) = self.start(&plan.clients, &[], directory.path().join("archiver.log")).ended().await;
        assert!(code == Some(1) && log.contains("give each cluster its own URL"), "{code:?}: {log}");
    }
}

fn now() -> String {
    format!("{:.3}", jiff::Timestamp::now())
}

#[tokio::test]
async fn wrong_clock_deletes_nothing_and_makes_only_its_own_times_ambiguous() {
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    let Some((with_fake_clock, clock)) = archive.with_fake_clock(&directory) else { return };
    let (plan, _member) = start_single(&directory).await;
    let storage = plan.storage();
    let _archiver =
        with_fake_clock.start(&plan.clients, &["--snapshot-interval=1s"], directory.path().join("log"));
    let first = archive.until(1).await[0]["firstRevision"].clone();

    replace_file(&clock, "+8d\n");
    archive.until_status_has("the clock of the archiver jumped", 1).await;
    let during = now();
    let snapshots = async || archive.until(1).await[0]["snapshots"].as_u64().unwrap();
    let more_snapshots = async || {
        let before = snapshots().await;
        eventually!(
            every = POLL,
            storage.txn(put("a", "busy")).await.is_ok() && snapshots().await > before + 1
        )
        .await;
    };
    more_snapshots().await;

    replace_file(&clock, "+0\n");
    archive.until_status_has("the clock of the archiver jumped", 2).await;
    more_snapshots().await;
    archive.until(storage.txn(put("a", "wanted")).await.unwrap().revision.get()).await;
    let after = now();
    let held = all_keys(&storage).await;
    tokio::time::sleep(Duration::from_millis(10)).await;
    let spans = archive.until(storage.txn(put("a", "later")).await.unwrap().revision.get()).await;

    assert_eq!(spans[0]["firstRevision"], first);
    assert_eq!(archive.restored_keys(&["--to-time", &after]).await, held);
    let refused = archive.restore(&plan, &directory.path().join("restored"), &["--to-time", &during]).await;
    refused.assert_failure("the time is ambiguous");
    refused.assert_failure("--to-revision");
}

#[tokio::test]
async fn new_key_alone_restores_once_the_status_says_so() {
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    let (plan, _member) = start_single(&directory).await;
    let storage = plan.storage();
    let log = directory.path().join("log");
    let archiver = archive.start(&plan.clients, &["--retention=0"], log.clone());
    archive.until(storage.txn(put("a", "old")).await.unwrap().revision.get()).await;
    archive.change_key().await;

    replace_file(&archive.key_file, NEW_KEY);
    archive.ctl(&["archive", "status", &archive.url]).await.assert_failure("add that key as the last line");
    eventually!(archiver.log().contains("lacks a key that older files of the archive need")).await;
    replace_file(&archive.key_file, &format!("{NEW_KEY}{KEY}"));
    archiver.stop().await;

    let archiver = archive.start(&plan.clients, &["--snapshot-interval=1s", "--retention=1s"], log);
    archive.until_status_has("Key 2 is not needed by any file", 1).await;
    // With this retention, it would delete the snapshot of a slow restore.
    archiver.stop().await;
    replace_file(&archive.key_file, NEW_KEY);
    assert_eq!(archive.restored_keys(&[]).await, all_keys(&storage).await);
}

#[tokio::test]
async fn restore_does_not_choose_storage_that_has_started_empty() {
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    let (plan, mut member) = start_single(&directory).await;
    let _archiver = archive.start(&plan.clients, &[], directory.path().join("log"));
    archive.until(plan.storage().txn(put("a", "kept")).await.unwrap().revision.get()).await;

    member.kill();
    let _empty = plan.start(0, &directory.path().join("empty"));
    archive.until_status_has("Storage was replaced", 1).await;

    archive
        .restore(&plan, &directory.path().join("restored"), &[])
        .await
        .assert_failure("choose one with --timeline");
    assert_eq!(archive.restored_keys(&["--timeline=1"]).await.len(), 1);
}

#[tokio::test]
async fn refused_credentials_end_the_archiver() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    // Ends with the process of the test.
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let mut reader = BufReader::new(&stream);
            reader.by_ref().lines().map_while(Result::ok).find(String::is_empty);
            // The first upload has one byte.
            reader.read_exact(&mut [0]).unwrap();

            let body = "<Error><Code>InvalidAccessKeyId</Code></Error>";
            write!(
                stream,
                "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });

    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let variables =
        [("AWS_ACCESS_KEY_ID", "id\n"), ("AWS_SECRET_ACCESS_KEY", "secret"), ("AWS_ENDPOINT_URL", &endpoint)];
    let variables = variables.map(|(name, value)| (name, value.to_owned())).to_vec();
    let archive =
        Archive { url: "s3://bucket/cluster".to_owned(), variables, ..Archive::in_directory(&directory) };

    let (code, log) = archive.start(&plan.clients, &[], directory.path().join("log")).ended().await;
    assert!(code == Some(1) && log.contains("correct AWS_ACCESS_KEY_ID"), "{code:?}: {log}");
}

#[tokio::test]
async fn wrong_scheme_or_port_of_storage_ends_the_archiver() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let archive = Archive::in_directory(&directory);

    // Each attempt lasts until its timeouts.
    let flags = ["--dial-timeout=300ms", "--command-timeout=300ms"];
    for endpoint in [plan.clients[0].replace("http:", "https:"), plan.peers[0].clone()] {
        let (code, log) = archive.start(&[endpoint], &flags, directory.path().join("log")).ended().await;
        assert!(code == Some(1) && log.contains("--endpoints (scheme and client port"), "{code:?}: {log}");
    }
}
