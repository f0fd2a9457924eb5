//! The query of a request as a trace may show it. A query can hold secrets, such as the command of an exec, so
//! only what is known to be harmless is kept.

use pintle_context::{Query, RequestInfo};

/// Options of the API whose values say nothing about the content of an object.
const SHOWN: [&str; 17] = [
    "allowWatchBookmarks",
    "dryRun",
    "fieldManager",
    "fieldValidation",
    "follow",
    "force",
    "gracePeriodSeconds",
    "includeObject",
    "limit",
    "propagationPolicy",
    "resourceVersion",
    "resourceVersionMatch",
    "sendInitialEvents",
    "tailLines",
    "timeout",
    "timeoutSeconds",
    "watch",
];
/// Options that are shown without their values, which may quote objects or secrets.
const NAMED: [&str; 6] =
    ["command", "container", "continue", "fieldSelector", "labelSelector", "shardSelector"];
/// Maximum length of a shown value, in bytes. It is that of a field manager.
const VALUE_MAX: usize = 128;

/// The first value of each known option, not URL-encoded. Unknown parameters are left out, names included.
pub(super) fn summarize_query(info: &RequestInfo, query: &Query) -> String {
    // The proxied server gives these parameters their meaning.
    if info.verb == "proxy" || info.subresource == "proxy" {
        return String::new();
    }

    let mut parameters = Vec::new();
    for name in SHOWN.iter().chain(&NAMED) {
        let Some(value) = query.first(name) else { continue };

        if SHOWN.contains(name) && value.len() <= VALUE_MAX {
            parameters.push(format!("{name}={value}"));
        } else {
            parameters.push(format!("{name}=(hidden)"));
        }
    }
    parameters.join("&")
}
