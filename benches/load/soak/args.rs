//! Flags of `pintle-load soak`.

use crate::args::positive;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use pintle_soak::Quantity;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

pub(super) const QUANTITIES: [Quantity; 7] = [
    Quantity::Memory,
    Quantity::Disk,
    Quantity::Written,
    Quantity::Descriptors,
    Quantity::Tasks,
    Quantity::Series,
    Quantity::Latency,
];

/// With default flags, the slowest cycle is that of the Raft log; Events of controllers expire after two of these.
const DEFAULT_CYCLE_SECONDS: u32 = 1800;
/// For the server that `--pintle` starts: the warm-up of two cycles then outlasts its caches. Its disk needs the default,
/// because sled reuses its file only once that has 10 MB, after about an hour.
const OWN_CYCLE_SECONDS: u32 = 300;

#[derive(Args, Clone, Debug)]
#[command(
    after_help = "The user needs cluster-admin. The first third of the run is the warm-up, in which the \
server must fill its histories and caches: what still fills afterwards looks like a leak.

Exit status: 0 if all is level, 3 if something rises, 4 if the run can't tell, 1 after an error.

Examples:
  pintle-load soak --pid $(pgrep -x pintle) --data-dir /var/lib/pintle --plot soak.html
  pintle-load soak --judge memory,tasks,series
  pintle-load soak --pintle target/release/pintle --minutes 40 --rate 10 --judge memory"
)]
pub(crate) struct SoakArgs {
    /// Duration of the test
    #[arg(long, default_value_t = 240.0, value_parser = positive)]
    pub(super) minutes: f64,
    /// Number of rounds, instead of --minutes
    #[arg(long, conflicts_with = "minutes", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) rounds: Option<u64>,
    /// Most rounds per second; each creates, uses and deletes one object of each kind
    #[arg(long, default_value_t = 2.0, value_parser = rate)]
    pub(super) rate: f64,
    /// Longest time that the server takes to free memory or disk space; a run needs more than six times as long.
    /// Default: 1800; with --pintle 300, except for the disk
    #[arg(long, value_name = "SECONDS")]
    cycle_seconds: Option<u32>,
    /// What decides the exit status; by default all
    #[arg(long, value_name = "QUANTITY", value_delimiter = ',', value_parser = quantity())]
    judge: Vec<Quantity>,
    /// Data directory of storage; without it, disk is the size of the database in the server's metrics
    #[arg(long, value_name = "DIRECTORY")]
    pub(super) data_dir: Option<PathBuf>,
    /// Address of this machine at which the server can call the webhooks; without it, they name a Service that does
    /// not exist, and fail open
    #[arg(long, value_name = "IP")]
    pub(super) webhook_address: Option<IpAddr>,
    /// Start this program as API server and storage in $TMPDIR, with small histories
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["data_dir", "webhook_address"])]
    pub(super) pintle: Option<PathBuf>,
}

impl SoakArgs {
    pub(super) fn judged(&self) -> &[Quantity] {
        if self.judge.is_empty() { &QUANTITIES } else { &self.judge }
    }

    pub(super) fn cycle(&self, quantity: Quantity) -> Duration {
        let is_short = self.pintle.is_some() && quantity != Quantity::Disk;
        let default = if is_short { OWN_CYCLE_SECONDS } else { DEFAULT_CYCLE_SECONDS };
        Duration::from_secs(self.cycle_seconds.unwrap_or(default).into())
    }

    /// Number of rounds if the server keeps up with the rate.
    pub(super) fn planned_rounds(&self) -> u64 {
        self.rounds.unwrap_or((self.minutes * 60.0 * self.rate) as u64)
    }

    /// The share of the run that is over; at least 1 at its end.
    pub(super) fn progress(&self, rounds: u64, elapsed: Duration) -> f64 {
        match self.rounds {
            Some(all) => rounds as f64 / all as f64,
            None => elapsed.as_secs_f64() / (self.minutes * 60.0),
        }
    }
}

fn quantity() -> impl TypedValueParser<Value = Quantity> {
    let find = |name: String| QUANTITIES.into_iter().find(|quantity| quantity.name() == name);
    PossibleValuesParser::new(QUANTITIES.map(Quantity::name))
        .map(move |name| find(name).expect("the parser accepts only these names"))
}

/// With fewer rounds, the server would close the idle connections.
fn rate(text: &str) -> Result<f64, String> {
    let rate = positive(text)?;
    if (0.1..=1000.0).contains(&rate) { Ok(rate) } else { Err("must be from 0.1 to 1000".to_owned()) }
}
