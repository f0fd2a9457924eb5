//! Decodes the query of a connect request into a document of its options kind, as the parameter codec of kube-apiserver
//! does. For log, exec and attach, it also selects the container.

use pintle_catalog::catalog;
use pintle_context::{Query, RequestInfo};
use pintle_meta::time::Time;
use pintle_meta::{GroupVersionKind, Map, Object, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::resource::Access;
use pintle_schema::types::{Special, Type};
use pintle_schema::{Struct, decode};

/// Decodes the options of a request for `endpoint`.
///
/// # Errors
/// 400 for an invalid value.
pub(super) fn read(endpoint: &ResourceEndpoint, info: &RequestInfo, query: &Query) -> Result<Value, Status> {
    let access = endpoint.subresource().map(|sub| &sub.access);
    let (kind, path) = match access {
        Some(Access::Text { options }) => (kind_of(endpoint, options), None),
        Some(Access::Connect { subpath: true }) => (endpoint.document_kind().clone(), Some(path(info))),
        Some(Access::Connect { subpath: false }) => (endpoint.document_kind().clone(), None),
        _ => return Err(Status::method_not_allowed()),
    };
    let schema = catalog().kind(&kind).ok_or_else(|| Status::internal(format!("{kind} is not known")))?;

    let mut document = Map::new();
    document.insert("kind", kind.kind.clone());
    document.insert("apiVersion", kind.group_version().to_string());

    for field in schema.fields() {
        let value = match (field.name.as_str(), &path) {
            ("kind" | "apiVersion", _) => continue,
            ("path", Some(path)) => Some(Value::from(path.as_str())),
            (name, _) => value(&field.ty, name, query)?,
        };
        if let Some(value) = value {
            document.insert(field.name.clone(), value);
        }
    }

    let decoded = decode::value(Value::Map(document), schema);
    Ok(decoded.map_err(|error| Status::bad_request(error.to_string()))?.value)
}

fn kind_of(endpoint: &ResourceEndpoint, options: &Struct) -> GroupVersionKind {
    endpoint.version().group_version().with_kind(options.go_name.clone())
}

/// Returns the value of an option, if the query has it. An invalid one is a 400.
fn value(ty: &Type, name: &str, query: &Query) -> Result<Option<Value>, Status> {
    Ok(match ty {
        Type::Bool => query.flag_if_given(name).map(Value::Bool),
        Type::Int(_) => query.integer(name).map_err(Status::bad_request)?.map(Value::Int),
        Type::String => query.first(name).map(Value::from),
        Type::Special(Special::Time) => match query.first(name) {
            None | Some("" | "null") => None,
            Some(text) => {
                let time = Time::parse(text).map_err(|error| Status::bad_request(error.to_string()))?;
                Some(time.to_value())
            }
        },
        Type::List(list) => {
            let texts = query.all(name);
            let items: Value = match list.item {
                Type::Int(_) => texts.flat_map(|text| text.split(',')).map(port).collect::<Result<_, _>>()?,
                _ => texts.map(Value::from).collect(),
            };
            if items.is_empty() { None } else { Some(items) }
        }
        _ => None,
    })
}

/// Parses a port number, with the errors of Go's `strconv.ParseUint`.
fn port(text: &str) -> Result<Value, Status> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number && let Ok(port) = text.parse::<u16>() {
        return Ok(Value::Int(port.into()));
    }

    let why = if is_number { "value out of range" } else { "invalid syntax" };
    let text = pintle_meta::field::go_quote(text);
    Err(Status::bad_request(format!("cannot convert to []int32: strconv.ParseUint: parsing {text}: {why}")))
}

/// Returns the part of the path after the subresource, with its trailing slash.
fn path(info: &RequestInfo) -> String {
    let mut path = info.parts.iter().skip(3).map(|part| format!("/{part}")).collect::<String>();
    if info.path.ends_with('/') && !path.ends_with('/') {
        path.push('/');
    }
    path
}

/// Returns the container named `wanted`, or the only container if that is empty.
///
/// # Errors
/// 400 when the pod has no container of that name, or has several and none is named.
pub(super) fn choose_container<'a>(pod: &'a Value, wanted: &'a str) -> Result<&'a str, Status> {
    let names = |list: &'static str| {
        pod.items_at(&["spec", list]).iter().map(|container| container.text_at(&["name"]))
    };
    let all = || ["initContainers", "containers", "ephemeralContainers"].into_iter().flat_map(names);
    let pod_name = pod.name();

    if !wanted.is_empty() {
        let invalid = || Status::bad_request(format!("container {wanted} is not valid for pod {pod_name}"));
        return all().find(|name| *name == wanted).ok_or_else(invalid);
    }

    let mut regular = names("containers");
    match (regular.next(), regular.next()) {
        (Some(only), None) => Ok(only),
        (None, _) => {
            Err(Status::bad_request(format!("a container name must be specified for pod {pod_name}")))
        }
        _ => {
            let choice = all().collect::<Vec<_>>().join(" ");
            Err(Status::bad_request(format!(
                "a container name must be specified for pod {pod_name}, choose one of: [{choice}]"
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Method;
    use pintle_meta::value::{parse, to_json};
    use std::sync::Arc;

    fn options(path: &str, query: &str) -> Result<String, String> {
        let query = Query::parse(query);
        let info = RequestInfo::of(&Method::GET, path, &query).unwrap();
        let pods = catalog().resources().iter().find(|resource| resource.names.plural == "pods").unwrap();
        let endpoint =
            ResourceEndpoint::new(Arc::clone(pods), 0).with_subresource(&info.subresource).unwrap();

        let read = read(&endpoint, &info, &query).map_err(|status| status.message)?;
        Ok(String::from_utf8(to_json(&read)).unwrap())
    }

    #[test]
    fn query_is_decoded_into_the_options_kind() {
        const POD: &str = "/api/v1/namespaces/a/pods/p";
        for (subresource, query, want) in [
            (
                "exec",
                "command=ls&command=-l&stdin=false&stdout=1&tty=&container=c",
                r#""stdout":true,"tty":true,"container":"c","command":["ls","-l"]"#,
            ),
            ("portforward", "ports=1,2&ports=3", r#""ports":[1,2,3]"#),
            (
                "log",
                "tailLines=5&sinceTime=2020-01-02T03:04:05%2B01:00&follow=true",
                r#""follow":true,"sinceTime":"2020-01-02T02:04:05Z","tailLines":5"#,
            ),
            ("proxy/a%2Fb/", "path=x", r#""path":"/a/b/""#),
            ("proxy", "", ""),
        ] {
            let read = options(&format!("{POD}/{subresource}"), query).unwrap();
            let (_, rest) = read.split_once(r#""apiVersion":"v1""#).unwrap();
            assert_eq!(rest.trim_matches([',', '}']), want, "{subresource}");
        }

        for (subresource, query, want) in [
            ("log", "tailLines=abc", "strconv.ParseInt: parsing \"abc\": invalid syntax"),
            (
                "portforward",
                "ports=70000",
                "cannot convert to []int32: strconv.ParseUint: parsing \"70000\": value out of range",
            ),
        ] {
            assert_eq!(options(&format!("{POD}/{subresource}"), query).unwrap_err(), want);
        }
    }

    #[test]
    fn container_name_is_required_if_the_pod_has_several() {
        let one = parse(br#"{"metadata":{"name":"p"},"spec":{"initContainers":[{"name":"i"}],"containers":[{"name":"a"}]}}"#);
        let two = parse(br#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"a"},{"name":"b"}],"ephemeralContainers":[{"name":"e"}]}}"#);
        let one = one.unwrap();
        let two = two.unwrap();

        assert_eq!(
            (choose_container(&one, ""), choose_container(&one, "i"), choose_container(&two, "e")),
            (Ok("a"), Ok("i"), Ok("e"))
        );
        assert_eq!(choose_container(&one, "b").unwrap_err().message, "container b is not valid for pod p");
        let want = "a container name must be specified for pod p, choose one of: [a b e]";
        assert_eq!(choose_container(&two, "").unwrap_err().message, want);
    }
}
