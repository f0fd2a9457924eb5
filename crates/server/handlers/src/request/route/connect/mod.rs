//! Connect requests (`rest.Connecter`) and pod logs, which are proxied to a kubelet, a pod or a service.
//!
//! ```text
//! query > options > log                          text of the kubelet
//!                   exec, attach, portforward    upgraded connection to the kubelet
//!                   proxy                        any HTTP request, to a port of a node, pod or service
//! ```
//! Only this module and the write actions depend on specific kinds.

pub(super) mod backend_response;
pub(super) mod headers;
mod log;
mod options;
pub(super) mod proxied_watch;
mod proxy;
mod stream;

pub(super) use stream::join;

use crate::request::flow_control;
use crate::request::read;
use crate::server::Server;
use pintle_admission::{AdmissionRequest, Attributes, Operation};
use pintle_auth::Authorized;
use pintle_catalog::catalog;
use pintle_context::{AuditAnnotations, AuditContext, Evaluator, RequestInfo, Warnings};
use pintle_identity::User;
use pintle_meta::{ObjectMut, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_transport::{ClientConnection, KubeletAddress, Response};
use std::sync::Arc;

/// Data of a connect request, for all subresources.
struct Connect {
    server: Arc<Server>,
    endpoint: ResourceEndpoint,
    info: RequestInfo,
    head: Arc<http::request::Parts>,
    user: Arc<User>,
    client: ClientConnection,
    /// Options from the query, as a document of the options kind (such as PodExecOptions).
    options: Value,
}

/// Serves a connect or log request.
///
/// # Errors
/// 4xx for an invalid request, 5xx when the backend can't be reached; with the messages of kube-apiserver.
pub(super) async fn connect(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    let received = request.received;
    let user = request.user;
    let options = options::read(&endpoint, &received.info, &received.query)?;
    let evaluator = flow_control::evaluator(&server, &received);
    let mut connect = Connect {
        server,
        endpoint,
        info: received.info,
        head: received.head,
        user,
        client: received.client,
        options,
    };

    if connect.info.subresource == "log" {
        return connect.log().await;
    }

    if received.query.first("dryRun").is_some() {
        return Err(Status::bad_request("dryRun is not supported"));
    }
    connect.admit(&evaluator, &warnings, &received.annotations, received.audit.as_deref()).await?;

    if connect.info.subresource == "proxy" {
        return connect.proxy(received.body).await;
    }
    connect.stream().await
}

impl Connect {
    /// Runs admission with the options as the object. Mutating admission may change them.
    async fn admit(
        &mut self,
        evaluator: &Evaluator,
        warnings: &Warnings,
        annotations: &AuditAnnotations,
        audit: Option<&AuditContext>,
    ) -> Result<(), Status> {
        let kind = self.endpoint.document_kind();
        let schema = catalog().kind(kind).ok_or_else(|| Status::internal(format!("{kind} is not known")))?;

        let user = self.user.unconstrained();
        let attributes = Attributes {
            operation: Operation::Connect,
            gates: self.server.config.feature_gates,
            resource: self.endpoint.group_resource(),
            subresource: &self.info.subresource,
            schema,
            namespace: &self.info.namespace,
            name: &self.info.name,
            user: &user,
            version: &self.info.version,
            is_dry_run: false,
            is_loopback: false,
        };
        let request = AdmissionRequest {
            attributes,
            endpoint: &self.endpoint,
            options: &(),
            deadline: None,
            evaluator,
            warnings,
            annotations,
            trace: Default::default(),
            audits_objects: audit.is_some_and(AuditContext::records_objects),
            served: self.server.served(),
            conversions: &self.server.apis.conversions,
            aggregation: &self.server.apis.aggregation,
        };

        self.options.set_group_version_kind(kind);
        self.server.access.admission.mutate(&request, &mut self.options).await?;
        self.server.access.admission.validate(&request, &self.options).await.map(drop)
    }

    /// Returns the headers of the request for the backend. With `upgrades`, those for an upgrade are kept.
    fn backend_headers(&self, upgrades: bool) -> http::HeaderMap {
        let front_proxy = &self.server.access.authentication.front_proxy;
        headers::of_request(&self.head.headers, front_proxy, &self.client, upgrades)
    }

    /// Returns the current object with this name, in the namespace of the request. As in kube-apiserver, a
    /// 404 names the requested resource, whatever kind is missing.
    async fn object(&self, plural: &str, name: &str) -> Result<Value, Status> {
        let endpoint = self.server.served().preferred("", plural).ok_or_else(Status::no_such_path)?;
        let namespace = if endpoint.is_namespaced() { Some(self.info.namespace.as_str()) } else { None };

        let found = read::object(&self.server, &endpoint, namespace, name).await?;
        found.ok_or_else(|| Status::not_found(&self.endpoint.group_resource(), name))
    }

    /// Returns the address of the kubelet of a node.
    async fn kubelet(&self, node: &str) -> Result<KubeletAddress, Status> {
        let node = self.object("nodes", node).await?;
        self.server.network.kubelets.address_of(&node).map_err(Status::unclassified)
    }
}
