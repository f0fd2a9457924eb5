//! Progress messages.

use std::sync::LazyLock;
use tokio::time::Instant;

static START: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Prints what begins now, with the minutes and seconds since the first step.
pub(crate) fn step(message: &str) {
    let seconds = START.elapsed().as_secs();
    println!("{:2}:{:02}  {message}", seconds / 60, seconds % 60);
}
