//! Real clients and the development server: kubectl, kube-rs, the Python and Node.js clients, and a browser.
//! Also servers in other languages that the API server calls.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod called_servers;
mod charts;
mod dev;
mod kube_rs;
mod kubectl;
mod languages;
