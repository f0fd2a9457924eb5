//! `auth`, `user` and `role`, with the output of etcdctl.

use super::auth_args::{AuthCommand, PasswordArgs, RoleArgs, RoleCommand, UserCommand, UserRoleArgs};
use super::cluster::{Cluster, Connection, within};
use super::print::{self, Fields, Format, Header, is_zero, json, outln, quoted};
use super::prompt;
use super::request_error::RequestError;
use pintle_command::failure::{Failure, failed};
use pintle_meta::base64;
use pintle_raftstore::state_machine::auth::ROOT;
use pintle_storage::KeyRange;
use pintle_wire::authpb::permission::Type;
use pintle_wire::authpb::{Permission, UserAddOptions};
use pintle_wire::etcdserverpb::{self as pb, ResponseHeader};
use pintle_wire::pintle::tenants::{GetRequest, GetResponse};
use serde::{Serialize, Serializer};

/// Calls a method of the Auth service with the timeout of the connection. Returns early if it fails.
macro_rules! call {
    ($connection:ident . $method:ident ($request:expr)) => {
        $connection.call(async |member| member.auth.$method($request).await).await?
    };
}
pub(super) use call;

pub(super) async fn auth(cluster: &Cluster, command: AuthCommand, format: Format) -> Result<(), Failure> {
    let mut connection = connect(cluster, format).await?;
    match command {
        AuthCommand::Enable => {
            check_root_can_log_in(&mut connection).await?;
            enable(&mut connection).await?;
            outln!("Authentication Enabled");
        }
        AuthCommand::Disable => {
            call!(connection.auth_disable(pb::AuthDisableRequest {}));
            outln!("Authentication Disabled");
        }
        AuthCommand::Status => {
            let pb::AuthStatusResponse { header, enabled, auth_revision } =
                call!(connection.auth_status(pb::AuthStatusRequest {}));
            let text = format!("Authentication Status: {enabled}\nAuthRevision: {auth_revision}");
            Output { enabled, auth_revision: Some(auth_revision), ..Output::new(header, text) }.print(format);
        }
    }
    Ok(())
}

async fn connect(cluster: &Cluster, format: Format) -> Result<Connection, Failure> {
    format.check_not_table()?;
    cluster.connect_any().await
}

/// Only root can disable authentication again. etcd does not tell enough for this check.
async fn check_root_can_log_in(connection: &mut Connection) -> Result<(), Failure> {
    let ask = async |member: &mut Connection| match member.tenants.get(GetRequest {}).await {
        Err(status) if status.code() == tonic::Code::Unimplemented => {
            Ok(tonic::Response::new(GetResponse::default()))
        }
        other => other,
    };
    let member = connection.call(ask).await?;

    let users = member.state.unwrap_or_default().users;
    let mut roots =
        users.iter().filter(|user| user.name == ROOT || user.roles.iter().any(|role| role == ROOT));
    let has_root = users.iter().any(|user| user.name == ROOT);
    if has_root && member.has_certificate_users == Some(false) && roots.all(|user| user.password.is_empty()) {
        return Err(Failure::with_help(
            "nobody could be root afterwards: it has no password, and the member takes no users from certificates",
            "start the members with TLS and --client-cert-auth, or delete the user root and add it with a password",
        ));
    }
    Ok(())
}

/// Like etcdctl, it gives the user `root` its role if that is missing.
async fn enable(connection: &mut Connection) -> Result<(), Failure> {
    match within(connection.timeout(), connection.auth.auth_enable(pb::AuthEnableRequest {})).await {
        Err(RequestError::RootWithoutRole) => {}
        other => return other.map(drop).map_err(|error| connection.failure(&error)),
    }

    let roles = call!(connection.role_list(pb::AuthRoleListRequest {})).roles;
    if !roles.iter().any(|role| role == ROOT) {
        call!(connection.role_add(pb::AuthRoleAddRequest { name: ROOT.into() }));
    }
    call!(connection.user_grant_role(pb::AuthUserGrantRoleRequest { user: ROOT.into(), role: ROOT.into() }));
    call!(connection.auth_enable(pb::AuthEnableRequest {}));
    Ok(())
}

pub(super) async fn user(cluster: &Cluster, command: &UserCommand, format: Format) -> Result<(), Failure> {
    let mut connection = connect(cluster, format).await?;
    let output = match command.clone() {
        UserCommand::Add { account, new_user_password, no_password } => {
            let (name, password) = match (new_user_password, account.name.split_once(':')) {
                _ if no_password => (account.name, String::new()),
                (Some(password), _) => (account.name, password),
                (None, Some((name, password))) => (name.to_owned(), password.to_owned()),
                (None, None) => (account.name.clone(), new_password(&account)?),
            };
            let text = format!("User {name} created");
            let options = Some(UserAddOptions { no_password });
            let request = pb::AuthUserAddRequest { name, password, options, ..Default::default() };
            Output::new(call!(connection.user_add(request)).header, text)
        }
        UserCommand::Delete { name } => {
            let text = format!("User {name} deleted");
            Output::new(call!(connection.user_delete(pb::AuthUserDeleteRequest { name })).header, text)
        }
        UserCommand::Get { name, detail } => {
            let user = call!(connection.user_get(pb::AuthUserGetRequest { name: name.clone() }));
            if detail {
                outln!("User: {name}");
                for role in user.roles {
                    print::print("\n");
                    get_role(&mut connection, role).await?.print(format);
                }
                return Ok(());
            }
            let roles: String = user.roles.iter().map(|role| format!(" {role}")).collect();
            Output { roles: user.roles, ..Output::new(user.header, format!("User: {name}\nRoles:{roles}")) }
        }
        UserCommand::List => {
            let listed = call!(connection.user_list(pb::AuthUserListRequest {}));
            Output { users: listed.users.clone(), ..Output::new(listed.header, listed.users.join("\n")) }
        }
        UserCommand::Passwd(account) => {
            let (password, name) = (new_password(&account)?, account.name);
            let request = pb::AuthUserChangePasswordRequest { name, password, ..Default::default() };
            Output::new(call!(connection.user_change_password(request)).header, "Password updated".to_owned())
        }
        UserCommand::GrantRole(UserRoleArgs { name, role }) => {
            let text = format!("Role {role} is granted to user {name}");
            let request = pb::AuthUserGrantRoleRequest { user: name, role };
            Output::new(call!(connection.user_grant_role(request)).header, text)
        }
        UserCommand::RevokeRole(UserRoleArgs { name, role }) => {
            let text = format!("Role {role} is revoked from user {name}");
            let request = pb::AuthUserRevokeRoleRequest { name, role };
            Output::new(call!(connection.user_revoke_role(request)).header, text)
        }
    };
    output.print(format);
    Ok(())
}

fn new_password(PasswordArgs { name, interactive }: &PasswordArgs) -> Result<String, Failure> {
    let question = format!("Password of {name}: ");
    let password = if *interactive { prompt::password(&question)? } else { prompt::line()? };
    if password.is_empty() {
        return Err(failed("the password is empty"));
    }
    if *interactive && prompt::password("The same password again: ")? != password {
        return Err(failed("the passwords differ\nhelp: --interactive=false reads the password only once"));
    }
    Ok(password)
}

pub(super) async fn role(cluster: &Cluster, command: &RoleCommand, format: Format) -> Result<(), Failure> {
    let mut connection = connect(cluster, format).await?;
    let output = match command.clone() {
        RoleCommand::Add(RoleArgs { role }) => {
            let text = format!("Role {role} created");
            Output::new(call!(connection.role_add(pb::AuthRoleAddRequest { name: role })).header, text)
        }
        RoleCommand::Delete(RoleArgs { role }) => {
            let text = format!("Role {role} deleted");
            Output::new(call!(connection.role_delete(pb::AuthRoleDeleteRequest { role })).header, text)
        }
        RoleCommand::Get(RoleArgs { role }) => get_role(&mut connection, role).await?,
        RoleCommand::List => {
            let listed = call!(connection.role_list(pb::AuthRoleListRequest {}));
            Output { roles: listed.roles.clone(), ..Output::new(listed.header, listed.roles.join("\n")) }
        }
        RoleCommand::GrantPermission { role, access, keys } => {
            let text = format!("Role {role} updated");
            let perm = Some(permission(access, &keys.range()));
            let request = pb::AuthRoleGrantPermissionRequest { name: role, perm };
            Output::new(call!(connection.role_grant_permission(request)).header, text)
        }
        RoleCommand::RevokePermission { role, keys } => {
            let (key, range_end) = keys.range().to_etcd();
            let noun = if range_end.is_empty() { "key" } else { "range" };
            let range = range_text(if key == "\0" { b"" } else { &key }, &range_end);
            let text = format!("Permission of {noun} {range} is revoked from role {role}");
            let request = pb::AuthRoleRevokePermissionRequest { role, key, range_end };
            Output::new(call!(connection.role_revoke_permission(request)).header, text)
        }
    };
    output.print(format);
    Ok(())
}

pub(super) fn permission(access: Type, keys: &KeyRange) -> Permission {
    let (key, range_end) = keys.to_etcd();
    Permission { perm_type: access.into(), key, range_end }
}

async fn get_role(connection: &mut Connection, role: String) -> Result<Output, Failure> {
    let mut text = format!("Role {role}");
    let found = call!(connection.role_get(pb::AuthRoleGetRequest { role }));

    for (heading, other) in [("\nKV Read:", Type::Write), ("\nKV Write:", Type::Read)] {
        text += heading;
        for Permission { key, range_end, .. } in found.perm.iter().filter(|held| held.perm_type() != other) {
            text += &format!("\n\t{}", range_text(key, range_end));
            if !key.is_empty() && KeyRange::prefix(key.clone()).to_etcd().1 == range_end {
                text += &format!(" (prefix {})", String::from_utf8_lossy(key));
            }
        }
    }
    Ok(Output { perm: found.perm, ..Output::new(found.header, text) })
}

fn range_text(key: &[u8], range_end: &[u8]) -> String {
    let key = String::from_utf8_lossy(key);
    match range_end {
        [] => key.into_owned(),
        [0] => format!("[{key}, <open ended>"),
        end => format!("[{key}, {})", String::from_utf8_lossy(end)),
    }
}

/// The response to any of these commands. As in etcdctl's JSON, empty fields are omitted.
#[derive(Default, Serialize)]
struct Output {
    /// The format `simple`.
    #[serde(skip)]
    text: String,
    header: Header,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enabled: bool,
    #[serde(rename = "authRevision", skip_serializing_if = "Option::is_none")]
    auth_revision: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    users: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    roles: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "serialize_permissions")]
    perm: Vec<Permission>,
}

impl Output {
    fn new(header: Option<ResponseHeader>, text: String) -> Output {
        Output { text, header: Header::of(header.as_ref()), ..Output::default() }
    }

    fn print(&self, format: Format) {
        match format {
            Format::Json => json(self),
            Format::Fields => self.fields().print(),
            Format::Simple | Format::Table => self.text.lines().for_each(|line| outln!("{line}")),
        }
    }

    fn fields(&self) -> Fields {
        let mut fields = Fields::of(self.header);
        if let Some(revision) = self.auth_revision {
            fields = fields.value("Enabled", self.enabled).value("AuthRevision", revision);
        }
        for (field, names) in [("Users", &self.users), ("Roles", &self.roles)] {
            if !names.is_empty() {
                let names: Vec<String> = names.iter().map(|name| format!("{name:?}")).collect();
                fields = fields.value(field, names.join(" "));
            }
        }
        for held in &self.perm {
            fields = fields.value("PermType", held.perm_type().as_str_name());
            fields = fields.value("Key", quoted(&held.key)).value("RangeEnd", quoted(&held.range_end));
        }
        fields
    }
}

fn serialize_permissions<S: Serializer>(all: &[Permission], serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct PermissionBody {
        #[serde(rename = "permType", skip_serializing_if = "is_zero")]
        perm_type: i64,
        #[serde(skip_serializing_if = "String::is_empty")]
        key: String,
        #[serde(skip_serializing_if = "String::is_empty")]
        range_end: String,
    }

    serializer.collect_seq(all.iter().map(|held| PermissionBody {
        perm_type: held.perm_type.into(),
        key: base64::encode(&held.key),
        range_end: base64::encode(&held.range_end),
    }))
}
