use super::*;
use crate::disk::{MemoryDisk, MemoryVolume, VALUE_MAX, Volume};
use crate::files::{Files, MemoryFiles};
use crate::records::mix;

type Content = BTreeMap<Vec<u8>, Vec<u8>>;

/// Values that fill one file.
const FILE_VALUES: u64 = (8 << 20) / VALUE_MAX as u64;

struct Medium {
    volume: MemoryVolume,
    files: MemoryFiles,
}

impl Medium {
    fn new() -> Medium {
        let volume = MemoryVolume::new();
        volume.create().unwrap();
        Medium { volume, files: MemoryFiles::new() }
    }

    fn index(&self) -> MemoryDisk {
        self.volume.newest().unwrap()
    }

    fn open(&self) -> SeparatedDisk {
        let values = ValueFiles::open(Arc::new(self.files.clone())).unwrap();
        SeparatedDisk::open(Box::new(self.index()), Arc::new(values)).unwrap()
    }
}

fn key(number: u64) -> Vec<u8> {
    [b"k".as_slice(), &number.to_be_bytes()].concat()
}

fn batch(changes: impl IntoIterator<Item = (u64, Option<Vec<u8>>)>) -> Batch {
    let changes = changes.into_iter().map(|(number, value)| (key(number), value)).collect();
    Batch { changes, separates_values: true, ..Batch::default() }
}

fn large(byte: u8) -> Vec<u8> {
    vec![byte; VALUE_MAX]
}

fn content(disk: &SeparatedDisk) -> Result<Content, DiskError> {
    let mut content = Content::new();
    disk.scan(b"", b"\xff\xff", &mut |key, value| {
        content.insert(key.to_vec(), value.to_vec());
        ControlFlow::Continue(())
    })?;
    Ok(content)
}

#[test]
fn a_power_loss_leaves_the_content_after_some_batch_and_unused_files_go() {
    let medium = Medium::new();
    let mut disk = medium.open();
    let mut states = vec![Content::new()];

    for step in 0..400 {
        let random = |draw| mix(step, draw) as u64;
        let change = |draw| {
            let length = [0, LOCATOR_BYTES, VALUE_MAX, VALUE_MAX][random(draw) as usize % 4];
            let value = if length == 0 { None } else { Some(vec![step as u8; length]) };
            ((random(draw) >> 8) % 12, value)
        };
        let changes = batch((0..10).map(change));

        let mut state = states.last().unwrap().clone();
        for (key, value) in changes.changes.clone() {
            match value {
                Some(value) => state.insert(key, value),
                None => state.remove(&key),
            };
        }
        disk.write(changes).unwrap();
        assert!(content(&disk).unwrap() == state, "step {step}");
        states.push(state);

        if random(10) % 40 == 0 {
            let mut kept_batches = 0..random(11) % 20;
            medium.index().lose_power(|| kept_batches.next().is_some());
            medium.files.sync().unwrap();
            medium.files.lose_power(|| false);
            disk = medium.open();

            let found = content(&disk).unwrap();
            assert!(states.contains(&found), "step {step}");
            states = vec![found];
        }
        assert!(medium.files.list().unwrap().len() <= 3, "step {step}");
    }
}

#[test]
fn the_index_has_a_locator_only_when_its_value_is_durable() {
    for operations in 0.. {
        let medium = Medium::new();
        let disk = medium.open();

        medium.files.fail_after(operations);
        let outcome = disk.write(batch([(1, Some(large(1))), (2, Some(large(2)))]));

        medium.files.lose_power(|| false);
        let found = content(&medium.open()).unwrap();
        if outcome.is_ok() {
            assert!(operations > 2 && found == [(key(1), large(1)), (key(2), large(2))].into());
            return;
        }
        assert!(found.is_empty(), "after {operations} operations");
    }
}

#[test]
fn a_file_is_removed_only_when_the_index_is_durable() {
    let medium = Medium::new();
    let disk = medium.open();
    disk.write(batch((0..=FILE_VALUES).map(|number| (number, Some(large(1)))))).unwrap();

    medium.index().fail_after(1);
    let error = disk.write(batch((0..FILE_VALUES).map(|number| (number, None)))).unwrap_err();

    assert_eq!(error.doing, "can't be synced");
    assert_eq!(medium.files.list().unwrap(), ["values-0", "values-1"]);
}

#[test]
fn provisional_values_are_synced_by_the_next_other_batch() {
    let medium = Medium::new();
    let disk = medium.open();
    let durable = || medium.files.after_power_loss(|| false).bytes("values-0");

    disk.write(Batch { is_provisional: true, ..batch([(1, Some(large(1)))]) }).unwrap();
    assert!(durable() != large(1));

    disk.write(batch([(2, Some(vec![2]))])).unwrap();
    assert!(durable() == large(1));
}

#[test]
fn earlier_releases_find_all_values_in_the_index_until_a_batch_permits_files() {
    let medium = Medium::new();
    let disk = medium.open();

    disk.write(Batch { separates_values: false, ..batch([(1, Some(large(1)))]) }).unwrap();
    assert_eq!(medium.index().get(&key(1)).unwrap(), Some(large(1)));
    assert!(medium.files.list().unwrap().is_empty());

    disk.write(batch([(2, Some(large(2)))])).unwrap();
    assert_eq!(medium.index().get(&key(2)).unwrap().unwrap().len(), LOCATOR_BYTES);
    assert_eq!(content(&medium.open()).unwrap(), [(key(1), large(1)), (key(2), large(2))].into());
}

#[test]
fn a_reader_follows_values_that_are_replaced_under_it() {
    let medium = Medium::new();
    let disk = medium.open();

    disk.write(batch((0..FILE_VALUES).map(|number| (number, Some(large(1)))))).unwrap();
    let stale = [0, 1].map(|number| medium.index().get(&key(number)).unwrap().unwrap());

    disk.write(batch((0..FILE_VALUES).map(|number| (number, None)).chain([(1, Some(large(2)))]))).unwrap();
    assert_eq!(medium.files.list().unwrap(), ["values-1"]);

    assert_eq!(disk.resolve(&key(0), stale[0].clone()), Ok(None));
    assert_eq!(disk.resolve(&key(1), stale[1].clone()), Ok(Some(large(2))));
}

#[test]
fn values_that_last_are_moved_out_of_files_that_are_mostly_unused() {
    let medium = Medium::new();
    let disk = medium.open();
    let numbers = 0..=2 * FILE_VALUES;
    disk.write(batch(numbers.clone().map(|number| (number, Some(large(number as u8)))))).unwrap();

    // A quarter of the first file lasts, and three quarters of the second.
    let is_removed = |number: &u64| number.is_multiple_of(4) == (*number >= FILE_VALUES);
    disk.write(batch(numbers.filter(is_removed).map(|number| (number, None)))).unwrap();
    let before = content(&disk).unwrap();

    for _ in 0..4 {
        disk.write(batch([])).unwrap();
    }
    assert_eq!(medium.files.list().unwrap(), ["values-1", "values-2"]);
    assert!(content(&medium.open()).unwrap() == before);
}

#[test]
fn a_lost_file_is_damage() {
    let medium = Medium::new();
    medium.open().write(batch([(1, Some(large(1)))])).unwrap();
    medium.files.remove("values-0").unwrap();

    assert_eq!(content(&medium.open()).unwrap_err().cause, Cause::Damage);
}

#[test]
fn frozen_files_stay_readable_and_unchanged() {
    let medium = Medium::new();
    let disk = medium.open();
    disk.write(batch([(1, Some(large(1)))])).unwrap();

    disk.values.freeze();
    medium.files.remove("values-0").unwrap();
    disk.write(batch((2..=FILE_VALUES + 2).map(|number| (number, Some(large(2)))))).unwrap();

    assert_eq!(disk.get(&key(1)), Ok(Some(large(1))));
    assert!(medium.files.list().unwrap().is_empty());
}
