//! Finds built-in resources whose objects are not in the cluster that the flags name, and keeps the
//! [records](pintle_catalog::storage_keys::place_keys) of their places.

pub(super) use pintle_catalog::storage_keys::place_keys::HiddenObjects;

use super::{read_key, value_of};
use bytes::Bytes;
use pintle_catalog::storage_keys::place_keys::{self, Choice, Objects, Place, Record, Records};
use pintle_retry::is_line_due;
use pintle_sources::Sources;
use pintle_storage::{
    ClusterIndex, Compare, KeyRange, Op, RangeRequest, Result, Revision, Storage, StorageClusters, Txn,
};

/// The records of a cluster, and the revision at which they were read.
struct ReadRecords {
    records: Records,
    revision: Revision,
}

/// Checks the resources that the flags put into `cluster`.
///
/// # Errors
/// If that cluster or the main one can't be read.
pub(super) async fn check(
    clusters: &StorageClusters,
    storage_prefix: &str,
    cluster: ClusterIndex,
) -> Result<Option<HiddenObjects>> {
    let mut resources: Vec<_> = place_keys::checked_resources().collect();
    resources.retain(|(_, prefix)| clusters.index_of(prefix) == cluster);
    let is_main = cluster == ClusterIndex::MAIN;
    if !is_main && resources.is_empty() {
        return Ok(None);
    }

    let main = &**clusters.main();
    let named = &**clusters.get(cluster);
    loop {
        let in_main = read_records(main, storage_prefix).await?;
        let in_other = if is_main { None } else { Some(read_records(named, storage_prefix).await?) };
        let in_named = in_other.as_ref().unwrap_or(&in_main);
        let choice = Choice { main: &in_main.records, other: in_other.as_ref().map(|read| &read.records) };

        let mut outdated = Vec::new();
        for (resource, prefix) in resources.iter().filter(|(_, prefix)| !choice.is_settled(prefix)) {
            let range = KeyRange::prefix(format!("{storage_prefix}{prefix}/"));
            let objects = find_objects(main, named, &range).await?;
            match choice.judge(resource.clone(), prefix, objects) {
                Ok(Place::ToRecord) => outdated.push(place_keys::record(storage_prefix, prefix)),
                Ok(Place::Unused) => {}
                Err(hidden) => return Ok(Some(hidden)),
            }
        }
        if outdated.is_empty() {
            return Ok(None);
        }

        // The objects may be the first copies of a move that has begun since the records were read.
        if read_records(named, storage_prefix).await?.records != in_named.records {
            continue;
        }

        let updated = async {
            if is_main {
                return write_unless_changed(main, &outdated, in_main.revision, Op::delete).await;
            }
            let record = Record::In(read_or_create_mark(named, storage_prefix).await?).to_string();
            let put = |key| Op::put(key, record.clone());
            // The main cluster first: its record protects the objects, and the target of a move stays the place until then.
            write_unless_changed(main, &outdated, in_main.revision, put).await?;
            write_unless_changed(named, &outdated, in_named.revision, put).await
        };
        // A server must start on storage that is full, so that objects can be deleted.
        if let Err(error) = updated.await
            && is_line_due!(())
        {
            tracing::warn!(%cluster, %error, "places of resources not recorded; retrying");
        }
        return Ok(None);
    }
}

async fn read_records(storage: &dyn Storage, storage_prefix: &str) -> Result<ReadRecords> {
    let found = storage.range(RangeRequest::new(KeyRange::prefix(place_keys::all(storage_prefix)))).await?;
    let mut records = Records::new(storage_prefix);
    for kv in &found.kvs {
        records.insert(&kv.key, value_of(kv));
    }
    Ok(ReadRecords { records, revision: found.revision })
}

async fn find_objects(main: &dyn Storage, named: &dyn Storage, range: &KeyRange) -> Result<Objects> {
    // Two lists of URLs may lead to one cluster. So an object only counts if it exists before and after the other read.
    let in_main = first_key(main, range).await?;
    if first_key(named, range).await?.is_some() {
        return Ok(Objects::InNamed);
    }
    if in_main.is_some() && first_key(main, range).await? == in_main {
        return Ok(Objects::OnlyInMain);
    }
    Ok(Objects::InNeither)
}

async fn first_key(storage: &dyn Storage, range: &KeyRange) -> Result<Option<Bytes>> {
    let found = storage.range(RangeRequest::new(range.clone()).keys_only().limit(1)).await?;
    Ok(found.kvs.into_iter().next().map(|kv| kv.key))
}

/// Writes the records, unless one of them has changed after `read_at`. It may be the lock of a move now, which the next
/// check finds.
async fn write_unless_changed(
    storage: &dyn Storage,
    records: &[String],
    read_at: Revision,
    write: impl Fn(String) -> Op,
) -> Result<()> {
    let mut txn = Txn::new();
    for key in records {
        txn = txn.when(Compare::not_written_after(KeyRange::key(key.clone()), read_at));
        txn = txn.then(write(key.clone()));
    }
    storage.txn(txn).await?;
    Ok(())
}

async fn read_or_create_mark(storage: &dyn Storage, storage_prefix: &str) -> Result<String> {
    let key = place_keys::mark(storage_prefix);
    loop {
        if let Some(mark) = read_key(storage, key.clone()).await? {
            return Ok(String::from_utf8_lossy(value_of(&mark)).into_owned());
        }
        let create = Op::put(key.clone(), Sources.uuid().to_string());
        storage.txn(Txn::new().when(Compare::absent(key.clone())).then(create)).await?;
    }
}
