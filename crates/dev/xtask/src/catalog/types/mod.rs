//! Struct types: one file for each Go package, one for the removed versions of stored kinds, and the list of kinds
//! that are only decoded.

mod fields;
mod names;
mod packages;

use super::input::{self, Line};
use super::releases::Release;
use super::resources::Discovery;
use super::{DATA, Files};
use crate::Outcome;
use crate::catalog::merged::Merged;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Field, NESTING_MAX, Type};
use fields::{Writer, members};
use names::{definition_name, file_name, openapi_package};
pub(super) use packages::{ApiPackage, packages};
use pintle_meta::KubernetesVersion;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;
use std::rc::Rc;

/// Name of the table of kinds that are only decoded. Its format has no comments.
pub(super) const OUTDATED: &str = "outdated.facts";

/// Metadata, which is always printed the same way.
const METADATA: [&str; 3] = ["TypeMeta", "ObjectMeta", "ListMeta"];

/// Structs by their name in OpenAPI.
type Structs = BTreeMap<String, Rc<Declaration>>;

/// Generates the tables, with the structs and fields of all releases.
pub(super) fn make(releases: &[Release<'_>], repository: &Path) -> Result<Files, Failure> {
    let mut all = Table::new();
    for release in releases {
        add_struct_lines(&mut all, structs_of(release, repository)?, release.version)?;
    }

    let mut files = Files::new();
    for merged in all.values() {
        let path = if merged.is_in_use {
            format!("types/{}.facts", file_name(&merged.package))
        } else {
            "removed/types.facts".to_owned()
        };
        append(files.entry(Path::new(DATA).join(path)).or_default(), merged);
    }

    files.insert(Path::new(DATA).join(OUTDATED), outdated(releases, &all));
    Ok(files)
}

/// Structs that a release serves, or decodes from storage.
fn structs_of(release: &Release<'_>, repository: &Path) -> Result<BTreeMap<String, StructLines>, Failure> {
    let Release { packages, discovery, .. } = release;
    let checkout = release.checkout;

    let edited = Edited::read(checkout, repository)?;
    let in_use = reachable(checkout, [edited.types, served_kinds(packages, discovery)?].concat())?;
    let mut structs = reachable(checkout, stored_kinds(packages, discovery))?;
    structs.extend(in_use.clone());

    let mut writer = Writer::new(checkout, packages, edited.distinct_from_nil)?;
    let mut table = BTreeMap::new();
    for (name, declaration) in structs {
        let is_in_use = in_use.contains_key(&name);
        // Objects of removed versions are converted before anything validates them.
        let printed = if is_in_use { printed_names(checkout, &declaration)? } else { None };

        let lines = StructLines {
            package: declaration.source.package.clone(),
            is_in_use,
            heading: fields::heading(&declaration)?,
            members: writer.lines(&declaration)?,
            printed,
        };
        table.insert(name, lines);
    }

    writer.finish()?;
    Ok(table)
}

/// Appends a struct to the text of its file.
fn append(text: &mut String, merged: &MergedStruct) {
    let package = format!("package {}\n", openapi_package(&merged.package));
    if !text.contains(&package) {
        text.push_str(&package);
    }
    text.push_str(&merged.lines.to_string());
}

/// Table of the kinds that can be decoded although they are not served: one line per group and version.
fn outdated(releases: &[Release<'_>], table: &Table) -> String {
    let mut unused: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for package in releases.iter().flat_map(|release| &release.packages) {
        for (name, kind) in &package.kinds {
            if !table.get(&definition_name(kind)).is_some_and(|merged| merged.is_in_use) {
                unused.entry(package.api_version()).or_default().insert(name.as_str());
            }
        }
    }

    let mut text = String::new();
    for (api_version, kinds) in unused {
        let kinds: Vec<&str> = kinds.into_iter().collect();
        let _ = writeln!(text, "{api_version} {}", kinds.join(" "));
    }
    text
}

/// Content of [`input::TYPES`].
#[derive(Default)]
struct Edited {
    /// Types that no resource refers to.
    types: Vec<Rc<Declaration>>,
    /// Lines `nil STRUCT.FIELD`.
    distinct_from_nil: Vec<Line>,
}

impl Edited {
    fn read(checkout: &Checkout, repository: &Path) -> Result<Edited, Failure> {
        let mut edited = Edited::default();
        let mut problems = Vec::new();
        for line in input::lines(&repository.join(input::TYPES))? {
            match line.text.split(' ').collect::<Vec<_>>().as_slice() {
                ["nil", _] => edited.distinct_from_nil.push(line.clone()),
                ["types", path, names @ ..] => {
                    let package = checkout.package(path).map_err(|error| line.error(error))?;
                    for name in names {
                        match package.find(name).filter(|found| found.fields().is_some()) {
                            Some(found) => edited.types.push(found),
                            None => problems.push(line.error(format!("{path} has no struct {name}"))),
                        }
                    }
                }
                _ => {
                    problems.push(line.error("expected `types IMPORT_PATH STRUCT...` or `nil STRUCT.FIELD`"))
                }
            }
        }
        Failure::all(problems).map(|()| edited)
    }
}

/// Kinds that a resource serves or stores, with their lists.
fn served_kinds(packages: &[ApiPackage], discovery: &Discovery) -> Result<Vec<Rc<Declaration>>, Failure> {
    let mut found = Vec::new();
    for kind in discovery.kinds() {
        let package =
            packages.iter().find(|package| package.group == kind.group && package.version == kind.version);
        let find = |name: &str| package.and_then(|package| package.kinds.get(name)).cloned();

        let missing =
            || Failure::Found(format!("api/discovery names the kind {kind}, which no types.go has"));
        found.push(find(&kind.name).ok_or_else(missing)?);
        found.extend(find(&format!("{}List", kind.name)));
    }
    Ok(found)
}

/// Kinds of the stored resources, in all versions and groups that kube-apiserver decodes, except unimplemented ones:
/// read without a conversion, their objects would lose fields.
fn stored_kinds(packages: &[ApiPackage], discovery: &Discovery) -> Vec<Rc<Declaration>> {
    let mut kinds = Vec::new();
    for package in packages.iter().filter(|package| !discovery.has_left_out(&package.api_version())) {
        let stored = discovery.resources.iter().filter(|resource| resource.stored_as.is_some());
        kinds.extend(stored.filter_map(|resource| package.kinds.get(&resource.kind)).cloned());
    }
    kinds
}

/// The structs in `pending`, and all that they refer to.
fn reachable(checkout: &Checkout, mut pending: Vec<Rc<Declaration>>) -> Result<Structs, Failure> {
    let mut found = Structs::new();
    while let Some(declaration) = pending.pop() {
        if found.insert(definition_name(&declaration), Rc::clone(&declaration)).is_some() {
            continue;
        }

        let mut types = vec![declaration.definition()];
        if let Some(fields) = declaration.fields() {
            let is_encoded = |field: &_| fields::is_in_json(field) || fields::number(field).is_some();
            types = fields.into_iter().filter(is_encoded).map(|field| field.ty).collect();
        }
        for ty in &types {
            pending.extend(checkout.resolve(&declaration.source, element(ty))?);
        }
    }
    found.retain(|_, declaration| declaration.fields().is_some());
    Ok(found)
}

/// Type inside all pointers, lists and maps.
fn element(ty: &Type) -> &Type {
    match ty {
        Type::Pointer(inner) | Type::Slice(inner) | Type::Map(_, inner) => element(inner),
        other => other,
    }
}

/// Errors print values of the internal types, whose fields may differ from those of the versioned ones.
///
/// Printed field names of a type, in order, if they differ from those of the versioned type: `Name`, or `Name=ZERO`
/// for a field that only the internal type has.
fn printed_names(checkout: &Checkout, versioned: &Declaration) -> Result<Option<String>, Failure> {
    let Some(path) = internal_package(checkout, &versioned.source.package) else { return Ok(None) };
    let internal = checkout.package(&path)?.find(&versioned.name);
    let Some(internal) = internal.filter(|internal| internal.fields().is_some()) else { return Ok(None) };
    let printed = flattened(checkout, &internal, NESTING_MAX)?;

    let mut members = members(checkout, versioned)?;
    members.retain(|member| member.inline.is_none());
    members.retain(|member| !METADATA.iter().any(|name| member.go_path.split('.').next() == Some(name)));
    let own: Vec<_> = members.iter().map(|member| &member.field.name).collect();
    if printed.iter().map(|field| &field.name).eq(own.iter().copied()) {
        return Ok(None);
    }

    let word = |field: &Field| {
        if own.contains(&&field.name) {
            return Some(field.name.to_string());
        }
        Some(format!("{}={}", field.name, zero(&field.ty)?))
    };
    // If the internal type has an additional struct, error messages print another version.
    let words: Option<Vec<String>> = printed.iter().map(word).collect();
    Ok(words.map(|words| words.join(",")))
}

/// Import path of the internal version of a group, if it has one.
fn internal_package(checkout: &Checkout, versioned: &str) -> Option<String> {
    let (group, _) = versioned.rsplit_once('/').filter(|(_, version)| names::is_version(version))?;
    let path = match group.strip_prefix("k8s.io/api/") {
        Some(name) => format!("k8s.io/kubernetes/pkg/apis/{name}"),
        None => group.to_owned(),
    };
    checkout.directory(&path).is_ok().then_some(path)
}

/// Fields of a struct without metadata, with those of embedded structs in their place.
fn flattened(checkout: &Checkout, ty: &Declaration, depth: usize) -> Result<Vec<Field>, Failure> {
    let depth = depth.checked_sub(1).ok_or_else(|| ty.error("this struct embeds itself"))?;
    let mut fields = Vec::new();
    for field in ty.fields().into_iter().flatten() {
        if !field.is_embedded {
            fields.push(field);
        } else if !METADATA.contains(&field.name.as_str()) {
            let embedded = checkout.resolve(&ty.source, field.ty.without_pointer())?;
            let embedded = embedded.ok_or_else(|| ty.source.error(field.line, "unknown embedded type"))?;
            fields.extend(flattened(checkout, &embedded, depth)?);
        }
    }
    Ok(fields)
}

/// Zero value of a Go type as JSON; `None` for types with a name of their own.
fn zero(ty: &Type) -> Option<&'static str> {
    match ty {
        Type::Pointer(_) | Type::Slice(_) | Type::Map(..) => Some("null"),
        Type::Named { import: None, name } => match name.as_str() {
            "bool" => Some("false"),
            "int" | "int32" | "int64" => Some("0"),
            "string" => Some("\"\""),
            _ => None,
        },
        _ => None,
    }
}

/// Structs by their name in OpenAPI.
type Table = BTreeMap<String, MergedStruct>;

/// One struct in one release.
struct StructLines {
    /// Import path.
    package: String,
    /// Whether the release serves it, and does not only decode it from storage.
    is_in_use: bool,
    /// Line `struct NAME`.
    heading: String,
    /// Lines of the fields and of the inlined structs, without indentation.
    members: Vec<String>,
    /// Field names in errors, if they differ from those of the members.
    printed: Option<String>,
}

/// One struct in the releases that have it.
#[derive(Default)]
struct MergedStruct {
    /// Import path.
    package: String,
    /// Whether one of them serves it.
    is_in_use: bool,
    lines: Merged,
    /// Members of all of them.
    members: Vec<String>,
}

/// Adds the structs of a release that is older than those in `table`.
fn add_struct_lines(
    table: &mut Table,
    structs: BTreeMap<String, StructLines>,
    release: KubernetesVersion,
) -> Outcome {
    let mut problems = Vec::new();
    for (name, older) in structs {
        let merged = table.entry(name.clone()).or_default();
        if older.is_in_use && !merged.is_in_use {
            // Clients see it only in the older release.
            *merged = MergedStruct { is_in_use: true, ..MergedStruct::default() };
        }

        // Servers of two releases would misread what the other one has stored.
        if let Some(member) = older.members.iter().find(|member| contradicts(&merged.members, member)) {
            let reason = "a later release has its name or number with another type or number";
            problems.push(Failure::Found(format!("{name} has `{member}` in {release}; {reason}")));
        }

        merged.lines.add(&older.text(), release);
        merged.package = older.package;
        merged.members.extend(older.members);
    }
    Failure::all(problems)
}

impl StructLines {
    fn text(&self) -> String {
        let mut lines = vec![self.heading.clone()];
        lines.extend(self.members.iter().map(|member| format!("  {member}")));
        lines.extend(self.printed.iter().map(|names| format!("  printed {names}")));
        lines.join("\n")
    }
}

/// Whether one of `members` has the name or the number of the member in `line`, and another encoding.
fn contradicts(members: &[String], line: &str) -> bool {
    let member = Member::of(line);
    members.iter().map(|known| Member::of(known)).any(|known| known.collides_with(&member) && known != member)
}

/// Words of a member that decide how it is encoded.
#[derive(PartialEq)]
struct Member<'a> {
    name: &'a str,
    ty: &'a str,
    /// Protobuf number, or `-`.
    number: &'a str,
}

impl<'a> Member<'a> {
    fn of(line: &'a str) -> Member<'a> {
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            ["inline", name, number, ty] | [name, ty, number, ..] => Member { name, ty, number },
            _ => unreachable!("the writer gives each member a name, a type and a number"),
        }
    }

    fn collides_with(&self, other: &Member<'_>) -> bool {
        self.name == other.name || (self.number != "-" && self.number == other.number)
    }
}
