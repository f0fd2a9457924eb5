//! Reads the objects of a resource at one revision, with selectors and pages.

use super::list_options::{ListOptions, ResourceVersionMatch, resource_version_in_storage};
use super::selection_predicate::SelectionPredicate;
use crate::request::respond::{ListMeta, ListPage, ResponseEncoder};
use crate::server::Server;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_meta::names::{dns1123_label, path_segment_name};
use pintle_meta::value::{Map, Value, parse, syntax_error, to_json};
use pintle_meta::{ResourceVersion, Status};
use pintle_resources::{Reads, ResourceEndpoint, cache_status};
use pintle_storage::{KeyRange, Revision};
use pintle_watchcache::{
    Converter, Error as CacheError, Filter, Freshness, ListReader, ListRequest, Page, ResourceView,
};
use std::sync::Arc;

const EXPIRED_PAGE: &str = "The provided continue parameter is too old to display a consistent list result. \
    You can start a new list without the continue parameter, or use the continue token in this response to \
    retrieve the remainder of the results. Continuing with the provided token results in an inconsistent \
    list - objects that were created, modified, or deleted between the time the first chunk was returned and \
    now may show up in the list.";

/// Parameters of a list: keys, selectors, revision and limit.
pub(crate) struct ListQuery<'a> {
    view: &'a ResourceView,
    scope: Scope,
    selection: SelectionPredicate,
    /// `None` if the objects are read as they are stored.
    converter: Option<Arc<dyn Converter>>,
    start: Start,
}

impl<'a> ListQuery<'a> {
    /// Creates the list that `options` describe, of one namespace or of all.
    ///
    /// # Errors
    /// 400 for an invalid continue token or resourceVersion.
    pub(crate) fn new(
        server: &Server,
        view: &'a ResourceView,
        endpoint: &ResourceEndpoint,
        namespace: Option<&str>,
        options: &ListOptions,
    ) -> Result<ListQuery<'a>, Status> {
        let scope = Scope::new(endpoint, namespace, options);
        let start = Start::new(options, scope.name.is_some(), view.is_cached())?;

        let selection = SelectionPredicate::new(endpoint, view, options);
        let mut converter = None;
        if selection.needs_converted_objects() {
            // Even for labels: while the webhook is down, a delete must not select by those of another version.
            converter = server.apis.conversions.converter(endpoint, Reads::Objects);
        }
        Ok(ListQuery { view, scope, selection, converter, start })
    }

    /// The same list, whose objects `encoder` can encode.
    pub(super) fn for_read(self, encoder: &ResponseEncoder) -> ListQuery<'a> {
        ListQuery { converter: encoder.converter(self.selection.reads()), ..self }
    }

    /// Starts to read at the first key. The reader may return more objects than the limit.
    ///
    /// # Errors
    /// 410 if the revision is compacted, 504 if the server does not have it in time, and errors of storage.
    pub(crate) async fn read(&self) -> Result<ListReader, Status> {
        self.read_at(self.start.freshness).await
    }

    /// Reads as a server would that has not seen the last change of the resource. `None` if the request does not allow
    /// that, or that state is compacted.
    ///
    /// # Errors
    /// Those of storage.
    pub(super) async fn read_before_last_change(&self) -> Result<Option<ListReader>, Status> {
        let oldest_allowed = match self.start.freshness {
            Freshness::Any => Revision::ZERO.next(),
            Freshness::NotOlderThan(revision) => revision,
            _ => return Ok(None),
        };
        let last_change = self.view.last_event();
        if last_change <= oldest_allowed {
            return Ok(None);
        }

        match self.read_at(Freshness::Exact(Revision::new(last_change.get() - 1))).await {
            Err(status) if status.code == 410 => Ok(None),
            read => read.map(Some),
        }
    }

    async fn read_at(&self, freshness: Freshness) -> Result<ListReader, Status> {
        if self.selection.may_decode() || self.view.has_unreadable_value() {
            WorkPermit::acquire().await;
        }

        let base = self.base();
        let range = match &self.scope.name {
            Some(name) => KeyRange::key([&base, name.as_bytes()].concat()),
            None => from_key(KeyRange::prefix(base.clone()), self.start.key(&base).as_deref()),
        };
        let request =
            ListRequest::new(range, freshness).limit(self.start.limit).field(self.selection.indexed());

        let mut filter: Option<Arc<dyn Filter>> =
            if self.selection.is_everything() { None } else { Some(Arc::new(self.selection.clone())) };
        let after_conversion = if self.selection.needs_converted_objects() { filter.take() } else { None };
        let objects = match self.converter.clone() {
            Some(converter) => {
                Box::pin(self.view.read_converted_list(&request, filter, converter, after_conversion)).await
            }
            None => self.view.read_list(&request, filter).await,
        };
        objects.map_err(|error| self.to_status(error))
    }

    /// First page of `objects`, a new reader of [`read`](Self::read).
    ///
    /// # Errors
    /// Those of [`read`](Self::read).
    pub(crate) async fn page(&self, objects: ListReader) -> Result<ListPage, Status> {
        let revision = objects.revision();
        let page = match self.start.limit {
            // All objects are converted before the response begins, so that a failure of the webhook becomes its status.
            // The response then takes them from the cache.
            0 if self.converter.is_some() => {
                objects.page(u64::MAX).await.map_err(|error| self.to_status(error))?
            }
            0 => Page { objects, next: None },
            limit => objects.page(limit).await.map_err(|error| self.to_status(error))?,
        };

        let prefix_len = self.base().len();
        let meta = ListMeta {
            revision,
            continue_token: page.next.as_ref().map(|next| next_token(&next.after[prefix_len..], revision)),
            remaining: page.next.and_then(|next| next.remaining),
            shard_selector: self.selection.shard().map(ToString::to_string),
        };
        Ok(ListPage { objects: page.objects, selection_decodes: self.selection.may_decode(), meta })
    }

    /// Key prefix of the list.
    fn base(&self) -> Vec<u8> {
        self.view.key(self.scope.namespace.as_deref(), "")
    }

    /// The error for a later page whose revision is compacted gets a continue token for the latest revision.
    fn to_status(&self, error: CacheError) -> Status {
        let status = cache_status(error);
        if status.code == 410
            && let Some(after) = &self.start.after
        {
            let token = ContinueToken { revision: None, start: after.clone() };
            return Status::expired(EXPIRED_PAGE).with_continue(token.encode());
        }
        status
    }
}

/// Keys that a list reads.
struct Scope {
    /// `None` for cluster-scoped resources and for all namespaces.
    namespace: Option<String>,
    /// Name of the only object that the field selector can match, if its key is known.
    name: Option<String>,
}

impl Scope {
    /// A field selector may set the namespace, and the name of an object in it.
    ///
    /// Upstream: registry.Store.ListPredicate
    fn new(endpoint: &ResourceEndpoint, namespace: Option<&str>, options: &ListOptions) -> Scope {
        let mut namespace = namespace;
        if namespace.is_none() && endpoint.is_namespaced() {
            namespace =
                options.fields.exact("metadata.namespace").filter(|name| dns1123_label(name).is_empty());
        }

        let mut name = None;
        let has_one_prefix = namespace.is_some() || !endpoint.is_namespaced();
        if has_one_prefix && options.continue_token.is_empty() {
            let is_valid = |name: &&str| !name.is_empty() && path_segment_name(name).is_empty();
            name = options.fields.exact("metadata.name").filter(is_valid);
        }

        Scope { namespace: namespace.map(str::to_owned), name: name.map(str::to_owned) }
    }
}

/// The part of `range` that starts with `first`.
fn from_key(range: KeyRange, first: Option<&[u8]>) -> KeyRange {
    match (range, first) {
        (KeyRange::Between { start, end }, Some(first)) if first > &start[..] => {
            KeyRange::between(first.to_vec(), end)
        }
        (range, _) => range,
    }
}

/// Continue token after a page that ends with `key`.
fn next_token(key: &[u8], revision: Revision) -> String {
    let start = format!("{}\0", String::from_utf8_lossy(key));
    ContinueToken { revision: Some(revision.get()), start }.encode()
}

/// First key, revision and limit of a list.
struct Start {
    freshness: Freshness,
    /// First key, relative to the listed prefix; `None` for the first page.
    after: Option<String>,
    /// Maximum number of objects; 0 for all.
    limit: u64,
}

impl Start {
    /// First key, with the listed `prefix`.
    fn key(&self, prefix: &[u8]) -> Option<Vec<u8>> {
        self.after.as_ref().map(|after| [prefix, after.as_bytes()].concat())
    }

    /// `is_single`: the list reads one key, so it has no pages. `is_cached`: the objects are in the watch
    /// cache.
    fn new(options: &ListOptions, is_single: bool, is_cached: bool) -> Result<Start, Status> {
        let limit = if is_single { 0 } else { u64::try_from(options.limit).unwrap_or_default() };
        let text = options.resource_version.as_str();

        if !options.continue_token.is_empty() {
            if !text.is_empty() && text != "0" {
                let text = "specifying resource version is not allowed when using continue";
                return Err(Status::bad_request(text));
            }

            let token = ContinueToken::decode(&options.continue_token)?;
            let freshness = match token.revision {
                Some(revision) => Freshness::Exact(Revision::new(revision)),
                None => Freshness::Latest,
            };
            return Ok(Start { freshness, after: Some(token.start), limit });
        }

        let version = resource_version_in_storage(text)?;
        let freshness = match (version, options.version_match) {
            (ResourceVersion::Unset, _) => Freshness::Latest,
            (ResourceVersion::Any, _) => Freshness::Any,
            (ResourceVersion::At(revision), ResourceVersionMatch::Exact) => {
                Freshness::Exact(Revision::new(revision))
            }
            // A limit without a match has always meant that very revision.
            (ResourceVersion::At(revision), ResourceVersionMatch::Unset) if limit > 0 => {
                Freshness::Exact(Revision::new(revision))
            }
            (ResourceVersion::At(revision), _) => Freshness::NotOlderThan(Revision::new(revision)),
        };

        // For resourceVersion 0, the watch cache ignores the limit, as upstream.
        let limit = if freshness == Freshness::Any && is_cached { 0 } else { limit };
        Ok(Start { freshness, after: None, limit })
    }
}

const FORMAT: &str = "meta.k8s.io/v1";
/// Size limit of a token, in bytes. Keys are far shorter.
const TOKEN_MAX: usize = 8 * 1024;

/// Position of the next page of a list: the next key and the revision. The format is kube-apiserver's, so another
/// server can return the next page.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ContinueToken {
    /// Revision of the list; `None` for the latest one, if the original one is compacted.
    pub revision: Option<u64>,
    /// First key, relative to the listed prefix.
    pub start: String,
}

impl ContinueToken {
    /// JSON in URL-safe base64, without padding.
    fn encode(&self) -> String {
        let mut map = Map::new();
        map.insert("v", FORMAT);
        map.insert("rv", self.revision.map_or(-1, |revision| i64::try_from(revision).unwrap_or(i64::MAX)));
        map.insert("start", self.start.as_str());
        URL_SAFE_NO_PAD.encode(to_json(&Value::Map(map)))
    }

    /// Decodes a token from a client, which may have made it up.
    ///
    /// # Errors
    /// 400 with kube-apiserver's message.
    fn decode(token: &str) -> Result<ContinueToken, Status> {
        decode(token).map_err(|reason| {
            Status::bad_request(format!("invalid continue token: continue key is not valid: {reason}"))
        })
    }
}

/// Why a continue token is rejected.
#[derive(Debug, thiserror::Error)]
enum InvalidToken {
    #[error("longer than {TOKEN_MAX} bytes")]
    TooLong,
    #[error("illegal base64 data at input byte {offset}")]
    Base64 { offset: usize },
    /// The message of Go's JSON decoder.
    #[error("{0}")]
    Json(String),
    #[error("server does not recognize this encoded version {0}")]
    UnknownFormat(String),
    #[error("incorrect encoded start resourceVersion (version {FORMAT})")]
    NoRevision,
    #[error("no start key present (version {FORMAT})")]
    NoStartKey,
    #[error("{0}")]
    UncleanKey(String),
}

fn decode(token: &str) -> Result<ContinueToken, InvalidToken> {
    if token.len() > TOKEN_MAX {
        return Err(InvalidToken::TooLong);
    }

    let bytes = URL_SAFE_NO_PAD.decode(token).map_err(|error| base64_error(&error))?;
    let document = parse(&bytes)
        .map_err(|error| InvalidToken::Json(syntax_error(&bytes).unwrap_or_else(|| error.to_string())))?;

    let version = document.text_at(&["v"]);
    if version != FORMAT {
        return Err(InvalidToken::UnknownFormat(version.to_owned()));
    }

    let revision = match document.get("rv").and_then(Value::as_int).unwrap_or_default() {
        0 => return Err(InvalidToken::NoRevision),
        revision => u64::try_from(revision).ok(),
    };

    let start = document.text_at(&["start"]);
    if start.is_empty() {
        return Err(InvalidToken::NoStartKey);
    }
    if !is_clean(start) {
        return Err(InvalidToken::UncleanKey(start.to_owned()));
    }

    Ok(ContinueToken { revision, start: start.trim_start_matches('/').to_owned() })
}

/// Whether Go's `path.Clean` would leave a key as it is, as it does all keys of this server. That excludes
/// path traversal.
fn is_clean(key: &str) -> bool {
    let has_dot_segment = key.split('/').any(|part| matches!(part, "." | ".."));
    let has_trailing_slash = key.len() > 1 && key.ends_with('/');
    !has_dot_segment && !has_trailing_slash && !key.contains("//")
}

fn base64_error(error: &base64::DecodeError) -> InvalidToken {
    let offset = match *error {
        base64::DecodeError::InvalidByte(at, _) | base64::DecodeError::InvalidLastSymbol(at, _) => at,
        // Go reports the offset of the single character in the last group.
        base64::DecodeError::InvalidLength(length) => length.saturating_sub(1),
        base64::DecodeError::InvalidPadding => 0,
    };
    InvalidToken::Base64 { offset }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip_and_invalid_ones_are_rejected() {
        let token = ContinueToken { revision: Some(7), start: "ns/a\0".to_owned() };
        assert_eq!(ContinueToken::decode(&token.encode()).unwrap(), token);

        let latest = ContinueToken { revision: None, ..token };
        assert_eq!(ContinueToken::decode(&latest.encode()).unwrap(), latest);

        for (bad, reason) in [
            ("abc", "invalid character 'i' looking for beginning of value"),
            ("!!", "illegal base64 data at input byte 0"),
            ("x", "illegal base64 data at input byte 0"),
            ("abcde", "illegal base64 data at input byte 4"),
            ("eyJ2IjoibWV0YS5rOHMuaW8vdjEiLCJydiI6NSwic3RhcnQiOiJhLyJ9", "a/"),
            ("eyJ2IjoidjkiLCJydiI6MSwic3RhcnQiOiJhIn0", "server does not recognize this encoded version v9"),
        ] {
            let message = ContinueToken::decode(bad).unwrap_err().message;
            assert_eq!(message, format!("invalid continue token: continue key is not valid: {reason}"));
        }
    }
}
