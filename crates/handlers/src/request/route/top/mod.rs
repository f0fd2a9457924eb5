//! `/debug/top`, for `pintle top` and its page of `/ui`: the accounts of this server's clients or, with
//! `?view=storage`, what is stored. `?window=` is the number of seconds that are looked back.

mod report;
mod scan;
mod visibility;

pub use report::{ClientsReport, NamespaceUsage, ObjectUsage, Ranked, ResourceUsage, StorageReport};

use crate::server::Server;
use pintle_auth::Authorized;
use pintle_flowcontrol::accounts::WINDOW_MAX;
use pintle_meta::Status;
use pintle_transport::{Response, response};
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;

const DEFAULT_WINDOW: Duration = Duration::from_secs(60);

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let Authorized { received, user, .. } = request;
    super::only_get(&received.head)?;
    let window = window(received.query.first("window"))?;
    let view = received.query.first("view").unwrap_or("clients").to_owned();

    match view.as_str() {
        "clients" => json(&clients(&server, window).await),
        "storage" => {
            let scan = scan::scan(&server, window).await?;
            json(&visibility::visible_report(&server, &user, scan).await)
        }
        _ => Err(Status::bad_request("view must be clients or storage")),
    }
}

fn window(seconds: Option<&str>) -> Result<Duration, Status> {
    let Some(seconds) = seconds else { return Ok(DEFAULT_WINDOW) };

    let max = WINDOW_MAX.as_secs();
    match seconds.parse() {
        Ok(seconds) if (1..=max).contains(&seconds) => Ok(Duration::from_secs(seconds)),
        _ => Err(Status::bad_request(format!("window must be a number of seconds from 1 to {max}"))),
    }
}

async fn clients(server: &Server, window: Duration) -> ClientsReport {
    let (accounts, covered) = server.flows.accounts.read(window).await;
    ClientsReport {
        server: server.advertised_address().to_string(),
        instance: format!("{}/{}", server.config.membership.hostname, server.network.address),
        seconds: covered.as_secs_f64(),
        accounts,
    }
}

fn json(report: &impl Serialize) -> Result<Response, Status> {
    let body = serde_json::to_vec(report).map_err(|error| Status::internal(error.to_string()))?;
    Ok(response::bytes(200, "application/json", body))
}
