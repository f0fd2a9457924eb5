//! Detection of kine, which serves a part of etcd's API from an SQL database. It knows only the four transactions
//! that kube-apiserver sends, and does not renew leases.
//!
//! Its version is an emulated one, and proxies and etcd's authentication also hide IDs or reject methods. So only
//! its error message for a serializable read counts.

use pintle_wire::etcdserverpb::RangeRequest;
use tonic::{Code, Response, Status};

use super::call::{CallOptions, call};
use super::client::Etcd;
use super::connection::Session;
use crate::Result;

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
