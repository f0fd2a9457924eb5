//! `tenant add`. All checks come before the first change.

use super::fence::LastCommand;
use super::{Access, access, change, find, get, grant_access, identity, page, read_rights, status, value_of};
use crate::ctl::args::ConnectionArgs;
use crate::ctl::cluster::{Cluster, Connection, WithoutQuorum};
use crate::ctl::print::{bytes, outln};
use pintle_command::clock;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::{self, Authority, CertificateSpec};
use pintle_command::terminal::printable;
use pintle_meta::quantity::Quantity;
use pintle_raftstore::node::NodeError;
use pintle_raftstore::node::tenants::{closed_key, removed_key};
use pintle_raftstore::state_machine::auth::{ROOT, Rights};
use pintle_storage::Txn;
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
    let mut connection = cluster.connect_any().await?;
    let last_command = LastCommand::read(&mut connection, name).await?;
    let rights = read_rights(&mut connection).await?;
    check_state(&mut connection, name).await?;
    check_rights(&rights, name)?;
    let members = connection.member_list(WithoutQuorum::Fail).await?.members;
    check_certificate_names(cluster, flags, &members, name).await?;

    // Such a tenant only gets a limit, and perhaps a new certificate.
    let has_access = rights.users_with_access(name).any(|user| user == name);
    if !args.allow_open_peer_urls {
        match check_peer_urls(cluster).await {
            Err(failure) if has_access => errln!("warning: {failure}"),
            checked => checked?,
        }
    }
    check_unused(&mut connection, &rights, args).await?;

    // Kamaji and `user delete` end a tenant without the record of a removal.
    let known = rights.tenant(name.as_bytes());
    let is_abandoned =
        known.is_some() && rights.user(name).is_none() && page(&mut connection, name, None).await?.count == 0;
    if is_abandoned || (known.is_none() && value_of(&mut connection, removed_key(name)).await?.is_some()) {
        identity::require_current_members(cluster, name).await?;
    }

    let is_only_limit =
        has_access && args.limit.is_some() && args.issuer.is_none() && args.issuer_key.is_none();
    let authority = match (!args.no_certificate).then(|| authority(flags, args)).transpose() {
        Err(failure) if is_only_limit => {
            errln!("note: no certificate is issued: {failure}");
            None
        }
        loaded => loaded?,
    };

    let current = known.filter(|_| !is_abandoned);
    let mut tenant = current.cloned().unwrap_or(Tenant { name: name.clone(), ..Tenant::default() });
    tenant.limit_bytes = args.limit.unwrap_or(tenant.limit_bytes);

    // A command that changes nothing must not stop another one.
    let needs_grant = access(&rights, name) != Access::Prefix;
    if current != Some(&tenant) || needs_grant {
        let fence = last_command.take_over(&mut connection, Txn::new()).await?;
        if is_abandoned {
            change(&mut connection, &fence, Change::Delete(name.clone())).await?;
        }
        // The limit comes first, so the tenant never has access without it.
        change(&mut connection, &fence, Change::Put(tenant)).await?;
        // A change of the limit must not bring back a user that Kamaji has deleted in the meantime.
        if needs_grant {
            grant_access(&mut connection, &fence, name).await?;
        }
    }
    if current.is_some() && !has_access {
        errln!("note: the user {name} had no access to /{name}/, and has it now");
    }
    warn_of_weak_isolation(&mut connection, name).await?;

    let organization = identity::organization(&mut connection, name).await?;
    if let Some(organization) = &organization {
        errln!(
            "note: a former tenant had this name, so a certificate needs the subject /O={organization}/CN={name}"
        );
    }
    let spec = CertificateSpec::client(name, organization.as_deref());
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

async fn warn_of_weak_isolation(connection: &mut Connection, name: &str) -> Result<(), Failure> {
    let rights = read_rights(connection).await?;
    if access(&rights, name) != Access::Prefix {
        errln!("warning: {name} has permissions besides /{name}/; see `pintle ctl user get {name} --detail`");
    }
    for other in rights.users_with_access(name).filter(|other| *other != name) {
        errln!(
            "warning: the user {other} has access below /{name}/; see `pintle ctl user get {other} --detail`"
        );
    }
    if find(&rights, name)?.limit_bytes == 0 {
        errln!("warning: {name} has no --limit, so it can fill the storage of all tenants");
    }

    let quota = status(connection).await?.db_size_quota.cast_unsigned();
    let limits = rights.state().tenants.iter().map(|tenant| tenant.limit_bytes).fold(0, u64::saturating_add);
    let with_history = limits.saturating_mul(4);
    if (1..with_history).contains(&quota) {
        errln!(
            "warning: with their history, all tenants may take {}, but the quota of the storage is {}",
            bytes(with_history),
            bytes(quota)
        );
    }
    Ok(())
}

async fn check_state(connection: &mut Connection, name: &str) -> Result<(), Failure> {
    if let Some(command) = value_of(connection, closed_key(name)).await? {
        let command = String::from_utf8_lossy(&command);
        return Err(Failure::with_help(
            format!("{name} is being restored or removed"),
            &format!(
                "wait for that; if it was interrupted, repeat `pintle ctl {}`, or see \"Give up a restore\" in \
                 docs/operations/tenants.md",
                printable(&command)
            ),
        ));
    }
    Ok(())
}

/// A new tenant must not get what belongs to somebody else, such as the keys below `/registry/`.
async fn check_unused(connection: &mut Connection, rights: &Rights, args: &AddArgs) -> Result<(), Failure> {
    let name = &args.name;
    let has_user = rights.user(name).is_some();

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
    rights.check_tenant_name(name).map_err(|error| failed(NodeError::Auth(error)))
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
        let pem = pintle_input::file::read_text_or_bytes(path)
            .map_err(|error| Failure::file(path, &error, "check --cert"))?;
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
    let authority = Authority::load(issuer, &key, &args.cert_dir, help)?;

    // A member sees only the CAs in its own files.
    let pem = pintle_input::file::read_text_or_bytes(issuer)
        .map_err(|error| Failure::file(issuer, &error, help))?;
    if pki::certificates(&pem).map_err(failed)?.first().is_some_and(|ca| ca.issuer != ca.subject) {
        errln!(
            "warning: the CA is an intermediate one; make sure that --peer-trusted-ca-file has no CA above it"
        );
    }
    if let Some(own) = &flags.cert {
        let own = pintle_input::file::read_text_or_bytes(own)
            .map_err(|error| Failure::file(own, &error, "check --cert"))?;
        if !pki::is_signed_by(&String::from_utf8_lossy(&own), &String::from_utf8_lossy(&pem)) {
            errln!(
                "warning: this CA has not signed --cert; if it is the CA for peers, the new certificate gives access to all keys"
            );
        }
    }
    Ok(authority)
}
