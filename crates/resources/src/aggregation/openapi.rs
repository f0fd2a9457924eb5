//! Fetches the OpenAPI documents of an extension server. The last good ones stay while it fails.

use super::Extension;
use crate::served::{Document, ExtensionDocuments};
use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode, header};
use pintle_config::User;
use pintle_meta::Value;
use pintle_meta::value::parse;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The documents, each with the response that it was made of.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenApi {
    documents: ExtensionDocuments,
    v2: Fetched,
    v3: Fetched,
}

#[derive(Clone, Debug, Default)]
struct Fetched {
    etag: Option<HeaderValue>,
    body: Bytes,
}

impl Extension {
    /// Its last good OpenAPI documents.
    pub fn documents(&self) -> ExtensionDocuments {
        self.state.read().openapi.documents.clone()
    }

    /// Fetches the documents again. Returns whether one has changed.
    pub async fn refresh_documents(&self) -> bool {
        let mut known = self.state.read().openapi.clone();
        let prefix = self.path();
        let v2 = self.fetch("/openapi/v2", &mut known.v2, move |document| own_part(document, &prefix)).await;
        let v3 = self
            .fetch(&format!("/openapi/v3{}", self.path()), &mut known.v3, |document| Document::v3(&document))
            .await;
        let has_changed = v2.is_some() || v3.is_some();
        known.documents = ExtensionDocuments { v2: v2.or(known.documents.v2), v3: v3.or(known.documents.v3) };
        self.state.write().openapi = known;
        has_changed
    }

    /// What `make` makes of the document at `path`; `None` if it is the same as `last`, or can't be read.
    async fn fetch<T: Send + Sync + 'static>(
        &self,
        path: &str,
        last: &mut Fetched,
        make: impl FnOnce(Value) -> T + Send + 'static,
    ) -> Option<Arc<T>> {
        let fetched = async {
            let user = User { name: "system:aggregator".to_owned(), ..User::default() };
            let (head, body) =
                self.read(&user, Method::GET, path, last.etag.as_ref(), TIMEOUT).await?.into_parts();
            match head.status {
                // Many extension servers have no documents.
                StatusCode::NOT_MODIFIED | StatusCode::NOT_FOUND => return Ok(None),
                StatusCode::OK if body == last.body => return Ok(None),
                StatusCode::OK => {}
                other => return Err(format!("status {other}")),
            }
            *last = Fetched { etag: head.headers.get(header::ETAG).cloned(), body: body.clone() };
            let made = tokio::task::spawn_blocking(move || {
                parse(&body).ok().filter(|document| document.get("paths").is_some()).map(make)
            });
            let made = made.await.map_err(|error| error.to_string())?;
            made.map(|made| Some(Arc::new(made)))
                .ok_or_else(|| "it is no OpenAPI document in JSON".to_owned())
        };
        fetched.await.unwrap_or_else(|error: String| {
            tracing::info!(api_service = %self.name, path, error, "OpenAPI document not fetched; keeping the last one");
            None
        })
    }
}

/// Drops the paths that are not below `prefix`: a server must not describe the APIs of others.
fn own_part(mut document: Value, prefix: &str) -> Value {
    if let Some(Value::Map(paths)) = document.entry_at(&["paths"]) {
        paths.retain(|path, _| {
            path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        });
    }
    document
}
