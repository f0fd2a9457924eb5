//! Searches with summaries give the answers of a model, and read a number of files that follows the answer.

use super::Setup;
use crate::bucket::Bucket;
use crate::files::summary_directory;
use crate::{Archive, Keys, Reader, Record, Scan, Selection, Settings, Target};
use bytes::Bytes;
use object_store::throttle::{ThrottleConfig, ThrottledStore};
use pintle_storage::Op;
use pintle_testkit::eventually;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const SEGMENTS: u64 = 700;
const INTERVAL: Duration = Duration::from_millis(10);
/// Each GET takes this long on the paused clock, and they run one at a time. So the clock counts the files.
const GET_TIME: Duration = Duration::from_secs(1);

async fn changes_in(reader: &Reader, directory: &'static str) -> Vec<u64> {
    let is_wanted = |name: &[u8]| name == directory.as_bytes();
    let no_keys = [].into();
    let selection = Selection::Directories(&is_wanted, &no_keys);
    let scan = Scan { selection, after: 0, last: u64::MAX, read_ahead: 1, pauses: &|_| false };

    let mut revisions = Vec::new();
    let mut visit = |record: Record| {
        revisions.push(record.revision);
        ControlFlow::Continue(())
    };
    reader.changes(&reader.spans()[0], scan, &mut visit).await.unwrap();
    revisions
}

#[tokio::test]
async fn rare_keys_are_found_without_reading_the_other_segments() {
    let key = Keys::generate();
    let mut setup = Setup::with_key(&key);
    setup.start(Settings { interval: INTERVAL, ..super::SETTINGS }).await;

    let mut busy = Vec::new();
    let mut quiet = Vec::new();
    let mut rare = Vec::new();
    for round in 0..SEGMENTS {
        busy.push(setup.apply(Op::put(format!("/busy/{}", round % 50), "")).await);
        if round % 300 == 7 {
            quiet.push(setup.apply(Op::put("/quiet/a", "")).await);
            rare.push(setup.apply(Op::put("/busy/rare", "")).await);
        }
        sleep(INTERVAL).await;
    }
    eventually!(!setup.archive.numbers(&summary_directory(2)).await.unwrap().is_empty()).await;
    let groups = setup.caught_up().await.spans()[0].last.sequence / 16;
    eventually!(setup.archive.numbers(&summary_directory(1)).await.unwrap().len() as u64 >= groups).await;
    setup.stop().await;

    let config = ThrottleConfig { wait_get_per_call: GET_TIME, ..ThrottleConfig::default() };
    let slow = ThrottledStore::new(Arc::clone(&setup.bucket), config);
    let mut archive = Archive::new(Bucket::new(Arc::new(slow)), Keys::parse(&key).unwrap());
    archive.read_ahead = 1;
    tokio::time::pause();
    let reader = archive.reader().await.unwrap();
    let files_since = |start: Instant| start.elapsed().as_secs();

    // The last, incomplete groups have no summaries: up to 15 segments, and 15 summaries of level 1.
    let start = Instant::now();
    assert_eq!(changes_in(&reader, "/quiet/").await, quiet);
    assert!(files_since(start) < 50, "{} files", files_since(start));

    let start = Instant::now();
    let versions =
        reader.versions(&reader.spans()[0], &Bytes::from("/busy/rare"), 0..=u64::MAX, 100).await.unwrap();
    assert_eq!(Vec::from_iter(versions.iter().rev().map(|version| version.revision)), rare);
    assert!(files_since(start) < 50, "{} files", files_since(start));

    busy.extend(rare);
    busy.sort_unstable();
    assert_eq!(changes_in(&reader, "/busy/").await, busy);
    for revision in busy {
        assert_eq!(
            reader.locate(Target::Revision(revision), None).await.unwrap().position.revision,
            revision
        );
    }
}
