//! `move-leader`: transfers leadership to another member.

use super::cluster::{Cluster, Connection, WithoutQuorum, within};
use super::print::{Fields, Format, Header, HeaderOnly, json, outln};
use pintle_command::failure::Failure;
use pintle_wire::etcdserverpb::{MoveLeaderRequest, StatusRequest};

/// Transfers leadership to a member. Only the leader accepts the request, so it is looked up first.
pub(super) async fn move_leader(cluster: &Cluster, to: u64, format: Format) -> Result<(), Failure> {
    let (mut connection, leader) = leader(cluster).await?;
    let request = MoveLeaderRequest { target_id: to };
    let moved = within(connection.timeout(), connection.maintenance.move_leader(request)).await;
    let moved = moved.map_err(|error| {
        let problem = format!("{}: {error}", connection.endpoint);
        Failure::with_help(problem, "`pintle ctl member list` shows the voting members")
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
