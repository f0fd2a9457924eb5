//! Stores and strategies of upstream's registry: what their literals and constant methods say.

use super::discovery::Resource;
use crate::failure::Failure;
use crate::go::tokens::{self, bracketed, elements, member, split};
use crate::go::{Checkout, Declaration, Package, Token};
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

/// Registry of kube-apiserver itself.
const REGISTRY: &str = "k8s.io/kubernetes/pkg/registry/";
/// Registries of the servers that it embeds, whose keys begin with the group.
const EMBEDDED: [&str; 2] =
    ["k8s.io/apiextensions-apiserver/pkg/registry/", "k8s.io/kube-aggregator/pkg/registry/"];
/// Package with the prefixes of keys that are not the plural.
const STORAGE_FACTORY: &str = "k8s.io/kubernetes/pkg/kubeapiserver";

/// Values of `rest.GarbageCollectionPolicy`.
const POLICIES: [&str; 3] = ["DeleteDependents", "OrphanDependents", "Unsupported"];

/// Stores by kind.
pub(super) fn stores(checkout: &Checkout) -> Result<HashMap<String, Store>, Failure> {
    let is_registry = |path: &&str| EMBEDDED.iter().chain([&REGISTRY]).any(|root| path.starts_with(root));
    let mut stores = HashMap::new();
    for path in checkout.import_paths().filter(is_registry) {
        let package = checkout.package(path)?;
        for function in &package.declarations {
            for literal in bracketed(&function.tokens, "Store", "{") {
                let Some(kind) = kind_of(literal) else { continue };

                // The strategies are in the same package, or in its parent.
                let has_strategies =
                    package.declarations.iter().any(|declaration| declaration.name == "PrepareForCreate");
                let parent = path.rsplit_once('/').map_or(path, |(parent, _)| parent);
                let store = Store {
                    function: Rc::clone(function),
                    literal: literal.to_vec(),
                    package: Rc::clone(&package),
                    strategies: checkout.package(if has_strategies { path } else { parent })?,
                };
                if stores.insert(kind.to_owned(), store).is_some() {
                    return Err(function.error(format!("this is the second Store of the kind {kind}")));
                }
            }
        }
    }
    Ok(stores)
}

/// Kind in `NewFunc: func() runtime.Object { return &GROUP.KIND{} }`.
fn kind_of(literal: &[Token]) -> Option<&str> {
    match elements(member(&split(literal, ","), "NewFunc")?)?.first()? {
        [_, _, _, dot, kind, _, _] if dot.is(".") && !kind.is("Unstructured") => Some(&kind.text),
        _ => None,
    }
}

/// Literal `genericregistry.Store{...}`.
pub(super) struct Store {
    /// Function that has the literal.
    pub(super) function: Rc<Declaration>,
    pub(super) package: Rc<Package>,
    literal: Vec<Token>,
    strategies: Rc<Package>,
}

impl Store {
    /// Value of a field of the literal.
    pub(super) fn member(&self, key: &str) -> Option<&[Token]> {
        member(&split(&self.literal, ","), key)
    }

    /// Value of a field of the literal that is `true`, `false` or absent.
    pub(super) fn flag(&self, key: &str) -> Result<bool, Failure> {
        let Some(value) = self.member(key) else { return Ok(false) };
        let unknown = |_| self.function.error(format!("expected `{key}: true` or `{key}: false`"));
        tokens::text(value).parse().map_err(unknown)
    }

    /// Part of the keys between `/registry/` and the namespace or name.
    pub(super) fn prefix(&self, checkout: &Checkout, resource: &Resource) -> Result<String, Failure> {
        if !self.package.path.starts_with(REGISTRY) {
            return Ok(format!("{}/{}", resource.group, resource.plural));
        }

        let special = checkout.package(STORAGE_FACTORY)?.require("SpecialDefaultResourcePrefixes")?;
        let unknown = || special.error("expected entries `{Group: \"...\", Resource: \"...\"}: \"...\"`");
        for entry in special.value().and_then(elements).ok_or_else(unknown)? {
            let strings: Vec<String> = entry.iter().filter_map(Token::string).collect();
            let [group, plural, prefix] = strings.as_slice() else { return Err(unknown()) };
            if *group == resource.group && *plural == resource.plural {
                return Ok(prefix.clone());
            }
        }
        Ok(resource.plural.clone())
    }

    /// Value of a method of the strategy whose body is `return true` or `return false`.
    pub(super) fn constant_method(&self, name: &str) -> Result<bool, Failure> {
        let method =
            self.method(name)?.ok_or_else(|| self.strategies.error(&format!("has no method {name}")))?;
        let value = match method.tokens.as_slice() {
            [.., open, word, value, _] if open.is("{") && word.is("return") => value.text.parse().ok(),
            _ => None,
        };
        value.ok_or_else(|| method.error("expected `return true` or `return false`"))
    }

    /// Method of the strategy of the resource itself.
    pub(super) fn method(&self, name: &str) -> Result<Option<&Declaration>, Failure> {
        let creators =
            self.strategies.declarations.iter().filter(|declaration| declaration.name == "PrepareForCreate");
        let receivers = creators.filter_map(|method| method.receiver.as_deref());
        let own: Vec<&str> = receivers.filter(|name| !is_strategy_of(name, "status")).collect();
        match own.as_slice() {
            [receiver] => Ok(self.strategies.method(receiver, name)),
            _ => Err(self.strategies.error("expected one strategy with the method PrepareForCreate")),
        }
    }

    /// Policies that `DefaultGarbageCollectionPolicy` can return. Which one may depend on the version of the request.
    pub(super) fn garbage_collection_policies(&self) -> Result<Vec<&'static str>, Failure> {
        let Some(method) = self.method("DefaultGarbageCollectionPolicy")? else { return Ok(Vec::new()) };

        let mut policies = Vec::new();
        for statement in method.tokens.windows(4).filter(|words| words[0].is("return")) {
            let policy = POLICIES.into_iter().find(|name| statement[3].is(name));
            policies.push(policy.ok_or_else(|| method.error("expected a known garbage collection policy"))?);
        }
        if policies.is_empty() {
            return Err(method.error("expected `return rest.POLICY`"));
        }
        Ok(policies)
    }

    /// Fields that a write to the resource can't change.
    pub(super) fn resets(&self) -> Result<Option<String>, Failure> {
        // Without this field, the store never asks its strategy.
        if self.member("ResetFieldsStrategy").is_none() {
            return Ok(None);
        }
        self.method("GetResetFields")?.map(reset_fields).transpose()
    }

    /// Fields that a write to a subresource can't change.
    pub(super) fn subresource_resets(&self, subresource: &str) -> Result<Option<String>, Failure> {
        let mut methods =
            self.strategies.declarations.iter().filter(|declaration| declaration.name == "GetResetFields");
        let method = methods.find(|declaration| {
            declaration.receiver.as_ref().is_some_and(|name| is_strategy_of(name, subresource))
        });
        method.map(|method| reset_fields(method)).transpose()
    }

    /// Function of the strategies that sets `metadata.generation`.
    pub(super) fn generation_writer(&self) -> Option<&Declaration> {
        let writes = |words: &[Token]| words[0].is("Generation") && (words[1].is("=") || words[1].is("++"));
        self.strategies
            .declarations
            .iter()
            .map(Rc::as_ref)
            .find(|declaration| declaration.tokens.windows(2).any(writes))
    }
}

/// `podStatusStrategy` is that of `status`.
fn is_strategy_of(name: &str, subresource: &str) -> bool {
    name.to_ascii_lowercase().ends_with(&format!("{subresource}strategy"))
}

/// `spec,metadata.labels`: the paths in a method `GetResetFields`, shorter ones first.
fn reset_fields(method: &Declaration) -> Result<String, Failure> {
    let mut paths = BTreeSet::new();
    for arguments in bracketed(&method.tokens, "MakePathOrDie", "(") {
        let names: Option<Vec<String>> = split(arguments, ",").iter().map(|name| name[0].string()).collect();
        let names = names.ok_or_else(|| method.error(format!("unknown path {}", tokens::text(arguments))))?;
        paths.insert((names.len(), names.join(".")));
    }

    if paths.is_empty() {
        return Err(method.error("expected calls of MakePathOrDie"));
    }

    let paths: Vec<String> = paths.into_iter().map(|(_, path)| path).collect();
    Ok(paths.join(","))
}
