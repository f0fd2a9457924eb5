//! SKELETON

use crate::client::Client;
use crate::history::Recording;
use crate::violation::Violation;
use crate::workload::Error;

pub(super) async fn run(_client: Client) -> Result<(), Error> {
    Ok(())
}

pub(super) fn check(_recording: &Recording) -> Vec<Violation> {
    Vec::new()
}
