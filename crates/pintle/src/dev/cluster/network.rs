//! The links between the processes of the cluster: which relay leads from which process to which member.

use super::relay::Relay;
use super::table::{Fault, Row};
use pintle_command::failure::Failure;
use std::io;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// All links. Dropping it ends them.
pub(super) struct Network {
    rows: watch::Receiver<Vec<Row>>,
    relays: JoinSet<io::Result<()>>,
}

impl Network {
    /// A network without links, which follows the faults in `rows`.
    pub(super) fn new(rows: watch::Receiver<Vec<Row>>) -> Network {
        Network { rows, relays: JoinSet::new() }
    }

    /// Returns the URL at which the process `from` reaches a `port` of the member `to`. The link is cut while either
    /// is cut off, except that API servers keep reaching a member, because they are its clients.
    ///
    /// # Errors
    /// If the system has no free port.
    pub(super) fn link(&mut self, from: &str, to: &str, port: u16) -> Result<String, Failure> {
        let relay = Relay::to(port)
            .map_err(|source| Failure::System { what: "can't open a port for a relay", source })?;
        let url = format!("https://{}", relay.address);

        let index = |name| {
            self.rows.borrow().iter().position(|row| row.name == name).expect("each process has a row")
        };
        let from = index(from);
        let to = index(to);
        let is_cut = move |rows: &Vec<Row>| {
            let is_off = |index: usize| matches!(rows[index].fault, Some((Fault::Cut, _)));
            is_off(from) || (is_off(to) && rows[from].kind == rows[to].kind)
        };
        self.relays.spawn(relay.run(self.rows.clone(), is_cut));
        Ok(url)
    }

    /// Waits until a link has failed, which no fault explains.
    pub(super) async fn failure(&mut self) -> Failure {
        while let Some(ended) = self.relays.join_next().await {
            if let Err(source) = ended.unwrap_or_else(|panic| Err(io::Error::other(panic))) {
                return Failure::System { what: "a relay between the processes has failed", source };
            }
        }
        std::future::pending().await
    }
}
