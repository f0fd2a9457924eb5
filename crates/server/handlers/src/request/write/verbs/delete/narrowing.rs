//! Parts of a request that narrow a delete: selectors, limits, preconditions and the dry run. Each is honoured or refused.
//!
//! kube-apiserver drops what it does not understand. A list then returns too much, but a delete deletes too much.

use crate::request::read::{ListOptions, SelectionPredicate};
use crate::request::write::context::WriteContext;
use pintle_context::Query;
use pintle_meta::field::go_quote;
use pintle_meta::{ResourceVersion, Status, Value};

const SELECTORS: [&str; 3] = ["labelSelector", "fieldSelector", "shardSelector"];
/// The other narrowing parameters of which only the first value is read.
const SINGLE_VALUED: [&str; 7] = [
    "limit",
    "continue",
    "uid",
    "resourceVersion",
    "resourceVersionMatch",
    "propagationPolicy",
    "orphanDependents",
];

/// Checks that no narrowing part of the query goes unread.
///
/// # Errors
/// 400 for a parameter that can't be parsed, is misspelled, or has several values.
pub(super) fn check_query(query: &Query) -> Result<(), Status> {
    if !query.is_complete() {
        return Err(refusal("the query has a semicolon or an invalid escape; write ; as %3B, and % as %25"));
    }

    let is_unread = |name: &&str| looks_narrowing(name) && *name != "dryRun" && !SELECTORS.contains(name);
    if let Some(name) = query.names().find(is_unread) {
        return Err(unknown_option("parameter", name));
    }

    for name in SELECTORS.into_iter().chain(SINGLE_VALUED) {
        let first = query.first(name);
        if query.all(name).any(|value| Some(value) != first) {
            return Err(refusal(&format!("the parameter {name} has several values; send only one")));
        }
    }
    Ok(())
}

/// Checks that decoding `body` as DeleteOptions drops no narrowing field. Other unknown fields stay allowed, because
/// clients send them.
///
/// # Errors
/// 400 for a selector, a misspelled dry run and an unknown precondition.
pub(super) fn check_body(body: &Value) -> Result<(), Status> {
    let is_unread = |name: &&str| looks_narrowing(name) && !matches!(*name, "dryRun" | "preconditions");
    if let Some(name) = set_fields(body).find(is_unread) {
        return Err(unknown_option("field", name));
    }

    match set_fields(&body["preconditions"]).find(|name| !matches!(*name, "uid" | "resourceVersion")) {
        Some(name) => Err(unknown_option("precondition", name)),
        None => Ok(()),
    }
}

/// The options that select the objects of a delete.
///
/// # Errors
/// Those of [`ListOptions::read`], and 400 for a selector that would not be applied whole.
pub(super) fn list_options(ctx: &WriteContext) -> Result<ListOptions, Status> {
    let mut options = ListOptions::read(&ctx.query, &ctx.endpoint, false, ctx.server.config.feature_gates)?;
    let text = |name: &str| ctx.query.first(name).unwrap_or_default();

    // A list may ignore it, because its client sees that `shardInfo` is missing.
    if options.shard.is_none() && !text("shardSelector").is_empty() {
        return Err(refusal(
            "shardSelector needs the feature gate ShardedListAndWatch; turn it on, or delete the objects of the \
             shard by their names",
        ));
    }
    // The parser of label selectors ends at it, as Go's does.
    if text("labelSelector").contains('\0') {
        return Err(refusal("labelSelector has a NUL character; remove it"));
    }
    // The parser drops such a term. It is what `$FIELD=$VALUE` becomes in a script without these variables.
    if text("fieldSelector").split(',').any(|term| matches!(term, "=" | "==" | "!=")) {
        return Err(refusal("fieldSelector has a term without a field; complete or remove it"));
    }
    // Selectors accept this field, but see it as empty in every Pod.
    let mut fields = options.fields.requirements().iter();
    if !ctx.endpoint.resource.is_custom() && fields.any(|term| term.field == "status.podIPs") {
        return Err(refusal("fieldSelector can't compare status.podIPs; use status.podIP"));
    }

    // A list at any revision ignores the limit, and may see old labels. The latest revision is one of those allowed.
    if matches!(ResourceVersion::parse(&options.resource_version), Ok(ResourceVersion::Any)) {
        options.resource_version.clear();
    }
    Ok(options)
}

/// The selectors beside the name of a single object; `None` if the request has none. They are preconditions, and no
/// error, because some clients send both.
///
/// # Errors
/// Those of [`list_options`].
pub(super) fn selectors_beside_name(ctx: &WriteContext) -> Result<Option<SelectionPredicate>, Status> {
    if SELECTORS.iter().all(|name| ctx.query.first(name).is_none_or(str::is_empty)) {
        return Ok(None);
    }
    Ok(Some(SelectionPredicate::new(&ctx.endpoint, ctx.view(), &list_options(ctx)?)))
}

/// Whether a name is some spelling of a selector, a precondition or the dry run.
fn looks_narrowing(name: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphabetic);
    let letters: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
    ["selector", "precondition", "dryrun"].into_iter().any(|word| letters.contains(word))
}

/// Names of the fields that are not empty. Generated clients send the others too.
fn set_fields(document: &Value) -> impl Iterator<Item = &str> {
    let fields = document.as_map().into_iter().flat_map(|map| map.iter());
    fields.filter(|(_, value)| !value.is_empty()).map(|(name, _)| name.as_str())
}

fn unknown_option(what: &str, name: &str) -> Status {
    refusal(&format!(
        "unknown {what} {}; the query may have labelSelector, fieldSelector, shardSelector and dryRun, and the body \
         may have dryRun, preconditions.uid and preconditions.resourceVersion",
        go_quote(name)
    ))
}

fn refusal(why: &str) -> Status {
    Status::bad_request(format!("nothing was deleted: {why}"))
}
