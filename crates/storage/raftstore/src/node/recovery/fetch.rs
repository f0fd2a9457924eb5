//! Gets a snapshot from another member, for a member that has lost its state but still has its log.

use super::inquiry::Confirm;
use super::{MemberKey, Recovery};
use crate::executor;
use crate::files::Files;
use crate::node::StartError;
use crate::raft::{Peer, PeerError};
use crate::snapshots::IncomingSnapshot;
use futures_util::StreamExt;
use pintle_wire::pintle::peer::FetchSnapshotRequest;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for one part of a snapshot.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

impl Recovery {
    /// Stores a snapshot that reaches the `needed` index in `directory`. `damaged` describes the local files that can't
    /// be used, for the error.
    pub(super) async fn fetch_snapshot(
        &self,
        directory: &Arc<dyn Files>,
        needed: u64,
        damaged: Vec<String>,
    ) -> Result<(), StartError> {
        tracing::warn!(needed, "the state is lost; asking the other members for a snapshot");
        let facts = self.facts();
        let sender = MemberKey { cluster: facts.cluster, member: facts.member };
        let survey = self.survey(Vec::new(), Confirm::IfIdIsMissing).await;
        self.check_still_member(&survey)?;

        let mut why = survey.silent.values().next().cloned();
        for report in survey.of_cluster(&facts) {
            let peer = self.connect(sender, report.member, &survey.urls[&report.address]);
            match fetch_from(&*peer, directory, needed).await {
                Ok(()) => return Ok(()),
                Err(error) => why = Some(error),
            }
        }

        let has_others = why.is_some();
        let why = why.unwrap_or_else(|| {
            "it knows none; if the cluster has other members, add them to --initial-cluster".to_owned()
        });
        Err(StartError::NoSnapshot { needed, damaged, why, has_others })
    }
}

/// Fetches the snapshot of one member. After a part was damaged in transit, it asks for the rest again.
async fn fetch_from(peer: &dyn Peer, directory: &Arc<dyn Files>, needed: u64) -> Result<(), String> {
    let to_text = |error: PeerError| error.to_string();
    let mut incoming = IncomingSnapshot::begin(Arc::clone(directory)).map_err(|error| error.to_string())?;
    let mut first_head = None;

    'transfer: loop {
        let offset = incoming.received();
        let mut parts =
            peer.fetch_snapshot(FetchSnapshotRequest { needed, offset }).await.map_err(to_text)?;

        loop {
            let next = timeout(PART_TIMEOUT, parts.next()).await;
            let Some(part) = next.map_err(|_| "no data was received in time".to_owned())? else {
                break 'transfer;
            };
            let part = part.map_err(to_text)?;

            // The part with the head only describes the snapshot and has no data.
            if let Some(head) = part.head {
                if *first_head.get_or_insert_with(|| head.clone()) != head {
                    return Err("it has written another snapshot meanwhile".to_owned());
                }
            } else if part.offset == incoming.received() && crc32c::crc32c(&part.data) == part.crc32c {
                let write = move || incoming.write_chunk(&part.data).map(|()| incoming);
                incoming = blocking(move || write().map_err(|error| error.to_string())).await?;
            } else if incoming.received() > offset {
                tracing::warn!(
                    offset = part.offset,
                    "a part of a snapshot was damaged in transit; it is sent again"
                );
                continue 'transfer;
            } else {
                return Err("a part is missing or was damaged during the transfer".to_owned());
            }
        }
    }

    blocking(move || incoming.finish().map(drop).map_err(|error| error.to_string())).await
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    executor::blocking(work).await.map_err(|error| error.to_string())?
}
