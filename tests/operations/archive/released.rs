//! The archives of releases 0.2.0 to 0.5.0 can be restored and continued. `../releases/data/README.md` describes them.

use super::Archive;
use crate::releases::formats::{self, KEYS};
use crate::support::put;
use pintle_storage::Storage;
use pintle_tests::Directory;
use pintle_tests::member::Plan;

const RELEASES: [&str; 4] = ["77a1644", "df989f4", "dd422fa", "30f378b"];

fn unpack_archive(release: &str, directory: &Directory) -> Archive {
    formats::unpack(release, "archive.tar.gz", directory);
    Archive::in_directory(directory)
}

#[tokio::test]
async fn earlier_moment_is_restored() {
    for release in RELEASES {
        assert_earlier_moment_is_restored(release).await;
    }
}

async fn assert_earlier_moment_is_restored(release: &str) {
    let directory = Directory::new();
    let archive = unpack_archive(release, &directory);

    let mut restored = archive.restored_keys(&["--to-revision=37"]).await;

    let leased = restored.pop().unwrap();
    assert_eq!(leased.key, "leased");
    assert!(leased.lease.is_some());
    formats::assert_first_keys(&restored, 35);
}

/// After an upgrade, the archive has neither a gap nor a new timeline.
#[tokio::test]
async fn archiver_continues_it() {
    for release in RELEASES {
        assert_archiver_continues_it(release).await;
    }
}

async fn assert_archiver_continues_it(release: &str) {
    let directory = Directory::new();
    let archive = unpack_archive(release, &directory);
    let data = formats::unpack_member(release, &directory);
    let plan = Plan::new(1, "formats");
    let _member = plan.start_with(0, &data, &[]);
    plan.healthy().await;

    // The files get older each day, but must neither be dropped nor be replaced by a new snapshot.
    let flags = ["--retention=876000h", "--snapshot-interval=876000h"];
    let archiver = archive.start(&plan.clients, &flags, directory.path().join("archiver.log"));
    let written = plan.storage().txn(put("new", "x")).await.unwrap();
    let spans = archive.until(written.revision.get()).await;
    archiver.stop().await;

    assert_eq!(spans.len(), 1, "{spans:?}");
    assert_eq!(spans[0]["snapshots"], 1, "{spans:?}");
    archive.ctl(&["archive", "verify", &archive.url]).await.assert_success();

    let mut restored = archive.restored_keys(&[]).await;
    assert_eq!(restored.pop().unwrap().key, "new");
    formats::assert_first_keys(&restored, KEYS);
}
