//! Checks whether an extension server can be reached from this server.
//!
//! Upstream: remote.AvailableConditionController.sync

use super::Extension;
use super::extension::CompletedCheck;
use crate::cluster_services::{ServicePort, ready_endpoints};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::select_ok;
use http::{HeaderMap, HeaderValue, Method, Response, header};
use pintle_identity::{MASTERS, User};
use std::time::Duration;
use tokio::time::Instant;

/// Timeout of a request for a discovery document.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// Parallel requests of a check after the first has failed. Each may reach another endpoint, and one response
/// is enough.
const RETRIES: usize = 4;

/// Outcome of a check: the reason and message of the condition `Available`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Availability {
    /// `Passed`, or what has failed, such as `MissingEndpoints`.
    pub reason: &'static str,
    /// Details, in the words of kube-apiserver.
    pub message: String,
    /// `None` if the Service or its EndpointSlices could not be read.
    has_passed: Option<bool>,
}

/// Failed request for the path of the version.
struct ListFailure {
    message: String,
    response: Option<Response<Bytes>>,
}

impl Availability {
    fn passed() -> Availability {
        Availability { reason: "Passed", message: "all checks passed".to_owned(), has_passed: Some(true) }
    }

    fn failed(reason: &'static str, message: String) -> Availability {
        Availability { reason, message, has_passed: Some(false) }
    }

    /// Whether the check has passed.
    pub fn is_available(&self) -> bool {
        self.has_passed == Some(true)
    }

    /// Status of the condition: `Unknown` if the Service or its EndpointSlices could not be read.
    pub fn status(&self) -> &'static str {
        match self.has_passed {
            Some(true) => "True",
            Some(false) => "False",
            None => "Unknown",
        }
    }
}

impl Extension {
    /// Checks the server, unless a check has ended within `max_age`, and keeps the outcome and its resources.
    pub async fn check(&self, max_age: Duration) -> Availability {
        let _alone = self.checking.lock().await;
        if let Some(recent) = &self.state.read().checked
            && recent.ended.elapsed() < max_age
        {
            return recent.availability.clone();
        }

        let (availability, list) = self.probe().await;
        // Before the outcome is known: a client that has seen the condition expects the resources.
        self.refresh_discovery(list.as_ref()).await;

        let completed = CompletedCheck { availability: availability.clone(), ended: Instant::now() };
        self.state.write().checked = Some(completed);
        availability
    }

    /// Also returns the server's response at the path of its version, if there is one.
    async fn probe(&self) -> (Availability, Option<Response<Bytes>>) {
        if let Err(unavailable) = self.check_service().await {
            return (unavailable, None);
        }

        match self.request_list_with_retries().await {
            Ok(list) => (Availability::passed(), Some(list)),
            Err(failure) => (Availability::failed("FailedDiscoveryCheck", failure.message), failure.response),
        }
    }

    /// Checks that the Service exists and, if it has the type ClusterIP, has the port and a ready endpoint.
    async fn check_service(&self) -> Result<(), Availability> {
        let ServicePort { namespace, name, port } = &self.service;
        let named = format!("service/{name} in {namespace:?}");
        let unknown = |reason, why| Availability {
            reason,
            message: format!("{named} cannot be checked due to: {why}"),
            has_passed: None,
        };

        let service = self.services.service(&self.service).await;
        let Some(service) = service.map_err(|why| unknown("ServiceAccessError", why))? else {
            return Err(Availability::failed("ServiceNotFound", format!("{named} is not present")));
        };
        if service.text_at(&["spec", "type"]) != "ClusterIP" {
            return Ok(());
        }

        let Some(service_port) = self.service.find_in(&service) else {
            let message = format!("{named} is not listening on port {port}");
            return Err(Availability::failed("ServicePortError", message));
        };
        let port_name = service_port.text_at(&["name"]);

        let slices = self.services.slices(&self.service).await;
        let slices = slices.map_err(|why| unknown("EndpointsAccessError", why))?;
        if slices.is_empty() {
            let message = format!("cannot find endpointslices for {named}");
            return Err(Availability::failed("EndpointsNotFound", message));
        }
        if slices.iter().all(|slice| ready_endpoints(slice, port_name).next().is_none()) {
            let message =
                format!("endpointslices for {named} have no addresses with port name {port_name:?}");
            return Err(Availability::failed("MissingEndpoints", message));
        }
        Ok(())
    }

    async fn request_list_with_retries(&self) -> Result<Response<Bytes>, ListFailure> {
        if let Ok(list) = self.request_list().await {
            return Ok(list);
        }

        self.close_idle_connections();
        let retries = (0..RETRIES).map(|_| self.request_list().boxed());
        let (list, _others) = select_ok(retries).await?;
        Ok(list)
    }

    /// Requests the path of the version, which must succeed.
    async fn request_list(&self) -> Result<Response<Bytes>, ListFailure> {
        let url = match self.url(&self.path()).await {
            Ok(url) => url,
            Err(error) => return Err(ListFailure { message: error.to_string(), response: None }),
        };

        let accept = HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static("application/json"))]);
        let fetched = self.fetch(&aggregator(), Method::GET, url.clone(), accept, TIMEOUT).await;

        let describe = |why: String| format!("failing or missing response from {url}: {why}");
        match fetched {
            Ok(response) if response.status().is_success() => Ok(response),
            Ok(response) => {
                let message = describe(format!("bad status from {url}: {}", response.status().as_u16()));
                Err(ListFailure { message, response: Some(response) })
            }
            Err(error) => {
                let message = describe(format!("Get \"{url}\": {error}"));
                Err(ListFailure { message, response: None })
            }
        }
    }
}

/// The user who requests discovery documents.
pub(super) fn aggregator() -> User {
    User { name: "system:kube-aggregator".to_owned(), groups: vec![MASTERS.to_owned()], ..User::default() }
}
