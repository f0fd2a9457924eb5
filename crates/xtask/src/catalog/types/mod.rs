//! Struct types: one file for each Go package, one for the removed versions of stored kinds, and the list of kinds
//! that are only decoded.

mod enums;
mod fields;
mod names;
mod packages;
mod printed;

use super::input::{self, Line};
use super::resources::Discovery;
use super::{DATA, Files, group_version};
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Type};
use fields::Writer;
use names::{definition_name, file_name, openapi_package};
pub(super) use packages::{ApiPackage, packages};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;

/// Name of the table of kinds that are only decoded. Its format has no comments.
pub(super) const OUTDATED: &str = "outdated.facts";

/// Structs by their name in OpenAPI.
type Structs = BTreeMap<String, Rc<Declaration>>;

/// Generates the tables.
pub(super) fn make(
    checkout: &Checkout,
    packages: &[ApiPackage],
    discovery: &Discovery,
    repository: &Path,
) -> Result<Files, Failure> {
    let edited = Edited::read(checkout, repository)?;
    let in_use = reachable(checkout, [edited.types, served_kinds(packages, discovery)?].concat())?;
    let mut structs = reachable(checkout, stored_kinds(packages, discovery))?;
    structs.extend(in_use.clone());

    let mut writer = Writer::new(checkout, packages, edited.distinct_from_nil)?;
    let mut files = Files::new();
    for (name, declaration) in &structs {
        let package = &declaration.source.package;
        let is_in_use = in_use.contains_key(name);
        let path = if is_in_use {
            format!("types/{}.facts", file_name(package))
        } else {
            "removed/types.facts".to_owned()
        };

        let text = files.entry(Path::new(DATA).join(path)).or_default();
        let heading = format!("package {}\n", openapi_package(package));
        if !text.contains(&heading) {
            text.push_str(&heading);
        }
        text.push_str(&writer.lines(declaration)?);

        // Objects of removed versions are converted before anything validates them.
        if is_in_use && let Some(names) = printed::names(checkout, declaration)? {
            text.push_str(&format!("  printed {names}\n"));
        }
    }
    writer.finish()?;

    files.insert(Path::new(DATA).join(OUTDATED), outdated(packages, &in_use));
    Ok(files)
}

/// Table of the kinds that can be decoded although they are no longer served: one line per group and version.
fn outdated(packages: &[ApiPackage], in_use: &Structs) -> String {
    let mut lines = BTreeSet::new();
    for package in packages {
        let unused = package.kinds.values().filter(|kind| !in_use.contains_key(&definition_name(kind)));
        let unused: Vec<&str> = unused.map(|kind| kind.name.as_str()).collect();
        if !unused.is_empty() {
            let api_version = group_version(&package.group, &package.version);
            lines.insert(format!("{api_version} {}\n", unused.join(" ")));
        }
    }
    lines.into_iter().collect()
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

/// Kinds of the stored resources, in all versions and groups that kube-apiserver decodes.
fn stored_kinds(packages: &[ApiPackage], discovery: &Discovery) -> Vec<Rc<Declaration>> {
    let stored = discovery.resources.iter().filter(|resource| resource.stored_as.is_some());
    let versions = |kind| packages.iter().filter_map(move |package| package.kinds.get(kind)).cloned();
    stored.map(|resource| resource.kind.as_str()).flat_map(versions).collect()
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
