//! Tables of a struct for reading its messages: what to do for each field number, and the JSON of each name.

use crate::decode::{printed, zero_of};
use crate::defaults;
use crate::protobuf::layout::wire;
use crate::protobuf::wire::BYTES;
use crate::types::{Content, Field, IntType, MessageLayout, Omit, Special, Struct, Type};
use pintle_meta::value::{to_json, write_json_string};
use std::sync::Arc;

/// Set of members: one bit for each index.
pub(super) type Members = u64;

/// Bytes of a name that are copied at once.
pub(super) const NAME_BLOCK: usize = 32;

/// Tables of a struct.
pub(crate) struct Plan {
    pub(super) rules: Rules,
    /// In the order of the JSON.
    pub(super) members: Box<[Member]>,
    /// Members that Go prints even if they are not set.
    pub(super) always_printed: Members,
    /// Members that get a default if they are not set.
    pub(super) defaulted: Members,
    /// Index of `metadata`.
    pub(super) metadata: Option<usize>,
    /// Index of `resourceVersion`.
    pub(super) resource_version: Option<usize>,
}

/// Rules for the fields of a message.
pub(super) struct Rules {
    /// By field number.
    pub(super) fields: Box<[Rule]>,
    /// Of the embedded structs.
    pub(super) inlines: Box<[Rules]>,
}

/// Rule for one field number.
#[derive(Clone, Copy)]
pub(super) struct Rule {
    pub(super) wire: u8,
    pub(super) role: Role,
    /// Index of the member, or of the embedded struct.
    pub(super) index: u8,
    pub(super) content_check: ContentCheck,
}

/// What a field is to the struct.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Unknown,
    /// A member that is printed if it is in the message.
    Single,
    /// A member that is printed unless it is zero or empty.
    OmitEmpty,
    /// An item of a list, or an entry of a map.
    Repeated,
    /// An embedded struct.
    Inline,
}

/// How to find out whether the content of a field has its defaults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ContentCheck {
    /// It has none.
    Nothing,
    /// It is a struct.
    Struct,
    /// It is a map entry with a quantity that gets rounded.
    Thousandths,
    /// Only decoding can tell.
    Undecided,
}

/// Member of the JSON.
pub(super) struct Member {
    /// Start of `,"name":`, padded.
    pub(super) name_block: [u8; NAME_BLOCK],
    /// Length of all of `,"name":`.
    pub(super) name_len: usize,
    pub(super) shape: Shape,
    pub(super) kind: Kind,
    pub(super) is_pointer: bool,
    /// Whether it is left out if it equals [`MemberTexts::zero`].
    pub(super) omits_zero: bool,
    pub(super) number: u32,
    pub(super) texts: Box<MemberTexts>,
}

/// Texts of a member that are seldom needed.
pub(super) struct MemberTexts {
    /// `,"name":`
    pub(super) name: Box<[u8]>,
    /// JSON of the member if it is not set; empty if it is left out then.
    pub(super) unset: Box<[u8]>,
    /// JSON of the zero value, for `omitzero`.
    pub(super) zero: Box<[u8]>,
}

/// Container of a member's values.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Single,
    List,
    Map,
}

/// Type of a member's values.
pub(super) enum Kind {
    Bool,
    Int(IntType),
    String,
    Bytes,
    Struct(Arc<Struct>),
    Special(Special),
    /// Floats and nested containers, which few objects have.
    Other,
}

impl Struct {
    /// Computed once. `None` if the struct has too many fields.
    #[inline]
    pub(super) fn plan(&self) -> Option<&Plan> {
        self.stored_plan.get_or_init(|| Plan::of(self)).as_ref()
    }
}

impl Plan {
    fn of(ty: &Struct) -> Option<Plan> {
        if ty.fields().len() > Members::BITS as usize {
            return None;
        }

        let mut always_printed = 0;
        for (index, field) in ty.fields().iter().enumerate() {
            if printed(field, None).is_some() {
                always_printed |= 1 << index;
            }
        }

        let index_of = |name: &str| ty.field(name).map(|(index, _)| index);
        Some(Plan {
            rules: Rules::of(ty, ty.message_layout())?,
            members: ty.fields().iter().map(Member::of).collect(),
            always_printed,
            defaulted: defaults::needed_by(ty)?,
            metadata: index_of("metadata"),
            resource_version: index_of("resourceVersion"),
        })
    }
}

impl Rules {
    fn of(home: &Struct, layout: &MessageLayout) -> Option<Rules> {
        let numbers = layout.entries().last().map_or(0, |last| last.number as usize + 1);
        let mut fields = vec![Rule::UNKNOWN; numbers];
        let mut inlines = Vec::new();

        for entry in layout.entries() {
            fields[entry.number as usize] = match &entry.content {
                Content::Field(index) => Rule::of(&home.fields()[*index], u8::try_from(*index).ok()?),
                Content::Inline { layout, .. } => {
                    let index = u8::try_from(inlines.len()).ok()?;
                    inlines.push(Rules::of(home, layout)?);
                    Rule { wire: BYTES, role: Role::Inline, index, content_check: ContentCheck::Nothing }
                }
            };
        }
        Some(Rules { fields: fields.into(), inlines: inlines.into() })
    }
}

impl Rule {
    /// Its wire type is that of no field.
    pub(super) const UNKNOWN: Rule =
        Rule { wire: u8::MAX, role: Role::Unknown, index: 0, content_check: ContentCheck::Nothing };

    fn of(field: &Field, index: u8) -> Rule {
        let (shape, values) = split(&field.ty);
        let is_scalar = matches!(values, Type::Bool | Type::Int(_) | Type::String | Type::Bytes);
        let role = match shape {
            Shape::List | Shape::Map => Role::Repeated,
            Shape::Single if is_scalar && !field.pointer && field.omit == Omit::Empty => Role::OmitEmpty,
            Shape::Single => Role::Single,
        };

        let content_check = match (shape, values) {
            (Shape::Single | Shape::List, Type::Struct(_)) => ContentCheck::Struct,
            (Shape::Map, _) if field.thousandths => ContentCheck::Thousandths,
            _ if values.leads_to_defaults() => ContentCheck::Undecided,
            _ => ContentCheck::Nothing,
        };
        Rule { wire: wire(&field.ty), role, index, content_check }
    }
}

impl Member {
    fn of(field: &Field) -> Member {
        let mut name = vec![b','];
        write_json_string(&field.name, &mut name);
        name.push(b':');

        let mut name_block = [0; NAME_BLOCK];
        let copied = name.len().min(NAME_BLOCK);
        name_block[..copied].copy_from_slice(&name[..copied]);

        let omits_zero = !field.pointer && field.omit == Omit::Zero;
        let zero = if omits_zero { to_json(&zero_of(&field.ty)) } else { Vec::new() };
        let unset = printed(field, None).map(|value| to_json(&value)).unwrap_or_default();

        let (shape, values) = split(&field.ty);
        Member {
            name_block,
            name_len: name.len(),
            shape,
            kind: Kind::of(values),
            is_pointer: field.pointer,
            omits_zero,
            number: field.number,
            texts: Box::new(MemberTexts { name: name.into(), unset: unset.into(), zero: zero.into() }),
        }
    }
}

impl Kind {
    fn of(ty: &Type) -> Kind {
        match ty {
            Type::Bool => Kind::Bool,
            Type::Int(int) => Kind::Int(*int),
            Type::String => Kind::String,
            Type::Bytes => Kind::Bytes,
            Type::Struct(ty) => Kind::Struct(Arc::clone(ty)),
            Type::Special(special) => Kind::Special(*special),
            Type::Float | Type::List(_) | Type::Map(_) => Kind::Other,
        }
    }
}

/// The container of a type, and the type of the values in it.
fn split(ty: &Type) -> (Shape, &Type) {
    match ty {
        Type::List(list) if !list.boxed => (Shape::List, &list.item),
        Type::Map(map) => (Shape::Map, &map.value),
        single => (Shape::Single, single),
    }
}
