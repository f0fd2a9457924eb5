//! Operations with streams: logs, exec, attach, port-forward, proxies, and deprecated watch paths.

use super::operation::{Method, Model, ResponseCode};
use super::parameter;
use super::resource::{ANYTHING, OperationNames, Paths, WATCHED, subresource_phrase, suffix_of};
use super::server::machinery;
use crate::resource::{Subresource, Verb};
use crate::types::Struct;

const TEXT: &[&str] =
    &["text/plain", "application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];

impl Paths<'_> {
    /// Adds the operation of a subresource that returns text: a log.
    pub(super) fn text(&mut self, path: String, subresource: &Subresource, options: &Struct) {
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
    pub(super) fn connect(&mut self, path: &str, subresource: &Subresource, subpath: bool) {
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

    pub(super) fn watch(&mut self, path: String, action: &'static str, suffix: &str) {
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
