//! Lists.

use super::declared::read_text;
use super::{DeclaredKind, DeclaredType, ListKind, ParsedBytes, Val};
use crate::eval::EvalError;
use pintle_meta::{Value, value};
use std::sync::Arc;

/// List: a part of an object, or made by an expression.
#[derive(Clone, Debug)]
pub enum List<'a> {
    /// JSON list with its declared type, if it has one.
    Json {
        /// Items.
        items: &'a value::List,
        /// Type of the list.
        ty: Option<&'a DeclaredType>,
        /// Counts the texts that are parsed when items are read.
        parsed: Option<&'a ParsedBytes>,
    },
    /// Values.
    Items {
        /// Items.
        items: Arc<Vec<Val<'a>>>,
        /// Levels of lists and maps, this one included.
        depth: u32,
    },
    /// Result of `+`: values or their errors, which only an expression that reads them gets.
    Sum {
        /// Items.
        items: Arc<Vec<Result<Val<'a>, EvalError>>>,
        /// Type of the first operand.
        ty: Option<&'a DeclaredType>,
        /// Levels of lists and maps, this one included.
        depth: u32,
    },
}

impl<'a> List<'a> {
    /// List of these values.
    pub(crate) fn new(items: Vec<Val<'a>>) -> List<'a> {
        let depth = items.iter().map(Val::depth).max().unwrap_or_default() + 1;
        List::Items { items: Arc::new(items), depth }
    }

    /// Sum of a list of this type and another one.
    pub(super) fn sum(items: Vec<Result<Val<'a>, EvalError>>, ty: Option<&'a DeclaredType>) -> List<'a> {
        let depth = items.iter().flatten().map(Val::depth).max().unwrap_or_default() + 1;
        List::Sum { items: Arc::new(items), ty, depth }
    }

    /// Number of items.
    pub fn len(&self) -> usize {
        match self {
            List::Json { items, .. } => items.len(),
            List::Items { items, .. } => items.len(),
            List::Sum { items, .. } => items.len(),
        }
    }

    /// Whether there are no items.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Item at an index. `None` beyond the end.
    ///
    /// # Errors
    /// If the item does not have its declared type.
    pub fn get(&self, index: usize) -> Result<Option<Val<'a>>, EvalError> {
        match self {
            List::Json { items, ty, parsed } => match items.get(index) {
                Some(item) => read(item, *ty, *parsed).map(Some),
                None => Ok(None),
            },
            List::Items { items, .. } => Ok(items.get(index).cloned()),
            List::Sum { items, .. } => items.get(index).cloned().transpose(),
        }
    }

    /// All items.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = Result<Val<'a>, EvalError>> + '_ {
        (0..self.len()).map(|index| self.get(index).map(|item| item.unwrap_or(Val::Null)))
    }

    /// Declared type of the list.
    pub(super) fn ty(&self) -> Option<&'a DeclaredType> {
        match self {
            List::Json { ty, .. } | List::Sum { ty, .. } => *ty,
            List::Items { .. } => None,
        }
    }

    /// Kind of the declared list.
    pub(crate) fn kind(&self) -> &'a ListKind {
        match self.ty() {
            Some(DeclaredType { kind: DeclaredKind::List(_, kind), .. }) => kind,
            _ => &ListKind::Atomic,
        }
    }

    /// Reads an item that `+` adds to this list: numbers and texts get the declared type of its items.
    ///
    /// Upstream: common.unstructuredList.Add
    pub(super) fn read_added(
        &self,
        item: Val<'a>,
        parsed: Option<&ParsedBytes>,
    ) -> Result<Val<'a>, EvalError> {
        let Some(DeclaredType { kind: DeclaredKind::List(item_type, _), .. }) = self.ty() else {
            return Ok(item);
        };
        match (&item_type.kind, &item) {
            (DeclaredKind::Double, Val::Int(number)) => Ok(Val::Double(*number as f64)),
            (
                DeclaredKind::Bytes | DeclaredKind::Duration | DeclaredKind::Date | DeclaredKind::Timestamp,
                Val::String(text),
            ) => read_text(&item_type.kind, text, parsed),
            _ => Ok(item),
        }
    }
}

fn read<'a>(
    item: &'a Value,
    ty: Option<&'a DeclaredType>,
    parsed: Option<&'a ParsedBytes>,
) -> Result<Val<'a>, EvalError> {
    match ty {
        Some(DeclaredType { kind: DeclaredKind::List(item_type, _), .. }) => item_type.read(item, parsed),
        Some(untyped @ DeclaredType { kind: DeclaredKind::Untyped, .. }) => untyped.read(item, parsed),
        _ => Ok(Val::from_json(item)),
    }
}
