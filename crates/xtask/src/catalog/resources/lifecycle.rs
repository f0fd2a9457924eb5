//! Releases that introduce, deprecate and remove a version of a kind, from its methods `APILifecycle...`.

use crate::catalog::group_version;
use crate::catalog::types::ApiPackage;
use crate::failure::Failure;
use crate::go::tokens::{elements, member};
use crate::go::{Checkout, Declaration, Token};
use std::rc::Rc;

/// File with most of the methods. A few are written by hand, in other files.
const GENERATED: &str = "zz_generated.prerelease-lifecycle.go";

/// Methods that return a release, each with its word in the table.
const RELEASES: [(&str, &str); 3] = [
    ("APILifecycleIntroduced", "introduced"),
    ("APILifecycleDeprecated", "deprecated"),
    ("APILifecycleRemoved", "removed"),
];
const REPLACEMENT: &str = "APILifecycleReplacement";

/// Words of the line `lifecycle` of a kind of the package; none if it has no such methods.
pub(super) fn words(checkout: &Checkout, package: &ApiPackage, kind: &str) -> Result<Vec<String>, Failure> {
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
