//! `endpoint hashkv`: compares the contents of members by a hash.

use super::args::HashkvArgs;
use super::cluster::{Cluster, WithoutQuorum, within};
use super::endpoint::status_of;
use super::print::{Fields, Format, Header, Table, json};
use super::request_error::{RequestError, with_advice};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_storage::dial::Endpoint;
use pintle_wire::etcdserverpb::{HashKvRequest, HashKvResponse};
use serde::Serialize;

/// Hash of a member, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
struct EndpointHash {
    #[serde(rename = "Endpoint")]
    endpoint: String,
    #[serde(rename = "HashKV")]
    hash: HashBody,
}

#[derive(Debug, Serialize)]
struct HashBody {
    header: Header,
    hash: u32,
    compact_revision: i64,
    hash_revision: i64,
}

/// Prints the hash of each member at one revision. Succeeds only if all were compared, and are equal.
pub(super) async fn hashkv(cluster: &Cluster, args: &HashkvArgs, format: Format) -> Result<(), Failure> {
    let targets = cluster.targets(args.all.cluster, WithoutQuorum::Fail).await?;
    let addresses = &targets.addresses;

    let needs_shared = args.rev == 0 && addresses.len() > 1;
    let revisions = if needs_shared { revisions(cluster, addresses).await } else { Vec::new() };
    let revision = revisions.iter().map(|(_, revision)| *revision).min().unwrap_or(args.rev);

    let mut hashes = Vec::new();
    let mut errors = Vec::new();
    for address in addresses {
        match hash_of(cluster, address, revision).await {
            Ok(hash) => hashes.push((address.to_string(), hash)),
            Err(error) => {
                errln!("Failed to get the hash of endpoint {address} ({error})");
                errors.push(error);
            }
        }
    }

    let differing = differing_members(&hashes);
    let is_compared = hashes.windows(2).all(|pair| are_comparable(&pair[0].1, &pair[1].1));

    match format {
        Format::Json => json(&hashes.into_iter().map(EndpointHash::from).collect::<Vec<_>>()),
        Format::Fields => {
            let add = |fields: Fields, (endpoint, hash): &(String, HashKvResponse)| {
                let fields = fields.header(Header::of(hash.header.as_ref())).text("Endpoint", endpoint);
                fields.value("Hash", hash.hash).value("HashRevision", hash.hash_revision).end()
            };
            hashes.iter().fold(Fields::default(), add).print();
        }
        _ => {
            let mut table = Table::new(&["endpoint", "hash", "hash_revision"]);
            for (endpoint, hash) in &hashes {
                table.row(vec![endpoint.clone(), hash.hash.to_string(), hash.hash_revision.to_string()]);
            }
            table.print(format);
        }
    }

    if let Some((first, other)) = differing {
        return Err(failed(format!(
            "{first} and {other} have different contents at the same revision\nhelp: save backups of both, find out which is \
             correct, then stop the other, empty its data directory, and start it again"
        )));
    }
    if !errors.is_empty() {
        let problem = format!("{} members returned no hash", errors.len());
        return Err(failed(with_advice(&problem, &errors)));
    }
    if !is_compared {
        return Err(failed(
            "the hashes can't be compared, because the members are compacted at different revisions\n\
             help: run this command again; if that stays so, check that the members belong to one cluster",
        ));
    }

    require_one_history(cluster, &revisions).await?;
    targets.require_all_voters()
}

/// Revisions of the members that respond. The others are reported when their hash is requested.
async fn revisions<'a>(cluster: &Cluster, addresses: &'a [Endpoint]) -> Vec<(&'a Endpoint, i64)> {
    let mut revisions = Vec::new();
    for address in addresses {
        if let Ok(status) = status_of(cluster, address).await
            && let Some(header) = status.header
        {
            revisions.push((address, header.revision));
        }
    }
    revisions
}

/// Fails if a linearizable read of a member lacks a revision that another one had before. It does not just lag then:
/// an empty cluster has the same hash as any other at its only revision.
async fn require_one_history(cluster: &Cluster, revisions: &[(&Endpoint, i64)]) -> Result<(), Failure> {
    let Some((ahead, highest)) = revisions.iter().max_by_key(|(_, revision)| *revision) else {
        return Ok(());
    };

    for (address, _) in revisions.iter().filter(|(_, revision)| revision < highest) {
        // A learner, or a member without a quorum, serves no such read.
        if let Ok((_, current)) = cluster.connect_and_read(address).await
            && current < *highest
        {
            return Err(failed(format!(
                "{address} is at revision {current}, and lacks the writes of {ahead} up to {highest}\n\
                 help: they are not members of one cluster; compare their `pintle ctl member list`"
            )));
        }
    }
    Ok(())
}

async fn hash_of(
    cluster: &Cluster,
    address: &Endpoint,
    revision: i64,
) -> Result<HashKvResponse, RequestError> {
    let mut connection = cluster.connect(address).await?;
    within(connection.timeout(), connection.maintenance.hash_kv(HashKvRequest { revision })).await
}

/// Whether two hashes are of the same part of the history.
fn are_comparable(first: &HashKvResponse, other: &HashKvResponse) -> bool {
    first.hash_revision == other.hash_revision && first.compact_revision == other.compact_revision
}

/// Finds two members with different hashes at the same revision and compact revision.
fn differing_members(hashes: &[(String, HashKvResponse)]) -> Option<(String, String)> {
    hashes.iter().enumerate().find_map(|(at, (endpoint, hash))| {
        let other =
            hashes[..at].iter().find(|(_, other)| are_comparable(hash, other) && hash.hash != other.hash);
        other.map(|(other, _)| (other.clone(), endpoint.clone()))
    })
}

impl From<(String, HashKvResponse)> for EndpointHash {
    fn from((endpoint, hash): (String, HashKvResponse)) -> EndpointHash {
        let HashKvResponse { header, hash, compact_revision, hash_revision } = hash;
        let header = Header::of(header.as_ref());
        EndpointHash { endpoint, hash: HashBody { header, hash, compact_revision, hash_revision } }
    }
}
