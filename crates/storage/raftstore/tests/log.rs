//! The log with power loss, I/O errors and damaged files: acknowledged entries must survive, and damaged ones must be
//! detected.

use bytes::Bytes;
use pintle_raftstore::files::{Files, MemoryFiles, SystemFiles};
use pintle_raftstore::log::{Entry, Log, LogError, OpenError, Options, Purged};
use pintle_testkit::random::Rng;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::sync_channel;
use tempfile::TempDir;

const SMALL: Options = Options { segment_bytes: 8192, cached_bytes: 2048, batch_bytes: 4096, queue: 16 };

fn open(files: &MemoryFiles) -> Result<Log, OpenError> {
    Log::open(Arc::new(files.clone()), SMALL)
}

/// Expected content of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Model {
    first: u64,
    entries: Vec<Bytes>,
    vote: Option<Bytes>,
    purged: Option<u64>,
}

impl Model {
    fn next(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    fn of(log: &Log) -> Model {
        let state = log.state();
        let purged = state.purged.map(|purged| purged.index);
        let after_purged = purged.map_or(0, |purged| purged + 1);
        let (first, end) =
            log.range().map_or((after_purged, after_purged), |(first, last)| (first, last + 1));

        let mut entries = Vec::new();
        while first + (entries.len() as u64) < end {
            let from = first + entries.len() as u64;
            let read = log.reader().read(from..end, 3000).unwrap();
            assert!(!read.is_empty() && read[0].index == from);
            entries.extend(read.into_iter().map(|entry| entry.payload));
        }

        Model { first, entries, vote: state.vote, purged }
    }
}

/// Performs a random operation on a log and its model. Returns the states in which the log may be found from now on;
/// the last one is final.
fn step(log: &mut Log, model: &mut Model, rng: &mut Rng, acknowledged: &Arc<AtomicUsize>) -> Vec<Model> {
    let acknowledged = Arc::clone(acknowledged);
    let done = Box::new(move |outcome: Result<(), LogError>| {
        if outcome.is_ok() {
            acknowledged.fetch_add(1, Ordering::SeqCst);
        }
    });

    let mut states = Vec::new();
    match rng.below(10) {
        0 => {
            let vote = Bytes::from(format!("vote {}", rng.next_u64()));
            model.vote = Some(vote.clone());
            log.save_vote(vote, done);
        }
        1 if !model.entries.is_empty() => {
            let from = model.first + rng.below(model.entries.len() as u64 + 1);
            model.entries.truncate((from - model.first) as usize);
            log.truncate(from, done);
        }
        2 if !model.entries.is_empty() => {
            let index = model.first + rng.below(model.entries.len() as u64);
            model.entries.drain(..=(index - model.first) as usize);
            model.first = index + 1;
            model.purged = Some(index);
            log.purge(Purged { index, id: Bytes::from(index.to_string()) }, done);
        }
        kind => {
            let count = 1 + rng.below(4);
            let entries: Vec<Entry> = (0..count)
                .map(|n| {
                    let length = if kind == 3 { rng.below(20_000) } else { rng.below(600) };
                    let payload = Bytes::from(vec![rng.below(255) as u8; length as usize]);
                    Entry { index: model.next() + n, payload }
                })
                .collect();
            for entry in &entries {
                model.entries.push(entry.payload.clone());
                states.push(model.clone());
            }
            log.append(entries, done);
        }
    }

    if rng.one_in(4) {
        log.save_committed(Bytes::from(model.next().to_string()));
    }
    if states.is_empty() { vec![model.clone()] } else { states }
}

#[test]
fn a_log_has_all_acknowledged_operations_after_power_loss() {
    for seed in crate::seeds(400) {
        let mut rng = Rng::new(seed);
        let files = MemoryFiles::new();
        let mut model = Model::default();

        for _life in 0..4 {
            let mut log = Log::open(Arc::new(files.clone()), SMALL)
                .unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            assert_eq!(Model::of(&log), model, "seed {seed}");

            let acknowledged = Arc::new(AtomicUsize::new(0));
            files.fail_after(rng.below(60));
            let mut history = vec![vec![model.clone()]];
            for _ in 0..1 + rng.below(60) {
                history.push(step(&mut log, &mut model, &mut rng, &acknowledged));
            }
            drop(log);

            let acknowledged_count = acknowledged.load(Ordering::SeqCst);
            let loss = rng.below(3);
            files.lose_power(|| loss == 0 || (loss == 1 && rng.one_in(2)));
            let log = open(&files).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            let found = Model::of(&log);

            // Operations that were not acknowledged may have become durable, too.
            let promised = history[acknowledged_count].last();
            let later = history[acknowledged_count + 1..].iter().flatten();
            assert!(
                promised.into_iter().chain(later).any(|state| *state == found),
                "seed {seed}: {acknowledged_count} of {} operations were acknowledged, but the log has none of the \
                 allowed states",
                history.len() - 1
            );
            model = found;
        }
    }
}

fn filled() -> (MemoryFiles, Model) {
    let files = MemoryFiles::new();
    let mut log = open(&files).unwrap();
    let mut model = Model::default();
    for index in 0..40u8 {
        let payload = Bytes::from(vec![index; 700]);
        model.entries.push(payload.clone());
        append(&mut log, Entry { index: index.into(), payload }).unwrap();
    }
    (files, model)
}

fn append(log: &mut Log, entry: Entry) -> Result<(), LogError> {
    let (sender, receiver) = sync_channel(1);
    log.append(vec![entry], Box::new(move |outcome| sender.send(outcome).unwrap()));
    receiver.recv().unwrap()
}

#[test]
fn a_flipped_byte_in_an_acknowledged_record_is_detected() {
    let (files, model) = filled();
    let mut names = files.list().unwrap();
    names.sort();
    assert!(names.len() > 3, "{names:?}");

    for name in &names[..names.len() - 1] {
        for offset in (0..6000).step_by(97) {
            files.flip(name, offset);
            match open(&files).map(|log| Model::of(&log)) {
                Err(OpenError::Damaged(damage)) => assert_eq!(damage.file(), format!("log/{name}")),
                other => panic!("byte {offset} of {name} was flipped, but the log opened: {other:?}"),
            }
            files.flip(name, offset);
        }
    }

    // No power loss changes a bit, so even that in the last record is damage.
    let newest = names.last().unwrap();
    let in_last_record = files.bytes(newest).windows(700).position(|bytes| bytes == [39; 700]).unwrap();
    for offset in [40, in_last_record] {
        files.flip(newest, offset);
        assert!(matches!(open(&files), Err(OpenError::Damaged { .. })), "byte {offset}");
        files.flip(newest, offset);
    }

    assert_eq!(Model::of(&open(&files).unwrap()), model);
}

/// A log without a cache that has compressed three records of 30 entries each, and those entries.
fn compressed() -> (MemoryFiles, Log, Vec<Entry>) {
    let files = MemoryFiles::new();
    let options = Options { cached_bytes: 0, batch_bytes: 1 << 20, ..SMALL };
    let mut log = Log::open(Arc::new(files.clone()), options).unwrap();

    // A record has several groups.
    let entries: Vec<Entry> =
        (0..90u8).map(|n| Entry { index: n.into(), payload: vec![n; 10_000].into() }).collect();
    for part in entries.chunks(30) {
        let (sender, receiver) = sync_channel(1);
        log.append(part.to_vec(), Box::new(move |outcome| sender.send(outcome).unwrap()));
        receiver.recv().unwrap().unwrap();
    }
    (files, log, entries)
}

#[test]
fn compressed_entries_are_read_alone_and_together() {
    let (files, log, entries) = compressed();
    assert_eq!(log.size(), SMALL.segment_bytes, "all fit into one segment");
    let reopened = open(&files.after_exit()).unwrap();

    for reader in [log.reader(), reopened.reader()] {
        assert!(reader.needs_disk(89));
        assert_eq!(reader.read(0..90, usize::MAX).unwrap(), entries);
        for entry in &entries {
            assert_eq!(reader.read(entry.index..90, 1).unwrap(), std::slice::from_ref(entry));
        }
    }
}

#[test]
fn a_flipped_byte_in_a_compressed_record_is_detected() {
    let (files, log, _) = compressed();
    let name = files.list().unwrap().remove(0);
    let lengths = record_lengths(&files);

    // The operations of the first batch, which other compressed ones follow.
    for offset in (lengths[0] + 9..lengths[0] + lengths[1]).step_by(7) {
        files.flip(&name, offset);
        assert!(log.reader().read(0..30, usize::MAX).is_err(), "byte {offset}");
        assert!(matches!(open(&files), Err(OpenError::Damaged { .. })), "byte {offset}");
        files.flip(&name, offset);
    }
}

/// Returns the lengths of all records.
fn record_lengths(files: &MemoryFiles) -> Vec<usize> {
    let mut lengths = Vec::new();
    for name in files.list().unwrap() {
        let bytes = files.bytes(&name);
        let mut at = 0;
        while let Some(prefix) = bytes.get(at..at + 4)
            && prefix != [0; 4]
        {
            // The prefix counts neither itself nor the checksum.
            let length = 8 + u32::from_le_bytes(prefix.try_into().unwrap()) as usize;
            lengths.push(length);
            at += length;
        }
    }
    lengths
}

#[test]
fn many_entries_share_records_of_limited_length() {
    let files = MemoryFiles::new();
    let mut log = open(&files).unwrap();
    let mut rng = Rng::new(1);
    let entries: Vec<Entry> = (0..200)
        .map(|index| Entry { index, payload: rng.bytes(if index == 7 { 9000 } else { 700 }) })
        .collect();

    let (sender, receiver) = sync_channel(2);
    for part in entries.chunks(150) {
        let sender = sender.clone();
        let files = files.clone();
        let last = part.last().unwrap().index;
        let done = move |outcome: Result<(), LogError>| {
            outcome.unwrap();
            let durable = open(&files.after_power_loss(|| false)).unwrap();
            sender.send(durable.range().unwrap().1 >= last).unwrap();
        };
        log.append(part.to_vec(), Box::new(done));
    }
    assert!(receiver.recv().unwrap() && receiver.recv().unwrap(), "acknowledged before it was durable");

    drop(log);
    let mut lengths = record_lengths(&files);
    lengths.sort_unstable();
    let largest = lengths.pop().unwrap();
    assert!(
        (9000..9100).contains(&largest),
        "{largest}: an entry that is too long for a shared record has its own"
    );
    assert!(lengths.pop().unwrap() <= SMALL.batch_bytes, "{lengths:?}");

    let log = open(&files).unwrap();
    assert_eq!(log.reader().read(0..1000, usize::MAX).unwrap(), entries);
}

#[test]
fn a_record_of_any_length_can_be_read() {
    // Earlier versions could write such a record. It contains one entry of zeros, so the file can be sparse.
    const PAYLOAD: usize = 257 << 20;
    let directory = TempDir::new().unwrap();
    let files = SystemFiles::open(directory.path()).unwrap();
    let file = files.create("0000000000000001.log", 0).unwrap();

    let crc_of_part = crc32c::crc32c(&vec![0; 1 << 20]);
    let crc_of_zeros =
        |before| (0..PAYLOAD >> 20).fold(before, |crc, _| crc32c::crc32c_combine(crc, crc_of_part, 1 << 20));
    let mut at = 0;
    let mut write = |start: &[u8], zeros: usize| {
        let length = start.len() + zeros;
        let position = [1, at as u64, length as u64].map(u64::to_le_bytes).concat();
        let crc = crc32c::crc32c_append(crc32c::crc32c(&position), start);
        let crc = if zeros > 0 { crc_of_zeros(crc) } else { crc };
        let record = [&(length as u32).to_le_bytes(), &crc.to_le_bytes(), start].concat();
        file.write_at(&record, at as u64).unwrap();
        at += 8 + length;
        // More data follows the record.
        file.write_at(&[0; 100], at as u64).unwrap();
    };

    write(&[b"\x01PNTLLOG1".as_slice(), &1u64.to_le_bytes()].concat(), 0);
    let length = (PAYLOAD as u32).to_le_bytes();
    write(
        &[b"\x02\x01".as_slice(), &1u64.to_le_bytes(), &crc_of_zeros(0).to_le_bytes(), &length].concat(),
        PAYLOAD,
    );

    // Opening the log rewrites its last record, which is this one.
    write(b"\x02", 0);

    let log = Log::open(Arc::new(files), SMALL).unwrap();
    let entry = log.reader().read(0..9, 1).unwrap().remove(0);
    assert_eq!((entry.index, entry.payload.len()), (1, PAYLOAD));
}

/// Returns values that contain many byte sequences that look like the start of a record.
fn misleading_values() -> Vec<Vec<u8>> {
    let entry = [30, 1, 0, 0, 9, 9, 9, 9, 2, 1, 1, 0, 0, 0, 0, 0, 0, 0, 9, 9, 9, 9, 8, 0, 0, 0];
    let nested = [0, 0, 4, 0, 2, 3, 0, 0, 2, 3, 0, 0];
    // Longer than the 256 KiB that the records in `nested` claim to have.
    let length = if pintle_skip::is_long_run() { 1_400_000 } else { 300_000 };
    [vec![1], vec![2], vec![3], vec![2, 6, 0, 0, 0, 1, 0, 0], entry.to_vec(), nested.to_vec()]
        .map(|pattern| pattern.into_iter().cycle().take(length).collect())
        .to_vec()
}

/// Creates a log whose entry 2 has this value as it is. After two entries that don't shrink, it is not compressed.
fn with_plain_value(files: &MemoryFiles, options: Options, value: Vec<u8>) -> Log {
    let mut log = Log::open(Arc::new(files.clone()), options).unwrap();
    for index in 0..2 {
        append(&mut log, Entry { index, payload: Rng::new(1).bytes(5000) }).unwrap();
    }

    let length = value.len();
    append(&mut log, Entry { index: 2, payload: value.into() }).unwrap();
    assert!(record_lengths(files).last().is_some_and(|last| *last > length), "the value is compressed");
    log
}

#[test]
fn an_incomplete_record_is_dropped_regardless_of_its_value() {
    for (case, value) in misleading_values().into_iter().enumerate() {
        let files = MemoryFiles::new();
        let options = Options { segment_bytes: 20 << 20, ..SMALL };
        drop(with_plain_value(&files, options, value));

        let name = &files.list().unwrap()[0];
        let end: usize = record_lengths(&files).iter().sum();
        files.open(name).unwrap().write_at(&[0; 4096], end as u64 - 4096).unwrap();

        let mut log = Log::open(Arc::new(files.clone()), options).unwrap();
        assert_eq!(log.range(), Some((0, 1)), "value {case}");
        append(&mut log, Entry { index: 2, payload: Bytes::from_static(b"second") }).unwrap();
        drop(log);
        assert_eq!(Log::open(Arc::new(files), options).unwrap().range(), Some((0, 2)), "value {case}");
    }
}

#[test]
fn everything_readable_after_opening_is_durable() {
    // The following writes are a segment, a record, another segment, and a record.
    for before in [0, 1, 13, 30] {
        for operation in 0..8 {
            let files = MemoryFiles::new();
            let mut log = open(&files).unwrap();
            let entry = |index| Entry { index, payload: Bytes::from(vec![b'x'; 600]) };
            (0..before).for_each(|index| append(&mut log, entry(index)).unwrap());

            files.fail_once_after(operation);
            let failed = append(&mut log, entry(before)).is_err();
            drop(log);
            assert_eq!(failed, files.failures() > 0);

            let files = files.after_exit();
            let found = Model::of(&open(&files).unwrap());
            assert!(found.entries.len() as u64 >= before);

            let mut log = open(&files.after_power_loss(|| false)).unwrap();
            assert_eq!(Model::of(&log), found, "{before} entries, operation {operation} failed");
            append(&mut log, entry(found.next())).unwrap();
        }
    }
}

#[test]
fn a_missing_segment_is_detected() {
    let (files, _) = filled();
    let mut names = files.list().unwrap();
    names.sort();

    files.remove(&names[1]).unwrap();
    let error = open(&files).unwrap_err();
    assert!(error.to_string().contains(&names[1]), "{error}");

    files.remove(&names[0]).unwrap();
    let error = open(&files).unwrap_err();
    assert!(error.to_string().contains("missing"), "{error}");
}

#[test]
fn nothing_is_acknowledged_after_an_io_error() {
    let (files, _) = filled();
    let mut log = open(&files).unwrap();
    let next = log.range().unwrap().1 + 1;

    files.fail_after(0);
    let entry = |index| Entry { index, payload: Bytes::from_static(b"x") };
    assert!(matches!(append(&mut log, entry(next)), Err(LogError::Failed(_))));

    files.fail_after(1000);
    assert!(matches!(append(&mut log, entry(next + 1)), Err(LogError::Failed(_))));
}

#[test]
fn purging_removes_segments() {
    let (files, model) = filled();
    let mut log = open(&files).unwrap();
    let before = (files.list().unwrap().len(), log.size());

    let (sender, receiver) = sync_channel(1);
    let purged = Purged { index: 30, id: Bytes::from_static(b"30") };
    log.purge(purged.clone(), Box::new(move |outcome| sender.send(outcome.is_ok()).unwrap()));
    assert!(receiver.recv().unwrap());
    drop(log);

    let log = open(&files).unwrap();
    assert!(files.list().unwrap().len() < before.0 && log.size() < before.1);
    assert_eq!((log.state().purged, log.range()), (Some(purged), Some((31, 39))));
    assert_eq!(Model::of(&log).entries, model.entries[31..]);
}

#[test]
fn a_log_works_on_a_real_disk() {
    let directory = TempDir::new().unwrap();
    let open = || Log::open(Arc::new(SystemFiles::open(directory.path()).unwrap()), SMALL).unwrap();
    let acknowledged = Arc::new(AtomicUsize::new(0));

    let mut log = open();
    for index in 0..100u64 {
        let acknowledged = Arc::clone(&acknowledged);
        let done = move |outcome: Result<(), LogError>| {
            outcome.unwrap();
            acknowledged.fetch_add(1, Ordering::SeqCst);
        };
        let entry = Entry { index, payload: Bytes::from(index.to_string().repeat(100)) };
        log.append(vec![entry], Box::new(done));
        assert_eq!(log.range(), Some((0, index)));
    }
    drop(log);
    assert_eq!(acknowledged.load(Ordering::SeqCst), 100);

    let log = open();
    let all = log.reader().read(0..1000, usize::MAX).unwrap();
    assert!(all.len() == 100 && all[42].payload.starts_with(b"4242"));
}

mod long {
    use super::*;

    #[test]
    fn a_damaged_record_is_detected_regardless_of_its_value() {
        for (case, value) in misleading_values().into_iter().enumerate() {
            let files = MemoryFiles::new();
            let options = Options { segment_bytes: 20 << 20, ..SMALL };
            let middle = value.len() / 2;
            let mut log = with_plain_value(&files, options, value);
            let lengths = record_lengths(&files);
            let record_start: usize = lengths[..lengths.len() - 1].iter().sum();
            append(&mut log, Entry { index: 3, payload: Bytes::from_static(b"acknowledged") }).unwrap();
            drop(log);

            let name = files.list().unwrap().remove(0);
            // Damage its length, then its value.
            for flipped in [record_start + 1, record_start + middle] {
                files.flip(&name, flipped);
                match Log::open(Arc::new(files.clone()), options).map(|log| log.range()) {
                    Err(OpenError::Damaged(damage)) => assert_eq!(damage.offset, record_start as u64),
                    other => panic!("value {case}, byte {flipped}: {other:?}"),
                }
                files.flip(&name, flipped);
            }
        }
    }
}
