//! Options of list and watch requests: decoded, defaulted and validated in kube-apiserver's order, with its
//! messages.

use pintle_cel::ShardSelector;
use pintle_config::{FeatureGates, Gate};
use pintle_context::Query;
use pintle_meta::selector::{FieldSelector, LabelSelector};
use pintle_meta::{FieldError, ResourceVersion, Status, Value};
use pintle_resources::ResourceEndpoint;
use std::sync::Arc;
use std::time::Duration;

/// `resourceVersionMatch`: how a resourceVersion applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResourceVersionMatch {
    /// Not set.
    Unset,
    /// Exactly this revision.
    Exact,
    /// This revision or a later one.
    NotOlderThan,
}

/// Options of a list or watch.
#[derive(Clone, Debug)]
pub(crate) struct ListOptions {
    /// `labelSelector`; matches everything if not set.
    pub labels: LabelSelector,
    /// `fieldSelector`, with only fields that the resource supports.
    pub fields: FieldSelector,
    /// `shardSelector`; `None` if it is not set, or its feature gate is off.
    pub shard: Option<Arc<ShardSelector>>,
    /// As received. It is parsed later, because list and watch return different errors for an invalid one.
    pub resource_version: String,
    /// How the resourceVersion applies.
    pub version_match: ResourceVersionMatch,
    /// Maximum number of objects; 0 or less for all.
    pub limit: i64,
    /// Continue token of the previous page.
    pub continue_token: String,
    /// Timeout of a watch; `None` for the server's default.
    pub timeout: Option<Duration>,
    /// `allowWatchBookmarks`: a watch may send bookmarks.
    pub bookmarks: bool,
    /// `sendInitialEvents`: a watch starts with events for the existing objects; `None` if not set.
    pub initial_events: Option<bool>,
}

impl ListOptions {
    /// Reads the options of a list or watch from the query.
    ///
    /// # Errors
    /// 400 for an invalid value, 422 for an invalid combination. 500 without a reason for an invalid shard
    /// selector, as kube-apiserver.
    pub(crate) fn read(
        query: &Query,
        endpoint: &ResourceEndpoint,
        watch: bool,
        gates: FeatureGates,
    ) -> Result<ListOptions, Status> {
        // Upstream decodes the numbers before it parses the selectors, so their errors come first.
        let timeout = query.integer("timeoutSeconds").map_err(Status::bad_request)?;
        let limit = query.integer("limit").map_err(Status::bad_request)?.unwrap_or_default();
        let labels = LabelSelector::parse(query.first("labelSelector").unwrap_or_default());
        let labels = labels.map_err(|error| Status::bad_request(error.to_string()))?;
        let fields = FieldSelector::parse(query.first("fieldSelector").unwrap_or_default());
        let fields = fields.map_err(|error| Status::bad_request(error.to_string()))?;

        let mut options = ListOptions {
            labels,
            fields,
            shard: None,
            resource_version: query.first("resourceVersion").unwrap_or_default().to_owned(),
            version_match: ResourceVersionMatch::Unset,
            limit,
            continue_token: query.first("continue").unwrap_or_default().to_owned(),
            timeout: timeout.and_then(go_seconds),
            bookmarks: query.flag("allowWatchBookmarks"),
            initial_events: query.flag_if_given("sendInitialEvents"),
        };

        let has_watch_list = gates.is_enabled(Gate::WatchList);
        let mut match_name = query.first("resourceVersionMatch").unwrap_or_default();
        if watch && has_watch_list {
            match_name = options.default_watch_list(match_name);
        }
        options.version_match = match match_name {
            "Exact" => ResourceVersionMatch::Exact,
            "NotOlderThan" => ResourceVersionMatch::NotOlderThan,
            _ => ResourceVersionMatch::Unset,
        };

        let errors = if watch {
            options.watch_errors(match_name, has_watch_list)
        } else {
            options.list_errors(match_name)
        };
        if !errors.is_empty() {
            return Err(Status::invalid("meta.k8s.io", "ListOptions", "", &errors));
        }

        check_field_labels(&options.fields, endpoint)?;

        if gates.is_enabled(Gate::ShardedListAndWatch)
            && let Some(text) = query.first("shardSelector").filter(|text| !text.is_empty())
        {
            let shard =
                ShardSelector::parse(text).map_err(|error| Status::unclassified(error.to_string()))?;
            options.shard = Some(Arc::new(shard));
        }
        Ok(options)
    }

    /// Without a resourceVersion, or with 0, a watch starts with the existing objects. Returns
    /// `resourceVersionMatch`.
    fn default_watch_list<'a>(&mut self, match_name: &'a str) -> &'a str {
        let has_revision = !matches!(self.resource_version.as_str(), "" | "0");
        if self.initial_events.is_some() || !match_name.is_empty() || has_revision {
            return match_name;
        }

        self.initial_events = Some(true);
        "NotOlderThan"
    }

    fn list_errors(&self, match_name: &str) -> Vec<FieldError> {
        const PATH: &str = "resourceVersionMatch";

        let mut errors = Vec::new();
        if !match_name.is_empty() {
            if self.resource_version.is_empty() {
                let detail = "resourceVersionMatch is forbidden unless resourceVersion is provided";
                errors.push(FieldError::forbidden(PATH, detail));
            }
            if !self.continue_token.is_empty() {
                let detail = "resourceVersionMatch is forbidden when continue is provided";
                errors.push(FieldError::forbidden(PATH, detail));
            }
            if match_name != "Exact" && match_name != "NotOlderThan" {
                let allowed = ["Exact", "NotOlderThan", ""];
                errors.push(FieldError::not_supported(PATH, &Value::from(match_name), &allowed));
            }
            if match_name == "Exact" && self.resource_version == "0" {
                let detail = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
                errors.push(FieldError::forbidden(PATH, detail));
            }
        }

        if self.initial_events.is_some() {
            let detail = "sendInitialEvents is forbidden for list";
            errors.push(FieldError::forbidden("sendInitialEvents", detail));
        }
        errors
    }

    fn watch_errors(&self, match_name: &str, has_watch_list: bool) -> Vec<FieldError> {
        const PATH: &str = "resourceVersionMatch";

        let mut errors = Vec::new();
        if self.initial_events.is_some() && match_name != "NotOlderThan" {
            let detail = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
            errors.push(FieldError::forbidden(PATH, detail));
        }
        if self.initial_events.is_some() && !has_watch_list {
            let detail =
                "sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled";
            errors.push(FieldError::forbidden("sendInitialEvents", detail));
        }

        if match_name.is_empty() {
            return errors;
        }

        if self.initial_events.is_none() {
            let detail = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
            errors.push(FieldError::forbidden(PATH, detail));
        }
        if match_name != "NotOlderThan" {
            errors.push(FieldError::not_supported(PATH, &Value::from(match_name), &["NotOlderThan"]));
        }
        if !self.continue_token.is_empty() {
            let detail = "resourceVersionMatch is forbidden when continue is provided";
            errors.push(FieldError::forbidden(PATH, detail));
        }
        errors
    }
}

/// Converts seconds as Go does: `None` for 0, zero for a negative result, and an overflow wraps around.
fn go_seconds(seconds: i64) -> Option<Duration> {
    let nanos = seconds.wrapping_mul(1_000_000_000);
    if nanos == 0 {
        return None;
    }
    Some(Duration::from_nanos(u64::try_from(nanos).unwrap_or_default()))
}

/// Parses the resourceVersion of a get or watch.
///
/// # Errors
/// 500 without a reason for an invalid one, as kube-apiserver.
pub(super) fn resource_version(text: &str) -> Result<ResourceVersion, Status> {
    ResourceVersion::parse(text).map_err(|error| Status::unclassified(version_error(text, &error)))
}

/// Parses the resourceVersion of a list, or of a get that storage serves.
///
/// # Errors
/// 400 for an invalid one.
pub(super) fn resource_version_in_storage(text: &str) -> Result<ResourceVersion, Status> {
    ResourceVersion::parse(text).map_err(|error| {
        Status::bad_request(format!("invalid resource version: {}", version_error(text, &error)))
    })
}

/// Upstream: storage.APIObjectVersioner.ParseResourceVersion
fn version_error(text: &str, error: &str) -> String {
    format!("resourceVersion: Invalid value: {}: {error}", pintle_meta::field::go_quote(text))
}

/// Rejects a field selector with a field that the resource does not support.
fn check_field_labels(fields: &FieldSelector, endpoint: &ResourceEndpoint) -> Result<(), Status> {
    let selectable = &endpoint.version().selectable_fields;
    let is_generic = |name: &str| matches!(name, "metadata.name" | "metadata.namespace");
    let has_only_generic = !endpoint.resource.is_custom()
        && selectable.len() != 1
        && selectable.iter().all(|field| is_generic(&field.label));

    for requirement in fields.requirements() {
        let field = &requirement.field;
        if has_only_generic && !is_generic(field) {
            return Err(Status::bad_request(format!(
                "{} is not a known field selector: only \"metadata.name\", \"metadata.namespace\"",
                pintle_meta::field::go_quote(field)
            )));
        }

        if !has_only_generic && !selectable.iter().any(|supported| supported.label == field.as_str()) {
            let message = endpoint.resource.strategy.unsupported_field_label(&endpoint.version().kind, field);
            let message = message.unwrap_or_else(|| format!("field label not supported: {field}"));
            return Err(Status::bad_request(message));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_overflow_like_go_durations() {
        assert_eq!(go_seconds(0), None);
        assert_eq!(go_seconds(-1), Some(Duration::ZERO));
        assert_eq!(go_seconds(5), Some(Duration::from_secs(5)));
        assert_eq!(go_seconds(i64::MAX), Some(Duration::ZERO));
        assert!(go_seconds(9_000_000_000).is_some_and(|long| long.as_secs() == 9_000_000_000));
        assert!(
            (1..200).all(|n| go_seconds(i64::MAX / n).is_none_or(|long| long.as_secs() < 10_000_000_000))
        );
    }
}
