//! `member` lists and changes the members of the cluster. `move-leader` transfers leadership to another member.

use super::args::{MemberAddArgs, MemberUpdateArgs};
use super::cluster::{Cluster, Connection, WithoutQuorum, within};
use super::key_args::Consistency;
use super::print::{Fields, Format, Header, HeaderOnly, Id, Table, json, outln};
use pintle_command::failure::Failure;
use pintle_wire::etcdserverpb::{
    Member, MemberAddRequest, MemberListRequest, MemberPromoteRequest, MemberRemoveRequest,
    MemberUpdateRequest, MoveLeaderRequest, ResponseHeader, StatusRequest,
};
use serde::Serialize;

/// Members, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
struct Members {
    header: Header,
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<MemberBody>,
    members: Vec<MemberBody>,
}

#[derive(Debug, Serialize)]
struct MemberBody {
    #[serde(rename = "ID")]
    id: Id,
    #[serde(skip_serializing_if = "String::is_empty")]
    name: String,
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
    #[serde(rename = "clientURLs", skip_serializing_if = "Vec::is_empty")]
    client_urls: Vec<String>,
    #[serde(rename = "isLearner", skip_serializing_if = "std::ops::Not::not")]
    is_learner: bool,
}

/// Prints the members.
pub(super) async fn list(
    cluster: &Cluster,
    consistency: Consistency,
    format: Format,
    hex: bool,
) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let listed = match consistency {
        Consistency::Linearizable => connection.member_list(WithoutQuorum::Fail).await?,
        Consistency::Serializable => {
            let request = MemberListRequest { linearizable: false };
            connection.call(async |member| member.cluster.member_list(request).await).await?
        }
    };

    if format == Format::Json {
        json(&members(listed.header.as_ref(), None, listed.members, hex));
        return Ok(());
    }
    if format == Format::Fields {
        fields(listed.header.as_ref(), &listed.members, hex).print();
        return Ok(());
    }

    let mut table = Table::new(&["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"]);
    for member in listed.members {
        // A member publishes its name when it starts.
        let status = if member.name.is_empty() { "unstarted" } else { "started" };
        table.row(vec![
            format!("{:x}", member.id),
            status.to_owned(),
            member.name,
            member.peer_ur_ls.join(","),
            member.client_ur_ls.join(","),
            member.is_learner.to_string(),
        ]);
    }
    table.print(format);
    Ok(())
}

/// Adds a member, and prints the flags to start it with.
pub(super) async fn add(cluster: &Cluster, args: &MemberAddArgs, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let request = MemberAddRequest { peer_ur_ls: args.peer_urls.clone(), is_learner: args.learner };
    let added = connection.call(async |member| member.cluster.member_add(request).await).await?;

    if format == Format::Json {
        json(&members(added.header.as_ref(), added.member, added.members, false));
        return Ok(());
    }
    if format == Format::Fields {
        fields(added.header.as_ref(), added.member.as_slice(), false).print();
        return Ok(());
    }

    let id = added.member.as_ref().map_or(0, |member| member.id);
    outln!("Member {id:16x} added to cluster {:16x}\n", cluster_of(added.header.as_ref()));

    let urls = args.peer_urls.join(",");
    let initial = initial_cluster(&added.members, id, &args.name);
    let name = &args.name;
    outln!("ETCD_NAME={name:?}");
    outln!("ETCD_INITIAL_CLUSTER={initial:?}");
    outln!("ETCD_INITIAL_ADVERTISE_PEER_URLS={urls:?}");
    outln!("ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n");

    outln!("Start it with an empty data directory and its client URLs:");
    outln!("  pintle storage --name {name} --data-dir DIRECTORY --initial-cluster-state existing \\");
    outln!("      --initial-cluster {initial} \\");
    outln!("      --initial-advertise-peer-urls {urls} --listen-peer-urls {urls} \\");
    outln!("      --listen-client-urls URLS --advertise-client-urls URLS");
    if args.learner {
        outln!("When it has caught up, promote it to a voting member:\n  pintle ctl member promote {id:x}");
    }
    Ok(())
}

/// Removes a member.
pub(super) async fn remove(cluster: &Cluster, id: u64, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let request = MemberRemoveRequest { id };
    let removed = connection.call(async |member| member.cluster.member_remove(request).await).await?;
    print_change("removed from", id, removed.header.as_ref(), removed.members, format);
    Ok(())
}

/// Changes the peer URLs of a member.
pub(super) async fn update(
    cluster: &Cluster,
    args: &MemberUpdateArgs,
    format: Format,
) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let request = MemberUpdateRequest { id: args.id, peer_ur_ls: args.peer_urls.clone() };
    let updated = connection.call(async |member| member.cluster.member_update(request).await).await?;
    print_change("updated in", args.id, updated.header.as_ref(), updated.members, format);
    Ok(())
}

/// Promotes a learner to a voting member.
pub(super) async fn promote(cluster: &Cluster, id: u64, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let request = MemberPromoteRequest { id };
    let promoted = connection.call(async |member| member.cluster.member_promote(request).await).await?;
    print_change("promoted in", id, promoted.header.as_ref(), promoted.members, format);
    Ok(())
}

fn print_change(
    change: &str,
    id: u64,
    header: Option<&ResponseHeader>,
    current: Vec<Member>,
    format: Format,
) {
    match format {
        Format::Json => json(&members(header, None, current, false)),
        Format::Fields => fields(header, &current, false).print(),
        _ => outln!("Member {id:16x} {change} cluster {:16x}", cluster_of(header)),
    }
}

fn fields(header: Option<&ResponseHeader>, members: &[Member], hex: bool) -> Fields {
    let add = |fields: Fields, member: &Member| {
        let fields = fields.value("ID", Id::new(member.id, hex)).text("Name", &member.name);
        let fields = member.peer_ur_ls.iter().fold(fields, |fields, url| fields.text("PeerURL", url));
        let fields = member.client_ur_ls.iter().fold(fields, |fields, url| fields.text("ClientURL", url));
        fields.value("IsLearner", member.is_learner).end()
    };
    members.iter().fold(Fields::of(Header::with_ids(header, hex)), add)
}

/// Value of `--initial-cluster` for a new member. Unstarted members have no name and are omitted.
fn initial_cluster(members: &[Member], new: u64, name: &str) -> String {
    let mut entries = Vec::new();
    for member in members {
        let name = if member.id == new { name } else { &member.name };
        if !name.is_empty() {
            entries.extend(member.peer_ur_ls.iter().map(|url| format!("{name}={url}")));
        }
    }
    entries.join(",")
}

fn cluster_of(header: Option<&ResponseHeader>) -> u64 {
    header.map_or(0, |header| header.cluster_id)
}

fn members(
    header: Option<&ResponseHeader>,
    member: Option<Member>,
    members: Vec<Member>,
    hex: bool,
) -> Members {
    let body = |member: Member| {
        let Member { id, name, peer_ur_ls, client_ur_ls, is_learner } = member;
        MemberBody {
            id: Id::new(id, hex),
            name,
            peer_urls: peer_ur_ls,
            client_urls: client_ur_ls,
            is_learner,
        }
    };
    Members {
        header: Header::with_ids(header, hex),
        member: member.map(body),
        members: members.into_iter().map(body).collect(),
    }
}

/// Transfers leadership to a member. Only the leader accepts the request, so it is looked up first.
pub(super) async fn move_leader(cluster: &Cluster, to: u64, format: Format) -> Result<(), Failure> {
    let (mut connection, leader) = leader(cluster).await?;
    let request = MoveLeaderRequest { target_id: to };
    let moved = within(connection.timeout(), connection.maintenance.move_leader(request)).await;
    let moved = moved.map_err(|error| {
        let problem = format!("{}: {error}", connection.endpoint);
        Failure::with_help(
            problem,
            "the member must vote, run, and have caught up; see `pintle ctl endpoint status --cluster`",
        )
    })?;

    let header = Header::of(moved.header.as_ref());
    match format {
        Format::Json => json(&HeaderOnly { header }),
        Format::Fields => Fields::of(header).print(),
        _ => outln!("Leadership transferred from {leader:x} to {to:x}"),
    }
    Ok(())
}

/// Connection to the leader, and its ID. If none of the endpoints is the leader, all members are tried.
async fn leader(cluster: &Cluster) -> Result<(Connection, u64), Failure> {
    for all in [false, true] {
        for address in cluster.targets(all, WithoutQuorum::Fail).await?.addresses {
            let Ok(mut connection) = cluster.connect(&address).await else { continue };
            let status = within(connection.timeout(), connection.maintenance.status(StatusRequest {})).await;
            let Ok(status) = status else { continue };
            if status.leader != 0 && status.header.is_some_and(|header| header.member_id == status.leader) {
                return Ok((connection, status.leader));
            }
        }
    }

    let help = "`pintle ctl endpoint health --cluster` shows the state of the members";
    Err(Failure::with_help("no leader found", help))
}
