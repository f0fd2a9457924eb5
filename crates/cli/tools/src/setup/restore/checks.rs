//! Whether a snapshot would work on this machine. It changes nothing.

use crate::ctl::show_stages;
use crate::setup::bundle::Bundle;
use crate::setup::install::Places;
use crate::setup::layout::{APISERVER, ENCRYPTION};
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::is_signed_by;
use pintle_encryption::Encryption;
use pintle_raftstore::backup::BackupKeys;
use std::collections::BTreeMap;
use std::path::Path;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

/// Each API server publishes its CAs there.
const AUTHORITIES_KEY: &str = "configmaps/kube-system/extension-apiserver-authentication";
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";

/// Returns the revision of the snapshot.
pub(super) async fn check(snapshot: &Path, record: &Bundle, places: Places<'_>) -> Result<u64, Failure> {
    let flags = record.flags();
    let prefix = flags.values("etcd-prefix").last().map_or("registry", |prefix| prefix.trim_matches('/'));
    let prefix = format!("/{prefix}/");
    let keys_file = places.of(ENCRYPTION);
    let encryption = Encryption::for_reading(Some(keys_file.clone()), &prefix).await.map_err(failed)?;

    let keys = BackupKeys::open(snapshot, &mut show_stages()).map_err(failed)?;
    let mut authorities = None;
    let mut unreadable = BTreeMap::<String, u64>::new();
    let visited = block_in_place(|| {
        keys.visit(&mut |record| {
            let Some(name) = record.key.strip_prefix(prefix.as_bytes()) else { return Ok(()) };
            match Handle::current().block_on(encryption.decrypt(&record.key, record.value.clone())) {
                Ok(plain) if name == AUTHORITIES_KEY.as_bytes() => authorities = Some(plain.value),
                Ok(_) => {}
                Err(error) => *unreadable.entry(error.key().to_string()).or_default() += 1,
            }
            Ok(())
        })
    });
    visited.map_err(failed)?;

    let own = &record.files[&APISERVER.certificate()];
    let is_foreign = match authorities {
        Some(stored) => !has_issuer(&String::from_utf8_lossy(&stored), own),
        // It may be among the unreadable values.
        None => unreadable.is_empty(),
    };
    if is_foreign {
        return Err(Failure::with_help(
            format!("{} is not of this cluster: it does not have the CA of this machine", snapshot.display()),
            "name another snapshot. `pintle undelete --from` copies objects out of any",
        ));
    }

    if !unreadable.is_empty() {
        let lines = unreadable.iter().map(|(key, count)| format!("\n  {count} with {key}"));
        return Err(Failure::with_help(
            format!(
                "{} has values that {} can't decrypt:{}",
                snapshot.display(),
                keys_file.display(),
                String::from_iter(lines)
            ),
            &format!(
                "add those keys at the end of {ENCRYPTION} in the directory of `pintle init`, run that, and install the bundles"
            ),
        ));
    }
    Ok(keys.revision)
}

/// `stored` is a ConfigMap in protobuf, which has its texts as they are.
fn has_issuer(stored: &str, certificate: &str) -> bool {
    stored.split(BEGIN).skip(1).any(|rest| is_signed_by(certificate, &format!("{BEGIN}{rest}")))
}
