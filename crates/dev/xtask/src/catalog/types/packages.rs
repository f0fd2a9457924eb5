//! Go packages of the API versions that kube-apiserver decodes, and the values of their enums.

use super::names::definition_name;
use crate::catalog::group_version;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Keyword, Type, marker_values, tokens};
use std::collections::{BTreeMap, BTreeSet, HashMap};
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

/// Values of the string types with the marker `+enum`, by the name of their type in OpenAPI. They are constants, which
/// any API package may declare.
pub(super) struct Enums(HashMap<String, BTreeSet<String>>);

impl Enums {
    pub(super) fn read(checkout: &Checkout, packages: &[ApiPackage]) -> Result<Enums, Failure> {
        let mut enums: HashMap<String, BTreeSet<String>> = HashMap::new();
        for package in packages {
            let package = checkout.package(&package.path)?;
            for constant in
                package.declarations.iter().filter(|declaration| declaration.keyword == Keyword::Const)
            {
                let Some((left, value)) = tokens::split_once(&constant.tokens, "=") else { continue };

                // `A T = "a"`, or `A = T("a")`
                let converted_to = tokens::split_once(value, "(").map_or(&[][..], |(ty, _)| ty);
                let ty = if left.len() > 1 { &left[1..] } else { converted_to };
                let ty = checkout.resolve(&constant.source, &Type::parse(ty))?;
                if let Some(ty) = ty.filter(|ty| is_enum(ty)) {
                    let value = checkout.string(&constant.source, value)?;
                    enums.entry(definition_name(&ty)).or_default().insert(value);
                }
            }
        }
        Ok(Enums(enums))
    }

    /// Flag of a field whose elements have the type `ty`, if that is an enum with values.
    pub(super) fn flag(&self, ty: &Declaration) -> Option<String> {
        let word =
            |value: &String| if value.is_empty() { "\"\"".to_owned() } else { value.replace(' ', "%20") };
        let words: Vec<String> = self.0.get(&definition_name(ty))?.iter().map(word).collect();
        Some(format!("enum={}", words.join("|")))
    }
}

fn is_enum(ty: &Declaration) -> bool {
    !marker_values(ty.markers(), "enum").is_empty()
}
