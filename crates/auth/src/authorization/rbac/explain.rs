//! RBAC in the trace of a request: the binding and the rule that allow it, or the rule that is missing.

use super::{Index, PolicyRule};
use crate::authorization::{Attributes, Decision, Evaluation};
use pintle_context::{Sensitivity, Step};
use pintle_identity::{ANONYMOUS, service_account};
use pintle_meta::Str;

/// Returns whether the notes replace the reason of `evaluation`.
pub(super) fn explain(
    index: &Index,
    attributes: &Attributes<'_>,
    evaluation: &Evaluation,
    step: &mut Step<'_>,
) -> bool {
    if evaluation.decision == Decision::NoOpinion {
        step.note(
            Sensitivity::None,
            format_args!("missing: a binding to a role with {}", rule_for(attributes)),
        );
        if let Some(commands) = commands(attributes) {
            for command in commands {
                step.note(Sensitivity::None, format_args!("to allow it: {command}"));
            }
        }
        return false;
    }

    if !evaluation.is_allowed_by_rbac {
        return false;
    }

    match index.grant(attributes) {
        Some(grant) => {
            step.note(Sensitivity::Object(grant.binding), format_args!("binding: {}", grant.description));
            step.note(Sensitivity::Object(grant.role), format_args!("rule: {}", grant.rule));
        }
        None => step.note(Sensitivity::None, "by a binding that has just changed"),
    }
    true
}

/// A rule that allows the request, for all names.
fn rule_for(attributes: &Attributes<'_>) -> PolicyRule {
    let one = |text: &str| vec![Str::from(text)];
    let rule = PolicyRule { verbs: one(attributes.verb), ..PolicyRule::default() };

    if !attributes.is_resource {
        return PolicyRule { non_resource_urls: one(attributes.path), ..rule };
    }
    PolicyRule { api_groups: one(attributes.group), resources: one(&attributes.combined_resource()), ..rule }
}

/// Commands that create the missing role and binding. Clients choose the words, so there are none if a shell
/// or kubectl could take one for more than a name, and none for anonymous users.
fn commands(attributes: &Attributes<'_>) -> Option<[String; 2]> {
    let Attributes { verb, namespace, user, .. } = *attributes;
    let (target_flag, target) = if attributes.is_resource {
        ("resource", attributes.qualified_resource())
    } else {
        ("non-resource-url", attributes.path.to_owned())
    };

    let is_plain = |word: &str| word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/@".contains(c));
    if user.name == ANONYMOUS || ![verb, namespace, &user.name, &target].into_iter().all(is_plain) {
        return None;
    }
    // The name of the role begins with the verb, and must not look like a flag.
    if !verb.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return None;
    }

    let subject = match service_account::split_user_name(&user.name) {
        Some((namespace, name)) => format!("--serviceaccount={namespace}:{name}"),
        None => format!("--user={}", user.name),
    };
    let (kind, scope) = if namespace.is_empty() {
        ("clusterrole", String::new())
    } else {
        ("role", format!(" --namespace={namespace}"))
    };
    let name = format!("{verb}-{}", target.trim_matches('/').replace('/', "-"));

    Some([
        format!("kubectl create {kind} {name}{scope} --verb={verb} --{target_flag}={target}"),
        format!("kubectl create {kind}binding {name}{scope} --{kind}={name} {subject}"),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_identity::User;

    #[test]
    fn commands_name_the_right_and_have_only_plain_words() {
        let user = |name: &str| User { name: name.to_owned(), ..User::default() };
        let account = user("system:serviceaccount:b:app");
        let scale = Attributes {
            namespace: "a",
            subresource: "scale",
            ..Attributes::of_resource(&account, "get", "apps", "deployments")
        };

        let name = "get-deployments.apps-scale";
        assert_eq!(
            commands(&scale).unwrap(),
            [
                format!(
                    "kubectl create role {name} --namespace=a --verb=get --resource=deployments.apps/scale"
                ),
                format!(
                    "kubectl create rolebinding {name} --namespace=a --role={name} --serviceaccount=b:app"
                ),
            ]
        );

        for name in ["$(id)", "a b", ANONYMOUS] {
            assert_eq!(commands(&Attributes { user: &user(name), ..scale.clone() }), None);
        }
        for verb in ["", "--insecure"] {
            assert_eq!(commands(&Attributes { verb, ..scale.clone() }), None);
        }
        for resource in ["*", "pods,secrets"] {
            assert_eq!(commands(&Attributes { resource, ..scale.clone() }), None);
        }
    }
}
