//! Features of members, by their version.
//!
//! A server may also be kine, which serves a part of etcd's API from an SQL database. It knows only the four
//! transactions that kube-apiserver sends, and does not renew leases. Its version is an emulated one, and proxies and
//! etcd's authentication also hide IDs or reject methods. So only its error message for a serializable read counts.

use super::call::{CallOptions, call};
use super::client::Etcd;
use super::connection::Session;
use crate::Result;
use pintle_wire::etcdserverpb::RangeRequest;
use tonic::{Code, Response, Status};

/// Features that all members support.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Features {
    /// Whether members respond to progress requests reliably. False until the first member has responded, and if any
    /// has [unreliable notifications](progress_is_trusted). No progress is requested from such members, but
    /// notifications that they send by themselves, every 10 minutes by default, are delivered.
    pub progress: bool,
}

/// Whether this version never sends a progress notification before earlier events. Versions before 3.4.31 and 3.5.13
/// can do so (etcd issues 15220 and 17507). An unknown version counts as unreliable.
pub fn progress_is_trusted(version: &str) -> bool {
    match parse(version) {
        None => false,
        Some((3, 5, patch)) => patch >= 13,
        Some(release) => release >= (3, 4, 31),
    }
}

/// Parses major, minor and patch version, without pre-release and build metadata.
fn parse(version: &str) -> Option<(u64, u64, u64)> {
    let release = version.split(['-', '+']).next()?;
    let mut numbers = release.split('.').map(str::parse);
    let release = (numbers.next()?.ok()?, numbers.next()?.ok()?, numbers.next()?.ok()?);

    if numbers.next().is_some() {
        return None;
    }
    Some(release)
}

impl Etcd {
    /// Whether the endpoints lead to kine. It only reads the probe key.
    ///
    /// # Errors
    /// If no endpoint responds.
    pub async fn is_kine(&self) -> Result<bool> {
        let options = CallOptions { require_leader: false, ..CallOptions::read(self.options.call_timeout) };
        let key = self.options.probe_key.clone();
        let request = RangeRequest { key, serializable: true, ..RangeRequest::default() };

        let send = |session: &Session, request| {
            let mut kv = session.kv.clone();
            async move {
                match kv.range(request).await {
                    Ok(_) => Ok(Response::new(false)),
                    Err(status) if is_from_kine(&status) => Ok(Response::new(true)),
                    Err(status) => Err(status),
                }
            }
        };

        match call(&self.pool, options, request, send).await {
            Ok(is_kine) => Ok(is_kine),
            Err(failed) if failed.transient => Err(failed.error),
            // Another server has rejected the read, and would do so again.
            Err(_) => Ok(false),
        }
    }
}

fn is_from_kine(status: &Status) -> bool {
    match status.code() {
        Code::Unimplemented => status.message().ends_with("is not implemented by kine"),
        // Until October 2023.
        Code::Unknown => status.message() == "serializable is unsupported",
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::progress_is_trusted;

    #[test]
    fn progress_is_trusted_from_fixed_releases() {
        for trusted in ["3.4.31", "3.4.40", "3.5.13", "3.5.21", "3.6.0", "3.6.5-rc.1", "3.7.0+git", "4.0.0"] {
            assert!(progress_is_trusted(trusted), "{trusted}");
        }
        for untrusted in
            ["3.3.99", "3.4.23", "3.4.30", "3.5.0", "3.5.12", "", "3.6", "3.6.x", "3.6.0.1", "v3.6.0"]
        {
            assert!(!progress_is_trusted(untrusted), "{untrusted}");
        }
    }
}
