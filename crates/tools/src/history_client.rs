//! Requests to `/debug/history` and for live objects, for `pintle history` and `pintle undelete`.

use crate::api_client::{ApiClient, ApiError, InvalidSegment, KubeconfigArgs, segment};
use crate::discovery::Discovery;
use clap::Args;
use http::StatusCode;
use indicatif::ProgressBar;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_archive::{TimeError, Timestamp};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, progress_bar};
use pintle_meta::Value;
use pintle_meta::value::parse;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::sleep;

/// Requests for one page while the server is busy.
const ATTEMPTS_MAX: usize = 15;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const SPINNER_INTERVAL: Duration = Duration::from_millis(200);
/// What stays readable in the audit log.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Flags that choose the cluster and the namespace.
#[derive(Debug, Args)]
pub(crate) struct NamespaceArgs {
    /// Namespace; that of the context if not set
    #[arg(short, long, value_name = "NAME")]
    namespace: Option<String>,
    #[command(flatten)]
    kubeconfig: KubeconfigArgs,
}

/// Why a text is no time of history.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidTime {
    #[error(transparent)]
    Unreadable(#[from] TimeError),
    #[error("{0} is in the future; add the date, or use a duration such as 2h")]
    Future(Timestamp),
}

/// Parameters of a request.
pub(crate) type Parameters = Vec<(&'static str, String)>;

pub(crate) struct HistoryClient {
    pub(crate) api: ApiClient,
    pub(crate) discovery: Discovery,
    pub(crate) namespace: String,
}

impl HistoryClient {
    pub(crate) async fn connect(args: &NamespaceArgs) -> Result<HistoryClient, Failure> {
        let api = ApiClient::new(&args.kubeconfig).map_err(failed)?;
        let discovery = Discovery::read(&api).await.map_err(with_help)?;
        let namespace = args.namespace.as_deref().unwrap_or(api.namespace()).to_owned();
        Ok(HistoryClient { api, discovery, namespace })
    }

    /// The parameters for the arguments `RESOURCE/NAME` or `RESOURCE NAME`.
    pub(crate) fn object(&self, words: &[String]) -> Result<Parameters, Failure> {
        let text = words.join("/");
        let Some((resource, name)) = text.split_once('/') else {
            return Err(Failure::with_help(format!("{text:?} has no name"), "name one object: deploy/web"));
        };

        let (resource, is_namespaced) = match self.discovery.named(resource) {
            Ok(found) => (found.full_name(), found.is_namespaced),
            // The group of a CRD has a dot.
            Err(_) if resource.matches('.').count() > 1 => (resource.to_owned(), true),
            Err(_) => {
                let help = "`kubectl api-resources` lists what it has; for a deleted CRD, use its whole name";
                return Err(Failure::with_help(format!("the server has no resource {resource:?}"), help));
            }
        };

        let namespace = if is_namespaced { self.namespace.clone() } else { String::new() };
        Ok(vec![("resource", resource), ("namespace", namespace), ("name", name.to_owned())])
    }

    /// The first page of a report, or the one that `next` names.
    pub(crate) async fn page<T: DeserializeOwned>(
        &self,
        parameters: &[(&'static str, String)],
        next: Option<String>,
    ) -> Result<T, Failure> {
        let continued = next.map(|token| ("continue", token));
        let pairs = parameters.iter().chain(&continued);
        let pairs: Vec<String> =
            pairs.map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, ESCAPED))).collect();
        let path = format!("/debug/history?{}", pairs.join("&"));

        let _spinner = spinner();
        let mut response = self.api.get(&path).await;
        for _ in 1..ATTEMPTS_MAX {
            if !matches!(response, Err(ApiError::Status { code: StatusCode::TOO_MANY_REQUESTS, .. })) {
                break;
            }
            sleep(RETRY_INTERVAL).await;
            response = self.api.get(&path).await;
        }

        let body = response.map_err(with_help)?;
        // The error may quote the value of a Secret.
        serde_json::from_slice(&body).map_err(|_| {
            Failure::with_help("the response of /debug/history is invalid", "use the release of the server")
        })
    }
}

/// Reads a past time, or a duration before now.
pub(crate) fn parse_time(text: &str) -> Result<Timestamp, InvalidTime> {
    let as_age = |error: TimeError| Timestamp::parse(&format!("{text} ago")).map_err(|_| error);
    let time = Timestamp::parse(text).or_else(as_age)?;

    // Somebody who types 23:00 after midnight must not be told that nothing has changed.
    if time > Timestamp::now() { Err(InvalidTime::Future(time)) } else { Ok(time) }
}

/// Adds the notes of a page to those of the pages before.
pub(crate) fn add_notes(notes: &mut Vec<String>, of_page: Vec<String>) {
    for note in of_page {
        let line = format!("note: {}", printable(&note));
        if !notes.contains(&line) {
            notes.push(line);
        }
    }
}

/// Path of the objects of a resource. `namespace` is empty for a cluster-scoped one.
pub(crate) fn collection_path(
    api_version: &str,
    namespace: &str,
    plural: &str,
) -> Result<String, InvalidSegment> {
    let root = match api_version.split_once('/') {
        Some((group, version)) => format!("/apis/{}/{}", segment(group)?, segment(version)?),
        None => format!("/api/{}", segment(api_version)?),
    };

    if namespace.is_empty() {
        return Ok(format!("{root}/{}", segment(plural)?));
    }
    Ok(format!("{root}/namespaces/{}/{}", segment(namespace)?, segment(plural)?))
}

/// `None` if the object does not exist.
pub(crate) async fn get(client: &HistoryClient, path: &str) -> Result<Option<Value>, ApiError> {
    match client.api.get(path).await {
        Ok(body) => parse(&body).map(Some).map_err(|error| client.api.failed(error)),
        Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

fn spinner() -> ProgressBar {
    let spinner = progress_bar("{spinner} {msg} {elapsed}", "reading history", 0);
    spinner.enable_steady_tick(SPINNER_INTERVAL);
    spinner
}

fn with_help(error: ApiError) -> Failure {
    let help = match &error {
        ApiError::Endpoint(_) => return failed(error),
        ApiError::Request { .. } => "check that the API server runs, or name another one with --server",
        ApiError::Status { code, .. } => match *code {
            StatusCode::UNAUTHORIZED => "check the credentials in the kubeconfig",
            StatusCode::FORBIDDEN => {
                "you need the verb get on the non-resource URL /debug/history, and on the object"
            }
            StatusCode::NOT_FOUND => "name a Pintle API server of this release with --server",
            StatusCode::GONE => "check the name and --namespace; `pintle history` lists recent deletions",
            StatusCode::BAD_REQUEST => "correct the arguments",
            _ => "try again; `pintle ctl archive verify` checks the archive",
        },
    };
    Failure::with_help(error, help)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_past_times_are_accepted() {
        assert!(parse_time("2h").is_ok());
        assert!(matches!(parse_time("9999-01-01T00:00:00Z"), Err(InvalidTime::Future(_))));
    }
}
