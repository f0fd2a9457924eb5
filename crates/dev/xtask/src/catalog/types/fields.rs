//! Lines of one struct, from the tags and markers of its fields. `load/types.rs` of the crate catalog has the grammar.

use super::names::{derived_go_type, go_type, reference, special_word};
use super::packages::{ApiPackage, Enums};
use crate::Outcome;
use crate::catalog::input::Line;
use crate::catalog::{capitalized, proto};
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Field, NESTING_MAX, Source, Type, marker_values};
use pintle_meta::value::{parse, to_json};
use std::collections::{HashMap, HashSet};
use std::fmt::Display;
use std::rc::Rc;

/// Predeclared types that the tables have.
const SCALARS: [&str; 5] = ["bool", "float64", "int32", "int64", "string"];

/// Field in the JSON of a struct: one of its own, or of a struct that it embeds.
pub(super) struct Member {
    pub(super) field: Field,
    /// Names of the embedded structs that lead to it, and its own: `TypeMeta.Kind`.
    pub(super) go_path: String,
    /// The struct that the field embeds without a JSON name. Its members follow.
    pub(super) inline: Option<Rc<Declaration>>,
    source: Rc<Source>,
}

impl Member {
    fn is_promoted(&self) -> bool {
        self.go_path != self.field.name.as_str()
    }

    fn markers(&self, name: &str) -> Vec<&str> {
        marker_values(self.source.markers(self.field.line), name)
    }

    fn error(&self, reason: impl Display) -> Failure {
        self.source.error(self.field.line, format!("{}: {reason}", self.field.name))
    }
}

/// Members of a struct, in order. One with JSON code of its own has only the structs that it embeds.
pub(super) fn members(checkout: &Checkout, owner: &Declaration) -> Result<Vec<Member>, Failure> {
    let mut members = Vec::new();
    add_members(checkout, owner, "", &mut members)?;
    if has_own_json(checkout, owner)? {
        members.retain(|member| member.inline.is_some());
    }
    Ok(members)
}

fn add_members(checkout: &Checkout, owner: &Declaration, prefix: &str, members: &mut Vec<Member>) -> Outcome {
    if prefix.matches('.').count() > NESTING_MAX {
        return Err(owner.error("this struct embeds itself"));
    }

    for field in owner.fields().into_iter().flatten().filter(is_in_json) {
        let is_inline = field.is_embedded && json_name(&field).is_empty();
        let inline =
            if is_inline { checkout.resolve(&owner.source, field.ty.without_pointer())? } else { None };

        let go_path = format!("{prefix}{}", field.name);
        let inner_prefix = format!("{go_path}.");
        members.push(Member { field, go_path, inline: inline.clone(), source: Rc::clone(&owner.source) });
        if let Some(inline) = inline {
            add_members(checkout, &inline, &inner_prefix, members)?;
        }
    }
    Ok(())
}

/// Whether Go's JSON has the field, unless its struct has JSON code of its own.
pub(super) fn is_in_json(field: &Field) -> bool {
    field.tag("json") != Some("-") && (field.is_embedded || field.name.starts_with(char::is_uppercase))
}

/// Protobuf number. The wire type in the same tag is often wrong; the loader derives it from the Go type.
pub(super) fn number(field: &Field) -> Option<u32> {
    field.tag("protobuf")?.split(',').nth(1)?.parse().ok()
}

fn json_name(field: &Field) -> &str {
    field.tag("json").and_then(|tag| tag.split(',').next()).unwrap_or_default()
}

fn has_own_json(checkout: &Checkout, ty: &Declaration) -> Result<bool, Failure> {
    Ok(checkout.package(&ty.source.package)?.method(&ty.name, "MarshalJSON").is_some())
}

/// First line of a struct.
pub(super) fn heading(owner: &Declaration) -> Result<String, Failure> {
    match marker_values(owner.markers(), "structType").as_slice() {
        [] | ["granular"] => Ok(format!("struct {}", owner.name)),
        ["atomic"] => Ok(format!("struct {} atomic", owner.name)),
        other => Err(owner.error(format!("unknown +structType={}", other.join(",")))),
    }
}

/// Writer of the lines of structs.
pub(super) struct Writer<'a> {
    checkout: &'a Checkout,
    enums: Enums,
    /// Names of the protobuf messages, by import path.
    messages: HashMap<&'a str, HashSet<String>>,
    /// Lines `nil STRUCT.FIELD` of the input, and whether a field has matched.
    distinct_from_nil: Vec<(Line, bool)>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        checkout: &'a Checkout,
        packages: &'a [ApiPackage],
        nil: Vec<Line>,
    ) -> Result<Self, Failure> {
        let mut messages = HashMap::new();
        for package in packages {
            let path = checkout.directory(&package.path)?.join("generated.proto");
            messages.insert(package.path.as_str(), proto::messages(&path)?.into_keys().collect());
        }
        let distinct_from_nil = nil.into_iter().map(|line| (line, false)).collect();
        Ok(Writer { checkout, enums: Enums::read(checkout, packages)?, messages, distinct_from_nil })
    }

    /// Fails if a line of the input matched no field.
    pub(super) fn finish(self) -> Outcome {
        let unused = self.distinct_from_nil.iter().filter(|(_, is_used)| !is_used);
        Failure::all(unused.map(|(line, _)| line.error("no struct has this field with omitempty")).collect())
    }

    /// Lines of the fields of a struct, without indentation.
    pub(super) fn lines(&mut self, owner: &Declaration) -> Result<Vec<String>, Failure> {
        let mut lines = Vec::new();
        let mut numbers = HashSet::new();
        for member in members(self.checkout, owner)? {
            let number = self.number_of(owner, &member)?;
            if let Some(number) = number
                && !numbers.insert(number)
            {
                return Err(member.error(format!("another field has the protobuf number {number}")));
            }

            match (&member.inline, number) {
                (Some(inline), Some(number)) => {
                    let target = reference(inline, &owner.source.package);
                    lines.push(format!("inline {} {number} {target}", member.go_path));
                }
                (Some(_), None) => {}
                (None, _) => lines.push(self.words(owner, &member, number)?.join(" ")),
            }
        }
        Ok(lines)
    }

    /// Promoted fields have no number of their own, but one in the embedded struct.
    fn number_of(&self, owner: &Declaration, member: &Member) -> Result<Option<u32>, Failure> {
        if member.is_promoted() {
            return Ok(None);
        }

        // Without a number, the field would be accepted and never stored.
        let messages = self.messages.get(owner.source.package.as_str());
        let is_message = messages.is_some_and(|names| names.contains(owner.name.as_str()));
        let number = number(&member.field);
        if is_message && number.is_none() && member.go_path != "TypeMeta" {
            return Err(member.error("has no protobuf number in its tag, although its struct is a message"));
        }
        Ok(number)
    }

    fn words(
        &mut self,
        owner: &Declaration,
        member: &Member,
        number: Option<u32>,
    ) -> Result<Vec<String>, Failure> {
        let own = owner.source.package.as_str();
        let name = json_name(&member.field);
        if name.is_empty() {
            return Err(member.error("has no JSON name in its tag"));
        }

        let written = member.field.ty.without_pointer();
        let ty = self.type_word(written, &member.source, own, NESTING_MAX)?;
        let ty = ty.ok_or_else(|| {
            member.error(format!("the tables have no type for {}", member.field.written_type))
        })?;
        let number = number.map_or("-".to_owned(), |number| number.to_string());
        let mut words = vec![name.to_owned(), ty.clone(), number];

        if member.go_path != capitalized(name) {
            words.push(format!("as={}", member.go_path));
        }
        let in_go = go_type(written, &member.source, own);
        if in_go != derived_go_type(&ty, own) {
            words.push(format!("go={in_go}"));
        }

        let named = self.checkout.resolve(&member.source, written)?;
        let is_nullable =
            named.is_some_and(|named| marker_values(named.markers(), "protobuf.nullable") == ["true"]);
        if ty.starts_with("[]") && is_nullable {
            words.push("boxed".to_owned());
        }

        words.extend(self.presence(owner, member)?.into_iter().map(str::to_owned));
        words.extend(merging(member)?);
        words.extend(self.default(member)?);
        let element = self.checkout.resolve(&member.source, super::element(written))?;
        words.extend(element.and_then(|element| self.enums.flag(&element)));
        Ok(words)
    }

    /// Type in the tables: `string`, `[]@Volume`, `map:quantity`...
    fn type_word(
        &self,
        ty: &Type,
        source: &Source,
        own: &str,
        depth: usize,
    ) -> Result<Option<String>, Failure> {
        let Some(depth) = depth.checked_sub(1) else { return Ok(None) };
        let wrapped = |prefix: &str, inner: &Type| {
            Ok(self.type_word(inner, source, own, depth)?.map(|inner| format!("{prefix}{inner}")))
        };

        if let Some(named) = self.checkout.resolve(source, ty)? {
            return match (named.fields(), has_own_json(self.checkout, &named)?) {
                (Some(_), true) => Ok(special_word(&named.name).map(str::to_owned)),
                (Some(_), false) => Ok(Some(reference(&named, own))),
                (None, true) => Ok(None),
                (None, false) => self.type_word(&named.definition(), &named.source, own, depth),
            };
        }
        match ty {
            Type::Slice(item) => match item.as_ref() {
                Type::Named { import: None, name } if name == "byte" => Ok(Some("bytes".to_owned())),
                Type::Pointer(target) => wrapped("[]*", target),
                item => wrapped("[]", item),
            },
            Type::Map(_, value) => wrapped("map:", value),
            Type::Any => Ok(Some("json".to_owned())),
            Type::Named { import: None, name } if SCALARS.contains(&name.as_str()) => {
                Ok(Some(name.to_string()))
            }
            _ => Ok(None),
        }
    }

    /// Flags that say when the field is printed, and whether OpenAPI requires it.
    fn presence(&mut self, owner: &Declaration, member: &Member) -> Result<Vec<&'static str>, Failure> {
        let mut words = Vec::new();
        for option in member.field.tag("json").unwrap_or_default().split(',').skip(1) {
            words.push(match option {
                "omitempty" if self.is_distinct_from_nil(owner, member) => "nil",
                "omitempty" => "empty",
                "omitzero" => "zero",
                other => return Err(member.error(format!("unknown JSON option {other:?}"))),
            });
        }
        words.sort_by_key(|word| *word == "zero");

        let is_optional = !words.is_empty() || !member.markers("optional").is_empty();
        if matches!(member.field.ty, Type::Pointer(_)) {
            words.push("ptr");
        }
        if !is_optional || !member.markers("required").is_empty() {
            words.push("req");
        }
        Ok(words)
    }

    fn is_distinct_from_nil(&mut self, owner: &Declaration, member: &Member) -> bool {
        let name = format!("{}.{}", owner.name, json_name(&member.field));
        let Some((_, is_used)) = self.distinct_from_nil.iter_mut().find(|(line, _)| line.split().1 == name)
        else {
            return false;
        };
        *is_used = true;
        true
    }

    /// `+default=JSON`, or `+default=ref(CONSTANT)`.
    fn default(&self, member: &Member) -> Result<Option<String>, Failure> {
        let Some(written) = member.markers("default").pop() else { return Ok(None) };
        let json = match written.strip_prefix("ref(").and_then(|rest| rest.strip_suffix(')')) {
            Some(constant) => {
                let (package, name) = constant.rsplit_once('.').unwrap_or((&member.source.package, constant));
                let value =
                    self.checkout.string_constant(package, name).map_err(|error| member.error(error))?;
                format!("{value:?}")
            }
            None => written.to_owned(),
        };

        let value =
            parse(json.as_bytes()).map_err(|_| member.error(format!("the default {json} is not JSON")))?;
        // Spaces separate the flags. Compact JSON has them only in strings.
        Ok(Some(format!("default={}", String::from_utf8_lossy(&to_json(&value)).replace(' ', "\\u0020"))))
    }
}

/// Flags for server-side apply and strategic merge patches.
fn merging(member: &Member) -> Result<Vec<String>, Failure> {
    let mut words = Vec::new();
    match (member.markers("listType").as_slice(), member.markers("listMapKey").as_slice()) {
        ([], []) => {}
        ([list @ ("atomic" | "set")], _) => words.push(format!("list={list}")),
        (["map"], keys @ [_, ..]) => words.push(format!("list=map:{}", keys.join(","))),
        _ => return Err(member.error("expected +listType=atomic, set, or map with +listMapKey")),
    }
    match [member.markers("mapType"), member.markers("structType")].concat().as_slice() {
        [] => {}
        [members @ ("atomic" | "granular")] => words.push(format!("members={members}")),
        _ => return Err(member.error("expected one +mapType or +structType, atomic or granular")),
    }

    let strategies = member.field.tag("patchStrategy").unwrap_or_default();
    let key = member.field.tag("patchMergeKey").unwrap_or_default();
    if !strategies.split(',').all(|strategy| matches!(strategy, "" | "merge" | "replace" | "retainKeys")) {
        return Err(member.error(format!("unknown patchStrategy {strategies:?}")));
    }
    if !strategies.is_empty() || !key.is_empty() {
        words.push(format!("patch={strategies}:{key}"));
    }
    Ok(words)
}
