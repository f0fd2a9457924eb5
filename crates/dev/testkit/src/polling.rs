//! [`eventually!`](crate::eventually): waits for a condition that a test can only poll.
//!
//! All times are tokio's, so a test may pause them.

use std::fmt::Display;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Default time limit. Only a failing test waits this long, so it is chosen for a very busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);

/// First pause between two attempts, by default.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// Pauses grow up to this, because attempts must not slow down a server that is already slow.
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Future that evaluates an expression until it is `true`, `Some` or `Ok`, and returns the value inside.
///
/// The expression is the body of an `async` block: it may await, and `return` ends one attempt. After the time limit,
/// the future panics with the last `Err`, and with a message in the syntax of `assert!`, if there is one.
///
/// ```text
/// eventually!(node.leadership().is_leader).await;
/// let stream = eventually!(TcpStream::connect(address).await, "nobody listens on {address}").await;
/// eventually!(within = REVOCATION_MAX, user(token).await.is_none()).await;    the limit is part of the test
/// eventually!(every = PAUSE, ctl("endpoint health").await.is_ok()).await;     attempts are expensive
/// ```
///
/// It is a macro so that a failure names the line of the test, and the message may use what the attempts borrow.
#[macro_export]
macro_rules! eventually {
    (@ $polling:expr, $attempt:expr $(, $($message:tt)+)?) => {
        async {
            let polling = $polling;
            loop {
                let outcome = polling.attempt(async { $attempt }).await;
                match outcome {
                    Ok(value) => break value,
                    Err(failure) if polling.is_over() => {
                        $(
                            let message = format!($($message)+);
                            let failure = format!("{message}: {failure}");
                        )?
                        panic!("timeout: {failure}");
                    }
                    Err(_) => polling.pause().await,
                }
            }
        }
    };
    (within = $limit:expr, $($rest:tt)+) => {
        $crate::eventually!(@ $crate::polling::Polling::begin().within($limit), $($rest)+)
    };
    (every = $pause:expr, $($rest:tt)+) => {
        $crate::eventually!(@ $crate::polling::Polling::begin().every($pause), $($rest)+)
    };
    ($($rest:tt)+) => {
        $crate::eventually!(@ $crate::polling::Polling::begin(), $($rest)+)
    };
}

/// Times of one `eventually!`.
#[derive(Debug)]
pub struct Polling {
    begun: Instant,
    limit: Duration,
    pause_min: Duration,
}

impl Polling {
    /// Starts the time limit.
    pub fn begin() -> Polling {
        Polling { begun: Instant::now(), limit: TIMEOUT, pause_min: PAUSE_MIN }
    }

    /// Sets the time limit.
    pub fn within(self, limit: Duration) -> Polling {
        Polling { limit, ..self }
    }

    /// Sets the shortest pause.
    pub fn every(self, pause_min: Duration) -> Polling {
        Polling { pause_min, ..self }
    }

    /// Runs one attempt. Even the last one gets the whole time limit, so that it can report its own error.
    pub async fn attempt<O: Outcome>(&self, attempt: impl Future<Output = O>) -> Result<O::Value, String> {
        match timeout(self.limit, attempt).await {
            Ok(outcome) => outcome.into_result(),
            Err(_) => Err("an attempt hangs".to_owned()),
        }
    }

    /// Whether the time limit has passed.
    pub fn is_over(&self) -> bool {
        self.begun.elapsed() >= self.limit
    }

    /// Waits before the next attempt.
    pub async fn pause(&self) {
        let grown = PAUSE_MAX.min(self.begun.elapsed() / 8);
        sleep(self.pause_min.max(grown)).await;
    }
}

/// Result of one attempt.
pub trait Outcome {
    /// What a successful attempt returns.
    type Value;

    /// The value, or the reason of the failure.
    fn into_result(self) -> Result<Self::Value, String>;
}

impl Outcome for bool {
    type Value = ();

    fn into_result(self) -> Result<(), String> {
        if self { Ok(()) } else { Err("the condition is false".to_owned()) }
    }
}

impl<T> Outcome for Option<T> {
    type Value = T;

    fn into_result(self) -> Result<T, String> {
        self.ok_or_else(|| "there is no value".to_owned())
    }
}

impl<T, E: Display> Outcome for Result<T, E> {
    type Value = T;

    fn into_result(self) -> Result<T, String> {
        self.map_err(|error| error.to_string())
    }
}
