//! `tenant add`. All checks come before the first change.

use super::{Access, access, change, connect, find, get, grant_prefix, page};
use crate::ctl::args::ConnectionArgs;
use crate::ctl::auth::call;
use crate::ctl::cluster::{Cluster, Connection, WithoutQuorum};
use crate::ctl::print::outln;
use pintle_command::clock;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::{self, Authority, CertificateSpec};
use pintle_meta::quantity::Quantity;
use pintle_raftstore::state_machine::auth::{ROOT, Rights};
use pintle_wire::authpb::UserAddOptions;
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::tenants::Tenant;
use pintle_wire::pintle::tenants::change_request::Change;
use std::path::PathBuf;

/// Flags of `tenant add`.
#[derive(Clone, Debug, clap::Args)]
pub(in crate::ctl) struct AddArgs {
    /// Name of the tenant, its user and its role; its keys are below /NAME/
    name: String,
    /// Limit of its keys and values: bytes, or a size such as 500Mi or 2GB; 0 for none; unchanged if not set
    #[arg(long, value_name = "SIZE", value_parser = size)]
    limit: Option<u64>,
    /// Don't issue a client certificate
    #[arg(long)]
    no_certificate: bool,
    /// Certificate of the CA that signs the clients of the members; --cacert if not set
    #[arg(long, value_name = "FILE")]
    issuer: Option<PathBuf>,
    /// Private key of that CA; --issuer with the extension .key if not set
    #[arg(long, value_name = "FILE")]
    issuer_key: Option<PathBuf>,
    /// Directory for tenant-NAME.crt and tenant-NAME.key
    #[arg(long, value_name = "DIR", default_value = ".")]
    cert_dir: PathBuf,
    /// Don't check that the peer URLs of all members reject tenants
    #[arg(long)]
    allow_open_peer_urls: bool,
    /// Give a new tenant the keys, the user and the role that already have its name
    #[arg(long)]
    adopt: bool,
}

fn size(text: &str) -> Result<u64, &'static str> {
    // A quantity would read `500m` as half a byte.
    let quantity =
        Quantity::parse(text.strip_suffix('B').unwrap_or(text)).ok().filter(|_| !text.contains('m'));
    let bytes = quantity.and_then(|quantity| u64::try_from(quantity.value()).ok());
    bytes.ok_or("expected a number of bytes, or a size such as 500Mi or 2GB")
}

pub(super) async fn run(cluster: &Cluster, flags: &ConnectionArgs, args: &AddArgs) -> Result<(), Failure> {
    let name = &args.name;
    let (mut connection, rights) = connect(cluster).await?;
    check_rights(&rights, name)?;
    let members = connection.member_list(WithoutQuorum::Fail).await?.members;
    check_certificate_names(cluster, flags, &members, name).await?;
    if !args.allow_open_peer_urls {
        check_peer_urls(cluster).await?;
    }
    check_unused(&mut connection, &rights, args).await?;
    let authority = if args.no_certificate { None } else { Some(authority(flags, args)?) };

    create(&mut connection, &rights, args).await?;
    if access(&connect(cluster).await?.1, name) != Access::Prefix {
        errln!("warning: {name} has permissions besides /{name}/; see `pintle ctl user get {name} --detail`");
    }
    for other in rights.users_with_access(name).filter(|other| other != name) {
        errln!(
            "warning: the user {other} has access below /{name}/; see `pintle ctl user get {other} --detail`"
        );
    }

    let spec = CertificateSpec::client(name, None);
    let issue = |authority: Authority| authority.issued(&format!("tenant-{name}"), &spec, clock::now());
    let files = authority.map(issue).transpose()?;

    errln!("Tenant {name} is ready. Start its API server with these flags:");
    let urls: Vec<String> = members.into_iter().flat_map(|member| member.client_ur_ls).collect();
    outln!("--etcd-servers={}", if urls.is_empty() { &flags.endpoints } else { &urls }.join(","));
    outln!("--etcd-prefix=/{name}\n--etcd-compaction-interval=0");
    if let Some(ca) = &flags.cacert {
        outln!("--etcd-cafile={}", ca.display());
    }
    if let Some(files) = files {
        outln!("--etcd-certfile={}\n--etcd-keyfile={}", files.certificate.display(), files.key.display());
    }
    Ok(())
}

/// The limit comes first and the user's role last, so the tenant never has access without its limit.
async fn create(connection: &mut Connection, rights: &Rights, args: &AddArgs) -> Result<(), Failure> {
    let name = &args.name;
    let mut tenant =
        find(rights, name).cloned().unwrap_or(Tenant { name: name.clone(), ..Tenant::default() });
    tenant.limit_bytes = args.limit.unwrap_or(tenant.limit_bytes);
    if rights.user(name).is_none() {
        tenant.oldest_revision = hide_history(connection, name).await?;
        tenant.created_revision = if args.adopt { 0 } else { tenant.oldest_revision };
    }
    change(connection, Change::Put(tenant)).await?;

    if rights.role(name).is_none() {
        call!(connection.role_add(pb::AuthRoleAddRequest { name: name.clone() }));
    }
    grant_prefix(connection, name).await?;
    if rights.user(name).is_none() {
        let options = Some(UserAddOptions { no_password: true });
        let request = pb::AuthUserAddRequest { name: name.clone(), options, ..Default::default() };
        call!(connection.user_add(request));
    }
    call!(
        connection.user_grant_role(pb::AuthUserGrantRoleRequest { user: name.clone(), role: name.clone() })
    );
    Ok(())
}

/// Returns a revision from which on nothing can be seen of a removed tenant with this name. The current one won't do:
/// it may be the deletion of that tenant's keys, whose events have the previous values.
async fn hide_history(connection: &mut Connection, name: &str) -> Result<u64, Failure> {
    let put = pb::PutRequest { key: format!("/{name}/pintle-new-tenant").into(), ..Default::default() };
    let delete = pb::DeleteRangeRequest { key: put.key.clone(), ..Default::default() };
    connection.call(async |member| member.kv.put(put).await).await?;
    connection.call(async |member| member.kv.delete_range(delete).await).await?;
    Ok(connection.current_revision().await.map_err(failed)?.cast_unsigned())
}

/// A new tenant must not get what belongs to somebody else, such as the keys below `/registry/`.
async fn check_unused(connection: &mut Connection, rights: &Rights, args: &AddArgs) -> Result<(), Failure> {
    let name = &args.name;
    let has_user = rights.user(name).is_some();

    let certificate = args.cert_dir.join(format!("tenant-{name}.crt"));
    if !has_user && certificate.exists() {
        return Err(Failure::with_help(
            format!("{} belongs to an earlier tenant, which would get access again", certificate.display()),
            "revoke it with `pintle ctl revoke` and delete its files, or choose another name",
        ));
    }

    // A tenant without a user is left by an interrupted command. It has keys only if that was a removal.
    let is_new = find(rights, name).is_err();
    let takes_keys = (is_new || !has_user) && page(connection, name, None).await?.count > 0;
    let takes_rights = is_new && (has_user || rights.role(name).is_some());
    if (takes_keys || takes_rights) && !args.adopt {
        return Err(Failure::with_help(
            format!("there are keys below /{name}/ already, or a user or a role with that name"),
            "choose another name, or set --adopt to give them to the tenant",
        ));
    }
    Ok(())
}

fn check_rights(rights: &Rights, name: &str) -> Result<(), Failure> {
    if !rights.is_enabled() {
        return Err(Failure::with_help(
            "authentication is disabled, so a tenant could read and write all keys",
            "give all clients a user, then run `pintle ctl user add root` and `pintle ctl auth enable`",
        ));
    }
    if rights.user(name).is_some_and(|user| user.roles.iter().any(|role| role == ROOT)) {
        return Err(failed(format!("the user {name} has the role root\nhelp: choose another name")));
    }
    if find(rights, name).is_ok() && access(rights, name) == Access::Suspended {
        return Err(failed(format!(
            "the role {name} has no permission, as during a restore\nhelp: repeat `pintle ctl tenant restore`, or run \
             `pintle ctl role grant-permission {name} readwrite /{name}/ --prefix`"
        )));
    }
    Ok(())
}

/// The tenant's certificate must not pass for that of a member or of the administrator.
async fn check_certificate_names(
    cluster: &Cluster,
    flags: &ConnectionArgs,
    members: &[pb::Member],
    name: &str,
) -> Result<(), Failure> {
    let taken =
        |owner: &str| Err(failed(format!("{name} is the name of {owner}\nhelp: choose another name")));
    if let Some(path) = &flags.cert {
        let pem = std::fs::read(path).map_err(|error| Failure::file(path, &error, "check --cert"))?;
        if pki::certificates(&pem).map_err(failed)?.first().is_some_and(|own| own.common_name == name) {
            return taken("the certificate in --cert");
        }
    }

    for member in members {
        // Peer certificates usually have the name of their member, and peer URLs may be out of reach.
        if member.name == name {
            return taken("a member");
        }
        for url in member.client_ur_ls.iter().chain(&member.peer_ur_ls) {
            if cluster.certificate_name(url).await.as_deref() == Some(name) {
                return taken(&format!("the certificate of {url}"));
            }
        }
    }
    Ok(())
}

async fn check_peer_urls(cluster: &Cluster) -> Result<(), Failure> {
    let targets = cluster.targets(true, WithoutQuorum::Fail).await?;
    targets.require_all_voters()?;

    for address in &targets.addresses {
        let asked = async { get(&mut cluster.connect(address).await.map_err(failed)?).await };
        let reason = asked.await.map(|response| response.open_peer_urls).map_err(|error| {
            let help =
                "wait until all members are healthy voters, or skip the check with --allow-open-peer-urls";
            Failure::with_help(format!("can't check the peer URLs of {address}: {error}"), help)
        })?;
        if !reason.is_empty() {
            return Err(Failure::with_help(
                format!("a tenant could read all keys through the peer URLs of {address}: {reason}"),
                "give the peer URLs TLS and a CA of their own; if no tenant can reach them, set --allow-open-peer-urls",
            ));
        }
    }
    Ok(())
}

fn authority(flags: &ConnectionArgs, args: &AddArgs) -> Result<Authority, Failure> {
    let help = "name the CA of the clients with --issuer and --issuer-key, or set --no-certificate";
    let issuer = args.issuer.as_ref().or(flags.cacert.as_ref());
    let issuer = issuer.ok_or_else(|| Failure::with_help("there is no CA to sign the certificate", help))?;
    let key = args.issuer_key.clone().unwrap_or_else(|| issuer.with_extension("key"));

    pki::make_directory(&args.cert_dir, "choose another --cert-dir")?;
    Authority::load(issuer, &key, &args.cert_dir, help)
}
