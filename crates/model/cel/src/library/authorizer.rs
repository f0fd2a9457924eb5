//! Authorization checks.
//!
//! Upstream: library.Authz, library.AuthzSelectors

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{Attributes, Decision, Extension, ResourceAttributes, Val};
use pintle_meta::names;
use std::sync::Arc;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("authorizer_path", "Authorizer.path(string): PathCheck", |_, values| {
            match split_receiver(values)? {
                (Extension::Authorizer(authorizer), [Val::String(path)]) => {
                    if path.trim().is_empty() {
                        return Err(EvalError::new("path must not be empty"));
                    }
                    Ok(Val::extension(Extension::PathCheck(authorizer.clone(), path.to_string())))
                }
                _ => Err(EvalError::NoOverload),
            }
        }),
        ("authorizer_group", "Authorizer.group(string): GroupCheck", |_, values| {
            match split_receiver(values)? {
                (Extension::Authorizer(authorizer), [Val::String(group)]) => {
                    Ok(Val::extension(Extension::GroupCheck(authorizer.clone(), group.to_string())))
                }
                _ => Err(EvalError::NoOverload),
            }
        }),
        (
            "authorizer_serviceaccount",
            "Authorizer.serviceAccount(string, string): Authorizer",
            service_account,
        ),
        ("groupcheck_resource", "GroupCheck.resource(string): ResourceCheck", |_, values| {
            match split_receiver(values)? {
                (Extension::GroupCheck(authorizer, group), [Val::String(resource)]) => {
                    if resource.trim().is_empty() {
                        return Err(EvalError::new("resource must not be empty"));
                    }
                    let attributes = ResourceAttributes {
                        group: group.clone(),
                        resource: resource.to_string(),
                        ..ResourceAttributes::default()
                    };
                    Ok(Val::extension(Extension::ResourceCheck(authorizer.clone(), attributes)))
                }
                _ => Err(EvalError::NoOverload),
            }
        }),
        ("resourcecheck_subresource", "ResourceCheck.subresource(string): ResourceCheck", |_, values| {
            with_attribute(values, |attributes, value| attributes.subresource = value)
        }),
        ("resourcecheck_namespace", "ResourceCheck.namespace(string): ResourceCheck", |_, values| {
            with_attribute(values, |attributes, value| attributes.namespace = value)
        }),
        ("resourcecheck_name", "ResourceCheck.name(string): ResourceCheck", |_, values| {
            with_attribute(values, |attributes, value| attributes.name = value)
        }),
        ("authorizer_fieldselector", "ResourceCheck.fieldSelector(string): ResourceCheck", |_, values| {
            with_attribute(values, |attributes, value| attributes.field_selector = value)
        }),
        ("authorizer_labelselector", "ResourceCheck.labelSelector(string): ResourceCheck", |_, values| {
            with_attribute(values, |attributes, value| attributes.label_selector = value)
        }),
        ("pathcheck_check", "PathCheck.check(string): Decision", check),
        ("resourcecheck_check", "ResourceCheck.check(string): Decision", check),
        ("decision_errored", "Decision.errored(): bool", |_, values| {
            decision(values, |decision| Val::Bool(decision.error.is_some()))
        }),
        ("decision_error", "Decision.error(): string", |_, values| {
            decision(values, |decision| Val::string(decision.error.clone().unwrap_or_default()))
        }),
        ("decision_allowed", "Decision.allowed(): bool", |_, values| {
            decision(values, |decision| Val::Bool(decision.allowed))
        }),
        ("decision_reason", "Decision.reason(): string", |_, values| {
            decision(values, |decision| Val::string(decision.reason.clone()))
        }),
    ]
}

fn split_receiver<'v, 'a>(values: &'v [Val<'a>]) -> Result<(&'v Extension, &'v [Val<'a>]), EvalError> {
    match values {
        [Val::Extension(value), rest @ ..] => Ok((value, rest)),
        _ => Err(EvalError::NoOverload),
    }
}

fn service_account<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (Extension::Authorizer(authorizer), [Val::String(namespace), Val::String(name)]) =
        split_receiver(values)?
    else {
        return Err(EvalError::NoOverload);
    };

    if !names::name_is_dns_subdomain(name, false).is_empty() {
        return Err(EvalError::new("Invalid service account name"));
    }
    if !names::name_is_dns_label(namespace, false).is_empty() {
        return Err(EvalError::new("Invalid service account namespace"));
    }

    let mut authorizer = authorizer.clone();
    authorizer.service_account = Some((namespace.to_string(), name.to_string()));
    Ok(Val::extension(Extension::Authorizer(authorizer)))
}

fn with_attribute<'a>(values: &[Val<'a>], set: fn(&mut ResourceAttributes, String)) -> Evaluated<'a> {
    let (Extension::ResourceCheck(authorizer, attributes), [Val::String(value)]) = split_receiver(values)?
    else {
        return Err(EvalError::NoOverload);
    };

    let mut attributes = attributes.clone();
    set(&mut attributes, value.to_string());
    Ok(Val::extension(Extension::ResourceCheck(authorizer.clone(), attributes)))
}

fn check<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (target, [Val::String(verb)]) = split_receiver(values)? else { return Err(EvalError::NoOverload) };
    let (authorizer, attributes) = match target {
        Extension::PathCheck(authorizer, path) => (authorizer, Attributes::Path(path, verb)),
        Extension::ResourceCheck(authorizer, attributes) => {
            (authorizer, Attributes::Resource(attributes, verb))
        }
        _ => return Err(EvalError::NoOverload),
    };

    let decision = (authorizer.authorize)(authorizer, &attributes);
    Ok(Val::Extension(Arc::new(Extension::Decision(decision))))
}

fn decision<'a>(values: &[Val<'a>], read: fn(&Decision) -> Val<'a>) -> Evaluated<'a> {
    match split_receiver(values)? {
        (Extension::Decision(decision), []) => Ok(read(decision)),
        _ => Err(EvalError::NoOverload),
    }
}
