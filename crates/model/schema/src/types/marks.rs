//! Checks that a map has passed, noted in its [mark](Map::mark). A write repeats the same passes after each stage, and
//! they skip the subtrees that nothing has edited since.

use super::Struct;
use pintle_meta::Map;
use std::ops::{BitAnd, BitOr};
use std::sync::atomic::{AtomicU32, Ordering};

/// Properties of a map and of all values in it: the low bits of its mark. The other bits identify the struct for
/// which they hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checks(u32);

impl Checks {
    /// [`decode::changed`](crate::decode::changed) changes nothing.
    pub(crate) const CANONICAL_WITH_ZERO_TIMES: Checks = Checks(1);
    /// [`decode::value`](crate::decode::value) changes nothing either.
    pub(crate) const CANONICAL: Checks = Checks(1 | 2);
    /// No default of a type is missing.
    pub(crate) const DEFAULTED: Checks = Checks(4);
    /// It has no empty value that protobuf would lose.
    pub(crate) const WITHOUT_EMPTY: Checks = Checks(8);
    pub(crate) const NONE: Checks = Checks(0);

    #[inline]
    pub(crate) fn contains(self, checks: Checks) -> bool {
        self & checks == checks
    }

    #[inline]
    pub(crate) fn without(self, checks: Checks) -> Checks {
        Checks(self.0 & !checks.0)
    }
}

impl BitOr for Checks {
    type Output = Checks;

    #[inline]
    fn bitor(self, other: Checks) -> Checks {
        Checks(self.0 | other.0)
    }
}

impl BitAnd for Checks {
    type Output = Checks;

    #[inline]
    fn bitand(self, other: Checks) -> Checks {
        Checks(self.0 & other.0)
    }
}

/// Bits of all [`Checks`].
const CHECKS: u32 = 15;

/// All keys are sorted, which does not depend on a struct.
const SORTED: u32 = 16;

/// Distance between the identifiers of structs.
const ID_STEP: u32 = 32;

/// Identifier of structs that come after the last one. Nothing is noted for them.
const NO_ID: u32 = 0;

impl Struct {
    /// Checks that `map` has passed as a value of this struct since its last edit.
    #[inline]
    pub(crate) fn passed_by(&self, map: &Map) -> Checks {
        let mark = map.mark();
        if id_in(mark) == self.id() { Checks(mark & CHECKS) } else { Checks::NONE }
    }

    /// Whether `map` has passed `checks` as a value of this struct, and was not edited since.
    #[inline]
    pub(crate) fn has_passed(&self, map: &Map, checks: Checks) -> bool {
        self.passed_by(map).contains(checks)
    }

    /// Notes that `map` has passed `checks` as a value of this struct.
    #[inline]
    pub(crate) fn note_passed(&self, map: &Map, checks: Checks) {
        let id = self.id();
        if id == NO_ID {
            return;
        }

        let mark = map.mark();
        let kept = if id_in(mark) == id { mark } else { mark & SORTED };
        map.set_mark(kept | id | checks.0);
    }

    #[inline]
    fn id(&self) -> u32 {
        static NEXT: AtomicU32 = AtomicU32::new(ID_STEP);

        let next_id =
            || NEXT.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |id| id.checked_add(ID_STEP));
        *self.id.get_or_init(|| next_id().unwrap_or(NO_ID))
    }
}

/// Whether the keys of `map` and of all maps in it are known to be sorted.
pub(crate) fn is_known_sorted(map: &Map) -> bool {
    map.mark() & SORTED != 0 || map.is_sorted_json()
}

/// Notes the result for [`is_known_sorted`].
pub(crate) fn note_sorted(map: &Map) {
    map.set_mark(map.mark() | SORTED);
}

fn id_in(mark: u32) -> u32 {
    mark & !(ID_STEP - 1)
}
