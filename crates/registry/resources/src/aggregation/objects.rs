//! Client for the objects of an extension server, which controllers and policies read and write.
//!
//! Upstream: dynamic.Interface

use super::{ApiServices, Extension, ExtensionResource};
use bytes::Bytes;
use http::{Method, Request, Response, header};
use hyper::body::{Body, Incoming};
use pintle_catalog::custom::compare_versions;
use pintle_identity::User;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupResource, GroupVersionKind, Object, ObjectMut, Status, Value};
use pintle_transport::{innermost_error, response};
use std::collections::HashSet;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// Maximum size of a response or a watch event, in bytes.
pub(super) const DOCUMENT_MAX: usize = 32 * 1024 * 1024;
/// Timeout of a request that is not a watch.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Objects in one page of a list.
const PAGE_SIZE: usize = 500;
/// Maximum number of pages of a list.
const PAGES_MAX: usize = 1000;

/// Client for one resource of an extension server.
///
/// Its errors are the Status of the extension server, or 503 if there is none. So a 404 is never that of a
/// proxy in between.
#[derive(Clone, Debug)]
pub struct ExtensionClient {
    /// Server that gets the requests.
    pub extension: Arc<Extension>,
    /// The resource, as it was discovered when the client was made.
    pub resource: ExtensionResource,
    user: User,
}

/// All pages of a list.
#[derive(Debug, Default)]
pub struct ExtensionList {
    /// The objects, each with its kind.
    pub items: Vec<Value>,
    /// Version after which a watch continues the list.
    pub resource_version: String,
}

impl ExtensionClient {
    /// Clients for all discovered resources, each in its version with the highest priority.
    ///
    /// Upstream: discovery.ServerPreferredResources
    pub fn preferred(api_services: &ApiServices, user: &User) -> Vec<ExtensionClient> {
        let priority = |of: &Extension| api_services.priority(&of.group, &of.version).version;
        let mut extensions: Vec<&Arc<Extension>> = api_services.extensions().collect();
        extensions.sort_by(|a, b| {
            priority(b).cmp(&priority(a)).then_with(|| compare_versions(&b.version, &a.version))
        });

        let mut seen = HashSet::new();
        let mut clients = Vec::new();
        for client in extensions.into_iter().flat_map(|extension| ExtensionClient::all(extension, user)) {
            let is_first = seen.insert(client.group_resource());
            if is_first {
                clients.push(client);
            }
        }
        clients
    }

    /// Clients for the discovered resources of one extension server.
    pub fn all(extension: &Arc<Extension>, user: &User) -> Vec<ExtensionClient> {
        let resources = extension.resources().unwrap_or_default();
        let client =
            |resource| ExtensionClient { extension: Arc::clone(extension), resource, user: user.clone() };
        resources.into_iter().map(client).collect()
    }

    /// Group and plural of the resource.
    pub fn group_resource(&self) -> GroupResource {
        GroupResource::new(self.extension.group.as_str(), self.resource.plural())
    }

    /// Kind of its objects.
    pub fn kind(&self) -> GroupVersionKind {
        let extension = &self.extension;
        GroupVersionKind::new(extension.group.as_str(), extension.version.as_str(), self.resource.kind())
    }

    /// Whether both clients use the same resource of the same APIService with the same specification.
    pub fn is_same(&self, other: &ExtensionClient) -> bool {
        Arc::ptr_eq(&self.extension, &other.extension) && self.resource.plural() == other.resource.plural()
    }

    /// The object with this name, if it exists. `namespace` is ignored if the resource is cluster-scoped.
    ///
    /// # Errors
    /// See [`ExtensionClient`].
    pub async fn get(&self, namespace: &str, name: &str) -> Result<Option<Value>, Status> {
        match self.request(Method::GET, &self.path(namespace, Some(name)), None).await {
            // The garbage collector would take it for another object, and the owner for deleted.
            Ok(object) if object.name().is_empty() => Err(self.unavailable("a response is not an object")),
            Ok(object) => Ok(Some(object)),
            Err(status) if status.code == 404 => Ok(None),
            Err(status) => Err(status),
        }
    }

    /// The objects of a namespace, or those of all namespaces for "".
    ///
    /// # Errors
    /// See [`ExtensionClient`].
    pub async fn list(&self, namespace: &str) -> Result<ExtensionList, Status> {
        let kind = self.kind();
        let mut list = ExtensionList::default();
        let mut query = format!("limit={PAGE_SIZE}");

        for _ in 0..PAGES_MAX {
            let path = format!("{}?{query}", self.path(namespace, None));
            let page = self.request(Method::GET, &path, None).await?;
            // Taken for an empty list, it would let a namespace go with its content.
            if page.kind() == "Status" {
                return Err(self.unavailable("a response is not a list"));
            }

            for item in page.items_at(&["items"]) {
                // The items of a typed list have no kind.
                let mut item = item.clone();
                item.set_group_version_kind(&kind);
                list.items.push(item);
            }

            let token = page.meta_text("continue");
            if token.is_empty() {
                list.resource_version = page.resource_version().to_owned();
                return Ok(list);
            }
            query = format!("limit={PAGE_SIZE}&continue={}", escape(token));
        }
        Err(self.unavailable(format!("a list has more than {PAGES_MAX} pages")))
    }

    /// Deletes the object with this name, or else the whole collection. `options` are DeleteOptions.
    ///
    /// # Errors
    /// See [`ExtensionClient`].
    pub async fn delete(&self, namespace: &str, name: Option<&str>, options: &Value) -> Result<(), Status> {
        let path = self.path(namespace, name);
        let exchange = async {
            let response = self.send(Method::DELETE, &path, Some(options)).await?;
            let is_deleted = response.status().is_success();

            // The body of a success may be anything, or empty. It is read so that the connection can be used
            // again.
            match self.read(response).await {
                Err(status) if !is_deleted => Err(status),
                Ok(_) | Err(_) => Ok(()),
            }
        };
        self.with_timeout(exchange).await
    }

    /// Applies a JSON merge patch.
    ///
    /// # Errors
    /// See [`ExtensionClient`].
    pub async fn patch(&self, namespace: &str, name: &str, patch: &Value) -> Result<(), Status> {
        self.request(Method::PATCH, &self.path(namespace, Some(name)), Some(patch)).await?;
        Ok(())
    }

    pub(super) fn path(&self, namespace: &str, name: Option<&str>) -> String {
        if namespace.is_empty() && self.resource.is_namespaced() && name.is_none() {
            return format!("{}/{}", self.extension.path(), escape(self.resource.plural()));
        }

        self.extension.path_of(&self.resource, namespace, name)
    }

    async fn request(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, Status> {
        let exchange = async {
            let response = self.send(method, path, body).await?;
            self.read(response).await
        };
        self.with_timeout(exchange).await
    }

    async fn with_timeout<T>(&self, exchange: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let outcome = tokio::time::timeout(TIMEOUT, exchange).await;
        outcome.unwrap_or_else(|_| Err(self.unavailable("context deadline exceeded")))
    }

    /// Sends a request, and returns the response with its unread body.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Response<Incoming>, Status> {
        if !self.extension.is_available() {
            return Err(self.unavailable("service unavailable"));
        }

        let mut request = Request::builder().uri(path).header(header::ACCEPT, "application/json");
        if body.is_some() {
            let media_type =
                if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
            request = request.header(header::CONTENT_TYPE, media_type);
        }

        let body = body.map(to_json).unwrap_or_default();
        let request = request.method(method).body(response::whole(body));
        let request = request.map_err(|error| self.unavailable(error))?;

        self.extension.send(&self.user, request).await.map_err(|why| self.unavailable(why))
    }

    /// The document of a successful response.
    pub(super) async fn read(&self, response: Response<Incoming>) -> Result<Value, Status> {
        let (head, mut body) = response.into_parts();
        let mut bytes = Vec::new();
        while let Some(data) = self.next_data(&mut body).await? {
            bytes.extend_from_slice(&data);
            if bytes.len() > DOCUMENT_MAX {
                return Err(self.unavailable("a response is too large"));
            }
        }

        match parse(&bytes) {
            Ok(document) if head.status.is_success() => Ok(document),
            Ok(document) if document.kind() == "Status" => Err(Status::from_document(&document)),
            _ => Err(self.unavailable(format!("invalid response with status {}", head.status))),
        }
    }

    /// The next part of a body; `None` at its end.
    pub(super) async fn next_data(&self, body: &mut Incoming) -> Result<Option<Bytes>, Status> {
        match poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await {
            Some(Ok(frame)) => Ok(Some(frame.into_data().unwrap_or_default())),
            Some(Err(error)) => Err(self.unavailable(innermost_error(&error))),
            None => Ok(None),
        }
    }

    pub(super) fn unavailable(&self, why: impl std::fmt::Display) -> Status {
        Status::service_unavailable(format!("{}: {why}", self.extension.name))
    }
}

/// Escapes the value of a query parameter.
pub(super) fn escape(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}
