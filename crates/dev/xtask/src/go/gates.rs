//! Feature gates of kube-apiserver, from the literals `map[Feature]VersionedSpecs{...}`.

use super::checkout::Checkout;
use super::declaration::Source;
use super::tokens::{self, Token, bracketed, elements, member, split};
use crate::failure::Failure;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Packages that declare gates. The last repeats those of the libraries k8s.io/apiserver and others, and wins.
const PACKAGES: [&str; 3] =
    ["k8s.io/client-go/features", "k8s.io/controller-manager/pkg/features", "k8s.io/kubernetes/pkg/features"];
/// Library in which any package may declare more.
const COMPONENT_BASE: &str = "k8s.io/component-base/";

/// Feature gate.
pub(crate) struct Gate {
    /// One word for each version that changed it, the oldest first: `1.33:GA:on:locked`. `-` is no version.
    pub(crate) history: Vec<String>,
    pub(crate) source: Rc<Source>,
    pub(crate) line: u32,
}

/// All gates by name. Those that a fork adds to the map by assignment are not among them.
pub(crate) fn feature_gates(checkout: &Checkout) -> Result<BTreeMap<String, Gate>, Failure> {
    let has_gates = |path: &&str| path.ends_with("/features") || path.ends_with("/logs/api/v1");
    let of_library =
        checkout.import_paths().filter(|path| path.starts_with(COMPONENT_BASE)).filter(has_gates);

    let mut gates = BTreeMap::new();
    for path in of_library.chain(PACKAGES) {
        let package = checkout.package(path)?;
        let mut has_map = false;
        for declaration in &package.declarations {
            for map in maps(&declaration.tokens) {
                has_map = true;
                for entry in split(map, ",") {
                    let (name, gate) = gate(checkout, &declaration.source, entry)?;
                    gates.insert(name, gate);
                }
            }
        }
        if !has_map && PACKAGES.contains(&path) {
            return Err(package.error("has no map of feature gates"));
        }
    }
    Ok(gates)
}

/// Contents of the map literals. Up to 1.34, client-go has a FeatureSpec for each gate, without a version.
fn maps(code: &[Token]) -> impl Iterator<Item = &[Token]> {
    let literals = ["VersionedSpecs", "FeatureSpec"].into_iter().flat_map(|ty| bracketed(code, ty, "{"));

    // Other braces after these names hold the body of a function, or a single gate.
    literals.filter(|literal| {
        tokens::split_once(literal, ":")
            .is_some_and(|(_, value)| value.first().is_some_and(|token| token.is("{")))
    })
}

fn gate(checkout: &Checkout, source: &Rc<Source>, entry: &[Token]) -> Result<(String, Gate), Failure> {
    let line = entry[0].line;
    let unknown =
        || source.error(line, "expected `Gate: {{Version: ..., Default: ..., PreRelease: ...}, ...}`");

    let (name, specs) = tokens::split_once(entry, ":").ok_or_else(unknown)?;
    let versions = elements(specs).ok_or_else(unknown)?;
    let versions = if member(&versions, "PreRelease").is_some() { vec![specs] } else { versions };
    let history: Option<Vec<String>> = versions.into_iter().map(history_word).collect();
    let history = history.filter(|history| !history.is_empty()).ok_or_else(unknown)?;
    Ok((checkout.string(source, name)?, Gate { history, source: Rc::clone(source), line }))
}

fn history_word(literal: &[Token]) -> Option<String> {
    let members = elements(literal)?;
    let version = |key| member(&members, key)?.iter().find_map(Token::string);
    let switch = |key| member(&members, key).map_or(Some(false), |value| tokens::text(value).parse().ok());

    let stage = &member(&members, "PreRelease")?.last()?.text;
    let default = if switch("Default")? { "on" } else { "off" };
    let since = if member(&members, "Version").is_some() { version("Version")? } else { "-".to_owned() };
    let mut word = format!("{since}:{stage}:{default}");
    if switch("LockToDefault")? {
        word.push_str(":locked");
    }
    if let Some(oldest) = version("MinCompatibilityVersion") {
        word.push_str(&format!(":min-compatibility={oldest}"));
    }
    Some(word)
}
