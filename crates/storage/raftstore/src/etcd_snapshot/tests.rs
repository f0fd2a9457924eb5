//! Round trips, and damaged files, which must lead to errors and never to panics.

use super::*;
use crate::files::{Files, MemoryFiles};
use std::io::Cursor;
use std::sync::Arc;

const LEASE: i64 = 0x7000_0000_0000_0001;

fn record(number: u64) -> Record {
    // One value is longer than many pages.
    let length = if number == 700 { 300_000 } else { usize::try_from(number % 900).unwrap() };
    Record {
        key: Bytes::from(format!("/registry/pods/{number:06}")),
        value: Bytes::from(vec![u8::try_from(number % 251).unwrap(); length]),
        version: Version {
            at: ChangeId { revision: number + 2, sub: u32::try_from(number % 2).unwrap() },
            created: number + 1,
            version: 2,
            lease: if number.is_multiple_of(10) { LEASE } else { 0 },
        },
    }
}

fn leases() -> Vec<LeaseRecord> {
    vec![LeaseRecord::new(7, 60), LeaseRecord::new(LEASE, 3600)]
}

fn written(records: &[Record]) -> Vec<u8> {
    let metadata = initial_metadata(9000, AuthState::default());
    let header = SnapshotHeader { metadata, leases: leases() };
    let file =
        write::<_, io::Error>(Cursor::new(Vec::new()), &header, |add| records.iter().try_for_each(add));
    file.unwrap().into_inner()
}

fn file(bytes: &[u8]) -> Arc<dyn File> {
    let file = MemoryFiles::default().create("db", 0).unwrap();
    file.write_at(bytes, 0).unwrap();
    file
}

fn read(bytes: &[u8]) -> Result<(SnapshotHeader, Vec<Record>), EtcdSnapshotError> {
    let file = file(bytes);
    let snapshot = EtcdSnapshot::open(&*file)?.ok_or_else(|| damaged("not a bbolt file"))?;

    let mut records = Vec::new();
    let outcome = snapshot.visit(&*file, &mut |record| {
        records.push(record);
        Ok::<(), ()>(())
    })?;
    assert_eq!(outcome, Ok(()));
    Ok((snapshot.header, records))
}

#[test]
fn reads_back_all_written_records() {
    // No page, one page, one branch, several levels of branches.
    for count in [0, 1, 5000] {
        let records: Vec<Record> = (0..count).map(record).collect();
        let bytes = written(&records);
        assert_eq!(bytes.len() % 4096, 0);

        let (header, found) = read(&bytes).unwrap();
        assert_eq!((header.metadata.revision, header.metadata.compacted), (9000, 9000));
        assert_eq!(header.metadata.cluster_version, 3);
        assert_eq!(header.leases, leases());
        assert!(found == records, "{count} records");
    }
}

#[test]
fn uses_the_newest_intact_meta_page() {
    let bytes = written(&[record(1)]);
    for page in [0, 1] {
        let mut torn = bytes.clone();
        torn[page * 4096 + 40] ^= 1;
        assert_eq!(read(&torn).unwrap().1, [record(1)], "page {page} is damaged");
    }

    assert!(EtcdSnapshot::open(&*file(b"something else")).unwrap().is_none());
}

#[test]
fn survives_damaged_files() {
    let records: Vec<Record> = (0..200).map(record).collect();
    let bytes = written(&records);
    let step = if pintle_skip::is_long_run() { 13 } else { 97 };

    for at in (2 * 4096..bytes.len()).step_by(step) {
        let mut damaged_bytes = bytes.clone();
        damaged_bytes[at] ^= 0x81;
        // bbolt has no checksums for values, so only termination is tested.
        drop(read(&damaged_bytes));
    }

    for length in (0..bytes.len()).step_by(4096) {
        assert!(read(&bytes[..length]).is_err(), "truncated to {length}");
    }
}

/// Tests the markers left by `etcdutl snapshot restore --bump-revision`, and a deleted key.
#[test]
fn ignores_markers_and_deleted_keys() {
    let at = |revision| ChangeId { revision, sub: 0 };
    let mut writer = write::BoltWriter::begin(Cursor::new(Vec::new())).unwrap();
    let mut keys = writer.bucket("key");
    keys.add(encode_revision(at(3)), encode(&record(1))).unwrap();
    let deletion = KeyValue { key: record(1).key, ..KeyValue::default() };
    keys.add([encode_revision(at(4)), b"t".to_vec()].concat(), deletion.encode_to_vec()).unwrap();
    keys.add(encode_revision(at(500)), Vec::new()).unwrap();
    keys.finish().unwrap();

    let (header, records) = read(&writer.finish().unwrap().into_inner()).unwrap();
    assert_eq!((header.metadata.revision, records.len()), (500, 0));
}
