//! Spare capacity of the queues of a resource. It counts against no budget, and in a long-running server every resource
//! has a burst of changes at some point.

use std::collections::VecDeque;

/// Capacity that is never released, in items.
const KEPT: usize = 16;

/// Shrinks a queue, but only if it is three quarters empty, so that a busy one is not copied often.
pub(super) fn release<T>(queue: &mut VecDeque<T>) {
    let needed = queue.len().max(KEPT);
    if queue.capacity() > 4 * needed {
        queue.shrink_to(2 * needed);
    }
}
