//! Finds what a name in a comment can mean. If it can mean several declarations, all of them are compared.
//!
//! ```text
//! apps.ValidateRollback        function in a package `apps`, or in `apps/validation`
//! regexp/syntax.Parse          the segments before the last one are parts of the import path
//! priority.Plugin              type with all its methods; `priority.Plugin.Admit` is one of them
//! k8s.io/apiserver/pkg/audit   whole package
//! metav1.Status                package by an alias that upstream imports it with
//! GraphBuilder.Run             in any package that another name leads to
//! ```

use super::Inventory;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Keyword, Package, tokens};
use indicatif::ProgressBar;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;

/// Import paths by a name that stands for them.
type Paths = HashMap<String, BTreeSet<String>>;

/// Declarations of each name; none if it is not found. Advances `progress` for each package and each name.
pub(super) fn all<'a>(
    checkout: &Checkout,
    names: impl Iterator<Item = &'a str>,
    progress: &ProgressBar,
) -> Result<BTreeMap<String, Inventory>, Failure> {
    let by_name = paths_by_name(checkout, progress)?;
    let mut found = BTreeMap::new();
    for name in names {
        let mut declarations = whole_package(checkout, name)?;
        if declarations.is_empty() {
            declarations = qualified(checkout, &by_name, name)?;
        }
        found.insert(name, declarations);
        progress.inc(1);
    }

    let known = checkout.packages_read();
    let by_alias = paths_by_alias(checkout, &known);
    for (name, declarations) in found.iter_mut().filter(|(_, declarations)| declarations.is_empty()) {
        *declarations = qualified(checkout, &by_alias, name)?;
        if declarations.is_empty() {
            declarations.extend(known.iter().flat_map(|package| members(package, name)));
        }
    }

    let inventory = |declarations: Vec<Rc<Declaration>>| {
        let mut inventory = Inventory::default();
        declarations.iter().for_each(|declaration| inventory.add_declaration(checkout, declaration));
        inventory
    };
    Ok(found.into_iter().map(|(name, declarations)| (name.to_owned(), inventory(declarations))).collect())
}

fn paths_by_name(checkout: &Checkout, progress: &ProgressBar) -> Result<Paths, Failure> {
    let mut paths = Paths::new();
    for path in checkout.import_paths() {
        let directory = path.rsplit('/').next();
        let validated_group = path.strip_suffix("/validation").and_then(|group| group.rsplit('/').next());
        let clause = checkout.package_name(path)?;
        for name in [directory, validated_group, clause.as_deref()].into_iter().flatten() {
            paths.entry(name.to_owned()).or_default().insert(path.to_owned());
        }
        progress.inc(1);
    }
    Ok(paths)
}

fn paths_by_alias(checkout: &Checkout, packages: &[Rc<Package>]) -> Paths {
    let declarations = packages.iter().flat_map(|package| &package.declarations);
    let mut sources: Vec<_> = declarations.map(|declaration| &declaration.source).collect();
    sources.dedup_by(|left, right| Rc::ptr_eq(left, right));

    let mut paths = Paths::new();
    for (alias, path) in sources.iter().flat_map(|source| &source.imports) {
        if checkout.directory(path).is_ok() {
            paths.entry(alias.clone()).or_default().insert(path.clone());
        }
    }
    paths
}

fn whole_package(checkout: &Checkout, name: &str) -> Result<Vec<Rc<Declaration>>, Failure> {
    let Some((_, last)) = name.rsplit_once('/') else { return Ok(Vec::new()) };
    let ending = format!("/{last}");

    let mut found = Vec::new();
    for path in checkout.import_paths().filter(|path| path.ends_with(&ending) && has_segments(path, name)) {
        found.extend(checkout.package(path)?.declarations.iter().cloned());
    }
    Ok(found)
}

/// `[SEGMENTS/]PACKAGE.MEMBERS`
fn qualified(checkout: &Checkout, paths: &Paths, name: &str) -> Result<Vec<Rc<Declaration>>, Failure> {
    let (segments, last) = name.rsplit_once('/').unwrap_or(("", name));
    let Some((package, rest)) = last.split_once('.') else { return Ok(Vec::new()) };

    let mut found = Vec::new();
    for path in paths.get(package).into_iter().flatten().filter(|path| has_segments(path, segments)) {
        found.extend(members(&*checkout.package(path)?, rest));
    }
    Ok(found)
}

/// Whether `path` has the segments of `wanted` in their order.
fn has_segments(path: &str, wanted: &str) -> bool {
    let mut segments = path.split('/');
    wanted.split('/').filter(|part| !part.is_empty()).all(|wanted| segments.any(|segment| segment == wanted))
}

/// Declarations that `NAME` or `TYPE.NAME` means in a package.
fn members(package: &Package, name: &str) -> Vec<Rc<Declaration>> {
    let select = |is_meant: &dyn Fn(&Declaration) -> bool| -> Vec<Rc<Declaration>> {
        package.declarations.iter().filter(|declaration| is_meant(declaration)).cloned().collect()
    };
    let (ty, member) = name.split_once('.').unwrap_or((name, ""));

    // A method, or a declaration with all its methods.
    let found = select(&|candidate| {
        *candidate.receiver.as_ref().unwrap_or(&candidate.name) == ty
            && (member.is_empty() || candidate.name == member)
    });
    match member {
        _ if !found.is_empty() => found,
        // A method of any type.
        "" => select(&|candidate| candidate.name == name),
        // A field, or a method of an interface, is part of its type.
        _ => select(&|candidate| {
            candidate.name == ty
                && candidate.keyword == Keyword::Type
                && tokens::contains(&candidate.tokens, member)
        }),
    }
}
