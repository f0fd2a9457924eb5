//! The error of a workload that can't run.

use crate::history::Call;

/// Reason why a workload could not do its work. It says nothing about the guarantees.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server rejected a request that the workload needs.
    #[error("{request} was rejected with status {code}: {message}")]
    Rejected {
        /// Method and target.
        request: String,
        /// HTTP status code.
        code: u16,
        /// Message of the server.
        message: String,
    },
    /// The cluster did not respond or settle in time.
    #[error("timed out waiting for {0}")]
    Timeout(String),
    /// The cluster lacks something that a scenario needs.
    #[error("{0}")]
    Unsupported(String),
}

impl Error {
    /// The error for a response that the workload can't go on with.
    pub(crate) fn rejected(call: &Call) -> Error {
        let message = match call.response()["message"].as_str() {
            Some(message) => message.to_owned(),
            None => String::from_utf8_lossy(call.response_bytes()).chars().take(200).collect(),
        };
        let request = format!("{} {}", call.method, call.target);

        Error::Rejected { request, code: call.code().unwrap_or_default(), message }
    }
}
