//! Keys of the items of lists, which are compared and hashed without a copy.

use pintle_meta::{Str, Value};
use std::hash::{Hash, Hasher};

/// Scalar that only equals one of the same type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Scalar<'a> {
    Bool(bool),
    Int(i64),
    /// The bits of the number.
    Float(u64),
    Text(&'a str),
}

impl<'a> Scalar<'a> {
    pub(super) fn of(value: &'a Value) -> Option<Scalar<'a>> {
        match value {
            Value::Bool(flag) => Some(Scalar::Bool(*flag)),
            Value::Int(number) => Some(Scalar::Int(*number)),
            Value::Float(number) => Some(Scalar::Float(number.to_bits())),
            Value::String(text) => Some(Scalar::Text(text)),
            _ => None,
        }
    }

    pub(super) fn is_float(self) -> bool {
        matches!(self, Scalar::Float(_))
    }
}

/// Keys of an item of a list of type `map`.
#[derive(Clone, Copy, Debug)]
pub(super) struct ItemKey<'a> {
    /// Most lists have only one key.
    first: Scalar<'a>,
    other_names: &'a [Str],
    item: &'a Value,
}

impl<'a> ItemKey<'a> {
    /// The members `names` of an item; `None` if there are no names, or if one is missing or no scalar.
    pub(super) fn of(item: &'a Value, names: &'a [Str]) -> Option<ItemKey<'a>> {
        let (first_name, other_names) = names.split_first()?;
        let first = Scalar::of(item.get(first_name)?)?;
        let key = ItemKey { first, other_names, item };
        if key.others().all(|other| other.is_some()) { Some(key) } else { None }
    }

    pub(super) fn has_float(&self) -> bool {
        self.first.is_float() || self.others().flatten().any(Scalar::is_float)
    }

    fn others(&self) -> impl Iterator<Item = Option<Scalar<'a>>> + use<'a> {
        let item = self.item;
        self.other_names.iter().map(move |name| Scalar::of(item.get(name)?))
    }
}

impl PartialEq for ItemKey<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.first == other.first && self.others().eq(other.others())
    }
}

impl Eq for ItemKey<'_> {}

impl Hash for ItemKey<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.first.hash(state);
        for other in self.others() {
            other.hash(state);
        }
    }
}
