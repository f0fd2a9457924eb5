//! WATCH: initial events if requested, then every change, until the timeout, until the client disconnects, or
//! until it loses its access.
//!
//! The watch cache takes as much as possible of the selectors in an index, and the rest in a filter that all watches
//! with these selectors share.

use super::list_options::{self, ListOptions};
use super::selection_predicate::SelectionPredicate;
use super::watch_body::WatchBody;
use super::watch_conversion::WatchConversion;
use super::watch_events::WatchEvents;
use super::watch_gzip::GzipWatchBody;
use super::watch_memory::WatchMemory;
use super::watch_metrics::WatchMetrics;
use super::watch_source::WatchSource;
use crate::request::faults::RequestFaults;
use crate::request::respond::{self, Format, Negotiated, ResponseEncoder, SchedulesItself};
use crate::server::Server;
use bytes::Bytes;
use http::HeaderValue;
use http::header::{self, USER_AGENT};
use http::request::Parts;
use pintle_auth::{Authorized, TOKEN_PROTOCOL};
use pintle_config::Gate;
use pintle_context::{ListedWatch, WatchClient};
use pintle_meta::selector::FieldRequirement;
use pintle_meta::{Object, Reason, ResourceVersion, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, cache_status};
use pintle_storage::Revision;
use pintle_storage::trace::shorten;
use pintle_transport::response::whole;
use pintle_transport::{Body, Response, websocket};
use pintle_watchcache::{Error as CacheError, Freshness, Placement, Start, WatchRequest, WatchScope};
use std::sync::Arc;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

/// Size of the length prefix of a protobuf event, in bytes.
const LENGTH_PREFIX: usize = 4;

pub(super) async fn watch(
    server: Arc<Server>,
    request: &Authorized,
    endpoint: ResourceEndpoint,
    negotiated: Negotiated,
) -> Result<Response, Status> {
    let info = &request.received.info;
    let query = &request.received.query;

    // The deprecated path `/watch/` works without `?watch`, and then has the options of a list.
    let mut options = ListOptions::read(query, &endpoint, query.flag("watch"), server.config.feature_gates)?;
    select_name(&mut options, &info.name)?;

    let minimum = server.config.min_request_timeout;
    let timeout = options.timeout.unwrap_or_else(|| server.sources.spread(minimum, minimum));
    let format = negotiated.format;
    let encoder =
        ResponseEncoder::new(&server, &endpoint, negotiated, query)?.for_read(&request.received.head);

    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(prefix);
    let selection = SelectionPredicate::new(&endpoint, &view, &options).for_watch();
    let namespace = endpoint.namespace_of(info).unwrap_or_default();
    let start = start(&options)?;
    let listed = add_to_open_watches(&server, request, prefix, namespace, &selection);

    let may_decode = selection.may_decode();
    let mut watch = WatchRequest::new(start).scope(indexed_scope(&endpoint, &selection, namespace));
    let converter = encoder.converter(selection.reads());
    let mut after_conversion = None;
    if selection.needs_converted_objects() {
        after_conversion = Some(selection);
    } else {
        watch = filtered(watch, &endpoint, &options, selection);
    }
    let conversion = converter.map(|converter| WatchConversion::new(converter, after_conversion));

    view.check_reachable().map_err(cache_status)?;
    let oldest = match view.placement() {
        // The generation is a revision of the main cluster.
        Placement::Override(fence) => fence.created,
        _ => Revision::new(endpoint.resource.generation),
    };
    let watcher = match start {
        // The objects look different since then, so that the client has to list them again.
        Start::After(requested) if requested < oldest => Err(CacheError::Expired { oldest }),
        _ => view.watch(watch).await,
    };

    let mut is_compressed = false;
    let events = match watcher {
        // The CRD changed before the watch began, which would have ended it.
        Ok(_) if is_outdated(&server, &endpoint, view.placement()) => whole(Bytes::new()),
        Ok(watcher) => {
            let client = &request.received.client;
            let open = server.lifecycle.watches.open();
            let mut metrics = WatchMetrics::new(&server, &request.received, view.cluster());
            if options.shard.is_some() {
                metrics.count_as_sharded(&endpoint);
            }

            let events = WatchEvents::new(watcher, encoder, &options, timeout, client, open, metrics)
                .listed_as(listed)
                .ending_with(server.access.authorization.open_watch(request))
                .with_faults(RequestFaults::of(&server, &request.received.head).cloned())
                .converted_by(conversion, may_decode);

            let usage = &request.received.usage;
            let flow = usage.flow.get().expect("flow control comes before routing");
            let memory = WatchMemory::new(&request.received.head);
            let events = WatchSource::new(events, memory, server.flows.threads.of_current_request());
            let body = WatchBody { events, cpu: server.flows.cpu.body(flow, usage, true) };

            is_compressed = body.events.is_listing() && may_compress(&server, &request.received.head);
            if is_compressed { Body::streamed(GzipWatchBody::new(body)) } else { Body::streamed(body) }
        }
        Err(CacheError::NotReady) => return Err(cache_status(CacheError::NotReady)),
        // As in kube-apiserver, errors after validation are events of a successful response.
        Err(error) => whole(encoder.error_event(&failure(error, start))),
    };

    if websocket::is_wanted(&request.received.head.headers) {
        // These events are not the body of the response.
        let events = events.counted_in(&request.received.usage);
        return over_websocket(&server, &request.received.head, format, events);
    }

    let mut response = streamed(format.stream_type(), events);
    if is_compressed {
        respond::set_gzip_headers(response.headers_mut());
    }
    Ok(response)
}

/// Whether the server and the client allow gzip for a streaming list.
///
/// Upstream: responsewriters.ContentEncodingSupported
fn may_compress(server: &Server, head: &Parts) -> bool {
    server.config.feature_gates.is_enabled(Gate::WatchListCompression)
        && respond::accepts_gzip(&head.headers)
        && !websocket::is_wanted(&head.headers)
}

/// Whether the CRD or the placement of its resource has changed since the request was routed.
fn is_outdated(server: &Server, endpoint: &ResourceEndpoint, placement: &Placement) -> bool {
    let resource = &endpoint.resource;
    if !resource.is_custom() {
        return false;
    }
    if endpoint.storage_prefix().is_some_and(|prefix| server.storage.cache.placement(prefix) != *placement) {
        return true;
    }

    let served = server.served();
    let current = served.resource(&resource.group, &endpoint.version().name, &resource.names.plural);
    current.is_none_or(|(current, _)| current.generation != resource.generation)
}

/// Serves the watch over WebSocket. Each event is a message: text for JSON, binary for protobuf.
fn over_websocket(server: &Server, head: &Parts, format: Format, events: Body) -> Result<Response, Status> {
    let client = websocket::takeover(head)?;
    let offered = websocket::protocols(&head.headers);
    // Browsers close the connection if the server selects none of their subprotocols. The selected one has no
    // effect.
    let protocol = offered.iter().find(|protocol| !protocol.starts_with(TOKEN_PROTOCOL));
    let accepted = websocket::accept(&head.headers, protocol.map_or("", String::as_str))?;

    let message = if format == Format::Protobuf { binary } else { text };
    Ok(server.network.upgraded_connections.serve(accepted, websocket::send(client, None, events, message)))
}

/// Message without the length prefix, which WebSocket does not need.
fn binary(mut event: Bytes) -> Message {
    Message::Binary(event.split_off(LENGTH_PREFIX.min(event.len())))
}

fn text(event: Bytes) -> Message {
    match Utf8Bytes::try_from(event) {
        Ok(event) => Message::Text(event),
        Err(error) => {
            tracing::error!(%error, "watch over WebSocket closed: a JSON event is not valid UTF-8");
            Message::Close(None)
        }
    }
}

/// Adds the name in the path to the field selector.
///
/// # Errors
/// 400 if the field selector does not select this name.
fn select_name(options: &mut ListOptions, name: &str) -> Result<(), Status> {
    if name.is_empty() {
        return Ok(());
    }
    if options.fields.is_everything() {
        options.fields = std::mem::take(&mut options.fields).and_equal("metadata.name", name);
    }

    if options.fields.exact("metadata.name") == Some(name) {
        return Ok(());
    }
    Err(Status::bad_request("fieldSelector metadata.name doesn't match requested name"))
}

fn streamed(content_type: &'static str, body: Body) -> Response {
    let mut response = http::Response::new(body);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.extensions_mut().insert(SchedulesItself);
    response
}

/// Status in the only event of a watch that could not start.
fn failure(error: CacheError, start: Start) -> Status {
    match (error, start) {
        (CacheError::Expired { oldest }, Start::After(requested)) => {
            Status::expired(format!("too old resource version: {requested} ({oldest})"))
        }
        (error, _) => match cache_status(error) {
            status if status.reason == Reason::Unknown => {
                Status::failure(status.code, Reason::InternalError, status.message)
            }
            status => status,
        },
    }
}

/// Revision that the watch starts from, and whether initial events come first.
fn start(options: &ListOptions) -> Result<Start, Status> {
    let version = list_options::resource_version(&options.resource_version)?;

    Ok(match (options.initial_events, version) {
        (Some(true), ResourceVersion::Unset) => Start::InitialThenLive(Freshness::Latest),
        (Some(true), ResourceVersion::Any) => Start::InitialThenLive(Freshness::Any),
        (Some(true), ResourceVersion::At(revision)) => {
            Start::InitialThenLive(Freshness::NotOlderThan(Revision::new(revision)))
        }
        (Some(false), ResourceVersion::Unset) => Start::Live(Freshness::Latest),
        (Some(false), ResourceVersion::Any) => Start::Live(Freshness::Any),
        (None, ResourceVersion::Unset | ResourceVersion::Any) => Start::InitialThenLive(Freshness::Any),
        (Some(false) | None, ResourceVersion::At(revision)) => Start::After(Revision::new(revision)),
    })
}

/// Lists a watch of the resource with this storage prefix. `namespace` is "" for all. By the list of open watches,
/// traces name the clients that get an event.
fn add_to_open_watches(
    server: &Server,
    request: &Authorized,
    prefix: &Str,
    namespace: &str,
    selection: &SelectionPredicate,
) -> ListedWatch {
    let namespace = Str::from(namespace);
    let selection = selection.clone();
    let selects = move |object: &Value| {
        (namespace.is_empty() || namespace == object.namespace()) && selection.matches_object(object)
    };

    let user_agent = request.received.head.headers.get(USER_AGENT).and_then(|value| value.to_str().ok());
    let client = WatchClient {
        user: shorten(&request.user.name).into(),
        user_agent: shorten(user_agent.unwrap_or("no user agent")).into(),
        selects: Box::new(selects),
    };
    server.monitoring.open_watches.add(prefix, client)
}

/// The objects that an index of the watch cache finds. `namespace` is "" for all.
fn indexed_scope(endpoint: &ResourceEndpoint, selection: &SelectionPredicate, namespace: &str) -> WatchScope {
    let mut scope = selection.scope(namespace);
    // With the empty namespace, the cache looks up one key instead of scanning all objects.
    if !endpoint.is_namespaced() && scope.name.is_some() {
        scope.namespace = Some(Str::new());
    }
    scope
}

/// Adds the selectors to a request that has its scope. They must apply to objects as they are stored.
fn filtered(
    mut request: WatchRequest,
    endpoint: &ResourceEndpoint,
    options: &ListOptions,
    selection: SelectionPredicate,
) -> WatchRequest {
    let ListOptions { labels, fields, shard, .. } = options;
    let mut requirements = fields.requirements().iter();
    let has_only_fields = labels.is_everything() && shard.is_none();
    if has_only_fields && requirements.all(|field| is_in_scope(field, &request.scope, endpoint)) {
        return request;
    }

    let version = endpoint.version().group_version();
    let generation = endpoint.resource.generation;
    request.filter_key =
        Some(Str::from(format!("{version} {generation} {labels} {:?} {shard:?}", fields.requirements())));
    request.filter(selection)
}

/// Whether all objects in `scope` meet the requirement.
fn is_in_scope(requirement: &FieldRequirement, scope: &WatchScope, endpoint: &ResourceEndpoint) -> bool {
    if requirement.negated {
        return false;
    }

    let value = match requirement.field.as_str() {
        "metadata.name" => scope.name.as_ref(),
        "metadata.namespace" => scope.namespace.as_ref(),
        field_name => indexed_value(field_name, scope, endpoint),
    };
    value == Some(&requirement.value)
}

/// The value that `scope` requires of a field.
fn indexed_value<'a>(
    field_name: &str,
    scope: &'a WatchScope,
    endpoint: &ResourceEndpoint,
) -> Option<&'a Str> {
    // Its index has stored values, some of which may be pruned. A change of the CRD may also remove it.
    if endpoint.resource.is_custom() {
        return None;
    }

    let (path, value) = scope.field.as_ref()?;
    let selectable = endpoint.version().selectable_fields.iter().find(|field| field.label == field_name)?;
    if selectable.field == *path { Some(value) } else { None }
}
