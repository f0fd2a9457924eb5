//! The client of a scenario: it sends requests, and records each with its outcome.

use crate::history::{Call, CallId};
use crate::workload::{Error, Options};
use serde_json::Value;

/// A request to record.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) method: http::Method,
    /// Path and query.
    pub(crate) target: String,
    pub(crate) content_type: &'static str,
    pub(crate) body: Option<Value>,
    /// User to impersonate.
    pub(crate) user: Option<String>,
    /// Index of the connection; by default a random one.
    pub(crate) server: Option<usize>,
}

impl Request {
    pub(crate) fn get(target: impl Into<String>) -> Request {
        panic!("SKELETON")
    }
    pub(crate) fn create(target: impl Into<String>, object: Value) -> Request {
        panic!("SKELETON")
    }
    pub(crate) fn update(target: impl Into<String>, object: Value) -> Request {
        panic!("SKELETON")
    }
    pub(crate) fn merge_patch(target: impl Into<String>, patch: Value) -> Request {
        panic!("SKELETON")
    }
    pub(crate) fn json_patch(target: impl Into<String>, patch: Value) -> Request {
        panic!("SKELETON")
    }
    /// `options` are `DeleteOptions`.
    pub(crate) fn delete(target: impl Into<String>, options: Value) -> Request {
        panic!("SKELETON")
    }
    pub(crate) fn as_user(self, user: &str) -> Request {
        panic!("SKELETON")
    }
    pub(crate) fn to_server(self, server: usize) -> Request {
        panic!("SKELETON")
    }
}

// These belong into history.rs.
impl Call {
    /// Status code, if there was a response.
    pub fn code(&self) -> Option<u16> {
        panic!("SKELETON")
    }
    /// Whether it got a 2xx.
    pub fn is_acknowledged(&self) -> bool {
        panic!("SKELETON")
    }
    /// Whether a write may or may not be applied: no response, or a 5xx.
    pub fn is_unknown(&self) -> bool {
        panic!("SKELETON")
    }
    /// The parsed body of the request; `Null` if there is none.
    pub fn request(&self) -> Value {
        panic!("SKELETON")
    }
    /// The parsed body of the response; `Null` if there is none.
    pub fn response(&self) -> Value {
        panic!("SKELETON")
    }
}

/// One sequential client of a scenario.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) random: rand::rngs::StdRng,
}

impl Client {
    /// Another client of the same scenario, with random numbers of its own.
    pub(crate) fn fork(&mut self) -> Client {
        panic!("SKELETON")
    }
    pub(crate) fn options(&self) -> &Options {
        panic!("SKELETON")
    }
    /// Number of connections.
    pub(crate) fn servers(&self) -> usize {
        panic!("SKELETON")
    }
    /// Waits for a random time around `Options::pause`. Returns false once the load is to stop.
    pub(crate) async fn pause(&mut self) -> bool {
        panic!("SKELETON")
    }
    /// Sends the request once, and returns its record.
    pub(crate) async fn send(&mut self, request: Request) -> Call {
        panic!("SKELETON")
    }
    /// Repeats a harmless request until it gets a response other than 429 and 5xx. Fails `settle_timeout` after the load was told to stop.
    pub(crate) async fn insist(&mut self, request: Request) -> Result<Call, Error> {
        panic!("SKELETON")
    }
    /// Whether `settle_timeout` has passed since the load was told to stop.
    pub(crate) fn is_out_of_time(&self) -> bool {
        panic!("SKELETON")
    }
    /// Creates the namespace `PREFIX-suffix` through all faults, registers it for `clean_up`, and returns its name.
    pub(crate) async fn create_namespace(&mut self, suffix: &str) -> Result<String, Error> {
        panic!("SKELETON")
    }
    /// Creates an object through all faults; `AlreadyExists` after an unknown outcome is a success.
    pub(crate) async fn create(&mut self, collection: &str, object: Value) -> Result<(), Error> {
        panic!("SKELETON")
    }
}
