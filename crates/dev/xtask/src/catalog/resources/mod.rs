//! Resources: names, verbs, versions, columns and strategies. `load/resources.rs` of the crate catalog has the grammar.

mod columns;
mod discovery;
mod edited;
mod registry;

use super::input::{self, Line};
use super::merged::Merged;
use super::openapi::Published;
use super::releases::Release;
use super::types::ApiPackage;
use super::{group_version, is_stable};
use crate::Outcome;
use crate::failure::Failure;
use crate::go::tokens::{elements, member};
use crate::go::{Checkout, Declaration, Token, tokens};
use columns::Printers;
use discovery::group_word;
pub(super) use discovery::{Discovery, Resource, Version, discover};
use edited::{Edited, Entry};
use pintle_meta::KubernetesVersion;
use registry::Store;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::mem;
use std::path::Path;
use std::rc::Rc;

/// Field labels of a stored resource that has no others.
const DEFAULT_FIELDS: &str = "metadata.name,metadata.namespace";
/// Package with the lists of API versions that are on by default.
const CONTROL_PLANE: &str = "k8s.io/kubernetes/pkg/controlplane";

/// File with most of the methods. A few are written by hand, in other files.
const GENERATED: &str = "zz_generated.prerelease-lifecycle.go";

/// Generates the table, with the resources and API versions of all releases. The error lists all that the edited input
/// lacks, or has too much.
pub(super) fn make(releases: &[Release<'_>], repository: &Path) -> Result<String, Failure> {
    let mut groups = Merged::default();
    let mut blocks: BTreeMap<String, Block> = BTreeMap::new();
    let mut problems = Vec::new();

    for release in releases {
        check_only_stable_versions_are_on(release.checkout)?;
        let Edited { common_columns, resources: mut entries } = Edited::read(repository, release.version)?;
        let stores = registry::stores(release.checkout)?;
        let mut writer = Writer::new(release, &common_columns)?;

        groups.add(&group_lines(&release.discovery), release.version);
        for resource in &release.discovery.resources {
            let name = resource.name();
            let Some(entry) = entries.get_mut(&name) else {
                let reason = format!("add `resource {name}`, with the lines that it needs");
                problems.push(Failure::file(&repository.join(input::RESOURCES), reason));
                continue;
            };

            let block = blocks.entry(name).or_default();
            problems.extend(writer.add_to(block, resource, stores.get(&resource.kind), entry).err());
        }
        problems.append(&mut writer.problems);
    }

    problems.extend(unused_lines(&Edited::read(repository, releases[0].version)?, &blocks));
    Failure::all(problems)?;

    let mut text = groups.to_string();
    for block in blocks.values() {
        text.push_str(&block.head.to_string());
        text.extend(block.versions.iter().map(|(_, lines)| lines.to_string()));
    }
    Ok(text)
}

/// An error for each line of the input about a resource or an API version that no release has.
fn unused_lines(edited: &Edited, blocks: &BTreeMap<String, Block>) -> Vec<Failure> {
    let mut problems = Vec::new();
    for (name, entry) in &edited.resources {
        let Some(block) = blocks.get(name) else {
            problems.push(entry.heading.error("upstream has no such resource"));
            continue;
        };

        let unused = entry.lifecycles.iter().filter(|(version, _)| block.position(version).is_none());
        problems.extend(unused.map(|(_, line)| line.error("upstream has no such version")));
    }
    problems
}

/// A line for each group with stable versions.
fn group_lines(discovery: &Discovery) -> String {
    let mut text = String::new();
    for (group, versions) in &discovery.groups {
        let stable: Vec<&str> =
            versions.iter().map(String::as_str).filter(|version| is_stable(version)).collect();
        if !stable.is_empty() {
            let _ = writeln!(text, "group {} {}", group_word(group), stable.join(" "));
        }
    }
    text
}

/// The table has stable versions on and all others off, as upstream's policy is.
fn check_only_stable_versions_are_on(checkout: &Checkout) -> Outcome {
    let package = checkout.package(CONTROL_PLANE)?;
    for list in
        package.declarations.iter().filter(|declaration| declaration.name.ends_with("EnabledByDefault"))
    {
        if let Some(version) = list.value().into_iter().flatten().find(|token| !is_stable(&token.text)) {
            let reason =
                format!("{} is on by default, but the generator turns on only stable versions", version.text);
            return Err(list.source.error(version.line, reason));
        }
    }
    Ok(())
}

/// Lines of one resource.
#[derive(Default)]
struct Block {
    head: Merged,
    /// API versions with their lines. Those of newer releases come first.
    versions: Vec<(String, Merged)>,
}

impl Block {
    fn position(&self, version: &str) -> Option<usize> {
        self.versions.iter().position(|(name, _)| name == version)
    }

    fn version_mut(&mut self, version: &str) -> &mut Merged {
        let index = self.position(version).unwrap_or(self.versions.len());
        if index == self.versions.len() {
            self.versions.push((version.to_owned(), Merged::default()));
        }
        &mut self.versions[index].1
    }
}

/// Writer of what one release adds to the blocks.
struct Writer<'a> {
    release: KubernetesVersion,
    checkout: &'a Checkout,
    packages: &'a [ApiPackage],
    published: &'a Published,
    printers: Printers,
    common_columns: &'a BTreeMap<String, Line>,
    /// New lines of the current block.
    text: String,
    problems: Vec<Failure>,
}

impl<'a> Writer<'a> {
    fn new(release: &'a Release<'_>, common_columns: &'a BTreeMap<String, Line>) -> Result<Self, Failure> {
        Ok(Writer {
            release: release.version,
            checkout: release.checkout,
            packages: &release.packages,
            published: &release.published,
            printers: Printers::read(release.checkout)?,
            common_columns,
            text: String::new(),
            problems: Vec::new(),
        })
    }

    /// Adds the lines of a resource and of its API versions.
    fn add_to(
        &mut self,
        block: &mut Block,
        resource: &Resource,
        store: Option<&Store>,
        entry: &mut Entry,
    ) -> Outcome {
        self.resource(resource, store, entry)?;
        block.head.add(&mem::take(&mut self.text), self.release);

        for version in &resource.versions {
            self.version(resource, version, store, entry)?;
            block.version_mut(&version.name).add(&mem::take(&mut self.text), self.release);
        }
        Ok(())
    }

    fn resource(&mut self, resource: &Resource, store: Option<&Store>, entry: &mut Entry) -> Outcome {
        let scope = if resource.is_namespaced { "namespaced" } else { "cluster" };
        let Resource { singular, kind, .. } = resource;
        let _ = writeln!(self.text, "resource {} {singular} {kind} {scope}", resource.name());
        for (word, names) in [("short", &resource.short_names), ("categories", &resource.categories)] {
            if !names.is_empty() {
                let _ = writeln!(self.text, "  {word} {names}");
            }
        }

        match (&resource.stored_as, store) {
            (Some(kind), Some(store)) => {
                let index = entry.index.as_ref().map(|members| format!(" {members}")).unwrap_or_default();
                let prefix = store.prefix(self.checkout, resource)?;
                let _ = writeln!(self.text, "  store {prefix} {kind}{index}");
                self.strategy(resource, store, entry)?;
                entry.fields.get_or_insert_with(|| DEFAULT_FIELDS.to_owned());
            }
            (None, None) if entry.strategy.is_empty() => {}
            (None, None) => {
                let _ = writeln!(self.text, "  strategy {}", entry.strategy.join(" "));
            }
            (Some(_), None) => {
                return Err(entry.heading.error("it is stored, but no registry has its Store"));
            }
            (None, Some(store)) => {
                return Err(store.function.error("discovery has no storage version for this Store"));
            }
        }

        self.columns(resource, store, entry)
    }

    fn strategy(&mut self, resource: &Resource, store: &Store, entry: &Entry) -> Outcome {
        let has_generation = entry.strategy.iter().any(|word| word.starts_with("generation="));
        match (store.generation_writer(), has_generation) {
            (Some(function), false) => {
                let location = format!("`{}` in {}", resource.name(), input::RESOURCES);
                return Err(function.error(format!("this sets the generation; say how at {location}")));
            }
            (None, true) => return Err(entry.heading.error("upstream's strategy sets no generation")),
            _ => {}
        }

        let mut words = vec!["strategy"];
        if store.constant_method("AllowCreateOnUpdate")? {
            words.push("create-on-update");
        }
        if store.constant_method("AllowUnconditionalUpdate")? {
            words.push("unconditional");
        }
        words.extend(entry.strategy.iter().map(String::as_str));

        let policies = store.garbage_collection_policies()?;
        if words.contains(&"orphan") && !policies.contains(&"OrphanDependents") {
            return Err(entry.heading.error("upstream's strategy never orphans dependents"));
        }
        if policies.contains(&"Unsupported") {
            words.push("no-gc");
        }
        if store.member("TTLFunc").is_some_and(|function| tokens::text(function) != "nil") {
            words.push("expires");
        }
        if store.flag("ReturnDeletedObject")? {
            let documents_status = self.published.deletes_to_status(resource);
            words.push(if documents_status { "returns-deleted=status" } else { "returns-deleted" });
        }

        let resets = store.resets()?.map(|members| format!(" resets={members}")).unwrap_or_default();
        let _ = writeln!(self.text, "  {}{resets}", words.join(" "));
        if store.method("CheckGracefulDelete")?.is_some() {
            self.text.push_str("  graceful\n");
        }
        Ok(())
    }

    fn columns(&mut self, resource: &Resource, store: Option<&Store>, entry: &mut Entry) -> Outcome {
        for column in self.printers.of(self.checkout, &resource.kind, store)? {
            let own = entry.columns.remove(&column.name);
            match own.as_ref().or(self.common_columns.get(&column.name)) {
                Some(line) => {
                    let cell = edited::cell(line);
                    let _ = writeln!(self.text, "  column {}|{}|{cell}", column.name, column.properties);
                }
                None => {
                    let advice = format!("add `column {}|CELL` to `{}`", column.name, resource.name());
                    let advice = format!("{advice} in {}", input::RESOURCES);
                    self.problems.push(column.source.error(column.line, advice));
                }
            }
        }
        self.problems.extend(entry.columns.values().map(|line| line.error("upstream has no such column")));
        Ok(())
    }

    fn version(
        &mut self,
        resource: &Resource,
        version: &Version,
        store: Option<&Store>,
        entry: &Entry,
    ) -> Outcome {
        let served = if is_stable(&version.name) { "on" } else { "off" };
        let _ =
            writeln!(self.text, "  version {} {served} {} {}", version.name, resource.kind, version.verbs);
        self.lifecycle(resource, version, entry.lifecycles.get(&version.name))?;
        if let Some(fields) = &entry.fields {
            let _ = writeln!(self.text, "    fields {fields}");
        }

        for sub in &version.subresources {
            let resets = store.map_or(Ok(None), |store| store.subresource_resets(&sub.name))?;
            let resets = resets.map(|members| format!(" resets={members}")).unwrap_or_default();
            let access = self.published.access(resource, version, &sub.name);
            let _ = writeln!(self.text, "    sub {} {} {}{resets}{access}", sub.name, sub.kind, sub.verbs);
        }
        Ok(())
    }

    /// The words of the edited line come last, so they replace those of upstream.
    fn lifecycle(&mut self, resource: &Resource, version: &Version, edited: Option<&Line>) -> Outcome {
        let mut packages = self.packages.iter();
        let package =
            packages.find(|package| package.group == resource.group && package.version == version.name);

        let mut words = match package {
            Some(package) => lifecycle_words(self.checkout, package, &resource.kind)?,
            None => Vec::new(),
        };
        if let Some(line) = edited {
            words.extend(line.text.split(' ').skip(2).map(str::to_owned));
        }

        if !words.is_empty() {
            let _ = writeln!(self.text, "    lifecycle {}", words.join(" "));
        }
        Ok(())
    }
}

/// Methods that return a release, each with its word in the table.
const RELEASES: [(&str, &str); 3] = [
    ("APILifecycleIntroduced", "introduced"),
    ("APILifecycleDeprecated", "deprecated"),
    ("APILifecycleRemoved", "removed"),
];
const REPLACEMENT: &str = "APILifecycleReplacement";

/// Releases that introduce, deprecate and remove a version of a kind, from its methods `APILifecycle...`.
///
/// Words of the line `lifecycle` of a kind of the package; none if it has no such methods.
fn lifecycle_words(checkout: &Checkout, package: &ApiPackage, kind: &str) -> Result<Vec<String>, Failure> {
    let generated = checkout.generated_file(&package.path, GENERATED)?;
    let written = checkout.package(&package.path)?;
    let method = |name: &str| {
        let mut all = generated.iter().chain(written.declarations.iter().map(Rc::as_ref));
        all.find(|method| method.name == name && method.receiver.as_deref() == Some(kind))
    };

    let mut words = Vec::new();
    for (name, word) in RELEASES {
        if let Some(method) = method(name) {
            words.push(format!("{word}={}", release(method)?));
        }
    }
    if let Some(method) = method(REPLACEMENT) {
        words.push(format!("replacement={}", replacement(method)?));
    }
    Ok(words)
}

/// Tokens after the `return` of a method.
fn result(method: &Declaration) -> &[Token] {
    let at = method.tokens.iter().position(|token| token.is("return"));
    at.map_or(&[], |at| &method.tokens[at + 1..])
}

fn release(method: &Declaration) -> Result<String, Failure> {
    match result(method) {
        [major, comma, minor, ..] if major.is("1") && comma.is(",") && minor.text.parse::<u8>().is_ok() => {
            Ok(format!("1.{}", minor.text))
        }
        _ => Err(method.error("expected `return 1, MINOR`")),
    }
}

fn replacement(method: &Declaration) -> Result<String, Failure> {
    let members = elements(result(method)).unwrap_or_default();
    let text = |key: &str| member(&members, key)?.first()?.string();

    match (text("Group"), text("Version"), text("Kind")) {
        (Some(group), Some(version), Some(kind)) => Ok(format!("{}/{kind}", group_version(&group, &version))),
        _ => {
            Err(method
                .error("expected `return schema.GroupVersionKind{Group: ..., Version: ..., Kind: ...}`"))
        }
    }
}
