//! Sends a case to both servers, and compares their responses.

mod client;
mod difference;
mod pair;
mod response;
mod servers;

pub(crate) use difference::Difference;
pub(crate) use pair::{Effort, Pair};
pub(crate) use servers::Servers;
