//! `pintle-load flood-bench`: one service account floods an API server, while another one, the victim, renews a Lease
//! and gets a Pod. Both are in the same priority level.

mod args;
mod fixtures;
mod flooder;
mod phase;
mod table;
mod tally;
mod victim;

pub(crate) use args::FloodArgs;

use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::webhook::Webhook;
use args::Server;
use fixtures::Fixtures;
use std::net::Ipv4Addr;
use std::time::Duration;

const WEBHOOK_DELAY: Duration = Duration::from_secs(1);

pub(crate) async fn run(args: &FloodArgs) -> Result<(), Failure> {
    for server in &args.servers {
        measure_server(*server, args).await?;
    }
    Ok(())
}

async fn measure_server(server: Server, args: &FloodArgs) -> Result<(), Failure> {
    let mut plane = ControlPlane::start(&args.deployment(server)).await?;
    let webhook = Webhook::start(Ipv4Addr::LOCALHOST.into(), &["h2", "http/1.1"], WEBHOOK_DELAY).await?;
    let fixtures = Fixtures::create(&plane, &webhook, args.pods.get()).await?;

    let FloodArgs { pods, seconds, .. } = args;
    println!("{server}: {} clients, {pods} Pods, {seconds} s for each flood", args.flood_clients());
    println!("KUBECONFIG={}", plane.kubeconfig().display());
    println!("{}", table::header());

    let floods = args.floods.iter().copied().map(Some);
    for flood in std::iter::once(None).chain(floods) {
        let result = phase::run(flood, &fixtures, plane.apiserver_pid(), args).await;

        // The end of a server explains other errors.
        plane.check_running()?;
        println!("{}", table::row(&result?));
    }

    println!();
    Ok(())
}
