//! The values in history that a rewrite has not reached: plain ones, and those with keys that new values don't get.

use crate::server::Server;
use pintle_archive::{OldValues, OldValuesReport, Protection, Reader};
use pintle_history::NoArchive;
use std::time::Duration;
use tokio::time::timeout;

/// Time for the search for plain values. With a wildcard in the configuration, it has to read all of history.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);

impl Server {
    /// Logs each key that history needs, and that the encryption configuration lacks.
    pub async fn warn_of_keys_in_history(&self) {
        let (report, _) = self.read_old_keys().await;
        for OldValues { protection, expiry } in report.values {
            if let Protection::Key(key) = protection
                && !self.storage.encryption.has_key(&key)
            {
                tracing::warn!(
                    %key,
                    until = expiry.map(tracing::field::display),
                    "the encryption config lacks a key that history needs; changes with it can't be shown or undone"
                );
            }
        }
        for reason in report.problems {
            tracing::info!(reason, "history was not fully checked for keys that the encryption config lacks");
        }
    }

    /// The keys in history that new values don't get, and the encrypted resources of which history has plain values.
    pub(crate) async fn old_values_in_history(&self) -> OldValuesReport {
        let (mut report, readers) = self.read_old_keys().await;
        if self.config.encryption.file.is_none() {
            return report;
        }

        let encrypted = |key: &[u8]| Some(self.storage.encryption.encrypted_resource(key)?.to_string());
        let searching = async {
            let _permit = self.storage.history.requests.acquire().await;
            for reader in &readers {
                match reader.plain_values(&encrypted).await {
                    Ok(values) => report.add(values),
                    Err(error) => report.problems.push(NoArchive::from(error).to_string()),
                }
            }
        };
        if timeout(SEARCH_TIMEOUT, searching).await.is_err() {
            report
                .problems
                .push(format!("the search for plain values has not ended within {SEARCH_TIMEOUT:?}"));
        }
        report
    }

    /// Also returns the archives of all storage clusters.
    async fn read_old_keys(&self) -> (OldValuesReport, Vec<Reader>) {
        let encryption = &self.storage.encryption;
        let mut report = OldValuesReport::default();
        let mut readers = Vec::new();

        for cluster in self.storage.clusters.indexes() {
            let Some(storage) = encryption.unwrapped(cluster) else { continue };
            for archive in self.open_archives(cluster, &storage).await {
                match archive {
                    Ok(reader) => {
                        report.add(reader.encrypted_values());
                        readers.push(reader);
                    }
                    Err(why) => report.problems.push(why.to_string()),
                }
            }
        }

        report
            .values
            .retain(|old| !matches!(&old.protection, Protection::Key(key) if encryption.writes_with(key)));
        (report, readers)
    }
}
