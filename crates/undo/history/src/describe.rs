//! One write as people read it: what it did, its field managers, and its diff.

use crate::diff;
use crate::objects::{Location, Unreadable};
use crate::request::HistoryRequest;
use crate::source::Source;
use pintle_archive::Record;
use pintle_context::changed_parts;
use pintle_meta::value::{INDENTED_LEVELS_MAX, to_json};
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::time::Duration;

/// Uncertainty up to which a time counts as exact.
pub(crate) const EXACT_WITHIN: Duration = Duration::from_secs(5);
/// Metadata that changes with every write.
const BOOKKEEPING: [&str; 3] = ["resourceVersion", "generation", "managedFields"];
/// Unchanged lines that stay at each end of a longer run of them.
const CONTEXT_LINES: usize = 6;
/// Size of a diff in bytes, after which it is cut off.
const DIFF_BYTES_MAX: usize = 256 * 1024;
/// Most memory for the lines of a diff besides their text, and that for one line without indentation, in bytes.
const LAYOUT_BYTES_MAX: usize = 16 << 20;
const LINE_BYTES: usize = 64;

/// Whether a creation or a deletion has the whole object as its diff.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    WholeObjects,
    OnlyUpdates,
}

/// `None` if the write has changed nothing that is shown. `earlier` is the record of the key before it, if known.
pub(crate) async fn describe(
    request: &HistoryRequest<'_>,
    source: &Source<'_>,
    location: Location<'_>,
    earlier: Option<&Record>,
    record: &Record,
    detail: Detail,
) -> Result<Option<ObjectChange>, Status> {
    let earlier = earlier.filter(|earlier| {
        !earlier.is_deletion() && (record.is_deletion() || earlier.create_revision == record.create_revision)
    });
    let action = match (record.version, earlier) {
        (0, _) => ChangeAction::Deleted,
        (1, _) => ChangeAction::Created,
        (_, None) if detail == Detail::WholeObjects => ChangeAction::Existed,
        _ => ChangeAction::Changed,
    };

    let mut change = ObjectChange {
        revision: record.revision,
        time: record.time,
        earliest: record.earliest,
        just_before: source.just_before(record),
        is_time_exact: record.time.since(record.earliest) <= EXACT_WITHIN,
        namespace: location.namespace.to_owned(),
        object: location.title(),
        is_custom: location.is_custom(),
        action,
        ..ObjectChange::default()
    };
    if action == ChangeAction::Changed && earlier.is_none() {
        change.problem = Some("the version before it is not available".to_owned());
        return Ok(Some(change));
    }

    let (before, after) = match decode_both(request, location, earlier, record).await {
        Ok(both) => both,
        Err(error) => return Ok(Some(ObjectChange { problem: Some(error.to_string()), ..change })),
    };
    change.managers = managers(&before, &after);

    let shows_status = request.query.flag("status");
    if action == ChangeAction::Changed {
        let matters_for_undo = request.query.flag("objects") && has_other_applied_fields(&before, &after);
        if shown(&before, shows_status) == shown(&after, shows_status) && !matters_for_undo {
            return Ok(None);
        }
        if before.deletion_timestamp().is_none() && after.deletion_timestamp().is_some() {
            change.action = ChangeAction::Terminating;
        }
    }

    if request.query.flag("objects") {
        if earlier.is_some() {
            change.before = Some(request.whole(location, before).await?);
        }
        if !record.is_deletion() {
            change.after = Some(request.whole(location, after).await?);
        }
    } else if action == ChangeAction::Changed || detail == Detail::WholeObjects {
        let masks_secret = location.is_secret() && !request.query.flag("secrets");
        change.diff = diff_of(&before, &after, shows_status, masks_secret);
    }
    Ok(Some(change))
}

/// An apply of the values that an object has already makes its user a manager of them, and a revert must leave them alone.
/// The write with which an undo gives its fields back is no such apply.
fn has_other_applied_fields(before: &Value, after: &Value) -> bool {
    let earlier = before.meta_list("managedFields");
    if earlier.iter().any(|entry| entry.text_at(&["manager"]).starts_with("pintle-")) {
        return false;
    }

    let is_apply = |entry: &Value| {
        entry.text_at(&["operation"]) == "Apply" && entry.text_at(&["subresource"]).is_empty()
    };
    after.meta_list("managedFields").iter().any(|entry| is_apply(entry) && !earlier.contains(entry))
}

/// A missing version is an empty map.
async fn decode_both(
    request: &HistoryRequest<'_>,
    location: Location<'_>,
    earlier: Option<&Record>,
    record: &Record,
) -> Result<(Value, Value), Unreadable> {
    let before = match earlier {
        Some(earlier) => request.objects.decode(location, earlier).await?,
        None => Value::map(),
    };
    if record.is_deletion() {
        return Ok((before, Value::map()));
    }
    Ok((before, request.objects.decode(location, record).await?))
}

/// The managers whose entries are new, or have a new time. A write that only removes fields leaves none, and so
/// does the second write of a manager within a second.
fn managers(before: &Value, after: &Value) -> Vec<String> {
    let is_new = |entry: &&Value| {
        let is_same = |old: &Value| {
            ["manager", "operation", "subresource", "time"]
                .into_iter()
                .all(|field| old[field] == entry[field])
        };
        !before.meta_list("managedFields").iter().any(is_same)
    };

    // The entry of a scale has no time. Any other writer of the replicas would have taken its place.
    let is_scaled = before["spec"]["replicas"] != after["spec"]["replicas"];
    let has_scaled = |entry: &Value| is_scaled && entry.text_at(&["subresource"]) == "scale";

    let entries = after.meta_list("managedFields").iter().filter(|entry| is_new(entry) || has_scaled(entry));
    let mut names: Vec<String> = entries.map(|entry| entry.text_at(&["manager"]).to_owned()).collect();
    names.sort();
    names.dedup();
    names
}

fn shown(object: &Value, shows_status: bool) -> Value {
    let mut object = object.clone();
    for field in BOOKKEEPING {
        object.remove_meta(field);
    }
    if !shows_status {
        object.take_at(&["status"]);
    }
    object
}

fn diff_of(before: &Value, after: &Value, shows_status: bool, masks_secret: bool) -> Vec<String> {
    let parts = changed_parts(&shown(before, shows_status), &shown(after, shows_status), masks_secret);
    let (before, after) = parts.expect("objects are maps");
    if layout_bytes(&before, 0) + layout_bytes(&after, 0) > LAYOUT_BYTES_MAX {
        return vec!["  (too large to show)".to_owned()];
    }
    shortened(&diff::lines(&to_json(&before), &to_json(&after)))
}

/// Estimates what lines and their indentation add to a value as YAML. That can be a hundred times its size.
fn layout_bytes(value: &Value, depth: usize) -> usize {
    let indentation = 2 * depth;
    // A text may be folded after each word.
    let of_text =
        |text: &str| text.matches('\n').count() * LINE_BYTES + text.split_whitespace().count() * indentation;

    let below: usize = match value {
        Value::List(_) | Value::Map(_) if depth >= INDENTED_LEVELS_MAX => 0,
        Value::List(items) => items.iter().map(|item| layout_bytes(item, depth + 1)).sum(),
        Value::Map(members) => {
            members.iter().map(|(key, member)| of_text(key.as_str()) + layout_bytes(member, depth + 1)).sum()
        }
        other => other.as_str().map_or(0, of_text),
    };
    LINE_BYTES + indentation + below
}

/// Folds long runs of unchanged lines, such as those of a file in a ConfigMap, and cuts off the end of a large diff.
fn shortened(lines: &[String]) -> Vec<String> {
    let mut folded = Vec::new();
    for run in lines.chunk_by(|line, next| line.starts_with(' ') && next.starts_with(' ')) {
        if run.len() <= 2 * CONTEXT_LINES + 1 {
            folded.extend_from_slice(run);
            continue;
        }

        folded.extend_from_slice(&run[..CONTEXT_LINES]);
        folded.push(format!("  ({} unchanged lines)", run.len() - 2 * CONTEXT_LINES));
        folded.extend_from_slice(&run[run.len() - CONTEXT_LINES..]);
    }

    let mut bytes = 0;
    let too_much = folded.iter().position(|line| {
        bytes += line.len();
        bytes > DIFF_BYTES_MAX
    });
    if let Some(end) = too_much {
        folded.truncate(end);
        folded.push("  (the rest is too large to show)".to_owned());
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_object_that_is_huge_as_yaml_has_no_diff() {
        let mut object = Value::map();
        *object.entry_at(&["spec"; 90]).unwrap() = "a\n".repeat(100_000).into();

        assert_eq!(diff_of(&Value::map(), &object, false, false), ["  (too large to show)"]);
    }

    #[test]
    fn repeated_scale_has_its_manager() {
        let scaled_to = |replicas: i64| {
            let entry = Value::from([("manager", "kubectl".into()), ("subresource", "scale".into())]);
            let mut object = Value::from([("spec", Value::from([("replicas", replicas.into())]))]);
            object.set_meta("managedFields", Value::from_iter([entry]));
            object
        };

        assert_eq!(managers(&scaled_to(3), &scaled_to(4)), ["kubectl"]);
        assert!(managers(&scaled_to(3), &scaled_to(3)).is_empty());
    }

    #[test]
    fn change_in_a_long_text_stays_visible() {
        let mut lines = vec!["  same".to_owned(); 100];
        lines.extend(["- old".to_owned(), format!("+ {}", "x".repeat(DIFF_BYTES_MAX))]);

        let shown = shortened(&lines);

        assert_eq!(shown[CONTEXT_LINES], "  (88 unchanged lines)");
        assert_eq!(shown[2 * CONTEXT_LINES + 1..], ["- old", "  (the rest is too large to show)"]);
    }
}
