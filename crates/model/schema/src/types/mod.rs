//! Types of documents as data: Go API structs, or the schema of a CustomResourceDefinition.
//!
//! Decoding, defaults, patches, managed fields and encodings are driven by these types.

mod marks;
mod message;
mod open;

pub(crate) use marks::{Checks, is_known_sorted, note_sorted};
pub(crate) use message::{Content, Entry, MessageLayout, Tag, Unset};
pub use open::{CompiledSchema, OpenSchema, ReserveForSchema, SchemaCache};

use crate::names::Names;
use crate::protobuf::stored::Plan;
use pintle_meta::{Str, Value};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// Type of a value.
#[derive(Clone, Debug)]
pub enum Type {
    /// true or false.
    Bool,
    /// An integer of Go's type.
    Int(IntType),
    /// A float64.
    Float,
    /// Text; named Go string types too.
    String,
    /// Go's `[]byte`: base64 in JSON.
    Bytes,
    /// Type with its own JSON format.
    Special(Special),
    /// Named fields.
    Struct(Arc<Struct>),
    /// Items of one type.
    List(Arc<ListType>),
    /// Text keys to values of one type; printed sorted by key.
    Map(Arc<MapType>),
}

/// Width and sign of a Go integer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IntType {
    /// -128..=127
    I8,
    /// 16 bits, signed.
    I16,
    /// 32 bits, signed.
    I32,
    /// 64 bits, signed (Go's `int` too).
    I64,
    /// 0..=255
    U8,
    /// 16 bits, unsigned.
    U16,
    /// 32 bits, unsigned.
    U32,
}

/// Types that marshal themselves in Go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Special {
    /// metav1.Time: RFC 3339 with seconds, or null.
    Time,
    /// metav1.MicroTime: RFC 3339 with microseconds, or null.
    MicroTime,
    /// metav1.Duration: Go's duration text.
    Duration,
    /// resource.Quantity: canonical text.
    Quantity,
    /// intstr.IntOrString: a number or text.
    IntOrString,
    /// runtime.RawExtension: any object, kept as it came.
    RawExtension,
    /// metav1.FieldsV1: a field set, kept as it came.
    FieldsV1,
    /// apiextensions JSON: any value, kept as it came.
    Json,
    /// apiextensions JSONSchemaPropsOrArray; the struct is JSONSchemaProps.
    SchemaOrArray,
    /// apiextensions JSONSchemaPropsOrBool.
    SchemaOrBool,
    /// apiextensions JSONSchemaPropsOrStringArray.
    SchemaOrStrings,
}

/// Go struct, or object schema of a CustomResourceDefinition. It can refer to itself.
// A request visits dozens of structs that are not in the processor's cache. So the members come in groups that each
// fill one cache line.
#[repr(C, align(64))]
pub struct Struct {
    // For each pass over a document.
    layout: OnceLock<Layout>,
    /// Identifier in the marks of maps.
    id: OnceLock<u32>,

    // For decoders and encoders.
    pub(crate) message_layout: OnceLock<MessageLayout>,
    always_printed: OnceLock<Box<[(u16, Value)]>>,

    // For defaults.
    /// Result of [`crate::defaults::needed_by`].
    pub(crate) needed_defaults: OnceLock<Option<u64>>,
    has_defaults: OnceLock<bool>,
    defaulted: OnceLock<Box<[usize]>>,
    /// Schema of further members; `None` for Go structs.
    open: Option<Arc<OpenSchema>>,

    /// Server-side apply treats it as one value (`structType=atomic`).
    pub atomic: bool,
    /// Type of the members that are not fields, for server-side apply; `None` if it rejects them.
    pub(crate) additional: Option<Type>,
    zero: OnceLock<Value>,
    pub(crate) stored_plan: OnceLock<Option<Plan>>,
    /// Bare Go name: `PodSpec`.
    pub go_name: Str,
    /// As Go's reflect prints it: `v1.PodSpec`.
    pub go_type: Str,
    /// Definition name in OpenAPI: `io.k8s.api.core.v1.PodSpec`.
    pub openapi_name: Str,
    /// JSON names of the fields that it has only in other Kubernetes versions. Validation reads them as not set.
    pub fields_of_other_versions: Vec<Str>,
    printed: OnceLock<Vec<(Str, Option<Value>)>>,
}

struct Layout {
    fields: Box<[Field]>,
    names: Names,
    inlines: Box<[Inline]>,
}

/// Field of a struct.
#[derive(Clone, Debug)]
// The members that each pass over a document reads come first, so that they are close in memory.
#[repr(C)]
pub struct Field {
    /// JSON name.
    pub name: Str,
    /// Type.
    pub ty: Type,
    /// When its JSON form is omitted.
    pub omit: Omit,
    /// A Go pointer: nil and zero differ.
    pub pointer: bool,
    /// `mapType` or `structType` of the field. Lists have theirs in [`ListType`].
    pub map_marker: MapMarker,
    /// Quantities of this map have a precision of thousandths; defaulting rounds finer ones up.
    pub thousandths: bool,
    /// Go type as reflect prints it without the pointer: `[]v1.Container`, `v1.RestartPolicy`, `int32`.
    pub go_type: Str,
    /// Go field name; dotted when it is promoted from an inlined struct: `VolumeSource.HostPath`.
    pub go_name: Str,
    /// Listed in OpenAPI's `required`.
    pub required: bool,
    /// Default that OpenAPI publishes, apart from Go's zero value.
    pub default: Option<Value>,
    /// Default that kube-apiserver sets in code, so that OpenAPI does not publish it. Not set together with
    /// [`Field::default`].
    pub implied: Option<Value>,
    /// Enum values in OpenAPI; empty if there is no enum.
    pub allowed: Vec<Str>,
    /// Strategy and key of strategic merge patches.
    pub patch: Patch,
    /// Protobuf field number; 0 if there is none.
    pub number: u32,
}

/// When Go omits a field from JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omit {
    /// Never: nil is printed as null.
    Never,
    /// `omitempty`: false, 0, "", nil and empty containers, but not structs that are not pointers.
    Empty,
    /// `omitempty` of a list or map that validation compares with nil: an empty one differs from a missing one during a
    /// write, but is never stored.
    Nil,
    /// `omitzero`: the zero value of any type.
    Zero,
}

/// Strategic merge patch markers of a field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Patch {
    /// `merge`: items or members are merged.
    pub merge: bool,
    /// `replace`: the patch replaces the value. Lists without a marker are replaced too.
    pub replace: bool,
    /// `retainKeys`: the patch lists the keys to keep.
    pub retain_keys: bool,
    /// Merge key of the items; "" for primitives.
    pub key: Str,
}

/// List.
#[derive(Clone, Debug)]
pub struct ListType {
    /// Type of each item.
    pub item: Type,
    /// Items are Go pointers.
    pub pointer_items: bool,
    /// `listType`.
    pub list_marker: ListMarker,
    /// Protobuf has a message for the list, with the items in field 1.
    pub boxed: bool,
}

/// `mapType` or `structType` marker of server-side apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MapMarker {
    /// No marker: granular.
    #[default]
    Unset,
    /// One value.
    Atomic,
    /// Members are merged.
    Granular,
}

/// `listType` marker of server-side apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ListMarker {
    /// No marker: atomic.
    #[default]
    Unset,
    /// One value.
    Atomic,
    /// Set of unique values.
    Set,
    /// Items with these keys.
    Map(Vec<Str>),
}

/// Map with string keys.
#[derive(Clone, Debug)]
pub struct MapType {
    /// Type of each value.
    pub value: Type,
}

/// Embedded Go struct: inline in JSON, a message in protobuf.
#[derive(Clone, Debug)]
pub struct Inline {
    /// Dotted Go name: `VolumeSource`, `RuleWithOperations.Rule`.
    pub go_name: Str,
    /// Type of the struct.
    pub ty: Arc<Struct>,
    /// Protobuf field number.
    pub number: u32,
}

impl Struct {
    /// Struct without fields. [`Struct::lay_out`] sets them, so that structs can refer to each other.
    pub fn new(
        go_name: impl Into<Str>,
        go_type: impl Into<Str>,
        openapi_name: impl Into<Str>,
        atomic: bool,
    ) -> Struct {
        Struct {
            go_name: go_name.into(),
            go_type: go_type.into(),
            openapi_name: openapi_name.into(),
            fields_of_other_versions: Vec::new(),
            atomic,
            open: None,
            additional: None,
            layout: OnceLock::new(),
            id: OnceLock::new(),
            zero: OnceLock::new(),
            always_printed: OnceLock::new(),
            has_defaults: OnceLock::new(),
            defaulted: OnceLock::new(),
            needed_defaults: OnceLock::new(),
            message_layout: OnceLock::new(),
            stored_plan: OnceLock::new(),
            printed: OnceLock::new(),
        }
    }

    /// Sets the fields in the order of Go's JSON. Only the first call has an effect.
    pub fn lay_out(&self, fields: Vec<Field>, inlines: Vec<Inline>) {
        let names = Names::of(fields.len(), |index| fields[index].name.as_str());
        let layout = Layout { fields: fields.into(), names, inlines: inlines.into() };
        let is_first_call = self.layout.set(layout).is_ok();
        debug_assert!(is_first_call, "{} has its fields already", self.openapi_name);
    }

    /// Sets the fields that errors show if they differ from those of the struct: Go names, and values of fields that no
    /// version has. Only the first call has an effect.
    pub fn print_as(&self, names: Vec<(Str, Option<Value>)>) {
        let is_first_call = self.printed.set(names).is_ok();
        debug_assert!(is_first_call, "{} has printed names already", self.openapi_name);
    }

    /// Result of [`Struct::print_as`].
    pub(crate) fn printed_as(&self) -> Option<&[(Str, Option<Value>)]> {
        self.printed.get().map(Vec::as_slice)
    }

    /// Fields in the order of Go's JSON.
    #[inline]
    pub fn fields(&self) -> &[Field] {
        &self.layout().fields
    }

    /// Type at `path`, through structs and maps.
    pub fn type_at(&self, path: &[Str]) -> Option<&Type> {
        let (first, rest) = path.split_first()?;
        rest.iter().try_fold(&self.field(first)?.1.ty, |ty, key| match ty {
            Type::Struct(ty) => Some(&ty.field(key)?.1.ty),
            Type::Map(map) => Some(&map.value),
            _ => None,
        })
    }

    /// Embedded structs, which are messages in protobuf.
    pub fn inlines(&self) -> &[Inline] {
        &self.layout().inlines
    }

    /// Index and field of this JSON name.
    pub fn field(&self, name: &str) -> Option<(usize, &Field)> {
        let layout = self.layout();
        let index = layout.names.find(name, |index| layout.fields[index].name.as_str())?;
        Some((index, &layout.fields[index]))
    }

    /// JSON of the struct without any field set; computed once.
    pub(crate) fn zero_with(&self, init: impl FnOnce() -> Value) -> Value {
        self.zero.get_or_init(init).clone()
    }

    /// Index and JSON of the fields that Go prints even if they are not set; computed once.
    pub(crate) fn always_printed_with(&self, init: impl FnOnce() -> Box<[(u16, Value)]>) -> &[(u16, Value)] {
        self.always_printed.get_or_init(init)
    }

    /// Whether the struct or a type below it has defaults.
    pub fn has_defaults(&self) -> bool {
        *self.has_defaults.get_or_init(|| self.finds_default(&mut Vec::new()))
    }

    /// Fields with defaults, or whose types have any; computed once.
    pub(crate) fn defaulted(&self) -> impl Iterator<Item = &Field> {
        let fields = self.fields();
        let indexes = || (0..fields.len()).filter(|index| fields[*index].leads_to_defaults()).collect();
        self.defaulted.get_or_init(indexes).iter().map(|index| &fields[*index])
    }

    fn finds_default(&self, ancestors: &mut Vec<*const Struct>) -> bool {
        let this: *const Struct = self;
        // Structs can refer to themselves.
        if ancestors.contains(&this) {
            return false;
        }

        ancestors.push(this);
        let found = self
            .fields()
            .iter()
            .any(|field| field.is_defaulted() || type_finds_default(&field.ty, ancestors));
        ancestors.pop();
        found
    }

    #[inline]
    fn layout(&self) -> &Layout {
        self.layout.get().expect("fields are set before a struct is shared")
    }
}

/// Only the name: structs can refer to themselves.
impl fmt::Debug for Struct {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Struct").field(&self.openapi_name).finish()
    }
}

impl Field {
    /// Field that is omitted if it is empty. It has no Go names, defaults, markers or protobuf number.
    pub fn new(name: impl Into<Str>, ty: Type) -> Field {
        Field {
            name: name.into(),
            ty,
            go_type: Str::new(),
            go_name: Str::new(),
            omit: Omit::Empty,
            pointer: false,
            required: false,
            default: None,
            implied: None,
            thousandths: false,
            allowed: Vec::new(),
            map_marker: MapMarker::Unset,
            patch: Patch::default(),
            number: 0,
        }
    }

    fn is_defaulted(&self) -> bool {
        self.set_when_unset().is_some() || self.thousandths
    }

    /// Whether defaults can be set here or below.
    pub(crate) fn leads_to_defaults(&self) -> bool {
        self.is_defaulted() || self.ty.leads_to_defaults()
    }

    /// Default in OpenAPI: that of the type, or Go's zero value if it is always printed.
    pub fn published_default(&self) -> Option<Value> {
        if self.default.is_some() || self.pointer {
            return self.default.clone();
        }

        match (&self.ty, self.omit) {
            (Type::Struct(_), _) => Some(Value::map()),
            (Type::Bool, Omit::Never) => Some(Value::Bool(false)),
            (Type::Int(_) | Type::Float, Omit::Never) => Some(Value::Int(0)),
            (Type::String, Omit::Never) => Some(Value::from("")),
            _ => None,
        }
    }

    /// Default that the server sets, published or implied.
    pub fn set_when_unset(&self) -> Option<&Value> {
        self.default.as_ref().or(self.implied.as_ref())
    }
}

impl Special {
    /// Name of the Go struct without its package.
    pub fn go_name(self) -> &'static str {
        match self {
            Special::Time => "Time",
            Special::MicroTime => "MicroTime",
            Special::Duration => "Duration",
            Special::Quantity => "Quantity",
            Special::IntOrString => "IntOrString",
            Special::RawExtension => "RawExtension",
            Special::FieldsV1 => "FieldsV1",
            Special::Json => "JSON",
            Special::SchemaOrArray => "JSONSchemaPropsOrArray",
            Special::SchemaOrBool => "JSONSchemaPropsOrBool",
            Special::SchemaOrStrings => "JSONSchemaPropsOrStringArray",
        }
    }
}

impl IntType {
    /// Lowest and highest value.
    pub fn bounds(self) -> (i64, i64) {
        match self {
            IntType::I8 => (i8::MIN.into(), i8::MAX.into()),
            IntType::I16 => (i16::MIN.into(), i16::MAX.into()),
            IntType::I32 => (i32::MIN.into(), i32::MAX.into()),
            IntType::I64 => (i64::MIN, i64::MAX),
            IntType::U8 => (0, u8::MAX.into()),
            IntType::U16 => (0, u16::MAX.into()),
            IntType::U32 => (0, u32::MAX.into()),
        }
    }

    /// Whether `value` is in the range.
    pub fn fits(self, value: i64) -> bool {
        let (min, max) = self.bounds();
        (min..=max).contains(&value)
    }

    /// Name in Go's reflection.
    pub fn go_kind(self) -> &'static str {
        match self {
            IntType::I8 => "int8",
            IntType::I16 => "int16",
            IntType::I32 => "int32",
            IntType::I64 => "int64",
            IntType::U8 => "uint8",
            IntType::U16 => "uint16",
            IntType::U32 => "uint32",
        }
    }

    /// Result of Go's conversion of `value` to this type.
    pub fn wrap(self, value: i64) -> i64 {
        match self {
            IntType::I8 => i64::from(value as i8),
            IntType::I16 => i64::from(value as i16),
            IntType::I32 => i64::from(value as i32),
            IntType::I64 => value,
            IntType::U8 => i64::from(value as u8),
            IntType::U16 => i64::from(value as u16),
            IntType::U32 => i64::from(value as u32),
        }
    }
}

fn type_finds_default(ty: &Type, ancestors: &mut Vec<*const Struct>) -> bool {
    match ty {
        Type::Struct(ty) => ty.finds_default(ancestors),
        Type::List(list) => type_finds_default(&list.item, ancestors),
        Type::Map(map) => type_finds_default(&map.value, ancestors),
        _ => false,
    }
}

impl Type {
    /// Whether a value of this type can hold a struct with defaults.
    pub(crate) fn leads_to_defaults(&self) -> bool {
        match self {
            Type::Struct(ty) => ty.has_defaults(),
            Type::List(list) => list.item.leads_to_defaults(),
            Type::Map(map) => map.value.leads_to_defaults(),
            _ => false,
        }
    }

    /// The struct, if this is one.
    pub fn as_struct(&self) -> Option<&Arc<Struct>> {
        match self {
            Type::Struct(ty) => Some(ty),
            _ => None,
        }
    }
}
