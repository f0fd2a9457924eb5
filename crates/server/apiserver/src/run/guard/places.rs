//! Finds built-in resources whose objects are not in the cluster that the flags name, and keeps the
//! [records](pintle_catalog::storage_keys::place_keys) of their places.
//!
//! A cluster that has objects of a resource is its place, once their move is finished. One that has none is, unless the record
//! names another cluster, or no record exists and the main cluster has objects.

pub(super) use pintle_catalog::storage_keys::place_keys::HiddenObjects;

use super::{read_key, value_of};
use bytes::Bytes;
use pintle_catalog::storage_keys::place_keys::{self, RecordedPlace};
use pintle_retry::is_line_due;
use pintle_sources::Sources;
use pintle_storage::{
    ClusterIndex, Compare, KeyRange, KeyValue, Op, RangeRequest, Result, Storage, StorageClusters, Txn,
};

/// Checks the resources that the flags put into `cluster`.
///
/// # Errors
/// If that cluster or the main one can't be read.
pub(super) async fn check(
    clusters: &StorageClusters,
    storage_prefix: &str,
    cluster: ClusterIndex,
) -> Result<Option<HiddenObjects>> {
    let is_main = cluster == ClusterIndex::MAIN;
    let resources =
        || place_keys::checked_resources().filter(|(_, prefix)| clusters.index_of(prefix) == cluster);
    if !is_main && resources().next().is_none() {
        return Ok(None);
    }

    let (main, named) = (&**clusters.main(), &**clusters.get(cluster));
    let all_records = KeyRange::prefix(place_keys::record(storage_prefix, ""));
    let records = main.range(RangeRequest::new(all_records.clone())).await?.kvs;
    if is_main && records.is_empty() {
        return Ok(None);
    }
    let own_records =
        if is_main { Vec::new() } else { named.range(RangeRequest::new(all_records)).await?.kvs };
    let mark = read_key(named, place_keys::mark(storage_prefix)).await?;

    let mut outdated = Vec::new();
    for (resource, prefix) in resources().collect::<Vec<_>>() {
        let key = place_keys::record(storage_prefix, prefix);
        let mark = mark.as_ref().map(|kv| &value_of(kv)[..]);
        let recorded = RecordedPlace::of(value_at(&own_records, &key), value_at(&records, &key), mark);
        if recorded == RecordedPlace::Same || (is_main && recorded == RecordedPlace::None) {
            continue;
        }

        let objects = KeyRange::prefix(format!("{storage_prefix}{prefix}/"));
        // Two lists of URLs may lead to one cluster. So an object only counts if it exists before and after the other read.
        let in_main = first_key(main, &objects).await?;
        if first_key(named, &objects).await?.is_some() {
            if read_key(named, place_keys::moving(storage_prefix, prefix)).await?.is_some() {
                return Ok(Some(HiddenObjects::Moving(resource)));
            }
            outdated.push(key);
        } else if recorded == RecordedPlace::Other {
            return Ok(Some(HiddenObjects::Elsewhere { resource, record: key }));
        } else if in_main.is_some() && first_key(main, &objects).await? == in_main {
            return Ok(Some(HiddenObjects::InMain(resource)));
        }
    }

    // A server must start on storage that is full, so that objects can be deleted.
    if let Err(error) = update_records(clusters, storage_prefix, cluster, outdated).await
        && is_line_due!(())
    {
        tracing::warn!(%cluster, %error, "places of resources not recorded; retrying");
    }
    Ok(None)
}

fn value_at<'a>(records: &'a [KeyValue], key: &str) -> Option<&'a [u8]> {
    records.iter().find(|record| record.key == key.as_bytes()).map(|record| &value_of(record)[..])
}

async fn first_key(storage: &dyn Storage, range: &KeyRange) -> Result<Option<Bytes>> {
    let found = storage.range(RangeRequest::new(range.clone()).keys_only().limit(1)).await?;
    Ok(found.kvs.into_iter().next().map(|kv| kv.key))
}

/// Makes these records name `cluster`.
async fn update_records(
    clusters: &StorageClusters,
    storage_prefix: &str,
    cluster: ClusterIndex,
    records: Vec<String>,
) -> Result<()> {
    if records.is_empty() {
        return Ok(());
    }

    let named = &**clusters.get(cluster);
    let success = records.iter().cloned().map(Op::delete).collect();
    named.txn(Txn { success, ..Txn::new() }).await?;

    if cluster != ClusterIndex::MAIN {
        let mark = read_or_create_mark(named, storage_prefix).await?;
        let success = records.into_iter().map(|record| Op::put(record, mark.clone())).collect();
        clusters.main().txn(Txn { success, ..Txn::new() }).await?;
    }
    Ok(())
}

async fn read_or_create_mark(storage: &dyn Storage, storage_prefix: &str) -> Result<Bytes> {
    let key = place_keys::mark(storage_prefix);
    loop {
        if let Some(mark) = read_key(storage, key.clone()).await? {
            return Ok(value_of(&mark).clone());
        }
        let create = Op::put(key.clone(), Sources.uuid().to_string());
        storage.txn(Txn::new().when(Compare::absent(key.clone())).then(create)).await?;
    }
}
