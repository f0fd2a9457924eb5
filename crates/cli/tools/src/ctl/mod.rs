//! `pintle ctl`: administration of a storage cluster, its keys and its files, with commands of etcdctl and etcdutl.
//!
//! ```text
//! args (flags) --> cluster (connections) --> endpoint, keys, ...    --> print
//!              \--> snapshot, check, certs (files)                   --/
//! ```
//!
//! Keys and values are bytes. Only `move_resources` knows which keys belong to a Kubernetes resource.

mod accept_loss;
mod alarm;
mod archive;
mod args;
mod auth;
mod auth_args;
mod certs;
mod check;
mod cluster;
pub mod copy;
mod defrag;
mod endpoint;
mod etcdctl_syntax;
mod export;
mod hashkv;
mod interrupt;
mod key_args;
mod keys;
mod lease;
mod loaded_certs;
mod machines;
mod member;
mod move_resources;
mod print;
mod progress;
mod prompt;
mod request_error;
mod revoke;
mod rotate;
mod scratch_dir;
mod snapshot;
mod tenant;
mod unsupported;
mod watch;

pub use archive::StartTelemetry;
pub(crate) use archive::restore::save_moment;
pub use args::CtlArgs;
pub use certs::RenewCertificates;
pub use etcdctl_syntax::normalize;
pub use interrupt::{exit_at_once, finish_interrupted};
pub(crate) use machines::{MemberChange, remove_member_at};
pub use move_resources::Transfer;
pub(crate) use progress::of_stages as show_stages;
pub(crate) use revoke::read_certificates;
pub use scratch_dir::ScratchDir;

use args::{AlarmCommand, CtlCommand, EndpointCommand, MemberCommand, SnapshotCommand};
use cluster::Cluster;
use pintle_command::failure::Failure;
use pintle_command::runtime;
use pintle_raftstore::node::ETCD_VERSION;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle ctl --endpoints http://10.0.0.1:2379,http://10.0.0.2:2379 \\
      endpoint status -w table
  pintle ctl member add d --peer-urls http://10.0.0.4:2380 --learner
  pintle ctl snapshot save backup.db
  pintle ctl snapshot restore backup.db --data-dir /var/lib/pintle
  pintle ctl check /var/lib/pintle
  pintle ctl certs";

/// Runs a command.
///
/// # Errors
/// The failure, with a hint on how to fix it.
pub fn run(args: &CtlArgs, renew: RenewCertificates, telemetry: StartTelemetry) -> Result<(), Failure> {
    dispatch(args, renew, telemetry)?;
    print::check_written()
}

fn dispatch(args: &CtlArgs, renew: RenewCertificates, telemetry: StartTelemetry) -> Result<(), Failure> {
    let format = args.write_out;
    match &args.command {
        CtlCommand::Version => {
            let api = ETCD_VERSION.rsplit_once('.').map_or(ETCD_VERSION, |(api, _)| api);
            print::outln!("etcdctl version: {ETCD_VERSION}\nAPI version: {api}");
            Ok(())
        }
        CtlCommand::MoveResources(moved) => {
            runtime::block_on_multi_thread(move_resources::run(&args.connection, moved))
        }
        CtlCommand::Archive(archived) => {
            runtime::block_on_multi_thread(archive::run(&args.connection, archived, format, telemetry))
        }
        CtlCommand::Tenant(command) => {
            runtime::block_on_multi_thread(tenant::run(&args.connection, command, format))
        }
        CtlCommand::Certs(certs) if certs.cluster => {
            runtime::block_on_multi_thread(loaded_certs::run(&args.connection, certs, format))
        }
        // Commands on local files need no connection.
        CtlCommand::Check(args) => check::run(args, format),
        CtlCommand::AcceptLoss(args) => accept_loss::run(args),
        CtlCommand::Certs(args) => certs::run(args, format, renew),
        CtlCommand::Revoke(args) => revoke::run(args),
        CtlCommand::Snapshot(SnapshotCommand::Status(args)) => snapshot::status(args, format),
        CtlCommand::Snapshot(SnapshotCommand::Restore(args)) => snapshot::restore(args, format),
        CtlCommand::Snapshot(SnapshotCommand::Export(args)) => export::run(args, format),
        command => {
            let cluster = Cluster::of(&args.connection)?;
            runtime::block_on_multi_thread(run_command(&cluster, command, format, args.hex))
        }
    }
}

async fn run_command(
    cluster: &Cluster,
    command: &CtlCommand,
    format: print::Format,
    hex: bool,
) -> Result<(), Failure> {
    match command {
        CtlCommand::Endpoint(EndpointCommand::Status(all)) => endpoint::status(cluster, *all, format).await,
        CtlCommand::Endpoint(EndpointCommand::Health(all)) => endpoint::health(cluster, *all, format).await,
        CtlCommand::Endpoint(EndpointCommand::Hashkv(args)) | CtlCommand::Hashkv(args) => {
            hashkv::hashkv(cluster, args, format).await
        }
        CtlCommand::Member(MemberCommand::List { consistency }) => {
            member::list(cluster, *consistency, format, hex).await
        }
        CtlCommand::Member(MemberCommand::Add(args)) => member::add(cluster, args, format).await,
        CtlCommand::Member(MemberCommand::Remove { id }) => member::remove(cluster, *id, format).await,
        CtlCommand::Member(MemberCommand::Update(args)) => member::update(cluster, args, format).await,
        CtlCommand::Member(MemberCommand::Promote { id }) => member::promote(cluster, *id, format).await,
        CtlCommand::MoveLeader { id } => member::move_leader(cluster, *id, format).await,
        CtlCommand::Get(args) => keys::get(cluster, args, format, hex).await,
        CtlCommand::Put(args) => keys::put(cluster, args, format, hex).await,
        CtlCommand::Del(args) => keys::del(cluster, args, format, hex).await,
        CtlCommand::Watch(args) => watch::watch(cluster, args, format, hex).await,
        CtlCommand::Lease(command) => lease::run(cluster, *command, format).await,
        CtlCommand::Compact(args) => defrag::compact(cluster, args, format).await,
        CtlCommand::Snapshot(SnapshotCommand::Save { file }) => snapshot::save(cluster, file).await,
        CtlCommand::Snapshot(SnapshotCommand::Rotate(args)) => rotate::run(cluster, args).await,
        CtlCommand::Alarm(AlarmCommand::List) => alarm::list(cluster, format).await,
        CtlCommand::Alarm(AlarmCommand::Disarm) => alarm::disarm(cluster, format).await,
        CtlCommand::Alarm(AlarmCommand::Freeze) => alarm::freeze(cluster, format).await,
        CtlCommand::Defrag(args) => defrag::defrag(cluster, *args).await,
        CtlCommand::Auth(command) => auth::auth(cluster, *command, format).await,
        CtlCommand::User(command) => auth::user(cluster, command, format).await,
        CtlCommand::Role(command) => auth::role(cluster, command, format).await,
        // `dispatch` runs these.
        CtlCommand::MoveResources(_)
        | CtlCommand::Archive(_)
        | CtlCommand::Tenant(_)
        | CtlCommand::Snapshot(_)
        | CtlCommand::Check(_)
        | CtlCommand::AcceptLoss(_)
        | CtlCommand::Certs(_)
        | CtlCommand::Revoke(_)
        | CtlCommand::Version => Ok(()),
    }
}
