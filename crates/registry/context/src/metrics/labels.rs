//! Labels of requests. Each has few values, whatever a client sends.

use super::EndpointMetrics;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// Label `verb`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(missing_docs, reason = "they are the values of the label")]
pub enum VerbLabel {
    Get,
    List,
    Watch,
    Post,
    Put,
    Patch,
    Apply,
    Delete,
    Connect,
    Other,
}

/// Label `scope`: what the path of a request names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// No resource.
    None,
    /// A cluster-scoped resource, or a resource in all namespaces.
    Cluster,
    /// A resource in one namespace.
    Namespace,
    /// An object. It may not exist yet.
    Object,
}

/// Label `dry_run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DryRun {
    /// The request has no such parameter.
    No,
    /// Nothing is stored.
    All,
    /// The parameter is invalid.
    Invalid,
}

/// Labels of an endpoint, besides the resource.
#[derive(Clone, Copy, Debug)]
pub struct EndpointLabels {
    /// What the client does.
    pub verb: VerbLabel,
    /// What the path names.
    pub scope: Scope,
    /// Whether it is a dry run.
    pub dry_run: DryRun,
}

impl VerbLabel {
    pub(super) fn text(self) -> &'static str {
        match self {
            VerbLabel::Get => "GET",
            VerbLabel::List => "LIST",
            VerbLabel::Watch => "WATCH",
            VerbLabel::Post => "POST",
            VerbLabel::Put => "PUT",
            VerbLabel::Patch => "PATCH",
            VerbLabel::Apply => "APPLY",
            VerbLabel::Delete => "DELETE",
            VerbLabel::Connect => "CONNECT",
            VerbLabel::Other => "other",
        }
    }

    /// Verb of a request to a path that is no resource.
    pub fn of_method(method: &http::Method) -> VerbLabel {
        match method.as_str() {
            "GET" | "HEAD" => VerbLabel::Get,
            "POST" => VerbLabel::Post,
            "PUT" => VerbLabel::Put,
            "PATCH" => VerbLabel::Patch,
            "DELETE" => VerbLabel::Delete,
            "CONNECT" => VerbLabel::Connect,
            _ => VerbLabel::Other,
        }
    }
}

impl Scope {
    pub(super) fn text(self) -> &'static str {
        match self {
            Scope::None => "",
            Scope::Cluster => "cluster",
            Scope::Namespace => "namespace",
            Scope::Object => "resource",
        }
    }
}

impl DryRun {
    pub(super) fn text(self) -> &'static str {
        match self {
            DryRun::No => "",
            DryRun::All => "All",
            DryRun::Invalid => "invalid",
        }
    }

    /// Value for the parameters `dryRun` of a request.
    ///
    /// Upstream: metrics.cleanDryRun
    pub fn of<'a>(mut parameters: impl Iterator<Item = &'a str>) -> DryRun {
        match parameters.next() {
            None => DryRun::No,
            Some("All") if parameters.all(|value| value == "All") => DryRun::All,
            Some(_) => DryRun::Invalid,
        }
    }
}

/// Arrival of a request, and the metrics that count it. The request's stages and its response share this.
#[derive(Debug)]
pub struct MeasuredRequest {
    /// When it arrived.
    pub arrived: Instant,
    /// Set by routing, or when the request is given up before that. A request without one is not counted.
    pub endpoint: OnceLock<Arc<EndpointMetrics>>,
    /// Name of the user who sent it. Set by authentication.
    pub user: OnceLock<String>,
    /// Whether it has its line in the log of requests.
    pub is_logged: AtomicBool,
}

impl MeasuredRequest {
    /// A request that arrives now.
    pub fn new() -> MeasuredRequest {
        MeasuredRequest {
            arrived: Instant::now(),
            endpoint: OnceLock::new(),
            user: OnceLock::new(),
            is_logged: AtomicBool::new(false),
        }
    }
}

impl Default for MeasuredRequest {
    fn default() -> MeasuredRequest {
        MeasuredRequest::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_from_clients_are_bounded() {
        assert_eq!(DryRun::of([].into_iter()), DryRun::No);
        assert_eq!(DryRun::of(["All", "All"].into_iter()), DryRun::All);
        assert_eq!(DryRun::of([""].into_iter()), DryRun::Invalid);
        assert_eq!(DryRun::of(["All", "x"].into_iter()), DryRun::Invalid);

        assert_eq!(VerbLabel::of_method(&http::Method::from_bytes(b"BREW").unwrap()), VerbLabel::Other);
    }
}
