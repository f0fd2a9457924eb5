//! `pintle-load api-bench`: CPU time of an API server per request, with one client, one connection and a Pod of about
//! 4 KB. It includes TLS, HTTP, all stages of the request and, if the object changes, storage.

mod rows;

use crate::client::Client;
use crate::control_plane::{ControlPlane, Deployment, Program};
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::progress::bar;
use clap::Args;
use clap::builder::PossibleValuesParser;
use pintle_benches::{POD_CONFIG, usage};
use pintle_meta::value::to_json;
use pintle_soak::Call;
use pintle_soak::media_type::APPLY;
use rows::{ROWS, Row};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

/// Number of requests before the measurement.
const WARM_UP: u64 = 300;

#[derive(Args, Debug)]
#[command(
    after_help = "Each benchmark repeats one request on a single connection. If the object changes, it is \
written to the embedded storage; the requests named *-same change nothing.

Examples:
  cargo build --release -p pintle && cargo api-bench
  pintle-load api-bench --pintle /usr/bin/pintle --rows apply-same,strategic --seconds 10"
)]
pub(crate) struct ApiBenchArgs {
    /// Benchmarks to run; all by default
    #[arg(long, value_name = "ROWS", value_delimiter = ',', value_parser = row_names())]
    rows: Vec<String>,
    /// Duration of each benchmark
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Path of pintle
    #[arg(long, default_value = "target/release/pintle")]
    pintle: PathBuf,
}

pub(crate) async fn run(args: &ApiBenchArgs) -> Result<(), Failure> {
    if !args.pintle.exists() {
        return Err(Failure::Wrong(format!(
            "{} does not exist\nhelp: build it with `cargo build --release -p pintle`, or set --pintle",
            args.pintle.display()
        )));
    }

    let deployment = Deployment {
        apiserver: Program::Pintle(args.pintle.clone()),
        storage: None,
        shape: None,
        wrapper: String::new(),
        // As in `pintle dev`, where each write also costs the work of the controllers that watch it.
        flags: vec!["--controllers".to_owned()],
    };
    let plane = ControlPlane::start(&deployment).await?;
    let mut client = Client::connect(&plane.admin_endpoint()?).await?;
    create_pod(&mut client).await?;

    println!("{:<14} {:>9} {:>12} {:>12}  request", "row", "requests", "CPU us each", "median us");
    let duration = Duration::from_secs_f64(args.seconds.clamp(0.1, 3600.0));
    let is_wanted = |row: &&Row| args.rows.is_empty() || args.rows.iter().any(|name| name == row.name);

    for row in ROWS.iter().filter(is_wanted) {
        row.extensions.create(&mut client).await?;
        measure(row, &mut client, plane.apiserver_pid(), duration).await?;
        rows::delete_extensions(&mut client).await?;
    }
    Ok(())
}

/// Creates the Pod and its ServiceAccount, and prints the size of the Pod.
async fn create_pod(client: &mut Client) -> Result<(), Failure> {
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    client.must(&Call::create(accounts, r#"{"metadata": {"name": "web"}}"#)).await?;
    let pod = client.must(&rows::patch(APPLY, POD_CONFIG.to_owned())).await?;

    let managed_fields = to_json(&Json.decode(&pod)?["metadata"]["managedFields"]);
    println!("a Pod of {} bytes as JSON, {} of them managed fields", pod.len(), managed_fields.len());
    Ok(())
}

/// Repeats the request of a row, and prints its line of the table.
async fn measure(row: &Row, client: &mut Client, server_pid: u32, duration: Duration) -> Result<(), Failure> {
    for number in 0..WARM_UP {
        row.send(client, number).await?;
    }

    let progress = bar(duration.as_millis() as u64, row.name);
    let mut latencies = Vec::new();
    let cpu_before = usage::cpu(server_pid)?;
    let started = Instant::now();
    while started.elapsed() < duration {
        let sent_at = Instant::now();
        row.send(client, WARM_UP + latencies.len() as u64).await?;
        latencies.push(sent_at.elapsed());
        progress.set_position(started.elapsed().as_millis() as u64);
    }
    let cpu = usage::cpu(server_pid)?.saturating_sub(cpu_before);
    progress.finish_and_clear();

    latencies.sort_unstable();
    let requests = latencies.len();
    let median = latencies.get(requests / 2).map_or(0, Duration::as_micros);
    let cpu_each = cpu.as_secs_f64() * 1e6 / requests as f64;
    println!("{:<14} {requests:>9} {cpu_each:>12.1} {median:>12}  {}", row.name, row.about);
    Ok(())
}

fn row_names() -> PossibleValuesParser {
    PossibleValuesParser::new(ROWS.iter().map(|row| row.name))
}
