//! Hides the names of objects in the requests of other users, from a viewer who may neither get nor list them.

use http::Method;
use pintle_auth::{Attributes, Authorization};
use pintle_context::{ObjectRef, Query, RequestInfo};
use pintle_identity::User;

const HIDDEN: &str = "(hidden)";

/// If an authorizer fails, the object stays hidden. A list has hundreds of checks, so none reads storage.
pub(super) async fn may_see(authorization: &Authorization, viewer: &User, object: &ObjectRef) -> bool {
    let list = Attributes {
        namespace: &object.namespace,
        ..Attributes::of_resource(viewer, "list", &object.resource.group, &object.resource.resource)
    };
    let get = Attributes { verb: "get", name: &object.name, ..list.clone() };

    authorization.allows_now(&list).await || authorization.allows_now(&get).await
}

/// The path of a request, as `viewer` may see it.
pub(super) async fn in_path(authorization: &Authorization, viewer: &User, path: &str) -> String {
    let mut segments: Vec<&str> = path.split('/').collect();
    for (position, object) in named_in(path) {
        if !may_see(authorization, viewer, &object).await {
            segments[position] = HIDDEN;
        }
    }
    segments.join("/")
}

/// The objects that a percent-decoded path may name, each with the position of its name among the segments.
///
/// A path with an empty segment is read with and without it. For the server, `secrets//NAME` has no name, but its
/// client has meant a Secret. In `namespaces//secrets/NAME`, the empty segment stands for a namespace.
pub(super) fn named_in(path: &str) -> Vec<(usize, ObjectRef)> {
    let all: Vec<(usize, &str)> = path.trim_end_matches('/').split('/').enumerate().collect();
    let non_empty = all.iter().copied().filter(|(_, segment)| !segment.is_empty()).collect();

    let read = |segments: Vec<(usize, &str)>| {
        let texts: Vec<&str> = segments.iter().map(|(_, segment)| *segment).collect();
        let encoded = texts.join("/").replace('%', "%25");
        let info = RequestInfo::of(&Method::GET, &encoded, &Query::default()).ok()?;
        let object = ObjectRef::named_by(&info)?;

        // `parts` are the last segments, and the name is the second of them.
        let (position, _) = segments[segments.len() - info.parts.len() + 1];
        Some((position, object))
    };

    let mut objects: Vec<_> = [all, non_empty].into_iter().filter_map(read).collect();
    objects.dedup();
    objects
}

/// `text` without `name`, except as a part of a longer word.
pub(super) fn in_text(text: &str, name: &str) -> String {
    let is_in_word = |c: char| c.is_alphanumeric() || c == '-';

    let mut shown = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(name) {
        let end = start + name.len();
        if !text[..start].ends_with(is_in_word) && !text[end..].starts_with(is_in_word) {
            shown.push_str(&text[copied..start]);
            shown.push_str(HIDDEN);
            copied = end;
        }
    }
    shown + &text[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_segment_conceals_no_name() {
        for path in [
            "/api/v1/namespaces/a/secrets/NAME/",
            "/api/v1/namespaces/a/secrets//NAME",
            "/api/v1/namespaces/a//secrets/NAME",
            "/api/v1/namespaces//secrets/NAME",
            "/api/v1//namespaces/a/secrets/NAME",
            "/apis//v1/namespaces/a/secrets/NAME",
            "/api/v1/watch/namespaces/a/secrets///NAME//status",
        ] {
            let position = path.split('/').position(|segment| segment == "NAME").unwrap();
            let is_secret =
                |object: &ObjectRef| object.resource.resource == "secrets" && object.name == "NAME";
            assert!(named_in(path).iter().any(|(at, object)| *at == position && is_secret(object)), "{path}");
        }
        assert_eq!(named_in("/api/v1/namespaces/a/secrets//"), []);
    }
}
