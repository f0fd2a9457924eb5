//! Users, roles and tenants. Their changes take no revision, so no watch delivers them, and they are polled.

use super::{Archiver, measure};
use crate::error::{Error, Result};
use crate::manifest::Users;
use crate::tip::Tip;
use pintle_retry::Outage;
use std::convert::Infallible;
use tokio::time::sleep;

/// Number of intervals between two incomplete reads. etcd appends an entry to its log for each user that is read.
const SLOW_INTERVALS: u32 = 30;

impl Archiver {
    pub(super) async fn poll_users(&self) -> Infallible {
        let mut outage = Outage::default();
        loop {
            sleep(self.settings.interval).await;
            match self.read_users().await {
                Ok(is_complete) => {
                    outage.end();
                    if !is_complete {
                        sleep(self.settings.interval * (SLOW_INTERVALS - 1)).await;
                    }
                }
                Err(error) if outage.begin() => {
                    measure::failure();
                    tracing::warn!(%error, "reading the users for the archive failed; keeping the former ones");
                }
                Err(_) => {}
            }
        }
    }

    /// An archiver without a user loses its watch when authentication is enabled, and can't begin another session. It
    /// still writes one segment, so that a restore knows that storage was closed.
    pub(super) async fn record_denial(&self, tip: &mut Tip) -> Result<()> {
        let mut manifest = tip.head.successor();
        let span = manifest.span_mut();
        let is_known = span.users.as_ref().and_then(Users::decode).is_some_and(|state| state.enabled);
        {
            let handover = self.handover.lock();
            if is_known || !handover.is_denied_users || handover.own_segment != tip.head.id {
                return Ok(());
            }
            span.users.clone_from(&handover.users);
        }

        span.last.sequence += 1;
        tip.head = self.commit(manifest, Vec::new()).await?.ok_or(Error::Conflict)?;
        tip.next += 1;
        Ok(())
    }

    /// Hands the current users over for the next segment. Returns whether storage has told all about them.
    pub(super) async fn read_users(&self) -> Result<bool> {
        let report = self.storage.auth().await?;
        let is_denied = report.state.enabled && report.state.users.is_empty();

        let mut handover = self.handover.lock();
        handover.users = Some(Users::encode(&report.state));
        if !std::mem::replace(&mut handover.is_denied_users, is_denied) && is_denied {
            tracing::warn!(
                "the archive will lack the users and roles; grant the role root to the archiver's user"
            );
        }
        Ok(report.is_complete)
    }
}
