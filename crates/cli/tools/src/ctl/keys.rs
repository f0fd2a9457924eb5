//! `get`, `put` and `del`: reads and changes keys.

use super::cluster::Cluster;
use super::key_args::{Consistency, DelArgs, GetArgs, PutArgs, SortDirection, SortField};
use super::print::{Fields, Format, Header, KeyValueBody, SimpleFormat, is_zero, json};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::output;
use pintle_wire::etcdserverpb::range_request::{SortOrder, SortTarget};
use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, RangeResponse};
use pintle_wire::mvccpb::KeyValue;
use serde::Serialize;
use std::io::Read;

/// Most bytes that are read from standard input; no storage accepts larger values.
const INPUT_MAX: u64 = 64 << 20;

/// Keys, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
struct RangeBody {
    header: Header,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    kvs: Vec<KeyValueBody>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    more: bool,
    #[serde(skip_serializing_if = "is_zero")]
    count: i64,
}

#[derive(Debug, Serialize)]
struct Put {
    header: Header,
    #[serde(skip_serializing_if = "Option::is_none")]
    prev_kv: Option<KeyValueBody>,
}

#[derive(Debug, Serialize)]
struct Deleted {
    header: Header,
    #[serde(skip_serializing_if = "is_zero")]
    deleted: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    prev_kvs: Vec<KeyValueBody>,
}

/// Prints keys and their values.
pub(super) async fn get(cluster: &Cluster, args: &GetArgs, format: Format, hex: bool) -> Result<(), Failure> {
    if args.print_value_only && format != Format::Simple {
        return Err(Failure::Usage("--print-value-only needs --write-out=simple".to_owned()));
    }
    if args.count_only && !matches!(format, Format::Fields | Format::Json) {
        return Err(Failure::Usage("--count-only needs --write-out=fields or --write-out=json".to_owned()));
    }
    format.check_not_table()?;

    let mut connection = cluster.connect_any().await?;
    let found = connection.call(async |member| member.kv.range(request(args)).await).await?;
    print(&found, format, SimpleFormat { hex, values_only: args.print_value_only })
}

fn request(args: &GetArgs) -> RangeRequest {
    let (key, range_end) = args.keys.range().to_etcd();
    let order = match args.order {
        None => SortOrder::None,
        Some(SortDirection::Ascend) => SortOrder::Ascend,
        Some(SortDirection::Descend) => SortOrder::Descend,
    };
    let target = match args.sort_by {
        SortField::Create => SortTarget::Create,
        SortField::Key => SortTarget::Key,
        SortField::Modify => SortTarget::Mod,
        SortField::Value => SortTarget::Value,
        SortField::Version => SortTarget::Version,
    };

    RangeRequest {
        key,
        range_end,
        limit: args.limit,
        revision: args.rev,
        sort_order: order.into(),
        sort_target: target.into(),
        serializable: args.consistency == Consistency::Serializable,
        keys_only: args.keys_only,
        count_only: args.count_only,
        min_create_revision: args.min_create_rev,
        max_create_revision: args.max_create_rev,
        min_mod_revision: args.min_mod_rev,
        max_mod_revision: args.max_mod_rev,
    }
}

fn print(found: &RangeResponse, format: Format, simple: SimpleFormat) -> Result<(), Failure> {
    let header = Header::of(found.header.as_ref());
    match format {
        Format::Json => {
            json(&RangeBody { header, kvs: bodies(&found.kvs), more: found.more, count: found.count })
        }
        Format::Fields => {
            let fields = found.kvs.iter().fold(Fields::of(header), |fields, kv| fields.key_value("", kv));
            fields.value("More", found.more).value("Count", found.count).print();
        }
        Format::Simple | Format::Table => {
            let mut out = Vec::new();
            found.kvs.iter().for_each(|kv| simple.append(kv, &mut out));
            output(&out)?;
        }
    }
    Ok(())
}

/// Writes a key.
pub(super) async fn put(cluster: &Cluster, args: &PutArgs, format: Format, hex: bool) -> Result<(), Failure> {
    format.check_not_table()?;

    let value = match &args.value {
        Some(value) => value.clone().into_bytes(),
        None if args.ignore_value => Vec::new(),
        None => input()?,
    };
    let request = PutRequest {
        key: args.name.clone().into(),
        value: value.into(),
        lease: args.lease,
        prev_kv: args.prev_kv,
        ignore_value: args.ignore_value,
        ignore_lease: args.ignore_lease,
    };

    let mut connection = cluster.connect_any().await?;
    let put = connection.call(async |member| member.kv.put(request).await).await?;

    let header = Header::of(put.header.as_ref());
    match format {
        Format::Json => json(&Put { header, prev_kv: put.prev_kv.as_ref().map(KeyValueBody::of) }),
        Format::Fields => {
            let fields = Fields::of(header);
            put.prev_kv.iter().fold(fields, |fields, kv| fields.key_value("Prev", kv)).print();
        }
        Format::Simple | Format::Table => {
            let mut out = b"OK\n".to_vec();
            let simple = SimpleFormat { hex, values_only: false };
            put.prev_kv.iter().for_each(|kv| simple.append(kv, &mut out));
            output(&out)?;
        }
    }
    Ok(())
}

/// Reads a value from standard input.
fn input() -> Result<Vec<u8>, Failure> {
    let mut value = Vec::new();
    let read = std::io::stdin().lock().take(INPUT_MAX).read_to_end(&mut value);
    read.map_err(|source| Failure::System { what: "can't read the value from standard input", source })?;

    if value.is_empty() {
        return Err(failed("no value\nhelp: name it after the key, or write it to standard input"));
    }
    Ok(value)
}

/// Deletes keys.
pub(super) async fn del(cluster: &Cluster, args: &DelArgs, format: Format, hex: bool) -> Result<(), Failure> {
    format.check_not_table()?;

    let (key, range_end) = args.keys.range().to_etcd();
    let request = DeleteRangeRequest { key, range_end, prev_kv: args.prev_kv };
    let mut connection = cluster.connect_any().await?;
    let deleted = connection.call(async |member| member.kv.delete_range(request).await).await?;

    let header = Header::of(deleted.header.as_ref());
    match format {
        Format::Json => {
            json(&Deleted { header, deleted: deleted.deleted, prev_kvs: bodies(&deleted.prev_kvs) })
        }
        Format::Fields => {
            let fields = Fields::of(header).value("Deleted", deleted.deleted);
            deleted.prev_kvs.iter().fold(fields, |fields, kv| fields.key_value("Prev", kv)).print();
        }
        Format::Simple | Format::Table => {
            let mut out = format!("{}\n", deleted.deleted).into_bytes();
            let simple = SimpleFormat { hex, values_only: false };
            deleted.prev_kvs.iter().for_each(|kv| simple.append(kv, &mut out));
            output(&out)?;
        }
    }
    Ok(())
}

fn bodies(kvs: &[KeyValue]) -> Vec<KeyValueBody> {
    kvs.iter().map(KeyValueBody::of).collect()
}
