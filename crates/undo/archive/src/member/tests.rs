//! A history on a real directory, with storage in memory. The tests delete packs as a member does.

use super::{KEY_FILE, MakeRoom, MemberHistory, PACKS, delete_history, keep};
use crate::{Archive, Error, Keys, Reader, Record, Selection, Settings, Target, run};
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::eventually;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

const HOUR: Duration = Duration::from_secs(3600);
const RARE_SNAPSHOTS: Settings = Settings {
    interval: Duration::from_millis(10),
    snapshot_interval: HOUR,
    retention: HOUR,
    max_bytes: None,
};
const FREQUENT_SNAPSHOTS: Settings = Settings { snapshot_interval: Duration::ZERO, ..RARE_SNAPSHOTS };

struct Setup {
    /// Has the data directory.
    root: TempDir,
    path: PathBuf,
    history: Arc<MemberHistory>,
    storage: Arc<Memory>,
}

impl Setup {
    fn new() -> Setup {
        let root = TempDir::new().unwrap();
        let path = root.path().join("data/history");
        fs::create_dir_all(&path).unwrap();
        fs::write(path.join(KEY_FILE), Keys::generate()).unwrap();

        let history = Arc::new(MemberHistory::new(File::open(root.path().join("data")).unwrap(), &path));
        Setup { root, path, history, storage: Arc::new(Memory::new()) }
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn keys(&self) -> Keys {
        Keys::read(&self.path().join(KEY_FILE)).unwrap()
    }

    /// The history as its member writes it.
    async fn own(&self) -> Archive {
        let make_room: MakeRoom = Arc::new(|_| Ok(()));
        keep::open(&self.history, &make_room).await.unwrap().archive
    }

    /// The history as release 0.4 writes and reads it.
    fn loose(&self) -> Archive {
        Archive::new(crate::bucket::directory(self.path(), false).unwrap(), self.keys())
    }

    /// The history as a tool reads it.
    async fn reader(&self) -> crate::Result<Reader> {
        Archive::open(self.path().to_str().unwrap(), self.keys())?.reader().await
    }

    fn packs(&self) -> Vec<String> {
        list(&self.path().join(PACKS))
    }

    /// Runs an archiver for `count` writes, each in its own segment. The value of a write is its revision.
    async fn archive(&self, archive: &Archive, settings: Settings, count: usize) -> Reader {
        let stop = CancellationToken::new();
        let writing = async {
            for _ in 0..count {
                let revision = self.storage.revision().await.unwrap().get();
                let has_all = |reader: Reader| reader.spans().last().unwrap().last.revision == revision;
                eventually!(every = settings.interval, archive.reader().await.is_ok_and(has_all)).await;

                let put = Op::put("key", (revision + 1).to_string());
                self.storage.txn(Txn::new().then(put)).await.unwrap();
            }
            stop.cancel();
        };

        let (outcome, ()) =
            tokio::join!(run(archive.clone(), self.storage.clone(), settings, stop.clone()), writing);
        outcome.unwrap();
        archive.reader().await.unwrap()
    }
}

fn list(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names = Vec::from_iter(entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()));
    names.sort();
    names
}

/// Checks all files and the state at each revision. Returns the first and the last revision.
async fn assert_intact(reader: &Reader) -> (u64, u64) {
    assert_eq!(reader.verify(&mut |_, _| {}).await.unwrap(), []);
    let [span] = reader.spans() else { panic!("the history has a gap: {reader:?}") };

    for revision in span.first().revision.max(2)..=span.last.revision {
        let moment = reader.locate(Target::Revision(revision), None).await.unwrap();
        let mut values = Vec::new();
        let mut visit = |record: Record| {
            values.push(record.value);
            Ok(())
        };
        reader.state(&moment, Selection::All, &mut visit, &mut |_, _| {}).await.unwrap();
        assert_eq!(values, [revision.to_string()]);
    }
    (span.first().revision, span.last.revision)
}

#[tokio::test]
async fn segments_share_a_file_and_a_torn_end_is_cut_off() {
    let setup = Setup::new();
    setup.archive(&setup.own().await, RARE_SNAPSHOTS, 20).await;
    let packs = setup.packs();
    assert_eq!(packs.len(), 2, "{packs:?}");

    let torn = super::frame::encode("segments/torn", &[1; 100_000]);
    let mut pack = File::options().append(true).open(setup.path().join(PACKS).join(&packs[1])).unwrap();
    pack.write_all(&torn[..90_000]).unwrap();
    setup.archive(&setup.own().await, RARE_SNAPSHOTS, 20).await;

    assert_eq!(setup.packs(), packs);
    assert_eq!(assert_intact(&setup.reader().await.unwrap()).await, (1, 41));
}

#[tokio::test]
async fn what_remains_after_each_deletion_is_a_history() {
    let setup = Setup::new();
    let mut reader = setup.archive(&setup.own().await, FREQUENT_SNAPSHOTS, 5).await;
    while reader.spans()[0].snapshot_count() < 4 {
        reader = setup.archive(&setup.own().await, FREQUENT_SNAPSHOTS, 5).await;
    }
    let span = &reader.spans()[0];

    for pack in setup.packs() {
        fs::remove_file(setup.path().join(PACKS).join(&pack)).unwrap();
        let left = setup.packs().concat();
        match span.snapshots.iter().find(|snapshot| left.contains(&snapshot.name)) {
            Some(oldest) => {
                let left = assert_intact(&setup.reader().await.unwrap()).await;
                assert_eq!(left, (oldest.at.revision, span.last.revision));
            }
            None => assert!(matches!(setup.reader().await, Err(Error::Empty))),
        }
    }
}

#[tokio::test]
async fn archiver_goes_on_without_the_oldest_packs_and_begins_again_without_a_snapshot() {
    let setup = Setup::new();
    let own = setup.own().await;
    while setup.archive(&own, FREQUENT_SNAPSHOTS, 5).await.spans()[0].snapshot_count() < 3 {}

    fs::remove_file(setup.path().join(PACKS).join(&setup.packs()[0])).unwrap();
    let (first, last) = assert_intact(&setup.reader().await.unwrap()).await;
    let reader = setup.archive(&own, RARE_SNAPSHOTS, 2).await;
    assert_eq!(assert_intact(&reader).await, (first, last + 2));

    for pack in setup.packs().iter().filter(|pack| pack.ends_with(".snapshot")) {
        fs::remove_file(setup.path().join(PACKS).join(pack)).unwrap();
    }
    let incomplete = super::frame::encode("snapshots/1-incomplete/000000", b"part");
    fs::write(setup.path().join(PACKS).join("00000000000001-1-incomplete.snapshot"), incomplete).unwrap();
    let reader = setup.archive(&setup.own().await, RARE_SNAPSHOTS, 2).await;
    assert_eq!(assert_intact(&reader).await, (last + 2, last + 4));
}

/// To a process, a directory that is moved to a path looks like a volume that is mounted there.
#[tokio::test]
async fn volume_over_the_data_directory_gets_no_file_and_gives_no_key() {
    let setup = Setup::new();
    let (data, hidden) = (setup.root.path().join("data"), setup.root.path().join("hidden"));
    setup.archive(&setup.own().await, RARE_SNAPSHOTS, 2).await;

    fs::rename(&data, &hidden).unwrap();
    fs::create_dir(&data).unwrap();
    let own = setup.own().await;
    setup.archive(&own, RARE_SNAPSHOTS, 2).await;
    assert!(list(&data).is_empty());

    fs::rename(&hidden, &data).unwrap();
    setup.archive(&own, RARE_SNAPSHOTS, 2).await;
    assert_eq!(assert_intact(&setup.reader().await.unwrap()).await, (1, 7));
}

#[tokio::test]
async fn volume_over_the_history_gets_a_history_with_its_own_key() {
    let setup = Setup::new();
    let (hidden, volume) = (setup.root.path().join("hidden"), setup.root.path().join("volume"));
    setup.archive(&setup.own().await, RARE_SNAPSHOTS, 2).await;

    fs::rename(setup.path(), &hidden).unwrap();
    fs::create_dir(setup.path()).unwrap();
    let on_volume = setup.own().await;
    fs::rename(setup.path(), &volume).unwrap();
    fs::rename(&hidden, setup.path()).unwrap();

    assert_eq!(assert_intact(&setup.archive(&on_volume, RARE_SNAPSHOTS, 2).await).await, (3, 5));
    assert_eq!(assert_intact(&setup.reader().await.unwrap()).await, (1, 3));
}

#[tokio::test]
async fn deletion_empties_a_linked_history_and_follows_no_link_in_it() {
    let setup = Setup::new();
    setup.archive(&setup.loose(), RARE_SNAPSHOTS, 1).await;
    setup.archive(&setup.own().await, RARE_SNAPSHOTS, 1).await;

    let (linked, foreign) = (setup.root.path().join("linked"), setup.root.path().join("foreign"));
    fs::rename(setup.path(), &linked).unwrap();
    symlink(&linked, setup.path()).unwrap();
    fs::create_dir_all(foreign.join("kept")).unwrap();
    symlink(&foreign, linked.join("segments/link")).unwrap();

    delete_history(&setup.history).await;
    assert!(setup.history.is_absent() && list(&linked).is_empty());
    assert_eq!(list(&foreign), ["kept"]);
}

#[tokio::test]
async fn loose_files_are_continued_until_they_expire() {
    let setup = Setup::new();
    setup.archive(&setup.loose(), RARE_SNAPSHOTS, 20).await;
    setup.archive(&setup.own().await, RARE_SNAPSHOTS, 20).await;
    assert_eq!(assert_intact(&setup.reader().await.unwrap()).await, (1, 41));

    let expiring = Settings { retention: Duration::ZERO, ..FREQUENT_SNAPSHOTS };
    eventually!({
        setup.archive(&setup.own().await, expiring, 10).await;
        list(setup.path()) == [KEY_FILE, PACKS]
    })
    .await;
    assert!(assert_intact(&setup.reader().await.unwrap()).await.0 > 21);
}

#[tokio::test]
async fn packs_are_dropped_after_a_downgrade_has_used_their_numbers() {
    let setup = Setup::new();
    setup.archive(&setup.loose(), RARE_SNAPSHOTS, 3).await;
    setup.archive(&setup.own().await, FREQUENT_SNAPSHOTS, 10).await;

    setup.archive(&setup.loose(), RARE_SNAPSHOTS, 3).await;

    let upgraded = setup.archive(&setup.own().await, RARE_SNAPSHOTS, 3).await;
    assert_eq!(assert_intact(&upgraded).await, (1, 20));
}
