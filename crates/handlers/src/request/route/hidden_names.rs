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
    // The path is percent-decoded already.
    let info =
        RequestInfo::of(&Method::GET, &path.replace('%', "%25"), &Query::default()).unwrap_or_default();
    let Some(object) = ObjectRef::named_by(&info) else { return path.to_owned() };
    if may_see(authorization, viewer, &object).await {
        return path.to_owned();
    }

    // `parts` are the last segments, and the name is the second of them.
    let mut segments: Vec<&str> = path.trim_end_matches('/').split('/').collect();
    let position = (segments.len() + 1).saturating_sub(info.parts.len());
    if let Some(name) = segments.get_mut(position) {
        *name = HIDDEN;
    }
    segments.join("/")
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
