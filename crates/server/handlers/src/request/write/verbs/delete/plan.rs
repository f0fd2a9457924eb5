//! Plan of a delete, by the object's grace period, its finalizers and the propagation policy.

use super::options::{DeleteOptions, Propagation};
use crate::request::write::context::WriteContext;
use pintle_meta::time::Time;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_schema::object_meta;
use pintle_schema::resource::Propagation as DefaultPropagation;

/// Finalizer for the garbage collector, which orphans the dependents.
const ORPHAN: &str = "orphan";
/// Finalizer for the garbage collector, which deletes the dependents first.
const FOREGROUND: &str = "foregroundDeletion";

/// What a delete does to the live object.
pub(super) enum Plan {
    /// Delete it.
    Remove,
    /// Nothing: it is being deleted already.
    Wait,
    /// Replace it with this object, which is marked for deletion.
    Mark(Value),
    /// Replace it with this object, then delete it.
    MarkAndRemove(Value),
}

/// Plans the delete of `object`.
pub(super) fn plan(ctx: &WriteContext, object: &Value, options: &DeleteOptions) -> Plan {
    if object.deletion_timestamp().is_some() && !ctx.endpoint.resource.strategy.may_finish_deletion(object) {
        return Plan::Wait;
    }

    let mut marked = object.clone();
    set_propagation(ctx, &mut marked, options);
    let grace = set_grace_period(ctx, &mut marked, object, options);
    let has_finalizers = marked.finalizers().next().is_some();

    match grace {
        // The first delete has decided the propagation policy.
        Grace::Pending => Plan::Wait,
        Grace::Started => {
            let is_over = marked.deletion_grace_period_seconds() == Some(0);
            if is_over && !has_finalizers { Plan::MarkAndRemove(marked) } else { Plan::Mark(marked) }
        }
        Grace::None => {
            if !has_finalizers && ctx.endpoint.resource.strategy.may_finish_deletion(&marked) {
                return Plan::Remove;
            }
            let marked = mark_deleted(ctx, marked);
            if marked == *object { Plan::Wait } else { Plan::Mark(marked) }
        }
    }
}

/// Starts or shortens the grace period of a resource that has one.
fn set_grace_period(
    ctx: &WriteContext,
    marked: &mut Value,
    object: &Value,
    options: &DeleteOptions,
) -> Grace {
    let resource = &ctx.endpoint.resource;
    if !resource.flags.graceful_deletion {
        return Grace::None;
    }

    // Old versions of kube-apiserver also stored negative periods.
    let not_negative = |seconds: i64| if seconds < 0 { 1 } else { seconds };
    let requested = options.grace_period_seconds.map(not_negative);
    let now = ctx.server.sources.unix_seconds();

    if let Some(timestamp) = object.deletion_timestamp() {
        let current = object.deletion_grace_period_seconds().map_or(0, not_negative);
        if current == 0 {
            return Grace::None;
        }
        let Some(shorter) = requested.filter(|requested| *requested < current) else { return Grace::Pending };

        let start = Time::parse(timestamp).map_or(now, |time| time.unix()) - period(current);
        let end = start + period(shorter);
        if end < now && shorter != 0 {
            set_deletion(ctx, marked, now, 1);
        } else {
            set_deletion(ctx, marked, end.max(now), shorter);
        }
        return Grace::Started;
    }

    let Some(seconds) = resource.strategy.grace_period(object, requested) else { return Grace::None };
    set_deletion(ctx, marked, now + period(seconds), seconds);
    if object.generation() > 0 {
        let schema = &ctx.endpoint.version().schema;
        object_meta::set_meta(schema, marked, "generation", object.generation() + 1);
    }
    Grace::Started
}

/// Marks an object that is deleted as soon as it has no finalizers.
fn mark_deleted(ctx: &WriteContext, mut object: Value) -> Value {
    let schema = &ctx.endpoint.version().schema;
    let now = ctx.server.sources.unix_seconds();
    let strategy = &ctx.endpoint.resource.strategy;

    if strategy.has_custom_delete() && object.deletion_timestamp().is_none() {
        let stamp = Time::from_unix(now).to_string();
        object_meta::set_meta(schema, &mut object, "deletionTimestamp", stamp);
        strategy.mark_terminating(&mut object);
        return object;
    }

    if object.deletion_timestamp().is_none() && object.generation() > 0 {
        let next = object.generation() + 1;
        object_meta::set_meta(schema, &mut object, "generation", next);
    }

    let timestamp = object.deletion_timestamp().and_then(|text| Time::parse(text).ok());
    let until = timestamp.map_or(now, |time| time.unix().min(now));
    set_deletion(ctx, &mut object, until, 0);
    object
}

fn set_deletion(ctx: &WriteContext, object: &mut Value, until: i64, seconds: i64) {
    let schema = &ctx.endpoint.version().schema;
    object_meta::set_meta(schema, object, "deletionTimestamp", Time::from_unix(until).to_string());
    object_meta::set_meta(schema, object, "deletionGracePeriodSeconds", seconds);
}

/// Sets the finalizers that tell the garbage collector what to do with dependents.
fn set_propagation(ctx: &WriteContext, object: &mut Value, options: &DeleteOptions) {
    let strategy = &ctx.endpoint.resource.strategy;
    let is_first_delete = object.deletion_timestamp().is_none();
    if is_first_delete && strategy.first_delete_ignores_propagation() {
        return;
    }

    // As in kube-apiserver, the flag does not apply to the first delete of a namespace.
    let is_custom = is_first_delete && strategy.has_custom_delete();
    if !ctx.server.config.deletion.garbage_collection && !is_custom {
        return;
    }

    let policy = propagation(ctx, object, options);
    let orphan = policy == Propagation::Orphan;
    let foreground = policy == Propagation::Foreground;
    if has_finalizer(object, ORPHAN) == orphan && has_finalizer(object, FOREGROUND) == foreground {
        return;
    }

    let others = object.finalizers().filter(|name| *name != ORPHAN && *name != FOREGROUND);
    let mut names: Vec<String> = others.map(str::to_owned).collect();
    if orphan {
        names.push(ORPHAN.to_owned());
    }
    if foreground {
        names.push(FOREGROUND.to_owned());
    }

    if names.is_empty() {
        object.remove_meta("finalizers");
    } else {
        let list: Value = names.into_iter().map(Value::from).collect();
        object_meta::set_meta(&ctx.endpoint.version().schema, object, "finalizers", list);
    }
}

/// The policy of a delete: from its options, else from the object's finalizers, else the resource's default.
fn propagation(ctx: &WriteContext, object: &Value, options: &DeleteOptions) -> Propagation {
    let resource = &ctx.endpoint.resource;
    let default = resource.flags.propagation;
    if default == DefaultPropagation::Unsupported {
        return Propagation::Background;
    }

    let is_custom = resource.strategy.has_custom_delete() && object.deletion_timestamp().is_none();
    match (options.orphan_dependents, options.propagation) {
        (Some(true), _) => Propagation::Orphan,
        // A custom delete treats `orphanDependents: false` as foreground deletion.
        (Some(false), _) if is_custom => Propagation::Foreground,
        (Some(false), _) => Propagation::Background,
        (None, Some(policy)) => policy,
        (None, None) if has_finalizer(object, ORPHAN) => Propagation::Orphan,
        (None, None) if has_finalizer(object, FOREGROUND) => Propagation::Foreground,
        (None, None) if default == DefaultPropagation::Orphan => Propagation::Orphan,
        (None, None) => Propagation::Background,
    }
}

fn has_finalizer(object: &Value, name: &str) -> bool {
    object.finalizers().any(|finalizer| finalizer == name)
}

/// Seconds that kube-apiserver adds to a time for a period of `seconds`: it counts nanoseconds, whose
/// overflow limits every period to 292 years.
fn period(seconds: i64) -> i64 {
    const NANOS: i64 = 1_000_000_000;
    seconds.wrapping_mul(NANOS).div_euclid(NANOS)
}

/// Effect of a delete on the grace period.
enum Grace {
    /// There is no grace period.
    None,
    /// It has started before, and is not shortened.
    Pending,
    /// It starts or is shortened.
    Started,
}

#[cfg(test)]
mod tests {
    use super::period;

    #[test]
    fn grace_period_is_limited_to_292_years() {
        assert_eq!((period(0), period(30), period(-1)), (0, 30, -1));
        for far in [i64::MAX, i64::MIN, i64::MAX / 3, 10_000_000_000] {
            assert!(period(far).abs() < 300 * 366 * 24 * 60 * 60, "{far}");
        }
    }
}
