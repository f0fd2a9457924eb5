//! Operations of a resource, from its verbs, scope and subresources. They include operations with streams: logs, exec,
//! attach, port-forward, proxies, and deprecated watch paths.

use super::operation::{
    Body, Method, Model, Operation, Parameter, ResponseCode, identifier, sort, tag_and_scope,
};
use super::server::machinery;
use super::{Types, custom, parameter};
use crate::resource::{Access, Resource, Scope, Subresource, Verb, Version};
use crate::types::Struct;
use pintle_meta::{GroupVersionKind, Str};
use std::sync::Arc;

const ANYTHING: &[&str] = &["*/*"];
const DOCUMENTS: &[&str] = &["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];
const WATCHED: &[&str] = &[
    "application/json",
    "application/yaml",
    "application/vnd.kubernetes.protobuf",
    "application/json;stream=watch",
    "application/vnd.kubernetes.protobuf;stream=watch",
];
const PATCHES: &[&str] = &[
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];

/// All operations of a version of a resource.
pub(super) fn operations(types: &dyn Types, resource: &Resource, version: &Version) -> Vec<Operation> {
    let root = super::server::root(&version.group_version());
    let (tag, scope) = tag_and_scope(&root);
    let namespaced = resource.scope == Scope::Namespaced;
    let plural = &resource.names.plural;
    let namespace_prefix = if namespaced { "namespaces/{namespace}/" } else { "" };
    let mut paths = Paths { types, resource, version, tag, scope, namespaced, operations: Vec::new() };

    let collection = format!("{root}{namespace_prefix}{plural}");
    let item = format!("{collection}/{{name}}");
    if namespaced {
        paths.list(format!("{root}{plural}"), "ForAllNamespaces");
    }
    paths.list(collection.clone(), "");
    paths.create(collection.clone());
    paths.delete_collection(collection);
    paths.item(&item, None);

    for subresource in &version.subresources {
        let path = format!("{item}/{}", subresource.name);
        match &subresource.access {
            Access::Documents => paths.item(&path, Some(subresource)),
            Access::Text { options } => paths.text(path, subresource, options),
            Access::Connect { subpath } => paths.connect(&path, subresource, *subpath),
        }
    }

    if types.custom(&version.schema.openapi_name) {
        return custom::adapt(types, version, paths.operations);
    }

    if version.verbs.has(Verb::Watch) {
        let watched = format!("{root}watch/{namespace_prefix}{plural}");
        if namespaced {
            paths.watch(format!("{root}watch/{plural}"), "watchlist", "ListForAllNamespaces");
        }
        paths.watch(watched.clone(), "watchlist", "List");
        paths.watch(format!("{watched}/{{name}}"), "watch", "");
    }
    paths.operations
}

/// Operations of a version of a resource.
struct Paths<'a> {
    types: &'a dyn Types,
    resource: &'a Resource,
    version: &'a Version,
    tag: String,
    scope: String,
    namespaced: bool,
    operations: Vec<Operation>,
}

/// Names and texts that differ between the operations of a resource.
struct OperationNames<'a> {
    method: Method,
    /// First word of the operation's id.
    verb: &'static str,
    /// Text between it and the kind.
    infix: &'static str,
    /// Text after the kind.
    suffix: &'a str,
    action: &'static str,
    /// For people; the kind follows.
    description: String,
    /// Kind of the request and response.
    kind: &'a GroupVersionKind,
}

impl Paths<'_> {
    fn list(&mut self, path: String, suffix: &str) {
        if !self.version.verbs.has(Verb::List) {
            return;
        }

        let verbs = if self.version.verbs.has(Verb::Watch) { "list or watch" } else { "list" };
        let names = OperationNames {
            method: Method::Get,
            verb: "list",
            infix: "",
            suffix,
            action: "list",
            description: format!("{verbs} objects of kind"),
            kind: &self.version.kind,
        };

        let mut operation = self.operation(path, names);
        operation.produces = WATCHED;
        operation.parameters.extend(self.options(machinery::LIST_OPTIONS, &[]));
        operation.responses = vec![(ResponseCode::Ok, self.list_model())];
        self.push(operation);
    }

    /// Lists are defined in the package of their items.
    fn list_model(&self) -> Model {
        let list_kind = &self.resource.names.list_kind;
        let kind = self.version.kind.group_version().with_kind(list_kind.clone());
        match self.types.kind(&kind) {
            Some(list) => model(list),
            None => {
                let item = &self.version.schema.openapi_name;
                let package = item.rsplit_once('.').map_or("", |(package, _)| package);
                Model::Definition(Str::from(format!("{package}.{list_kind}")))
            }
        }
    }

    fn create(&mut self, path: String) {
        if self.version.verbs.has(Verb::Create) {
            let schema = Some(&self.version.schema);
            self.write(path, Verb::Create, &self.version.kind, schema, None);
        }
    }

    fn delete_collection(&mut self, path: String) {
        if !self.version.verbs.has(Verb::DeleteCollection) {
            return;
        }

        let names = OperationNames {
            method: Method::Delete,
            verb: "delete",
            infix: "Collection",
            suffix: "",
            action: "deletecollection",
            description: "delete every listed object of kind".to_owned(),
            kind: &self.version.kind,
        };

        let mut operation = self.operation(path, names);
        operation.parameters.extend(self.options(machinery::LIST_OPTIONS, &["watch", "allowWatchBookmarks"]));
        self.take_delete_options(&mut operation);
        operation.responses = vec![(ResponseCode::Ok, Model::Definition(machinery::STATUS.into()))];
        self.push(operation);
    }

    /// Operations of a single object or of its subresources.
    fn item(&mut self, path: &str, subresource: Option<&Subresource>) {
        let (verbs, kind, schema) = match subresource {
            Some(subresource) => (subresource.verbs, &subresource.kind, subresource.schema.as_ref()),
            None => (self.version.verbs, &self.version.kind, Some(&self.version.schema)),
        };

        if verbs.has(Verb::Get) {
            let names = OperationNames {
                method: Method::Get,
                verb: "read",
                infix: "",
                suffix: &suffix_of(subresource),
                action: "get",
                description: format!("read{} one", subresource_phrase(subresource)),
                kind,
            };
            let mut operation = self.operation(path.to_owned(), names);
            operation.responses = responses(&[ResponseCode::Ok], schema);
            self.push(operation);
        }

        // The create of a subresource is at this path; that of the resource is at the path of the collection.
        for verb in [Verb::Create, Verb::Update, Verb::Patch] {
            if verbs.has(verb) && (verb != Verb::Create || subresource.is_some()) {
                self.write(path.to_owned(), verb, kind, schema, subresource);
            }
        }

        if verbs.has(Verb::Delete) {
            self.delete(path, kind, subresource);
        }
    }

    fn write(
        &mut self,
        path: String,
        verb: Verb,
        kind: &GroupVersionKind,
        schema: Option<&Arc<Struct>>,
        subresource: Option<&Subresource>,
    ) {
        use ResponseCode::{Accepted, Created, Ok};
        let (method, verb_name, action, options, codes): (_, _, _, _, &[ResponseCode]) = match verb {
            Verb::Create => {
                (Method::Post, "create", "post", machinery::CREATE_OPTIONS, &[Ok, Created, Accepted])
            }
            Verb::Update => (Method::Put, "replace", "put", machinery::UPDATE_OPTIONS, &[Ok, Created]),
            _ => (Method::Patch, "patch", "patch", machinery::PATCH_OPTIONS, &[Ok, Created]),
        };

        let names = OperationNames {
            method,
            verb: verb_name,
            infix: "",
            suffix: &suffix_of(subresource),
            action,
            description: format!("{verb_name}{} one", subresource_phrase(subresource)),
            kind,
        };

        let mut operation = self.operation(path, names);
        operation.parameters.extend(self.options(options, &[]));
        let definition = match verb {
            Verb::Patch => Some(Str::from(machinery::PATCH)),
            _ => schema.map(|schema| schema.openapi_name.clone()),
        };
        operation.body = definition.map(|definition| Body { definition, required: true });
        if verb == Verb::Patch {
            operation.consumes = PATCHES;
        }
        operation.responses = responses(codes, schema);
        self.push(operation);
    }

    fn delete(&mut self, path: &str, kind: &GroupVersionKind, subresource: Option<&Subresource>) {
        let names = OperationNames {
            method: Method::Delete,
            verb: "delete",
            infix: "",
            suffix: &suffix_of(subresource),
            action: "delete",
            description: format!("delete{} one", subresource_phrase(subresource)),
            kind,
        };

        let mut operation = self.operation(path.to_owned(), names);
        self.take_delete_options(&mut operation);

        let returns_object = self.resource.returns_deleted_object(self.version);
        let model = if returns_object && !self.resource.flags.documents_status {
            model(&self.version.schema)
        } else {
            Model::Definition(machinery::STATUS.into())
        };
        operation.responses = vec![(ResponseCode::Ok, model.clone()), (ResponseCode::Accepted, model)];
        self.push(operation);
    }

    fn operation(&self, path: String, names: OperationNames<'_>) -> Operation {
        let kind = &self.version.kind.kind;
        let namespaced = self.namespaced && !names.suffix.ends_with("ForAllNamespaces");
        let infix = names.infix;
        let namespace_word = if namespaced { "Namespaced" } else { "" };

        let mut parameters = vec![parameter::pretty()];
        if path.contains("{namespace}") {
            parameters.push(parameter::namespace());
        }
        if path.contains("{name}") {
            parameters.push(parameter::name(&names.kind.kind));
        }

        Operation {
            id: format!("{}{}{infix}{namespace_word}{kind}{}", names.verb, self.scope, names.suffix),
            path,
            method: names.method,
            tag: self.tag.clone(),
            description: format!("{} {kind}", names.description),
            action: Some(names.action),
            kind: Some(names.kind.clone()),
            consumes: ANYTHING,
            produces: DOCUMENTS,
            parameters,
            body: None,
            responses: Vec::new(),
        }
    }

    fn push(&mut self, mut operation: Operation) {
        sort(&mut operation.parameters);
        self.operations.push(operation);
    }

    fn options(&self, kind: &str, hidden: &[&str]) -> Vec<Parameter> {
        let ty = self.types.definition(kind);
        ty.map(|ty| parameter::of_options(self.types, ty, hidden)).unwrap_or_default()
    }

    /// Delete options are in the query or the body.
    fn take_delete_options(&self, operation: &mut Operation) {
        operation.parameters.extend(self.options(machinery::DELETE_OPTIONS, &[]));
        operation.body = Some(Body { definition: machinery::DELETE_OPTIONS.into(), required: false });
    }
}

fn model(ty: &Arc<Struct>) -> Model {
    Model::Definition(ty.openapi_name.clone())
}

fn responses(codes: &[ResponseCode], schema: Option<&Arc<Struct>>) -> Vec<(ResponseCode, Model)> {
    let model = schema.map_or(Model::Text, model);
    codes.iter().map(|code| (*code, model.clone())).collect()
}

fn suffix_of(subresource: Option<&Subresource>) -> String {
    subresource.map(|subresource| identifier(&subresource.name, true)).unwrap_or_default()
}

/// Part of a description that names the subresource: ` status of`.
fn subresource_phrase(subresource: Option<&Subresource>) -> String {
    subresource.map(|subresource| format!(" {} of", subresource.name)).unwrap_or_default()
}

const TEXT: &[&str] =
    &["text/plain", "application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];

impl Paths<'_> {
    /// Adds the operation of a subresource that returns text: a log.
    fn text(&mut self, path: String, subresource: &Subresource, options: &Struct) {
        let names = OperationNames {
            method: Method::Get,
            verb: "read",
            infix: "",
            suffix: &suffix_of(Some(subresource)),
            action: "get",
            description: format!("read{} one", subresource_phrase(Some(subresource))),
            kind: &subresource.kind,
        };

        let mut operation = self.operation(path, names);
        operation.produces = TEXT;
        operation.parameters.extend(parameter::of_options(self.types, options, &[]));
        operation.responses = vec![(ResponseCode::Ok, Model::Text)];
        self.push(operation);
    }

    /// Adds operations of a connect subresource, such as `exec` or `proxy`: one for each method, and with `subpath`
    /// also for the path below.
    fn connect(&mut self, path: &str, subresource: &Subresource, subpath: bool) {
        self.connect_at(path, subresource);
        if subpath {
            self.connect_at(&format!("{path}/{{path}}"), subresource);
        }
    }

    fn connect_at(&mut self, path: &str, subresource: &Subresource) {
        let has_subpath = path.ends_with("/{path}");
        for method in Method::ALL.into_iter().filter(|method| has_method(subresource, *method)) {
            let suffix = suffix_of(Some(subresource)) + if has_subpath { "WithPath" } else { "" };
            let method_name = method.key().to_uppercase();
            let names = OperationNames {
                method,
                verb: "connect",
                infix: method_title(method),
                suffix: &suffix,
                action: "connect",
                description: format!("connect {method_name} requests to {} of one", subresource.name),
                kind: &subresource.kind,
            };

            let mut operation = self.operation(path.to_owned(), names);
            operation.produces = ANYTHING;
            operation.parameters.retain(|parameter| parameter.name != "pretty");
            if has_subpath {
                operation.parameters.push(parameter::subpath());
            }
            if let Some(options) = &subresource.schema {
                operation.parameters.extend(parameter::of_options(self.types, options, &[]));
            }
            operation.responses = vec![(ResponseCode::Ok, Model::Text)];
            self.push(operation);
        }
    }

    fn watch(&mut self, path: String, action: &'static str, suffix: &str) {
        let alternative = match action {
            "watch" => "; a list with `watch` and a `fieldSelector` for the name does the same",
            _ => "; a list with `watch` does the same",
        };
        let names = OperationNames {
            method: Method::Get,
            verb: "watch",
            infix: "",
            suffix,
            action,
            description: format!("(deprecated{alternative}) watch changes of kind"),
            kind: &self.version.kind,
        };

        let mut operation = self.operation(path, names);
        operation.produces = WATCHED;
        operation.parameters.extend(self.options(machinery::LIST_OPTIONS, &[]));
        operation.responses = vec![(ResponseCode::Ok, Model::Definition(machinery::WATCH_EVENT.into()))];
        self.push(operation);
    }
}

/// Verbs are methods here. A subresource with all methods also has those without a verb.
fn has_method(subresource: &Subresource, method: Method) -> bool {
    match method {
        Method::Get => subresource.verbs.has(Verb::Get),
        Method::Post => subresource.verbs.has(Verb::Create),
        Method::Put | Method::Options | Method::Head => subresource.verbs.has(Verb::Update),
        Method::Delete => subresource.verbs.has(Verb::Delete),
        Method::Patch => subresource.verbs.has(Verb::Patch),
    }
}

fn method_title(method: Method) -> &'static str {
    match method {
        Method::Get => "Get",
        Method::Put => "Put",
        Method::Post => "Post",
        Method::Delete => "Delete",
        Method::Options => "Options",
        Method::Head => "Head",
        Method::Patch => "Patch",
    }
}
