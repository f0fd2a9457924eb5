//! Struct types. One line each:
//!
//! ```text
//! package NAME
//! struct NAME [atomic]
//!   inline GONAME NUMBER TYPE
//!   JSONNAME TYPE NUMBER|- FLAG...
//!   printed GONAME[=ZERO],...      names in errors, if they differ from the fields above
//! amend NAME [JSONNAME]            the next members belong to an earlier struct, before this field or at its end
//! ```
//! TYPE is a scalar, a special name, `@STRUCT`, `[]TYPE`, `[]*TYPE` or `map:TYPE`; the flags are below. The
//! overlay adds what published schemas do not contain; its format is in `overlay`. In both, a line may
//! end with the conditions of [`KubernetesVersion::select_line`].
//!
//! Flags after the type and number of a field:
//!
//! ```text
//! empty | zero        omitempty, omitzero        ptr | req           Go pointer; required in OpenAPI
//! as=GONAME           go=GOTYPE                  default=JSON        enum=A|B (%20 is a space, "" an empty string)
//! list=atomic|set|map:KEY,KEY                    members=atomic|granular
//! boxed               list with its own message in protobuf
//! patch=merge,retainKeys:KEY
//! ```

use super::overlay::Overlay;
use pintle_meta::value::parse;
use pintle_meta::{GroupVersion, GroupVersionKind, KubernetesVersion, Str, Value};
use pintle_schema::types::{
    Field, Inline, IntType, ListMarker, ListType, MapMarker, MapType, Omit, Patch, Special, Struct, Type,
};
use std::collections::HashMap;
use std::sync::Arc;

/// Type whose quantities kube-apiserver rounds to thousandths in the package [`CORE`].
const RESOURCE_LIST: &str = "v1.ResourceList";
const CORE: &str = "io.k8s.api.core.v1";

/// Types whose metadata must have no lists, not even empty ones.
const CLAIM_TEMPLATES: [&str; 2] = ["PersistentVolumeClaimTemplate", "ResourceClaimTemplateSpec"];

/// All types by OpenAPI name, and the kinds among them.
pub(crate) struct Definitions {
    pub(crate) structs: HashMap<Str, Arc<Struct>>,
    pub(crate) kinds: HashMap<GroupVersionKind, Arc<Struct>>,
}

/// Lines of a struct.
struct Lines<'a> {
    package: &'a str,
    name: &'a str,
    atomic: bool,
    members: Vec<&'a str>,
    /// Members that it has only in other Kubernetes versions.
    other_members: Vec<&'a str>,
}

impl Definitions {
    /// Parses the data of all packages and the overlay, as this release has them.
    pub(crate) fn read(text: &str, overlay: &str, release: KubernetesVersion) -> Definitions {
        Definitions::read_with(HashMap::new(), text, overlay, release)
    }

    /// [`Definitions::read`] for types that refer to those in `structs`. `kinds` has only the new ones.
    pub(crate) fn read_with(
        mut structs: HashMap<Str, Arc<Struct>>,
        text: &str,
        overlay: &str,
        release: KubernetesVersion,
    ) -> Definitions {
        let mut overlay = Overlay::read(overlay, release);
        let mut struct_lines = split(text, release);
        // These come first, because other types copy their fields.
        struct_lines.sort_by_key(|lines| {
            !matches!(lines.name, "LabelSelector" | "LabelSelectorRequirement" | "ObjectMeta")
        });

        // Types refer to each other, so all of them are created before any gets its fields.
        structs.extend(struct_lines.iter().map(|lines| {
            let openapi_name = Str::from(format!("{}.{}", lines.package, lines.name));
            let go_type = format!("{}.{}", go_package(lines.package), lines.name);

            let mut ty = Struct::new(lines.name, go_type, openapi_name.clone(), lines.atomic);
            let other_names = lines.other_members.iter().filter_map(|member| member.split(' ').next());
            ty.fields_of_other_versions = other_names.map(Str::from).collect();
            (openapi_name, Arc::new(ty))
        }));

        let mut kinds = HashMap::new();
        for lines in &struct_lines {
            let ty = &structs[format!("{}.{}", lines.package, lines.name).as_str()];
            lay_out(ty, lines, &structs, &mut overlay);
            let is_kind = ty.field("kind").is_some_and(|(_, field)| field.go_name == "TypeMeta.Kind");
            if is_kind && let Some(version) = group_version(lines.package) {
                kinds.insert(version.with_kind(lines.name), Arc::clone(ty));
            }
        }

        overlay.check_all_used();
        Definitions { structs, kinds }
    }
}

fn split(text: &str, release: KubernetesVersion) -> Vec<Lines<'_>> {
    let mut package = "";
    let mut struct_lines: Vec<Lines<'_>> = Vec::new();
    // Index of the current struct, and that of its next member.
    let mut current = 0;
    let mut position = 0;

    for whole in text.lines() {
        let Some(line) = release.select_line(whole) else {
            if let Some(lines) = struct_lines.get_mut(current) {
                lines.other_members.extend(whole.strip_prefix("  "));
            }
            continue;
        };

        if let Some(member) = line.strip_prefix("  ") {
            struct_lines[current].members.insert(position, member);
            position += 1;
        } else if let Some(place) = line.strip_prefix("amend ") {
            (current, position) = find_amended(&struct_lines, package, place);
        } else if let Some(name) = line.strip_prefix("package ") {
            package = name;
        } else if let Some(name) = line.strip_prefix("struct ") {
            let (name, atomic) = name.strip_suffix(" atomic").map_or((name, false), |name| (name, true));
            (current, position) = (struct_lines.len(), 0);
            struct_lines.push(Lines {
                package,
                name,
                atomic,
                members: Vec::new(),
                other_members: Vec::new(),
            });
        }
    }
    struct_lines
}

/// Index of the struct that a line `amend` names, and the index at which it gets further members.
fn find_amended(struct_lines: &[Lines<'_>], package: &str, place: &str) -> (usize, usize) {
    let (name, next_field) = place.split_once(' ').unwrap_or((place, ""));
    let index = struct_lines.iter().position(|lines| lines.package == package && lines.name == name);
    let index = index.unwrap_or_else(|| panic!("no facts of {package}.{name}"));

    let members = &struct_lines[index].members;
    let position = members.iter().position(|member| member.split(' ').next() == Some(next_field));
    (index, position.unwrap_or(members.len()))
}

fn lay_out<'a>(
    ty: &Struct,
    lines: &Lines<'a>,
    structs: &HashMap<Str, Arc<Struct>>,
    overlay: &mut Overlay<'a>,
) {
    let mut fields = Vec::new();
    let mut inlines = Vec::new();
    for member in &lines.members {
        if let Some(names) = member.strip_prefix("printed ") {
            ty.print_as(names.split(',').map(printed).collect());
            continue;
        }

        let mut words = member.split(' ');
        let mut word = || words.next().expect("a member has a name, a type and a number");
        let name = word();
        let ty = word();
        let number = word();

        if name == "inline" {
            let target = word();
            let embedded = resolve(target.trim_start_matches('@'), lines.package);
            let embedded = structs.get(&embedded).unwrap_or_else(|| panic!("no facts of {embedded}"));
            let number = number.parse().expect("an inlined struct has a number");
            inlines.push(Inline { go_name: ty.into(), ty: Arc::clone(embedded), number });
        } else {
            let mut field = field(name, ty, number, words, lines.package, structs);
            field.implied = overlay.take(lines.package, lines.name, name);
            if overlay.take_empty(lines.package, lines.name, name) {
                keep_empty(&mut field);
            }
            if name == "metadata" && CLAIM_TEMPLATES.contains(&lines.name) {
                field.ty = with_empty_lists(field.ty.as_struct().expect("metadata is a struct"));
            }
            fields.push(field);
        }
    }

    ty.lay_out(fields, inlines);
}

/// Makes empty and missing differ until they are stored: for a list or a map, or for all those in a label selector.
fn keep_empty(field: &mut Field) {
    let Some(selector) = field.ty.as_struct() else {
        assert_eq!(field.omit, Omit::Empty, "{} is printed when it is empty", field.name);
        field.omit = Omit::Nil;
        return;
    };

    field.ty = with_changed_fields(selector, |member| {
        member.omit = Omit::Nil;
        if let Type::List(list) = &member.ty {
            let item = with_empty_lists(list.item.as_struct().expect("requirements are structs"));
            member.ty =
                Type::List(Arc::new(ListType { item, list_marker: list.list_marker.clone(), ..**list }));
        }
    });
}

/// Copy of a type in which empty and missing lists differ until they are stored.
fn with_empty_lists(ty: &Struct) -> Type {
    with_changed_fields(ty, |field| {
        if matches!(field.ty, Type::List(_)) {
            field.omit = Omit::Nil;
        }
    })
}

fn with_changed_fields(ty: &Struct, change: impl FnMut(&mut Field)) -> Type {
    let mut fields = ty.fields().to_vec();
    fields.iter_mut().for_each(change);

    let copy = Struct::new(ty.go_name.clone(), ty.go_type.clone(), ty.openapi_name.clone(), ty.atomic);
    copy.lay_out(fields, Vec::new());
    Type::Struct(Arc::new(copy))
}

/// Field name, and the value if no version has the field.
fn printed(word: &str) -> (Str, Option<Value>) {
    let (name, zero) = word.split_once('=').map_or((word, None), |(name, zero)| (name, Some(zero)));
    (name.into(), zero.map(|zero| parse(zero.as_bytes()).expect("zeros are JSON")))
}

fn field<'a>(
    name: &'a str,
    expression: &str,
    number: &str,
    words: impl Iterator<Item = &'a str>,
    package: &str,
    structs: &HashMap<Str, Arc<Struct>>,
) -> Field {
    let flags = Flags::read(words);
    let list = List { list_marker: flags.list_marker.clone(), boxed: flags.boxed };
    let ty = type_of(expression, package, structs, &list);

    // `[]byte` is not a list here, but can have the marker of atomic lists.
    let is_atomic_bytes = matches!(ty, Type::Bytes) && flags.list_marker == ListMarker::Atomic;
    let map_marker = if is_atomic_bytes { MapMarker::Atomic } else { flags.map_marker };
    let go_type = flags.go_type.unwrap_or_else(|| Str::from(go_type(&ty, package)));
    let thousandths = go_type == RESOURCE_LIST && package == CORE;

    Field {
        name: name.into(),
        ty,
        go_type,
        thousandths,
        go_name: flags.go_name.unwrap_or_else(|| Str::from(capitalized(name))),
        omit: flags.omit,
        pointer: flags.pointer,
        required: flags.required,
        default: flags.default,
        implied: None,
        allowed: flags.allowed,
        map_marker,
        patch: flags.patch,
        number: number.parse().unwrap_or_default(),
    }
}

/// Flags of a list.
struct List {
    list_marker: ListMarker,
    boxed: bool,
}

fn type_of(text: &str, package: &str, structs: &HashMap<Str, Arc<Struct>>, list: &List) -> Type {
    // Protobuf has no repeated field in a repeated field or map, so the inner list is a message.
    let inner = List { list_marker: ListMarker::Unset, boxed: true };

    if let Some(item) = text.strip_prefix("[]") {
        let (pointer_items, item) = item.strip_prefix('*').map_or((false, item), |item| (true, item));
        let item = type_of(item, package, structs, &inner);
        let list_marker = list.list_marker.clone();
        let boxed = list.boxed;
        return Type::List(Arc::new(ListType { item, pointer_items, list_marker, boxed }));
    }
    if let Some(value) = text.strip_prefix("map:") {
        return Type::Map(Arc::new(MapType { value: type_of(value, package, structs, &inner) }));
    }
    if let Some(name) = text.strip_prefix('@') {
        let name = resolve(name, package);
        return Type::Struct(Arc::clone(structs.get(&name).unwrap_or_else(|| panic!("no facts of {name}"))));
    }

    match text {
        "bool" => Type::Bool,
        "string" => Type::String,
        "bytes" => Type::Bytes,
        "float64" => Type::Float,
        "int32" => Type::Int(IntType::I32),
        "int64" | "int" => Type::Int(IntType::I64),
        "uint32" => Type::Int(IntType::U32),
        "time" => Type::Special(Special::Time),
        "micro-time" => Type::Special(Special::MicroTime),
        "duration" => Type::Special(Special::Duration),
        "quantity" => Type::Special(Special::Quantity),
        "int-or-string" => Type::Special(Special::IntOrString),
        "raw" => Type::Special(Special::RawExtension),
        "fields-v1" => Type::Special(Special::FieldsV1),
        "json" => Type::Special(Special::Json),
        "schema-or-array" => Type::Special(Special::SchemaOrArray),
        "schema-or-bool" => Type::Special(Special::SchemaOrBool),
        "schema-or-strings" => Type::Special(Special::SchemaOrStrings),
        other => panic!("unknown type {other:?}"),
    }
}

/// OpenAPI name of a struct. Names without a dot are in the same package.
fn resolve(name: &str, package: &str) -> Str {
    if name.contains('.') { Str::from(name) } else { Str::from(format!("{package}.{name}")) }
}

/// Go type, as reflect prints it.
fn go_type(ty: &Type, package: &str) -> String {
    match ty {
        Type::Bool => "bool".to_owned(),
        Type::Int(IntType::I32) => "int32".to_owned(),
        Type::Int(IntType::U32) => "uint32".to_owned(),
        Type::Int(_) => "int64".to_owned(),
        Type::Float => "float64".to_owned(),
        Type::String => "string".to_owned(),
        Type::Bytes => "[]uint8".to_owned(),
        Type::Special(special) => special_go_type(*special, go_package(package)),
        Type::Struct(ty) => ty.go_type.to_string(),
        Type::List(list) => {
            format!("[]{}{}", if list.pointer_items { "*" } else { "" }, go_type(&list.item, package))
        }
        Type::Map(map) => format!("map[string]{}", go_type(&map.value, package)),
    }
}

fn special_go_type(special: Special, package: &str) -> String {
    match special {
        Special::Time => "v1.Time".to_owned(),
        Special::MicroTime => "v1.MicroTime".to_owned(),
        Special::Duration => "v1.Duration".to_owned(),
        Special::Quantity => "resource.Quantity".to_owned(),
        Special::IntOrString => "intstr.IntOrString".to_owned(),
        Special::RawExtension => "runtime.RawExtension".to_owned(),
        Special::FieldsV1 => "v1.FieldsV1".to_owned(),
        Special::Json => format!("{package}.JSON"),
        Special::SchemaOrArray => format!("{package}.JSONSchemaPropsOrArray"),
        Special::SchemaOrBool => format!("{package}.JSONSchemaPropsOrBool"),
        Special::SchemaOrStrings => format!("{package}.JSONSchemaPropsOrStringArray"),
    }
}

/// Name of a Go package: the last part of its path.
fn go_package(package: &str) -> &str {
    package.rsplit('.').next().unwrap_or_default()
}

fn capitalized(name: &str) -> String {
    let mut letters = name.chars();
    letters.next().map(|first| first.to_uppercase().chain(letters).collect()).unwrap_or_default()
}

/// API group and version of the kinds in a Go package.
fn group_version(package: &str) -> Option<GroupVersion> {
    let mut parts = package.rsplit('.');
    let version = parts.next()?;
    let name = parts.next()?;
    let group = match name {
        "core" | "meta" => "",
        "apps" | "autoscaling" | "batch" | "extensions" | "policy" => name,
        "rbac" => "rbac.authorization.k8s.io",
        "flowcontrol" => "flowcontrol.apiserver.k8s.io",
        "apiserverinternal" => "internal.apiserver.k8s.io",
        _ if version.starts_with('v') => return Some(GroupVersion::new(format!("{name}.k8s.io"), version)),
        _ => return None,
    };
    Some(GroupVersion::new(group, version))
}

/// Flags of a field.
struct Flags {
    omit: Omit,
    pointer: bool,
    required: bool,
    go_name: Option<Str>,
    go_type: Option<Str>,
    default: Option<Value>,
    allowed: Vec<Str>,
    list_marker: ListMarker,
    boxed: bool,
    map_marker: MapMarker,
    patch: Patch,
}

impl Flags {
    fn read<'a>(words: impl Iterator<Item = &'a str>) -> Flags {
        let mut flags = Flags {
            omit: Omit::Never,
            pointer: false,
            required: false,
            go_name: None,
            go_type: None,
            default: None,
            allowed: Vec::new(),
            list_marker: ListMarker::default(),
            boxed: false,
            map_marker: MapMarker::default(),
            patch: Patch::default(),
        };

        for word in words {
            flags.set(word);
        }
        flags
    }

    fn set(&mut self, word: &str) {
        match word.split_once('=').unwrap_or((word, "")) {
            ("empty", _) => self.omit = Omit::Empty,
            ("nil", _) => self.omit = Omit::Nil,
            ("zero", _) => self.omit = Omit::Zero,
            ("ptr", _) => self.pointer = true,
            ("req", _) => self.required = true,
            ("boxed", _) => self.boxed = true,
            ("as", name) => self.go_name = Some(name.into()),
            ("go", name) => self.go_type = Some(name.into()),
            ("default", json) => self.default = Some(parse(json.as_bytes()).expect("defaults are JSON")),
            ("enum", values) => {
                let word = |value: &str| value.replace("\"\"", "").replace("%20", " ").into();
                self.allowed = values.split('|').map(word).collect();
            }
            ("list", "atomic") => self.list_marker = ListMarker::Atomic,
            ("list", "set") => self.list_marker = ListMarker::Set,
            ("list", keys) => self.list_marker = ListMarker::Map(names(keys.trim_start_matches("map:"))),
            ("members", "atomic") => self.map_marker = MapMarker::Atomic,
            ("members", _) => self.map_marker = MapMarker::Granular,
            ("patch", patch) => self.patch = read_patch(patch),
            (other, _) => panic!("unknown flag {other:?}"),
        }
    }
}

fn read_patch(text: &str) -> Patch {
    let (strategies, key) = text.split_once(':').unwrap_or((text, ""));
    let has = |name: &str| strategies.split(',').any(|strategy| strategy == name);
    let merge = has("merge");
    let replace = has("replace");
    let retain_keys = has("retainKeys");
    Patch { merge, replace, retain_keys, key: key.into() }
}

/// Names in `a,b`.
pub(super) fn names(text: &str) -> Vec<Str> {
    text.split(',').filter(|name| !name.is_empty()).map(Str::from).collect()
}
