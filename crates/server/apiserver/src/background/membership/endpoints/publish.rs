//! Writes the Endpoints and the EndpointSlice `kubernetes`.
//!
//! Upstream: reconcilers.EndpointsAdapter

use super::super::is_stopping;
use super::objects::{self, Addresses, Ports, named};
use pintle_handlers::{Server, loopback};
use pintle_meta::{Status, Value};
use std::sync::Arc;

/// Attempts if other API servers write at the same time.
const ATTEMPTS: usize = 10;

/// Writes both objects if they lack the required addresses.
///
/// # Errors
/// Those of the writes.
pub(super) async fn publish(
    server: &Arc<Server>,
    required: Addresses<'_>,
    ports: Ports,
) -> Result<(), Status> {
    let mut attempt = 1;
    while let Err(status) = try_publish(server, required, ports).await {
        if status.code != 409 || attempt == ATTEMPTS {
            return Err(status);
        }
        attempt += 1;
    }
    Ok(())
}

async fn try_publish(server: &Arc<Server>, required: Addresses<'_>, ports: Ports) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred("", "endpoints") else { return Ok(()) };
    let found = loopback::get_stored(server, &endpoint, &named()).await?;
    let port = server.config.advertised_port(server.network.address.port());
    let changed = objects::endpoints(found.as_ref(), required, port, ports);

    let endpoints = match (found, changed) {
        // A server that stops does not create them.
        (None, _) if is_stopping(server) => return Ok(()),
        (None, None) => return Ok(()),
        (Some(found), None) => found,
        (None, Some(created)) => loopback::create(server, &endpoint, created).await?,
        (Some(_), Some(changed)) => {
            let changed = loopback::update(server, &endpoint, changed).await?;
            tracing::info!(
                subsets = %String::from_utf8_lossy(&pintle_meta::value::to_json(&changed["subsets"])),
                "endpoints of the Service `kubernetes` updated"
            );
            changed
        }
    };

    publish_slice(server, &objects::slice(&endpoints)).await
}

async fn publish_slice(server: &Arc<Server>, wanted: &Value) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred("discovery.k8s.io", "endpointslices") else {
        return Ok(());
    };
    let Some(found) = loopback::get_stored(server, &endpoint, &named()).await? else {
        loopback::create(server, &endpoint, wanted.clone()).await?;
        return Ok(());
    };

    // The type can't be changed.
    if found.get("addressType") != wanted.get("addressType") {
        loopback::delete(server, &endpoint, &found).await?;
        loopback::create(server, &endpoint, wanted.clone()).await?;
        return Ok(());
    }

    if let Some(updated) = objects::updated_slice(&found, wanted) {
        loopback::update(server, &endpoint, updated).await?;
    }
    Ok(())
}
