//! Default ServiceCIDR `kubernetes`, a bootstrap object: gets the CIDR of the second IP family when
//! `--service-cluster-ip-range` does.

use pintle_handlers::{Server, loopback};
use pintle_meta::{Status, Value};
use pintle_retry::LogLimit;
use std::sync::Arc;
use std::time::Duration;

const NAME: &str = "kubernetes";

static MISMATCHES: LogLimit = LogLimit::new(Duration::from_secs(60 * 60));

/// Adds the second CIDR. All other differences from the flag are reported, and left to the operator.
pub(super) async fn extend(server: &Arc<Server>) {
    if let Err(status) = try_extend(server).await {
        tracing::warn!(%status, "default ServiceCIDR update to dual-stack failed; retrying later");
    }
}

async fn try_extend(server: &Arc<Server>) -> Result<(), Status> {
    let configured: Vec<Value> =
        server.config.service_cidrs.iter().map(|range| range.to_string().into()).collect();
    let Some(endpoint) = server.served().preferred("networking.k8s.io", "servicecidrs") else {
        return Ok(());
    };

    let named = loopback::named("", NAME);
    let Some(mut found) = loopback::get_cached(server, &endpoint, &named).await? else {
        return Ok(());
    };

    let stored = found.items_at(&["spec", "cidrs"]);
    let lacks_second_family = configured.len() >= 2 && stored == &configured[..1];
    if !lacks_second_family {
        if stored != configured.as_slice() && !configured.is_empty() && MISMATCHES.is_due(NAME) {
            let stored = Vec::from_iter(found.texts_at(&["spec", "cidrs"])).join(",");
            tracing::warn!(
                stored,
                "--service-cluster-ip-range differs from the ServiceCIDR kubernetes, which stays in force; correct the flag, \
                 or add a ServiceCIDR"
            );
        }
        return Ok(());
    }

    if let Some(slot) = found.entry_at(&["spec", "cidrs"]) {
        *slot = configured.into_iter().collect();
    }
    loopback::update(server, &endpoint, found).await?;
    tracing::info!("default ServiceCIDR updated to dual-stack");
    Ok(())
}
