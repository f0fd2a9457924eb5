//! Dropping of containers with a bounded stack: by recursion for the first levels, and in a loop below them.

use super::Value;
use std::cell::Cell;

/// Levels of containers that are dropped by recursion, which needs no allocation.
const RECURSION_MAX: usize = 32;

thread_local! {
    /// Containers that this thread is in the middle of dropping.
    static DEPTH: Cell<usize> = const { Cell::new(0) };
}

/// Drops the `contents` of a container. `detach` moves the containers in them to a list.
#[inline]
pub(super) fn release<T>(mut contents: T, detach: impl FnOnce(&mut T, &mut Vec<Value>)) {
    let depth = DEPTH.get();
    if depth >= RECURSION_MAX {
        let mut pending = Vec::new();
        detach(&mut contents, &mut pending);
        drain(pending);
        return;
    }

    DEPTH.set(depth + 1);
    drop(contents);
    DEPTH.set(depth);
}

/// Moves the containers in `children` to `pending`.
#[cold]
pub(super) fn detach_containers<'a>(children: impl Iterator<Item = &'a mut Value>, pending: &mut Vec<Value>) {
    for child in children {
        if matches!(child, Value::List(_) | Value::Map(_)) && !child.is_empty() {
            pending.push(std::mem::take(child));
        }
    }
}

/// Drops `pending` and everything below it with a constant stack size.
#[cold]
fn drain(mut pending: Vec<Value>) {
    while let Some(mut value) = pending.pop() {
        match &mut value {
            Value::List(list) => list.detach_containers(&mut pending),
            Value::Map(map) => map.detach_containers(&mut pending),
            _ => {}
        }
    }
}
