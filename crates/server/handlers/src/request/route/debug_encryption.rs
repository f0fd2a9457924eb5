//! `/debug/encryption`, for `pintle encryption`: GET counts one page of stored values by key, and POST also
//! rewrites the stale ones in it. `?continue=` takes the token of the page before.
//! With `?history=true`, the response names the old keys and the plain values in history instead.

use crate::server::Server;
use http::Method;
use pintle_auth::Authorized;
use pintle_encryption::{InventoryError, ScanAction};
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_transport::{Response, response};
use std::sync::Arc;

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let received = request.received;
    let action = match received.head.method {
        Method::GET => ScanAction::Count,
        Method::POST => ScanAction::Rewrite,
        _ => return Err(Status::method_not_allowed()),
    };

    if received.query.first("history") == Some("true") {
        return json(serde_json::to_vec(&server.old_values_in_history().await));
    }

    let token = received.query.first("continue").map(str::to_owned);
    let mut page =
        server.storage.encryption.scan_page(action, token.as_deref()).await.map_err(|error| match error {
            InventoryError::InvalidToken => Status::bad_request(error.to_string()),
            InventoryError::Storage(error) => storage_status(&error),
        })?;

    if token.is_none() {
        for resource in server.unmatched_encrypted_resources().await? {
            let warning =
                format!("`{resource}` in the configuration matches no resource, and encrypts nothing");
            page.inventory.warnings.push(warning);
        }
    }

    json(serde_json::to_vec(&page))
}

fn json(encoded: serde_json::Result<Vec<u8>>) -> Result<Response, Status> {
    let body = encoded.map_err(|error| Status::internal(error.to_string()))?;
    Ok(response::bytes(200, "application/json", body))
}
