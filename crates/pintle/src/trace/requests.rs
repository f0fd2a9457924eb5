//! The requests to trace. Each write is a dry run.

use super::discovery::{ApiResource, Discovery};
use super::{GetArgs, TraceArgs, TraceFailure};
use crate::manifests::{self, Manifest};
use bytes::Bytes;
use http::Request;
use http::header::CONTENT_TYPE;
use http::request::Builder;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::value::to_json;
use pintle_meta::{Object, names};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Checks the flags, and reads the objects of `-f`.
pub(super) fn read_files(args: &TraceArgs) -> Result<Vec<Manifest>, TraceFailure> {
    if args.user.is_none() && !args.groups.is_empty() {
        return Err(TraceFailure::Input("--as-group needs --as".to_owned()));
    }
    if args.read.is_some() && !args.files.is_empty() {
        return Err(TraceFailure::Input("get takes no --filename".to_owned()));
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
) -> Result<Vec<Request<Bytes>>, TraceFailure> {
    manifests.iter().map(|manifest| write(args, manifest, discovery, default_namespace)).collect()
}

fn write(
    args: &TraceArgs,
    manifest: &Manifest,
    discovery: &Discovery,
    default_namespace: &str,
) -> Result<Request<Bytes>, TraceFailure> {
    let Manifest { location, object } = manifest;
    let resource = discovery.of_object(object)?;
    let namespace = match (object.namespace(), args.namespace.as_deref()) {
        ("", flag) => flag.unwrap_or(default_namespace),
        (own, Some(flag)) if own != flag => {
            return Err(TraceFailure::Input(format!(
                "{location}: the namespace is {own:?}, but --namespace is {flag:?}"
            )));
        }
        (own, _) => own,
    };

    let collection = collection(resource, Some(namespace))?;
    let query = format!("dryRun=All&fieldManager={}", utf8_percent_encode(&args.field_manager, ESCAPED));
    let request = if args.create {
        Request::post(format!("{collection}?{query}")).header(CONTENT_TYPE, "application/json")
    } else {
        let url = format!("{collection}/{}?{query}&force={}", segment(object.name())?, args.force_conflicts);
        Request::patch(url).header(CONTENT_TYPE, "application/apply-patch+yaml")
    };
    build(impersonated(request, args), to_json(object).into())
}

/// A get, or a list of one object.
pub(super) fn read(
    args: &TraceArgs,
    get: &GetArgs,
    discovery: &Discovery,
    default_namespace: &str,
) -> Result<Request<Bytes>, TraceFailure> {
    let resource = discovery.named(&get.resource)?;
    let namespace = args.namespace.as_deref().unwrap_or(default_namespace);
    let collection = collection(resource, if get.all_namespaces { None } else { Some(namespace) })?;

    let url = match &get.name {
        Some(name) => format!("{collection}/{}", segment(name)?),
        None => format!("{collection}?limit=1"),
    };
    build(impersonated(Request::get(url), args), Bytes::new())
}

fn build(request: Builder, body: Bytes) -> Result<Request<Bytes>, TraceFailure> {
    request.body(body).map_err(|error| TraceFailure::Input(format!("the request is invalid: {error}")))
}

fn collection(resource: &ApiResource, namespace: Option<&str>) -> Result<String, TraceFailure> {
    let mut path = if resource.api_version.contains('/') { "/apis" } else { "/api" }.to_owned();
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
        return Err(TraceFailure::Input(format!("{name:?} is not a valid name")));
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
