//! Go packages of the API versions that kube-apiserver decodes.

use crate::catalog::group_version;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Module with a package `GROUP/VERSION` for most groups.
const API: &str = "k8s.io/api";
/// Packages of the other groups, with a package for each version below them.
const OTHER_GROUPS: [&str; 4] = [
    "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions",
    "k8s.io/apimachinery/pkg/apis/meta",
    "k8s.io/apiserver/pkg/apis/audit",
    "k8s.io/kube-aggregator/pkg/apis/apiregistration",
];

/// One version of an API group.
pub(in crate::catalog) struct ApiPackage {
    pub(in crate::catalog) path: String,
    /// "" for the core group.
    pub(in crate::catalog) group: String,
    pub(in crate::catalog) version: String,
    /// Structs that embed TypeMeta, by name.
    pub(in crate::catalog) kinds: BTreeMap<String, Rc<Declaration>>,
}

impl ApiPackage {
    /// `v1`, or `apps/v1`.
    pub(super) fn api_version(&self) -> String {
        group_version(&self.group, &self.version)
    }
}

/// All versions of all groups.
pub(in crate::catalog) fn packages(checkout: &Checkout) -> Result<Vec<ApiPackage>, Failure> {
    let mut packages = Vec::new();
    for path in checkout.import_paths() {
        let Some((group, version)) = path.rsplit_once('/') else { continue };
        let is_in_api = group.rsplit_once('/').is_some_and(|(module, _)| module == API);
        if !super::names::is_version(version) || !(is_in_api || OTHER_GROUPS.contains(&group)) {
            continue;
        }

        let package = checkout.package(path)?;
        let kinds = package.declarations.iter().filter(|declaration| is_kind(declaration));
        packages.push(ApiPackage {
            path: path.to_owned(),
            group: checkout.string_constant(path, "GroupName")?,
            version: version.to_owned(),
            kinds: kinds.map(|kind| (kind.name.to_string(), Rc::clone(kind))).collect(),
        });
    }
    Ok(packages)
}

fn is_kind(declaration: &Declaration) -> bool {
    declaration.fields().into_iter().flatten().any(|field| field.is_embedded && field.name == "TypeMeta")
}
