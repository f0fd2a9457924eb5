//! Real clients and the development server: kubectl, the Python and Node.js clients, and a browser.
//! Also servers in other languages that the API server calls, and the commands of the manual.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]
#![allow(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]
#![allow(clippy::disallowed_types, reason = "tests read and write documents of any shape")]

mod called_servers;
mod charts;
mod dev;
mod drill;
mod kubectl;
mod languages;
mod manual;
