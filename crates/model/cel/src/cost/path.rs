//! Paths from a variable to a part of it, by which the estimate looks up sizes.

use pintle_meta::Str;
use std::cell::RefCell;
use std::rc::Rc;

/// A variable, followed by names of fields, `@items`, `@indices`, `@keys` and `@values`.
///
/// cel-go extends paths with `append`, so paths with a common parent share their next part whenever the slice of
/// the parent has room. In `self.list.all(x, x.a.all(y, y == x.b))`, the inner loop is estimated with the size of
/// `x.b`. That decides which rules are accepted, so these paths share their parts in the same way.
#[derive(Clone, Debug, Default)]
pub(super) struct Path {
    parts: Rc<RefCell<Vec<Str>>>,
    length: usize,
}

impl Path {
    /// This path with one more part.
    pub(super) fn child(&self, part: Str) -> Path {
        // Go doubles the capacity of a full slice.
        let is_full = self.length == 0 || self.length.is_power_of_two();
        let parts = if is_full { Rc::new(RefCell::new(self.to_vec())) } else { Rc::clone(&self.parts) };

        let mut shared = parts.borrow_mut();
        match shared.get_mut(self.length) {
            Some(existing) => *existing = part,
            None => shared.push(part),
        }
        drop(shared);

        Path { parts, length: self.length + 1 }
    }

    /// The parts as they are now.
    pub(super) fn to_vec(&self) -> Vec<Str> {
        self.parts.borrow()[..self.length].to_vec()
    }
}
