//! Which process has which role now, and which one a target of a command means.

use super::table::{Kind, Role, Row, State};
use futures_util::future::join_all;
use pintle_storage::dial::{Endpoint, MemberTls, dial};
use pintle_wire::etcdserverpb::StatusRequest;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time for the status of a member. One that `kill -STOP` has frozen sends none.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// What a member says: its own ID, and that of its leader, which is 0 if it has none.
type View = (u64, u64);

/// The role of each process. One that is not ready, has a fault, or does not respond has none.
pub(super) async fn current(rows: &[Row], tls: &Arc<MemberTls>) -> Vec<Option<Role>> {
    let mut roles = Vec::new();
    for tier in rows.chunk_by(|one, next| one.kind == next.kind) {
        if tier[0].kind == Kind::ApiServer {
            roles.extend(tier.iter().map(|row| is_available(row).then_some(Role::ApiServer)));
        } else {
            let views =
                join_all(tier.iter().map(async |row| timeout(STATUS_TIMEOUT, view(row, tls)).await.ok()?));
            roles.extend(of_members(&views.await));
        }
    }
    roles
}

/// `None` if the member does not respond, for whatever reason.
async fn view(member: &Row, tls: &Arc<MemberTls>) -> Option<View> {
    if !is_available(member) {
        return None;
    }
    let endpoint = Endpoint::parse(&member.address).expect("the URL has a loopback address and a port");
    let (transport, driver) = dial(&endpoint, Some(tls)).await.ok()?;
    let mut client = MaintenanceClient::with_origin(transport, endpoint.origin);

    let status = tokio::select! {
        status = client.status(StatusRequest {}) => status.ok()?.into_inner(),
        _closed = driver => return None,
    };
    Some((status.header?.member_id, status.leader))
}

fn is_available(row: &Row) -> bool {
    row.state == State::Ready && row.fault.is_none()
}

/// The leader is the member that a majority follows. Its own word is not enough, because it may have been replaced.
fn of_members(views: &[Option<View>]) -> impl Iterator<Item = Option<Role>> {
    let followers = |id| views.iter().flatten().filter(|(_, leader)| *leader == id).count();
    let leader = views.iter().flatten().map(|(id, _)| *id).find(|id| followers(*id) > views.len() / 2);

    views.iter().map(move |view| match (*view)? {
        (id, _) if Some(id) == leader => Some(Role::Leader),
        (_, followed) if Some(followed) == leader => Some(Role::Follower),
        _ => None,
    })
}

/// The first process with this role. Members of the second storage cluster are known only by their names.
pub(super) fn find(role: Role, rows: &[Row], roles: &[Option<Role>]) -> Option<usize> {
    rows.iter().zip(roles).position(|(row, has)| *has == Some(role) && row.kind != Kind::SecondMember)
}

#[cfg(test)]
mod tests {
    use super::Role::{Follower, Leader};
    use super::*;

    #[test]
    fn only_a_majority_makes_a_leader() {
        let roles = |views: [Option<View>; 3]| Vec::from_iter(of_members(&views));

        let replaced = [Some((1, 1)), Some((2, 3)), Some((3, 3))];
        assert_eq!(roles(replaced), [None, Some(Follower), Some(Leader)]);
        assert_eq!(roles([Some((1, 1)), None, None]), [None; 3]);
        assert_eq!(roles([None, Some((2, 1)), Some((3, 1))]), [None; 3]);
    }
}
