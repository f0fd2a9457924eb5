//! `pintle-load matrix`: tries each verb in each format on each expensive shape of object, and checks that the server
//! stays within its limits and goes on serving others. Each cell gets a new server, so that none inherits memory or threads.

mod cell;
mod limits;
mod observer;
mod sample;
mod shape;
mod trial;

use crate::control_plane::{ControlPlane, Deployment, Program};
use crate::failure::Failure;
use crate::progress;
use cell::{Cell, Format, Verb};
use clap::ValueEnum;
use limits::Limits;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use shape::{Counts, Shape};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;
use trial::Measurements;

const HEADER: &str = "verb           format        shape         clients served rejected  CPU ms   MiB threads livez ms other ms";

#[derive(clap::Args, Debug)]
#[command(after_help = "The last two columns are the p99 of /livez/ping, and of another user's small writes.

Examples:
  pintle-load matrix --pintle /usr/bin/pintle --sample 20
  pintle-load matrix --verbs get,event --formats table --shapes columns --clients 200
  pintle-load matrix --shapes many-crds --crds 1000 --memory-mib 768 --seconds 60")]
pub(crate) struct MatrixArgs {
    /// Verbs to try; all if not set
    #[arg(long, value_delimiter = ',')]
    verbs: Vec<Verb>,
    /// Formats of responses to try; all if not set
    #[arg(long, value_delimiter = ',')]
    formats: Vec<Format>,
    /// Shapes of objects to try; all if not set
    #[arg(long, value_delimiter = ',')]
    shapes: Vec<Shape>,
    /// Numbers of clients to try. Each has its own connection. They are one user, except in the shape many-users
    #[arg(long, value_name = "COUNTS", value_delimiter = ',', default_value = "1,200")]
    clients: Vec<NonZeroUsize>,
    /// Run only this number of the cells, which --seed chooses
    #[arg(long, value_name = "COUNT")]
    sample: Option<NonZeroUsize>,
    /// Seed of --sample
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Time after which a cell no longer waits for further responses
    #[arg(long, default_value_t = 3)]
    seconds: u16,
    #[command(flatten)]
    counts: Counts,
    #[command(flatten)]
    limits: Limits,
    /// Path of pintle
    #[arg(long, value_name = "PATH", default_value = "target/release/pintle")]
    pintle: PathBuf,
    /// Command that sets limits and then executes the API server in the same process, such as `taskset -c 0`
    #[arg(long, value_name = "COMMAND")]
    wrapper: Option<String>,
}

pub(crate) async fn run(args: &MatrixArgs) -> Result<(), Failure> {
    let cells = args.cells();
    if cells.is_empty() {
        return Err(Failure::Wrong(
            "the API has none of these combinations; leave out --verbs or --formats".to_owned(),
        ));
    }

    println!("{HEADER}");
    let bar = progress::bar(cells.len() as u64, "cells");
    let mut failed = 0;
    for cell in &cells {
        let mut plane = ControlPlane::start(&args.deployment()).await?;
        let measured = trial::run(*cell, args.counts, &plane, Duration::from_secs(args.seconds.into())).await;

        // The end of the server explains other errors.
        let (figures, faults) = match plane.check_running().map_err(Failure::from).and(measured) {
            Ok(measured) => (figures(&measured), args.limits.violations(&measured).join(", ")),
            Err(failure) => (String::new(), failure.to_string()),
        };
        if faults.is_empty() {
            bar.suspend(|| println!("{cell}{figures}  ok"));
        } else {
            bar.suspend(|| println!("{cell}{figures}  FAILED: {faults}"));
            failed += 1;
        }
        bar.inc(1);
    }
    bar.finish_and_clear();

    if failed > 0 {
        return Err(Failure::Wrong(format!("{failed} of {} cells have failed", cells.len())));
    }
    println!("all {} cells have passed", cells.len());
    Ok(())
}

fn figures(Measurements { responses, cpu, observed }: &Measurements) -> String {
    format!(
        "{:7}{:9}{:8}{:6}{:8}{:9}{:9}",
        responses.served,
        responses.rejected,
        cpu.as_millis(),
        observed.peaks.memory >> 20,
        observed.peaks.threads,
        observed.health.p99().as_millis(),
        observed.neighbour.p99().as_millis(),
    )
}

impl MatrixArgs {
    fn cells(&self) -> Vec<Cell> {
        let mut cells = Vec::new();
        for &verb in chosen_or_all(&self.verbs) {
            for &format in chosen_or_all(&self.formats) {
                for &shape in chosen_or_all(&self.shapes) {
                    cells.extend(self.clients.iter().map(|clients| Cell {
                        verb,
                        format,
                        shape,
                        clients: clients.get(),
                    }));
                }
            }
        }
        cells.retain(|cell| cell.exists());

        if let Some(sample) = self.sample {
            cells.shuffle(&mut StdRng::seed_from_u64(self.seed));
            cells.truncate(sample.get());
        }
        cells
    }

    fn deployment(&self) -> Deployment {
        let pintle = Program::Pintle(self.pintle.clone());
        Deployment {
            apiserver: pintle.clone(),
            // In its own process, so that its memory and threads don't count.
            storage: Some(pintle),
            shape: None,
            // The number of threads must not depend on the machine.
            wrapper: format!("TOKIO_WORKER_THREADS=2 {}", self.wrapper.as_deref().unwrap_or_default()),
            flags: vec![format!("--memory-limit-bytes={}", self.limits.memory_bytes())],
        }
    }
}

fn chosen_or_all<T: ValueEnum>(chosen: &[T]) -> &[T] {
    if chosen.is_empty() { T::value_variants() } else { chosen }
}
