//! Users, roles and tenants.

mod client;
mod differential;
mod every_method;
mod rules;
mod tenants;

use super::members::Members;
use client::{Call, Client};
use pintle_raftstore::node::Node;
use pintle_wire::authpb::Permission;
use pintle_wire::authpb::permission::Type;
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::tenants::Tenant;

const PASSWORD: &str = "secret";

const DENIED: &str = "PermissionDenied desc = etcdserver: permission denied";
const ANONYMOUS: &str = "InvalidArgument desc = etcdserver: user name is empty";
const INVALID_TOKEN: &str = "Unauthenticated desc = etcdserver: invalid auth token";

/// Enables authentication with the users `root` and `nobody`, and the tenants `blue` and `green`.
async fn with_users(members: Members) -> Members {
    for index in 0..members.client_urls().len() {
        members.announce(index).await;
    }

    let client = Client::of(&members, 0);
    for call in ["root", "nobody", "blue", "green"].into_iter().flat_map(add_user_with_role) {
        client.send(&call).await.unwrap();
    }
    let node = members.node(0);
    for name in ["blue", "green"] {
        node.change_rights(grant_prefix(name, Type::Readwrite)).await.unwrap();
        put_tenant(node, name, 0, 0).await;
    }
    node.change_rights(Change::Enabled(true)).await.unwrap();
    members
}

/// The calls that add a user, and give it a new role of the same name.
fn add_user_with_role(name: &str) -> [Call; 3] {
    let user = pb::AuthUserAddRequest { name: name.into(), password: PASSWORD.into(), ..Default::default() };
    [
        Call::new("Auth/UserAdd", user),
        Call::new("Auth/RoleAdd", pb::AuthRoleAddRequest { name: name.into() }),
        Call::new(
            "Auth/UserGrantRole",
            pb::AuthUserGrantRoleRequest { user: name.into(), role: name.into() },
        ),
    ]
}

/// Sets what the role `name` may do below `/name/`.
fn grant_prefix(name: &str, kind: Type) -> Change {
    let (key, range_end) = (format!("/{name}/").into(), format!("/{name}0").into());
    let perm = Some(Permission { perm_type: kind.into(), key, range_end });
    Change::GrantPermission(pb::AuthRoleGrantPermissionRequest { name: name.into(), perm })
}

async fn put_tenant(node: &Node, name: &str, limit_bytes: u64, oldest_revision: u64) {
    let tenant = Tenant { name: name.into(), limit_bytes, oldest_revision, created_revision: 0 };
    node.change_rights(Change::PutTenant(tenant)).await.unwrap();
}
