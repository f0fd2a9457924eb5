//! What a checkout has, whether or not one of our comments names it: fields, gates, flags and rules.

use super::Inventory;
use crate::failure::Failure;
use crate::go::tokens::{self, inside, split};
use crate::go::{Checkout, Declaration, Field, Keyword, Token, feature_gates};
use pintle_meta::Str;
use std::rc::Rc;

/// One kind of thing, which gets a table.
pub(super) struct Survey {
    pub(super) title: &'static str,
    /// Whether the values are whole declarations, which are too long to print.
    pub(super) is_code: bool,
    pub(super) read: fn(&Checkout) -> Result<Inventory, Failure>,
}

pub(super) const SURVEYS: [Survey; 6] = [
    Survey { title: "Fields", is_code: false, read: fields },
    Survey { title: "Feature gates", is_code: false, read: gates },
    Survey { title: "Flags", is_code: false, read: flags },
    Survey { title: "Declarative validation rules", is_code: false, read: declarative_rules },
    Survey { title: "Validation code that no comment names", is_code: true, read: validation },
    Survey {
        title: "Defaults, strategies and printers that no comment names",
        is_code: true,
        read: strategies,
    },
];

/// Beginnings of the import paths of API groups and configuration files, with their validation and defaults.
const APIS: [&str; 9] = [
    "k8s.io/api/",
    "k8s.io/apiextensions-apiserver/pkg/apis/",
    "k8s.io/apimachinery/pkg/api/",
    "k8s.io/apimachinery/pkg/apis/meta/",
    "k8s.io/apiserver/pkg/apis/",
    "k8s.io/kube-aggregator/pkg/apis/",
    "k8s.io/kubernetes/pkg/api/",
    "k8s.io/kubernetes/pkg/apis/",
    "k8s.io/pod-security-admission/admission/api/",
];
/// The same for stores, strategies and printers.
const REGISTRIES: [&str; 4] = [
    "k8s.io/apiextensions-apiserver/pkg/registry/",
    "k8s.io/kube-aggregator/pkg/registry/",
    "k8s.io/kubernetes/pkg/printers/internalversion",
    "k8s.io/kubernetes/pkg/registry/",
];
/// The same for the flags of kube-apiserver.
const OPTIONS: [&str; 10] = [
    "k8s.io/apiserver/pkg/server/options",
    "k8s.io/component-base/cli/globalflag",
    "k8s.io/component-base/compatibility",
    "k8s.io/component-base/logs",
    "k8s.io/component-base/metrics",
    "k8s.io/component-base/version/verflag",
    "k8s.io/kubernetes/cmd/kube-apiserver/",
    "k8s.io/kubernetes/pkg/controlplane/apiserver/options",
    "k8s.io/kubernetes/pkg/kubeapiserver/options",
    "k8s.io/kubernetes/plugin/pkg/admission/",
];
/// Methods of a FlagSet that take the name first, and return a pointer to the value.
const FLAG_TYPES: [&str; 7] = ["Bool", "Duration", "Float64", "Int", "Int64", "String", "StringSlice"];
/// Markers of fields that reach the catalog.
const SCHEMA_MARKERS: [&str; 7] =
    ["default", "listMapKey", "listType", "mapType", "optional", "required", "structType"];
/// Beginnings of the `+k8s:` markers that are for other generators than that of validation.
const NO_RULES: [&str; 5] = ["conversion", "deepcopy", "defaulter", "openapi", "prerelease"];

/// Declarations of the packages whose import paths begin with one of `prefixes`.
fn declarations(checkout: &Checkout, prefixes: &[&str]) -> Result<Vec<Rc<Declaration>>, Failure> {
    let is_for_tests =
        |path: &str| ["/fuzzer", "/testing", "/example"].iter().any(|part| path.contains(part));
    let mut all = Vec::new();
    for path in checkout.import_paths() {
        if prefixes.iter().any(|prefix| path.starts_with(prefix)) && !is_for_tests(path) {
            all.extend(checkout.package(path)?.declarations.iter().cloned());
        }
    }
    Ok(all)
}

/// Fields with a JSON tag, each with its name: `apps/v1 DeploymentSpec.replicas`.
fn json_fields(owner: &Declaration) -> Vec<(String, Field)> {
    let named = |field: Field| {
        let name =
            field.tag("json")?.split(',').next().filter(|name| !name.is_empty()).unwrap_or(&field.name);
        Some((format!("{}.{name}", type_name(owner)), field))
    };
    owner.fields().into_iter().flatten().filter_map(named).collect()
}

fn type_name(ty: &Declaration) -> String {
    let path = ty.source.package.as_str();
    let below_root = ["k8s.io/api/", "/apis/"].iter().find_map(|root| path.split_once(root));
    let short = below_root.map_or(path, |(_, rest)| rest);
    format!("{short} {}", ty.name)
}

fn fields(checkout: &Checkout) -> Result<Inventory, Failure> {
    let mut inventory = Inventory::default();
    for owner in declarations(checkout, &APIS)? {
        for (name, field) in json_fields(&owner) {
            let mut words = vec![field.written_type.clone()];
            // Go ignores `inline`, and the loader all of the protobuf tag but the number.
            let options = field.tag("json").unwrap_or_default().split(',').skip(1);
            words.extend(options.filter(|option| *option != "inline").map(str::to_owned));
            if let Some(number) = field.tag("protobuf").and_then(|tag| tag.split(',').nth(1)) {
                words.push(format!("#{number}"));
            }
            for key in ["patchStrategy", "patchMergeKey"] {
                if let Some(value) = field.tag(key) {
                    words.push(format!("{key}={value}"));
                }
            }

            let is_schema =
                |marker: &str| SCHEMA_MARKERS.contains(&marker.split('=').next().unwrap_or(marker));
            words.extend(sorted_markers(owner.source.markers(field.line), is_schema));
            inventory.add(checkout, name, &words.join(" "), &owner.source, field.line);
        }
    }
    Ok(inventory)
}

fn declarative_rules(checkout: &Checkout) -> Result<Inventory, Failure> {
    let is_rule = |marker: &str| {
        marker.strip_prefix("k8s:").is_some_and(|tag| !NO_RULES.iter().any(|other| tag.starts_with(other)))
    };

    let mut inventory = Inventory::default();
    for owner in declarations(checkout, &APIS)? {
        let fields = json_fields(&owner).into_iter().map(|(name, field)| (name, field.line));
        for (name, line) in fields.chain([(type_name(&owner), owner.line())]) {
            let rules = sorted_markers(owner.source.markers(line), is_rule);
            if !rules.is_empty() {
                inventory.add(checkout, name, &rules.join(" "), &owner.source, line);
            }
        }
    }
    Ok(inventory)
}

fn sorted_markers(markers: &[Str], is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let mut wanted: Vec<String> =
        markers.iter().filter(|marker| is_wanted(marker)).map(|marker| format!("+{marker}")).collect();
    wanted.sort();
    wanted
}

fn gates(checkout: &Checkout) -> Result<Inventory, Failure> {
    let mut inventory = Inventory::default();
    for (name, gate) in feature_gates(checkout)? {
        inventory.add(checkout, name, &gate.history.join(" "), &gate.source, gate.line);
    }
    Ok(inventory)
}

fn flags(checkout: &Checkout) -> Result<Inventory, Failure> {
    let mut inventory = Inventory::default();
    for function in declarations(checkout, &OPTIONS)? {
        for (at, call) in function.tokens.windows(3).enumerate() {
            if !call[0].is(".") || !call[2].is("(") {
                continue;
            }
            let method = &call[1];
            let Some((name, default)) = flag(method, &split(inside(&function.tokens, at + 2), ",")) else {
                continue;
            };

            // A name that is computed is shown as its expression.
            let name = checkout.string(&function.source, name).unwrap_or_else(|_| tokens::text(name));
            let value = format!("{}({}) ", method.text, tokens::text(default));
            inventory.add(checkout, format!("--{name}"), &value, &function.source, method.line);
        }
    }
    Ok(inventory)
}

/// Name and default, if the call defines a flag.
fn flag<'a>(method: &Token, arguments: &[&'a [Token]]) -> Option<(&'a [Token], &'a [Token])> {
    match (method.text.as_str(), arguments) {
        ("Var" | "VarP" | "VarPF", [_, name, _, ..]) => Some((name, &[])),
        (method, [_, name, .., default, _]) if method.ends_with("Var") || method.ends_with("VarP") => {
            Some((name, default))
        }
        (method, [name, default, _]) if FLAG_TYPES.contains(&method) => Some((name, default)),
        _ => None,
    }
}

fn validation(checkout: &Checkout) -> Result<Inventory, Failure> {
    // A rule also changes with a limit or a helper that it uses, while its own text stays the same.
    let is_used_by_rules = |declaration: &Declaration| {
        matches!(declaration.keyword, Keyword::Const) || declaration.source.package.contains("/helper")
    };

    let mut all = declarations(checkout, &APIS)?;
    all.retain(|declaration| {
        declaration.source.package.contains("/validat") || is_used_by_rules(declaration)
    });
    all.extend(declarations(checkout, &["k8s.io/apimachinery/pkg/util/validation"])?);
    Ok(inventory_of(checkout, &all))
}

fn strategies(checkout: &Checkout) -> Result<Inventory, Failure> {
    let is_in = |declaration: &Declaration, files: &[&str]| {
        files.iter().any(|file| declaration.source.path.ends_with(file))
    };

    let mut all = declarations(checkout, &APIS)?;
    all.retain(|declaration| is_in(declaration, &["defaults.go", "conversion.go", "util.go", "warnings.go"]));
    let mut of_registries = declarations(checkout, &REGISTRIES)?;
    of_registries.retain(|declaration| is_in(declaration, &["strategy.go", "storage.go", "printers.go"]));
    all.extend(of_registries);
    Ok(inventory_of(checkout, &all))
}

fn inventory_of(checkout: &Checkout, declarations: &[Rc<Declaration>]) -> Inventory {
    let mut inventory = Inventory::default();
    for declaration in declarations.iter().filter(|declaration| declaration.name != "_") {
        inventory.add_declaration(checkout, declaration);
    }
    inventory
}
