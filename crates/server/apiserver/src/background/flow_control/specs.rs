//! Reads FlowSchemas and PriorityLevelConfigurations. They have their defaults, and were valid when they were
//! stored.

use pintle_flowcontrol::priority::{
    Distinguisher, LevelSpec, NonResourceRule, Queuing, ResourceRule, Rule, SchemaSpec, Subject,
};
use pintle_meta::{Object, Value};

pub(super) fn level(object: &Value) -> LevelSpec {
    let member = if object.text_at(&["spec", "type"]) == "Exempt" { "exempt" } else { "limited" };
    let setting = |name| number(object, &["spec", member, name]);
    let queuing = object.at(&["spec", "limited", "limitResponse", "queuing"]).map(|queuing| Queuing {
        queues: number(queuing, &["queues"]).unwrap_or_default(),
        hand_size: number(queuing, &["handSize"]).unwrap_or_default(),
        length_limit: number(queuing, &["queueLengthLimit"]).unwrap_or_default(),
    });

    LevelSpec {
        name: object.name().to_owned(),
        uid: object.uid().to_owned(),
        shares: setting("nominalConcurrencyShares").unwrap_or_default(),
        lendable_percent: setting("lendablePercent").unwrap_or_default(),
        borrowing_limit_percent: setting("borrowingLimitPercent"),
        queuing,
    }
}

pub(super) fn schema(object: &Value) -> SchemaSpec {
    let distinguisher = match object.text_at(&["spec", "distinguisherMethod", "type"]) {
        "ByUser" => Some(Distinguisher::ByUser),
        "ByNamespace" => Some(Distinguisher::ByNamespace),
        _ => None,
    };

    SchemaSpec {
        name: object.name().to_owned(),
        uid: object.uid().to_owned(),
        level: level_name(object).to_owned(),
        precedence: number(object, &["spec", "matchingPrecedence"]).unwrap_or_default(),
        distinguisher,
        rules: object.items_at(&["spec", "rules"]).iter().map(rule).collect(),
    }
}

/// Name of the level that a FlowSchema refers to.
pub(super) fn level_name(schema: &Value) -> &str {
    schema.text_at(&["spec", "priorityLevelConfiguration", "name"])
}

fn rule(rule: &Value) -> Rule {
    let resource_rule = |rule: &Value| ResourceRule {
        verbs: texts(rule, "verbs"),
        groups: texts(rule, "apiGroups"),
        resources: texts(rule, "resources"),
        cluster_scope: rule.get("clusterScope").and_then(Value::as_bool).unwrap_or_default(),
        namespaces: texts(rule, "namespaces"),
    };
    let non_resource_rule =
        |rule: &Value| NonResourceRule { verbs: texts(rule, "verbs"), urls: texts(rule, "nonResourceURLs") };

    Rule {
        subjects: rule.items_at(&["subjects"]).iter().filter_map(subject).collect(),
        resource_rules: rule.items_at(&["resourceRules"]).iter().map(resource_rule).collect(),
        non_resource_rules: rule.items_at(&["nonResourceRules"]).iter().map(non_resource_rule).collect(),
    }
}

fn subject(subject: &Value) -> Option<Subject> {
    let text = |member, name| subject.text_at(&[member, name]).to_owned();
    match subject.text_at(&["kind"]) {
        "User" => Some(Subject::User(text("user", "name"))),
        "Group" => Some(Subject::Group(text("group", "name"))),
        "ServiceAccount" => Some(Subject::ServiceAccount {
            namespace: text("serviceAccount", "namespace"),
            name: text("serviceAccount", "name"),
        }),
        _ => None,
    }
}

fn texts(value: &Value, member: &str) -> Vec<String> {
    value.texts_at(&[member]).map(str::to_owned).collect()
}

fn number(value: &Value, path: &[&str]) -> Option<u32> {
    u32::try_from(value.at(path)?.as_int()?).ok()
}
