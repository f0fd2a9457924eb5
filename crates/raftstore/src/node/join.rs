//! Determines the identity of a member at its start, and gets from the other members what it has lost: its identity, its
//! term, or a snapshot.

use super::bootstrap::has_taken_part;
use super::data_dir::{DataDir, DataDirError};
use super::identity::{Identity, cluster_id, member_id, token_hash};
use super::member_file::{BootstrapState, MEMBER_FILE, MemberFile, RecordedPeers};
use super::repairs::Part;
use super::start::{Options, StartError, initial_members};
use super::survey::Survey;
use crate::executor;
use crate::files::Files;
use crate::raft::{Doubt, Member, PeerError, Peers, Transport, read_member};
use crate::snapshots::IncomingSnapshot;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use pintle_wire::pintle::peer::{FetchSnapshotRequest, IntroduceResponse, MembersResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for one part of a snapshot.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the identity from the data directory. For a new one, it is computed from the flags or requested from the
/// cluster. Also returns whether the member had lost its directory, and has just [recovered its term](recover_term).
pub(super) async fn identify(
    data_dir: &dyn DataDir,
    member_file: &MemberFile,
    options: &Options,
    transport: &dyn Transport,
) -> Result<(Identity, bool), StartError> {
    let urls =
        options.members.get(&options.name).ok_or_else(|| StartError::NotAMember(options.name.clone()))?;

    if let Some(stored) = member_file.identity() {
        check_flags(data_dir, member_file.bootstrap_state(), &stored, urls, options)?;
        repair_member_file(member_file);

        let is_lost = member_file.bootstrap_state() == BootstrapState::Lost;
        if is_lost {
            recover_term(data_dir, member_file, options, &stored, transport).await?;
        }
        return Ok((stored, is_lost));
    }

    let is_used = is_used(data_dir)?;
    let found = if options.existing {
        identify_added_member(options, urls, transport).await
    } else {
        Ok(identify_initial_member(options, urls, transport).await)
    };

    match found {
        Ok((identity, true)) => {
            recover_term(data_dir, member_file, options, &identity, transport).await?;
            let (part, damage) = if is_used {
                (Part::Member, "both copies are lost")
            } else {
                (Part::Log, "the data directory is empty")
            };
            member_file.note_repair(part, damage);
            Ok((identity, true))
        }
        // The data may be that of any member, unless the cluster knows this one.
        _ if is_used && options.members.len() == 1 => {
            Err(StartError::NoIdentityOrPeers(member_file.unreadable()))
        }
        _ if is_used => Err(StartError::NoIdentity(member_file.unreadable())),
        Ok((identity, false)) => {
            // Before the log exists: a directory with a log and without an identity is damaged.
            let state = if options.existing { BootstrapState::Complete } else { BootstrapState::Pending };
            member_file.write_identity(&identity, state)?;
            Ok((identity, false))
        }
        Err(error) => Err(error),
    }
}

/// Rejects the data directory of another member.
fn check_flags(
    data_dir: &dyn DataDir,
    state: BootstrapState,
    stored: &Identity,
    urls: &[String],
    options: &Options,
) -> Result<(), DataDirError> {
    // Only its data directory knows the ID of a member that was added later.
    let wanted = member_id(urls, &options.token, None);
    if options.existing || options.members.len() == 1 || stored.member == wanted {
        return Ok(());
    }

    // Either the data directory belongs to another member or, by its token, to another cluster, or the cluster is not
    // initialized yet and starts with the members in the flags.
    let is_initialized = state != BootstrapState::Pending || stored.is_founder();
    if initial_members(options).contains_key(&stored.member)
        || stored.token != options.token
        || !is_initialized
    {
        let path = data_dir.path().join(MEMBER_FILE);
        return Err(DataDirError::Foreign { path, found: stored.member, cluster: stored.cluster, wanted });
    }

    tracing::info!(
        member = format!("{:x}", stored.member),
        "this member was created with other peer URLs than those in --initial-cluster; if it has moved, run \
         `pintle ctl member update`"
    );
    Ok(())
}

/// Writes `member.json` and its copy again if one of them is damaged, or was written by an earlier release.
fn repair_member_file(member_file: &MemberFile) {
    if let Err(error) = member_file.repair() {
        // A member with a full disk has to start.
        tracing::warn!(%error, "can't write member.json and its copy; the scrub tries again");
    } else if let Some((name, reason)) = member_file.damage().first() {
        member_file.note_repair(Part::Member, &format!("{name}: {reason}"));
    }
}

/// Whether there is a log or a snapshot.
fn is_used(data_dir: &dyn DataDir) -> Result<bool, DataDirError> {
    let has_files = |directory: Arc<dyn Files>| {
        let names = directory.list().map_err(|source| DataDirError::Io { path: data_dir.path(), source })?;
        // The root of a file system has this directory from the beginning.
        Ok(names.iter().any(|name| name != "lost+found"))
    };
    Ok(has_files(data_dir.log_files()?)? || has_files(data_dir.snapshot_files()?)?)
}

/// Recovers from the loss of the vote. Each candidate stores its term before it asks for votes, so this member has not
/// voted in a later term than the latest one of the other voters. It records a doubt about all entries up to that term.
/// With that it neither votes twice in a term, nor follows a leader that it has helped to depose.
pub(super) async fn recover_term(
    data_dir: &dyn DataDir,
    member_file: &MemberFile,
    options: &Options,
    own: &Identity,
    transport: &dyn Transport,
) -> Result<(), StartError> {
    let member = own.member;
    let known = others(member_file, options, own, transport).await;
    if known.is_empty() {
        return Err(StartError::LostDataDir { member });
    }

    let mut survey = Survey::take(&*transport.peers(own.cluster, member), own, known).await;
    survey.ignore_unproven();
    let missing = survey.missing(&survey.voters());
    if !missing.is_empty() {
        return Err(StartError::NoTerm { member, missing: missing.join(" and ") });
    }
    if survey.is_removed() {
        return Err(StartError::Removed { member });
    }

    let term = survey.logs.values().map(|log| log.term).max().unwrap_or_default();
    tracing::warn!(term, directory = %data_dir.path().display(), "this member has lost its vote; it recovers from the others");

    let others = survey.members.into_iter().filter(|(id, _)| *id != member);
    let peers = RecordedPeers { index: 0, urls: others.map(|(id, other)| (id, other.peer_urls)).collect() };
    let doubt = Doubt::about_term(term);
    Ok(member_file.change(|contents| {
        contents.set_identity(own, BootstrapState::Complete);
        contents.doubt = Some(contents.doubt.map_or(doubt, |earlier| earlier.merge(doubt)));
        contents.peers.get_or_insert(peers);
    })?)
}

/// Returns the identity of a member that was added to a running cluster: the member with its URLs that has never
/// started. Asks all other members, because one that lags may still know an earlier member with these URLs. The member
/// counts as started if any of them says so. If there is only one that has started, returns it with `true`: this member
/// has lost its data directory then.
async fn identify_added_member(
    options: &Options,
    urls: &[String],
    transport: &dyn Transport,
) -> Result<(Identity, bool), StartError> {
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

    // Those that have responded may all be behind.
    if let Some(why) = failure
        && let Some((member, cluster)) = candidates.first_key_value()
    {
        let asking = Identity { cluster: *cluster, member: *member, token: options.token.clone() };
        let confirmed = confirmed_members(&asking, responses, transport).await;
        let confirmed =
            confirmed.ok_or_else(|| StartError::NoResponse(format!("{why}; the others have no quorum")))?;

        started.extend(candidates.keys().filter(|id| has_taken_part(&confirmed.members, **id)));
    }

    // If several have started, all but one were removed, and those that still name them will catch up.
    let new = candidates.iter().find(|(id, _)| !started.contains(id));
    let only = candidates.first_key_value().filter(|_| candidates.len() == 1);
    let (member, cluster) = new.or(only).ok_or_else(|| StartError::NotAdded(options.name.clone()))?;
    Ok((Identity { cluster: *cluster, member: *member, token: options.token.clone() }, new.is_none()))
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

/// Returns the identity of an initial member with an empty data directory, and whether it was in the cluster before: the
/// other members then know its client URLs. If no member responds, this stays unknown, and the member does not vote until
/// it is known.
async fn identify_initial_member(
    options: &Options,
    urls: &[String],
    transport: &dyn Transport,
) -> (Identity, bool) {
    let ids: Vec<u64> = initial_members(options).into_keys().collect();
    let member = member_id(urls, &options.token, None);
    let of_flags = Identity { cluster: cluster_id(&ids), member, token: options.token.clone() };

    let mut responses: Vec<_> = introduce_all(options, transport).await.into_iter().flatten().collect();
    // The member with the latest entry knows best.
    responses.sort_by_key(|response| {
        response.log.as_ref().and_then(|log| log.last).map(|last| (last.term, last.index))
    });
    match responses.iter().rev().find_map(|response| earlier_identity(response, &of_flags, urls)) {
        Some(earlier) => (earlier, true),
        None => (of_flags, false),
    }
}

/// The identity under which a member with these peer URLs has started before, according to a response. It differs from
/// the one `of_flags` if the cluster was restored, or the member was once replaced. Another token means another cluster.
pub(super) fn earlier_identity(
    response: &IntroduceResponse,
    of_flags: &Identity,
    urls: &[String],
) -> Option<Identity> {
    let has_same_token =
        response.log.as_ref().is_some_and(|log| log.token_hash == token_hash(&of_flags.token));
    let mut started = response.members.iter().filter(|member| !member.client_urls.is_empty());
    let earlier = started.find(|member| {
        member.id == of_flags.member || (has_same_token && has_same_urls(&member.peer_urls, urls))
    })?;
    Some(Identity { cluster: response.cluster, member: earlier.id, token: of_flags.token.clone() })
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

    let has_others = !others.is_empty();
    let mut why = "it knows none; if the cluster has other members, add them to --initial-cluster".to_owned();
    for (id, member) in others {
        match fetch_from(peers, id, &member, &directory, needed).await {
            Ok(()) => return Ok(()),
            Err(error) => why = error,
        }
    }
    Err(StartError::NoSnapshot { needed, damaged, why, has_others })
}

/// Returns the other members as they report them: since the flags were written, members may have been added or replaced.
/// If none responds, returns those that this member has recorded, or else those in the flags.
pub(super) async fn others(
    member_file: &MemberFile,
    options: &Options,
    own: &Identity,
    transport: &dyn Transport,
) -> BTreeMap<u64, Member> {
    let contents = member_file.contents();
    let recorded = contents.recorded_members();
    let is_in_flags = |urls: &[String]| options.members.values().any(|other| has_same_urls(urls, other));
    let beyond_flags = recorded.values().filter(|member| !is_in_flags(&member.peer_urls));
    let requests: Vec<_> = beyond_flags.map(|member| transport.introduce(&member.peer_urls)).collect();

    let (of_flags, of_recorded) = tokio::join!(introduce_all(options, transport), join_all(requests));
    let mut known = members_in(of_flags.into_iter().chain(of_recorded).flatten().collect(), own.cluster);
    if known.is_empty() {
        known = if contents.peers.is_some() { recorded } else { initial_members(options) };
    }
    known.remove(&own.member);
    known
}

/// Fetches the snapshot of one member. After a part was damaged in transit, it asks for the rest again.
async fn fetch_from(
    peers: &dyn Peers,
    id: u64,
    member: &Member,
    directory: &Arc<dyn Files>,
    needed: u64,
) -> Result<(), String> {
    let to_text = |error: PeerError| error.to_string();
    let peer = peers.peer(id, member);
    let mut incoming = IncomingSnapshot::begin(Arc::clone(directory)).map_err(|error| error.to_string())?;
    let mut first_head = None;

    'transfer: loop {
        let offset = incoming.received();
        let mut parts =
            peer.fetch_snapshot(FetchSnapshotRequest { needed, offset }).await.map_err(to_text)?;

        loop {
            let next = timeout(PART_TIMEOUT, parts.next()).await;
            let Some(part) = next.map_err(|_| "no data was received in time".to_owned())? else {
                break 'transfer;
            };
            let part = part.map_err(to_text)?;

            // The part with the head only describes the snapshot and has no data.
            if let Some(head) = part.head {
                if *first_head.get_or_insert_with(|| head.clone()) != head {
                    return Err("it has written another snapshot meanwhile".to_owned());
                }
            } else if part.offset == incoming.received() && crc32c::crc32c(&part.data) == part.crc32c {
                let write = move || incoming.write_chunk(&part.data).map(|()| incoming);
                incoming = blocking(move || write().map_err(|error| error.to_string())).await?;
            } else if incoming.received() > offset {
                tracing::warn!(
                    offset = part.offset,
                    "a part of a snapshot was damaged in transit; it is sent again"
                );
                continue 'transfer;
            } else {
                return Err("a part is missing or was damaged during the transfer".to_owned());
            }
        }
    }

    blocking(move || incoming.finish().map(drop).map_err(|error| error.to_string())).await
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    executor::blocking(work).await.map_err(|error| error.to_string())?
}
