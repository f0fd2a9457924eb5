//! The requests to trace. Each write is a dry run.

use super::{GetArgs, ObjectArgs, TraceArgs, TraceFailure, Verb};
use crate::discovery::{ApiResource, Discovery};
use crate::manifests::{self, Manifest};
use bytes::Bytes;
use http::Request;
use http::header::CONTENT_TYPE;
use http::request::Builder;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::{Object, names};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// A request that is not sent yet.
pub(super) struct PlannedRequest {
    /// Its object or resource, for messages.
    pub(super) subject: String,
    pub(super) request: Request<Bytes>,
}

/// Checks the flags, and reads the objects of `-f`.
pub(super) fn read_files(args: &TraceArgs) -> Result<Vec<Manifest>, TraceFailure> {
    if args.user.is_none() && !args.groups.is_empty() {
        return Err(TraceFailure::input("--as-group needs --as", "name a user of that group with --as"));
    }
    // The server would ignore it, and the trace would show the rights of the caller.
    if args.user.as_deref() == Some("") {
        return Err(TraceFailure::input("--as is empty", "name a user, or leave out --as"));
    }

    let has_write_flag = !args.files.is_empty() || args.create || args.force_conflicts;
    if has_write_flag && let Some(verb) = &args.verb {
        let command = match verb {
            Verb::Get(_) => "get",
            Verb::Delete(_) => "delete",
        };
        let problem = format!("{command} takes no --filename, --create or --force-conflicts");
        return Err(TraceFailure::input(
            problem,
            "trace a write with -f, or name an object after get or delete",
        ));
    }

    let read = if args.create { manifests::read_for_create } else { manifests::read };
    Ok(read(&args.files)?)
}

/// A create or a server-side apply of each object.
pub(super) fn writes(
    args: &TraceArgs,
    manifests: &[Manifest],
    discovery: &Discovery,
    default_namespace: &str,
) -> Result<Vec<PlannedRequest>, TraceFailure> {
    manifests.iter().map(|manifest| write(args, manifest, discovery, default_namespace)).collect()
}

fn write(
    args: &TraceArgs,
    manifest: &Manifest,
    discovery: &Discovery,
    default_namespace: &str,
) -> Result<PlannedRequest, TraceFailure> {
    let Manifest { location, object } = manifest;
    let resource = discovery.of_manifest(manifest)?;
    let namespace = match (object.namespace(), args.namespace.as_deref()) {
        ("", flag) => flag.unwrap_or(default_namespace),
        (own, Some(flag)) if own != flag => {
            let problem = format!("{location}: the namespace is {own:?}, but --namespace is {flag:?}");
            return Err(TraceFailure::input(problem, "leave out --namespace, or metadata.namespace"));
        }
        (own, _) => own,
    };

    let collection = collection(resource, Some(namespace))?;
    let manager = utf8_percent_encode(&args.field_manager, ESCAPED);
    // As for kubectl, an unknown field is an error.
    let query = format!("dryRun=All&fieldValidation=Strict&fieldManager={manager}");
    let request = if args.create {
        Request::post(format!("{collection}?{query}")).header(CONTENT_TYPE, "application/json")
    } else {
        let url = format!("{collection}/{}?{query}&force={}", segment(object.name())?, args.force_conflicts);
        Request::patch(url).header(CONTENT_TYPE, "application/apply-patch+yaml")
    };

    let name = if object.name().is_empty() { object.generate_name() } else { object.name() };
    let subject = format!("{} {name:?}", object.kind());
    Ok(PlannedRequest { subject, request: build(request, args, manifests::request_body(object))? })
}

/// A get, or a list of one object.
pub(super) fn read(
    args: &TraceArgs,
    get: &GetArgs,
    discovery: &Discovery,
    default_namespace: &str,
) -> Result<PlannedRequest, TraceFailure> {
    let (resource, name) = resource_and_name(&get.object)?;
    if get.all_namespaces && name.is_some() {
        return Err(TraceFailure::input("--all-namespaces takes no name", "name the namespace with -n"));
    }

    let resource = discovery.named(resource)?;
    let namespace = args.namespace.as_deref().unwrap_or(default_namespace);
    let collection = collection(resource, if get.all_namespaces { None } else { Some(namespace) })?;

    let plural = &resource.plural;
    let (url, subject) = match name {
        Some(name) => (format!("{collection}/{}", segment(name)?), format!("{plural} {name:?}")),
        None => (format!("{collection}?limit=1"), plural.clone()),
    };
    Ok(PlannedRequest { subject, request: build(Request::get(url), args, Bytes::new())? })
}

/// A delete of one object, with the propagation policy of `kubectl delete`.
pub(super) fn delete(
    args: &TraceArgs,
    object: &ObjectArgs,
    discovery: &Discovery,
    default_namespace: &str,
) -> Result<PlannedRequest, TraceFailure> {
    let (resource, name) = resource_and_name(object)?;
    let Some(name) = name else {
        return Err(TraceFailure::input(
            "delete needs a name",
            "name one object: `pintle trace delete pod web`",
        ));
    };

    let resource = discovery.named(resource)?;
    let namespace = args.namespace.as_deref().unwrap_or(default_namespace);
    let collection = collection(resource, Some(namespace))?;

    // The body must stay empty. Otherwise the server takes the options from there, and ignores this dryRun.
    let url = format!("{collection}/{}?dryRun=All&propagationPolicy=Background", segment(name)?);
    let request = build(Request::delete(url), args, Bytes::new())?;
    Ok(PlannedRequest { subject: format!("{} {name:?}", resource.plural), request })
}

/// Reads `RESOURCE`, `RESOURCE NAME` or `RESOURCE/NAME`.
fn resource_and_name(object: &ObjectArgs) -> Result<(&str, Option<&str>), TraceFailure> {
    match (object.resource.split_once('/'), object.name.as_deref()) {
        (None, name) => Ok((object.resource.as_str(), name)),
        (Some((resource, name)), None) => Ok((resource, Some(name))),
        (Some(_), Some(_)) => {
            Err(TraceFailure::input("two objects are named", "name one, as `pods web` or as `pods/web`"))
        }
    }
}

fn build(request: Builder, args: &TraceArgs, body: Bytes) -> Result<Request<Bytes>, TraceFailure> {
    impersonated(request, args).body(body).map_err(|error| {
        let help = "use shorter names, and no control characters in --as and --as-group";
        TraceFailure::input(format!("the request is invalid: {error}"), help)
    })
}

fn collection(resource: &ApiResource, namespace: Option<&str>) -> Result<String, TraceFailure> {
    let root = if resource.api_version.contains('/') { "/apis" } else { "/api" };
    let mut path = root.to_owned();
    for part in resource.api_version.split('/') {
        path = format!("{path}/{}", segment(part)?);
    }

    if let Some(namespace) = namespace
        && resource.is_namespaced
    {
        path = format!("{path}/namespaces/{}", segment(namespace)?);
    }
    Ok(format!("{path}/{}", segment(&resource.plural)?))
}

/// A name as a part of a path. The server decodes a path before it splits it, so a name with a slash would reach a
/// subresource such as `proxy`, which has no dry run.
fn segment(name: &str) -> Result<String, TraceFailure> {
    if name.is_empty() || !names::path_segment_name(name).is_empty() {
        let help = "correct the name or namespace; it must not be empty, `.` or `..`, or contain / or %";
        return Err(TraceFailure::input(format!("{name:?} is not a valid name"), help));
    }
    Ok(utf8_percent_encode(name, ESCAPED).to_string())
}

fn impersonated(mut request: Builder, args: &TraceArgs) -> Builder {
    if let Some(user) = &args.user {
        request = request.header("impersonate-user", user.as_bytes());
    }
    for group in &args.groups {
        request = request.header("impersonate-group", group.as_bytes());
    }
    request
}
