//! Archivers and readers, with storage and a bucket in memory.

mod gaps;
mod search;

use crate::bucket::Bucket;
use crate::files::{BLOCK, SEGMENTS, SNAPSHOTS, part_name, segment_name, summary_directory};
use crate::{Archive, Error, Keys, Reader, Record, Scan, Selection, Settings, Target, Timestamp, run};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutPayload};
use pintle_storage::memory::Memory;
use pintle_storage::{KeyRange, Op, RangeRequest, Revision, Storage, Txn};
use pintle_testkit::eventually;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const HOUR: Duration = Duration::from_secs(3600);
const POLL: Duration = Duration::from_millis(2);
const SETTINGS: Settings = Settings {
    interval: Duration::from_millis(10),
    snapshot_interval: HOUR,
    retention: HOUR,
    max_bytes: None,
};

struct Setup {
    bucket: Arc<InMemory>,
    archive: Archive,
    storage: Arc<Memory>,
    archivers: JoinSet<crate::Result<()>>,
    stop: CancellationToken,
}

impl Setup {
    fn new() -> Setup {
        Setup::with_key(&Keys::generate())
    }

    fn with_key(key: &str) -> Setup {
        let bucket = Arc::new(InMemory::new());
        let archive = Archive::new(Bucket::new(bucket.clone()), Keys::parse(key).unwrap());
        let storage = Arc::new(Memory::new());
        Setup { bucket, archive, storage, archivers: JoinSet::new(), stop: CancellationToken::new() }
    }

    /// Starts an archiver, and waits until the archive has the current revision.
    async fn start(&mut self, settings: Settings) {
        self.archivers.spawn(run(self.archive.clone(), self.storage.clone(), settings, self.stop.clone()));
        self.caught_up().await;
    }

    async fn stop(&mut self) -> Reader {
        std::mem::take(&mut self.stop).cancel();
        while let Some(outcome) = self.archivers.join_next().await {
            outcome.unwrap().unwrap();
        }
        self.archive.reader().await.unwrap()
    }

    async fn until(&self, condition: impl Fn(&Reader) -> bool) -> Reader {
        eventually!(every = POLL, self.archive.reader().await.ok().filter(&condition)).await
    }

    async fn caught_up(&self) -> Reader {
        let current = self.storage.revision().await.unwrap().get();
        self.until(|reader| reader.spans().last().unwrap().last.revision == current).await
    }

    async fn apply(&self, op: Op) -> u64 {
        self.storage.txn(Txn::new().then(op)).await.unwrap().revision.get()
    }

    /// Writes a key, and returns the number of its segment.
    async fn put_archived(&self, key: &'static str, value: &'static str) -> u64 {
        let revision = self.apply(Op::put(key, value)).await;
        let reader = self.caught_up().await;
        let span = reader.spans().last().unwrap();

        let mut sequence = span.last.sequence;
        while self.archive.segment(sequence - 1).await.unwrap().head.last().revision == revision {
            sequence -= 1;
        }
        sequence
    }

    async fn assert_restores(&self, reader: &Reader, revision: u64) {
        let request = RangeRequest::new(KeyRange::all()).at(Revision::new(revision));
        let kvs = self.storage.range(request).await.unwrap().kvs;
        let held: Vec<Record> = kvs.iter().map(|kv| Record::of_value(kv, Timestamp(0)).unwrap()).collect();

        let mut restored = state(reader, Target::Revision(revision), b"").await.unwrap();
        for record in &mut restored {
            record.time = Timestamp(0);
            record.earliest = Timestamp(0);
            record.lease_ttl = 0;
        }
        assert_eq!(restored, held, "revision {revision}");
    }
}

/// Sorted by key.
async fn state(reader: &Reader, target: Target, prefix: &[u8]) -> crate::Result<Vec<Record>> {
    let moment = reader.locate(target, None).await?;
    let mut records: Vec<Record> = Vec::new();
    let mut visit = |record: Record| -> std::io::Result<()> {
        records.push(record);
        Ok(())
    };
    reader.state(&moment, Selection::All, &mut visit, &mut |_, _| {}).await?;

    records.retain(|record| record.key.starts_with(prefix));
    records.sort_by(|left, right| left.key.cmp(&right.key));
    Ok(records)
}

fn revisions(records: &[Record]) -> Vec<u64> {
    records.iter().map(|record| record.revision).collect()
}

#[tokio::test]
async fn two_archivers_keep_each_revision_and_the_history_of_keys() {
    let mut setup = Setup::new();
    let created = setup.apply(Op::put("rare", "first")).await;
    for index in 0..300 {
        setup.apply(Op::put(format!("paged/{index}"), "")).await;
    }
    let settings = Settings { snapshot_interval: Duration::from_millis(200), ..SETTINGS };
    setup.start(settings).await;
    setup.start(settings).await;

    let lease = setup.storage.lease_grant(HOUR, None).await.unwrap().id;
    let changed = setup.apply(Op::put_leased("rare", "second", lease)).await;
    let deleted = setup.apply(Op::delete_range(KeyRange::prefix("paged/"))).await;
    for round in 0..BLOCK {
        setup.apply(Op::put(format!("busy/{}", round % 7), round.to_string())).await;
        setup.apply(Op::delete(format!("busy/{}", round % 5))).await;
        setup.caught_up().await;
    }
    setup.until(|reader| reader.spans()[0].snapshot_count() > 1).await;
    eventually!(!setup.archive.numbers(&summary_directory(1)).await.unwrap().is_empty()).await;
    let reader = setup.stop().await;

    let [span] = reader.spans() else { panic!("{:?}", reader.spans()) };
    for revision in span.first().revision..=span.last.revision {
        setup.assert_restores(&reader, revision).await;
    }
    for revision in [span.first().revision, changed, deleted, span.last.revision - 9, span.last.revision] {
        assert_has_values(&setup, &reader, revision).await;
    }
    assert!(reader.verify(&mut |_, _| {}).await.unwrap().is_empty());
    assert_eq!(state(&reader, Target::Latest, b"rare").await.unwrap()[0].lease_ttl, 3600);

    assert_eq!(
        revisions(&reader.versions(span, b"rare", 0..=u64::MAX, 10).await.unwrap()),
        [changed, created]
    );
    assert_eq!(revisions(&reader.versions(span, b"rare", 0..=u64::MAX, 1).await.unwrap()), [changed]);
    let versions = reader.versions(span, b"paged/7", 0..=u64::MAX, 10).await.unwrap();
    assert_eq!((versions.len(), versions[0].revision, versions[0].is_deletion()), (2, deleted, true));
}

async fn assert_has_values(setup: &Setup, reader: &Reader, revision: u64) {
    let keys = ["busy/3", "missing", "paged/7", "rare"].map(Bytes::from);
    let moment = reader.locate(Target::Revision(revision), None).await.unwrap();
    let mut found = Vec::new();
    let mut keep = |record: Record| -> std::io::Result<()> {
        found.push((record.key, record.revision));
        Ok(())
    };
    reader.state(&moment, Selection::Keys(&keys.clone().into()), &mut keep, &mut |_, _| {}).await.unwrap();
    found.sort();

    let all = setup.storage.range(RangeRequest::new(KeyRange::all()).at(Revision::new(revision))).await;
    let wanted = all.unwrap().kvs.into_iter().filter(|kv| keys.contains(&kv.key));
    let expected: Vec<(Bytes, u64)> = wanted.map(|kv| (kv.key, kv.mod_revision.get())).collect();
    assert_eq!(found, expected, "revision {revision}");
}

#[tokio::test]
async fn time_selects_the_changes_before_it() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    let mut times = Vec::new();
    for value in ["1", "2", "3"] {
        setup.put_archived("a", value).await;
        times.push(Timestamp::now());
        // The next change must not have the same millisecond.
        sleep(POLL).await;
    }
    setup.put_archived("b", "").await;
    let reader = setup.stop().await;

    for (time, value) in times.iter().zip(["1", "2", "3"]) {
        assert_eq!(state(&reader, Target::Time(*time), b"a").await.unwrap()[0].value, value);
    }
    for outside in [Timestamp(0), Timestamp(i64::MAX)] {
        assert!(matches!(reader.locate(Target::Time(outside), None).await, Err(Error::NotArchived(_))));
    }

    let mut values: Vec<Bytes> = Vec::new();
    let mut visit = |change: Record| -> ControlFlow<()> {
        values.push(change.value);
        ControlFlow::Continue(())
    };
    let after = reader.locate(Target::Time(times[0]), None).await.unwrap().position.revision;
    let keys = [Bytes::from("a")].into();
    let scan =
        Scan { selection: Selection::Keys(&keys), after, last: u64::MAX, read_ahead: 4, pauses: &|_| false };
    reader.changes(&reader.spans()[0], scan, &mut visit).await.unwrap();
    assert_eq!(values, ["2", "3"]);
}

#[tokio::test]
async fn downtime_is_caught_up_unless_compaction_makes_a_gap() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    setup.stop().await;

    sleep(POLL).await;
    let down = Timestamp::now();
    sleep(POLL).await;
    let missed = setup.apply(Op::put("a", "missed")).await;
    setup.start(SETTINGS).await;
    let reader = setup.stop().await;

    setup.assert_restores(&reader, missed).await;
    let moment = reader.locate(Target::Time(down), None).await.unwrap();
    assert_eq!((moment.position.revision, moment.uncertain_since.is_some()), (missed - 1, true));

    let lost = setup.apply(Op::put("a", "lost")).await;
    let kept = setup.apply(Op::put("a", "kept")).await;
    setup.storage.compact(Revision::new(kept)).await.unwrap();
    setup.start(SETTINGS).await;
    let reader = setup.stop().await;

    assert_eq!(reader.spans().iter().map(|span| span.timeline).collect::<Vec<_>>(), [1, 1]);
    assert!(matches!(reader.locate(Target::Revision(lost), None).await, Err(Error::NotArchived(_))));
    setup.assert_restores(&reader, kept).await;
}

#[tokio::test]
async fn replaced_storage_with_the_same_id_and_a_higher_revision_gets_a_timeline() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    setup.put_archived("a", "old").await;
    setup.stop().await;

    setup.storage = Arc::new(Memory::new());
    setup.apply(Op::put("a", "new")).await;
    setup.apply(Op::put("b", "new")).await;
    setup.start(SETTINGS).await;
    setup.stop().await;

    setup.storage = Arc::new(Memory::new());
    setup.apply(Op::put("a", "went back")).await;
    setup.start(SETTINGS).await;
    let reader = setup.stop().await;

    assert_eq!(reader.spans().iter().map(|span| span.timeline).collect::<Vec<_>>(), [1, 2, 3]);
    assert_eq!(reader.highest_revision(), 3);
    assert!(matches!(reader.locate(Target::Revision(2), None).await, Err(Error::Ambiguous(_))));
    assert_eq!(reader.locate(Target::Revision(2), Some(1)).await.unwrap().timeline, 1);
    assert_eq!(state(&reader, Target::Latest, b"").await.unwrap()[0].value, "went back");
}

#[tokio::test]
async fn damage_names_the_last_moment_that_can_be_restored() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    setup.put_archived("a", "revision 2").await;
    let missing = setup.put_archived("a", "revision 3").await;
    setup.put_archived("a", "revision 4").await;
    let reader = setup.stop().await;
    setup.archive.delete(vec![segment_name(missing)]).await.unwrap();

    for target in [Target::Revision(3), Target::Revision(4), Target::Latest] {
        let outcome = state(&reader, target, b"").await;
        let Err(Error::Unrestorable { damage, last: Some(last) }) = outcome else { panic!("{outcome:?}") };
        assert_eq!((damage.file, last.position.revision), (segment_name(missing), 2));
    }
    setup.assert_restores(&reader, 2).await;
    assert_eq!(reader.verify(&mut |_, _| {}).await.unwrap().len(), 1);

    // A damaged end is never taken for the latest state, and the archiver begins again behind it.
    let end = Path::from(segment_name(reader.spans()[0].last.sequence + 1));
    setup.bucket.put(&end, PutPayload::from("cut off")).await.unwrap();
    let reader = setup.archive.reader().await.unwrap();
    assert!(matches!(reader.locate(Target::Latest, None).await, Err(Error::Unrestorable { .. })));

    let latest = setup.apply(Op::put("a", "revision 5")).await;
    setup.start(SETTINGS).await;
    let reader = setup.stop().await;
    setup.assert_restores(&reader, latest).await;
}

#[tokio::test]
async fn segments_of_another_archive_with_the_same_key_are_not_restored() {
    let key = Keys::generate();
    let mut other = Setup::with_key(&key);
    other.start(SETTINGS).await;
    let copied = other.put_archived("a", "other").await;
    other.stop().await;

    let mut setup = Setup::with_key(&key);
    setup.start(SETTINGS).await;
    for _ in 0..copied {
        setup.put_archived("a", "own").await;
    }
    let reader = setup.stop().await;

    for sequence in 1..=copied {
        let path = Path::from(segment_name(sequence));
        let file = other.bucket.get(&path).await.unwrap().bytes().await.unwrap();
        setup.bucket.put(&path, PutPayload::from(file)).await.unwrap();
    }

    let outcome = state(&reader, Target::Revision(2), b"").await;
    assert!(matches!(outcome, Err(Error::Unrestorable { .. })), "{outcome:?}");
}

#[tokio::test]
async fn earlier_snapshot_stands_in_for_a_damaged_one() {
    let mut setup = Setup::new();
    setup.apply(Op::put("a", "")).await;
    setup.start(Settings { snapshot_interval: Duration::ZERO, ..SETTINGS }).await;
    let revision = setup.apply(Op::put("b", "")).await;
    setup.until(|reader| reader.spans()[0].last_snapshot().at.revision == revision).await;
    let reader = setup.stop().await;

    let part = part_name(&reader.spans()[0].last_snapshot().name, 0);
    setup.archive.delete(vec![part]).await.unwrap();

    setup.assert_restores(&reader, revision).await;
    assert_eq!(reader.verify(&mut |_, _| {}).await.unwrap().len(), 1);
}

#[tokio::test]
async fn retention_deletes_files_and_releases_encryption_keys() {
    let by_age = Settings { snapshot_interval: Duration::ZERO, retention: Duration::ZERO, ..SETTINGS };
    for settings in [by_age, Settings { max_bytes: Some(100), ..SETTINGS }] {
        let mut setup = Setup::new();
        setup.start(SETTINGS).await;
        setup.put_archived("secret", "k8s:enc:aescbc:v1:old:\x01").await;
        setup.put_archived("secret", "k8s:enc:aescbc:v1:new:\x01").await;
        let reader = setup.stop().await;
        assert_eq!(reader.encryption_keys().len(), 2);
        let snapshot = &reader.spans()[0].last_snapshot().name;

        setup.start(settings).await;
        eventually!(setup.archive.segment_if_exists(1).await.unwrap().is_none()).await;
        let reader = setup.stop().await;

        assert!(!setup.archive.names(SNAPSHOTS).await.unwrap().contains(snapshot));
        let keys: Vec<&str> = reader.encryption_keys().iter().map(|used| used.key.name.as_str()).collect();
        assert_eq!(keys, ["new"]);
        assert!(reader.verify(&mut |_, _| {}).await.unwrap().is_empty());
        setup.assert_restores(&reader, 3).await;
    }
}

#[tokio::test]
async fn snapshots_go_on_if_an_old_key_is_removed_early() {
    let old = Keys::generate();
    let new = Keys::generate();
    let mut setup = Setup::with_key(&old);
    let often = Settings { snapshot_interval: Duration::ZERO, ..SETTINGS };
    setup.start(often).await;
    setup.until(|reader| reader.spans()[0].snapshot_count() > 1).await;
    setup.stop().await;

    setup.archive =
        Archive::new(Bucket::new(setup.bucket.clone()), Keys::parse(&format!("{new}{old}")).unwrap());
    let revision = setup.apply(Op::put("a", "")).await;
    setup.start(SETTINGS).await;
    setup.stop().await;

    // At first, retention needs a snapshot with the old key.
    setup.archive = Archive::new(Bucket::new(setup.bucket.clone()), Keys::parse(&new).unwrap());
    setup.start(Settings { retention: POLL, ..often }).await;
    setup.until(|reader| reader.spans()[0].first().revision == revision).await;

    let reader = setup.stop().await;
    setup.assert_restores(&reader, revision).await;
}

#[tokio::test]
async fn archiver_with_another_key_writes_no_segment() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    setup.stop().await;
    let directory = format!("{SEGMENTS}/{:012}", 0);
    let before = setup.archive.numbers(&directory).await.unwrap();

    let other = Archive::new(Bucket::new(setup.bucket.clone()), Keys::parse(&Keys::generate()).unwrap());
    let outcome = run(other, setup.storage.clone(), SETTINGS, CancellationToken::new()).await;

    assert!(matches!(outcome, Err(Error::WrongKey(_))), "{outcome:?}");
    assert_eq!(setup.archive.numbers(&directory).await.unwrap(), before);
}

#[tokio::test]
async fn lost_newest_segments_are_noticed_by_their_summary() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    for _ in 0..40 {
        setup.put_archived("a", "").await;
    }
    eventually!(setup.archive.numbers(&summary_directory(1)).await.unwrap().len() >= 2).await;
    let last = setup.stop().await.spans()[0].last.sequence;
    setup.archive.delete((20..=last).map(segment_name).collect()).await.unwrap();

    let reader = setup.archive.reader().await.unwrap();
    assert_eq!(reader.damaged_end().unwrap().file, segment_name(20));
    assert!(matches!(reader.locate(Target::Latest, None).await, Err(Error::Unrestorable { .. })));

    // A new segment with a summarized number would be hidden from searches.
    let latest = setup.apply(Op::put("b", "")).await;
    setup.start(SETTINGS).await;
    let reader = setup.stop().await;
    assert!(reader.spans()[1].first().sequence >= 32, "{reader:?}");
    setup.assert_restores(&reader, latest).await;
}

#[tokio::test]
async fn archiver_of_another_cluster_leaves_a_quiet_archive_alone() {
    let mut setup = Setup::new();
    setup.start(SETTINGS).await;
    setup.put_archived("a", "production").await;

    let drill = Arc::new(Memory::new());
    let outcome = run(setup.archive.clone(), drill, SETTINGS, CancellationToken::new()).await;

    assert!(matches!(outcome, Err(Error::InUse)), "{outcome:?}");
    assert_eq!(setup.stop().await.spans().len(), 1);
}

/// The file has a key, and then the name and base64 of each file. Never change it: add one for each new format.
#[tokio::test]
async fn archive_of_format_1_opens() {
    let mut lines = include_str!("../../testdata/format-1.txt").lines();
    let keys = Keys::parse(lines.next().unwrap()).unwrap();
    let directory = tempfile::tempdir().unwrap();
    for (name, content) in lines.map(|line| line.split_once(' ').unwrap()) {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, STANDARD.decode(content).unwrap()).unwrap();
    }

    let reader = Archive::open(directory.path().to_str().unwrap(), keys).unwrap().reader().await.unwrap();

    let expected = Record {
        key: "b".into(),
        value: "leased".into(),
        revision: 3,
        create_revision: 3,
        version: 1,
        lease: 7,
        lease_ttl: 60,
        time: Timestamp(2000),
        earliest: Timestamp(1500),
    };
    assert_eq!(state(&reader, Target::Latest, b"").await.unwrap(), [expected]);
    assert_eq!(
        revisions(&reader.versions(&reader.spans()[0], b"a", 0..=u64::MAX, 10).await.unwrap()),
        [4, 2]
    );
    assert_eq!(reader.encryption_keys()[0].key.name, "key1");
}
