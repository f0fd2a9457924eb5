//! Determines the identity of a member at its start, and fetches lost state from the other members.

use super::bootstrap::has_taken_part;
use super::data_dir::DataDir;
use super::identity::{Identity, cluster_id, member_id};
use super::local_data_dir::BootstrapState;
use super::start::{Options, StartError, initial_members};
use crate::executor;
use crate::files::Files;
use crate::raft::{Member, PeerError, Peers, Transport, read_member};
use crate::snapshots::{IncomingSnapshot, SnapshotError};
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use pintle_wire::pintle::peer::{FetchSnapshotRequest, IntroduceResponse, MembersResponse, SnapshotPart};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for one part of a snapshot.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the identity from the data directory. For a new one, it is computed from the flags or requested
/// from the cluster that the member was added to.
pub(super) async fn identify(
    data_dir: &dyn DataDir,
    options: &Options,
    transport: &dyn Transport,
) -> Result<Identity, StartError> {
    let urls =
        options.members.get(&options.name).ok_or_else(|| StartError::NotAMember(options.name.clone()))?;
    let initial_id = member_id(urls, &options.token, None);

    if let Some(stored) = data_dir.identity()? {
        let state = data_dir.bootstrap_state()?;
        if state == BootstrapState::Lost {
            return Err(StartError::LostDataDir { member: stored.member });
        }

        // Only its data directory knows the ID of a member that was added later.
        if !options.existing && options.members.len() > 1 && stored.member != initial_id {
            let ids = initial_members(options);
            // Either the data directory belongs to another member or, by its token, to another cluster, or
            // the cluster is not initialized yet and starts with the members in the flags.
            let is_initialized = state != BootstrapState::Pending || stored.is_founder();
            if ids.contains_key(&stored.member) || stored.token != options.token || !is_initialized {
                data_dir.check(&stored, initial_id)?;
            }
            tracing::info!(
                member = format!("{:x}", stored.member),
                "this member was created with other peer URLs than those in --initial-cluster; if it has moved, run \
                 `pintle ctl member update`"
            );
        }

        return Ok(stored);
    }

    let (identity, bootstrap_state) = if options.existing {
        (identify_added_member(options, urls, transport).await?, BootstrapState::Complete)
    } else {
        let ids: Vec<u64> = initial_members(options).into_keys().collect();
        let identity =
            Identity { cluster: cluster_id(&ids), member: initial_id, token: options.token.clone() };
        check_data_dir_not_lost(options, &identity, transport).await?;
        (identity, BootstrapState::Pending)
    };

    // Before the log exists: a directory with a log and without an identity is rejected as damaged.
    data_dir.write_identity(&identity, bootstrap_state)?;
    Ok(identity)
}

/// Returns the identity of a member that was added to a running cluster: the member with its URLs that has never
/// started. Asks all other members, because one that lags may still know an earlier member with these URLs. The member
/// counts as started if any of them says so.
async fn identify_added_member(
    options: &Options,
    urls: &[String],
    transport: &dyn Transport,
) -> Result<Identity, StartError> {
    let mut responses = Vec::new();
    let mut failure = None;
    for response in introduce_all(options, transport).await {
        match response {
            Ok(response) => responses.push(response),
            Err(error) => failure = Some(error.to_string()),
        }
    }
    if responses.is_empty() {
        return Err(StartError::NoResponse(
            failure.unwrap_or_else(|| "there are no other members".to_owned()),
        ));
    }

    let mut candidates = BTreeMap::new();
    let mut started = BTreeSet::new();
    for response in &responses {
        for member in response.members.iter().filter(|member| has_same_urls(&member.peer_urls, urls)) {
            candidates.insert(member.id, response.cluster);
            if !member.client_urls.is_empty() {
                started.insert(member.id);
            }
        }
    }

    let Some((member, cluster)) = candidates.into_iter().find(|(id, _)| !started.contains(id)) else {
        return Err(match started.first() {
            Some(member) => StartError::LostDataDir { member: *member },
            None => StartError::NotAdded(options.name.clone()),
        });
    };

    let identity = Identity { cluster, member, token: options.token.clone() };
    if let Some(why) = failure {
        // Those that have responded may all be behind.
        let confirmed = confirmed_members(&identity, responses, transport).await;
        let confirmed =
            confirmed.ok_or_else(|| StartError::NoResponse(format!("{why}; the others have no quorum")))?;
        if has_taken_part(&confirmed.members, member) {
            return Err(StartError::LostDataDir { member });
        }
    }
    Ok(identity)
}

/// Asks the members that `responses` name for the membership that a quorum confirms.
async fn confirmed_members(
    own: &Identity,
    responses: Vec<IntroduceResponse>,
    transport: &dyn Transport,
) -> Option<MembersResponse> {
    let peers = transport.peers(own.cluster, own.member);
    let mut requests = FuturesUnordered::new();
    for (id, member) in members_in(responses, own.cluster).into_iter().filter(|(id, _)| *id != own.member) {
        let peer = peers.peer(id, &member);
        requests.push(async move { peer.members().await });
    }

    while let Some(response) = requests.next().await {
        if let Ok(confirmed) = response {
            return Some(confirmed);
        }
    }
    None
}

/// Returns the members of `cluster` that any of the responses names.
fn members_in(responses: Vec<IntroduceResponse>, cluster: u64) -> BTreeMap<u64, Member> {
    let responses = responses.into_iter().filter(|response| response.cluster == cluster);
    responses.flat_map(|response| response.members).map(|member| (member.id, read_member(member))).collect()
}

/// Rejects an initial member with an empty data directory if it was in the cluster before: the other members
/// then know its client URLs. If no member responds, this stays unknown, and the member does not vote until
/// it is known.
async fn check_data_dir_not_lost(
    options: &Options,
    own: &Identity,
    transport: &dyn Transport,
) -> Result<(), StartError> {
    let responses = introduce_all(options, transport).await;
    if responses.iter().flatten().any(|response| has_taken_part(&response.members, own.member)) {
        return Err(StartError::LostDataDir { member: own.member });
    }
    Ok(())
}

/// Asks all other members in the flags for the members of their cluster.
async fn introduce_all(
    options: &Options,
    transport: &dyn Transport,
) -> Vec<Result<IntroduceResponse, PeerError>> {
    let others = options.members.iter().filter(|(name, _)| **name != options.name);
    let requests = others.map(|(_, urls)| transport.introduce(urls));
    join_all(requests).await
}

fn has_same_urls(urls: &[String], other: &[String]) -> bool {
    urls.len() == other.len() && urls.iter().all(|url| other.contains(url))
}

/// State that a member needs to start and does not have.
#[derive(Debug)]
pub(super) struct MissingState {
    /// Log index that the state has to reach.
    pub(super) needed: u64,
    /// Local databases and snapshots that can't be used, with the reason.
    pub(super) damaged: Vec<String>,
}

/// Fetches a snapshot that reaches the needed index from another member and stores it in the snapshot
/// directory.
pub(super) async fn fetch_snapshot(
    others: BTreeMap<u64, Member>,
    peers: &dyn Peers,
    directory: Arc<dyn Files>,
    missing: MissingState,
) -> Result<(), StartError> {
    let MissingState { needed, damaged } = missing;
    tracing::warn!(needed, "the state is lost; asking the other members for a snapshot");

    let mut why = "--initial-cluster names none; if the cluster has other members, add them there".to_owned();
    for (id, member) in others {
        match fetch_from(peers, id, &member, &directory, needed).await {
            Ok(()) => return Ok(()),
            Err(error) => why = error,
        }
    }
    Err(StartError::NoSnapshot { needed, damaged, why })
}

/// Returns the other members as they report them: since the flags were written, members may have been replaced, which
/// changes their IDs. If no member responds, uses the flags.
pub(super) async fn others(
    options: &Options,
    own: &Identity,
    transport: &dyn Transport,
) -> BTreeMap<u64, Member> {
    let responses = introduce_all(options, transport).await.into_iter().flatten().collect();
    let mut known = members_in(responses, own.cluster);
    if known.is_empty() {
        known = initial_members(options);
    }
    known.remove(&own.member);
    known
}

async fn fetch_from(
    peers: &dyn Peers,
    id: u64,
    member: &Member,
    directory: &Arc<dyn Files>,
    needed: u64,
) -> Result<(), String> {
    let to_text = |error: PeerError| error.to_string();
    let peer = peers.peer(id, member);
    let mut parts = peer.fetch_snapshot(FetchSnapshotRequest { needed, offset: 0 }).await.map_err(to_text)?;
    let mut incoming = IncomingSnapshot::begin(Arc::clone(directory)).map_err(|error| error.to_string())?;

    loop {
        let next = timeout(PART_TIMEOUT, parts.next()).await;
        let Some(part) = next.map_err(|_| "no data was received in time".to_owned())? else { break };
        let part = part.map_err(to_text)?;

        // The part with the head only describes the snapshot and has no data.
        if part.head.is_none() {
            incoming = blocking(move || write_part(incoming, &part)).await?;
        }
    }

    blocking(move || incoming.finish().map(drop).map_err(|error| error.to_string())).await
}

fn write_part(mut incoming: IncomingSnapshot, part: &SnapshotPart) -> Result<IncomingSnapshot, String> {
    if part.offset != incoming.received() || crc32c::crc32c(&part.data) != part.crc32c {
        return Err("a part is missing or was damaged during the transfer".to_owned());
    }

    let written: Result<(), SnapshotError> = incoming.write_chunk(&part.data);
    written.map(|()| incoming).map_err(|error| error.to_string())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    executor::blocking(work).await.map_err(|error| error.to_string())?
}
