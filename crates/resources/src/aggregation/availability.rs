//! Checks whether an extension server can be reached from this server.
//!
//! Upstream: remote.AvailableConditionController.sync

use super::Extension;
use crate::cluster_services::{ServicePort, ready_endpoints};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::select_ok;
use http::{HeaderMap, HeaderValue, Method, Response, header};
use pintle_config::{MASTERS, User};
use std::time::Duration;
use tokio::time::Instant;

/// Timeout of a request for a discovery document.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// Parallel requests of a check after the first has failed. Each may reach another endpoint, and one response
/// is enough.
const RETRIES: usize = 4;
const PASSED: &str = "Passed";

/// Outcome of a check: the reason and message of the condition `Available`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Availability {
    /// Reason of the condition.
    pub reason: &'static str,
    /// Message of the condition.
    pub message: String,
}

/// Failed request for the path of the version.
struct ListFailure {
    message: String,
    response: Option<Response<Bytes>>,
}

impl Availability {
    /// Whether the check has passed.
    pub fn is_available(&self) -> bool {
        self.reason == PASSED
    }

    /// Status of the condition.
    pub fn status(&self) -> &'static str {
        match self.reason {
            PASSED => "True",
            "ServiceAccessError" | "EndpointsAccessError" => "Unknown",
            _ => "False",
        }
    }
}

impl Extension {
    /// Checks the server, unless a check has ended within `max_age`, and keeps the outcome and its resources.
    pub async fn check(&self, max_age: Duration) -> Availability {
        let _alone = self.checking.lock().await;
        if let Some((recent, _)) =
            self.state.read().checked.as_ref().filter(|(_, ended)| ended.elapsed() < max_age)
        {
            return recent.clone();
        }

        let (list, (reason, message)) = match self.find_service_problem().await {
            Err(problem) => (None, problem),
            Ok(()) => match self.request_list_with_retries().await {
                Ok(list) => (Some(list), (PASSED, "all checks passed".to_owned())),
                Err(failure) => (failure.response, ("FailedDiscoveryCheck", failure.message)),
            },
        };
        // Before the outcome is known: a client that has seen the condition expects the resources.
        self.refresh_discovery(list.as_ref()).await;

        let outcome = Availability { reason, message };
        self.state.write().checked = Some((outcome.clone(), Instant::now()));
        outcome
    }

    async fn find_service_problem(&self) -> Result<(), (&'static str, String)> {
        let ServicePort { namespace, name, port } = &self.service;
        let named = format!("service/{name} in {namespace:?}");
        let unknown = |reason, why| (reason, format!("{named} cannot be checked due to: {why}"));
        let service =
            self.services.service(&self.service).await.map_err(|why| unknown("ServiceAccessError", why))?;
        let service = service.ok_or_else(|| ("ServiceNotFound", format!("{named} is not present")))?;
        if service.text_at(&["spec", "type"]) == "ClusterIP" {
            let found = self.service.find_in(&service);
            let port = found
                .ok_or_else(|| ("ServicePortError", format!("{named} is not listening on port {port}")))?
                .text_at(&["name"]);
            let slices = self
                .services
                .slices(&self.service)
                .await
                .map_err(|why| unknown("EndpointsAccessError", why))?;
            if slices.is_empty() {
                return Err(("EndpointsNotFound", format!("cannot find endpointslices for {named}")));
            }
            if slices.iter().all(|slice| ready_endpoints(slice, port).next().is_none()) {
                return Err((
                    "MissingEndpoints",
                    format!("endpointslices for {named} have no addresses with port name {port:?}"),
                ));
            }
        }
        Ok(())
    }

    async fn request_list_with_retries(&self) -> Result<Response<Bytes>, ListFailure> {
        if let Ok(list) = self.request_list().await {
            return Ok(list);
        }
        self.close_idle_connections();
        let (list, _others) = select_ok((0..RETRIES).map(|_| self.request_list().boxed())).await?;
        Ok(list)
    }

    /// Requests the path of the version, which must succeed.
    async fn request_list(&self) -> Result<Response<Bytes>, ListFailure> {
        let url = self.url(&self.path()).await.map_err(|message| ListFailure { message, response: None })?;
        let accept = HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static("application/json"))]);
        let (why, response) = match self.fetch(&aggregator(), Method::GET, url.clone(), accept, TIMEOUT).await
        {
            Ok(response) if response.status().is_success() => return Ok(response),
            Ok(response) => {
                (format!("bad status from {url}: {}", response.status().as_u16()), Some(response))
            }
            Err(why) => (format!("Get \"{url}\": {why}"), None),
        };
        Err(ListFailure { message: format!("failing or missing response from {url}: {why}"), response })
    }
}

/// The user who requests discovery documents.
pub(super) fn aggregator() -> User {
    User { name: "system:kube-aggregator".to_owned(), groups: vec![MASTERS.to_owned()], ..User::default() }
}
