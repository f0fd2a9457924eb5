//! Accepted names of a CRD: those that no other CRD of the group uses.
//!
//! Upstream: status.NamingConditionController

use pintle_catalog::custom::{has_condition, set_condition, set_spec_conditions};
use pintle_meta::field::{aggregate, go_quote};
use pintle_meta::{Map, Value};
use std::collections::BTreeSet;

/// The CRD with the names that it can have, and the conditions about them; `None` if nothing changes.
/// `accepted` has the accepted names of all CRDs of the group, also of this one.
///
/// Unlike kube-apiserver, which waits for other servers, this sets Established together with NamesAccepted:
/// requests for a new resource wait until their server knows it.
pub(super) fn reviewed(crd: &Value, accepted: &[&Value], now: &str) -> Option<Value> {
    let empty = Value::map();
    let requested = crd.at(&["spec", "names"]).unwrap_or(&empty);
    let former = crd.at(&["status", "acceptedNames"]).unwrap_or(&empty);
    let Review { names, conflict, .. } = review(requested, former, accepted);
    let names_accepted = match &conflict {
        None => ("True", "NoConflicts", "no conflicts found"),
        Some(conflict) => ("False", conflict.reason, conflict.message.as_str()),
    };

    let mut reviewed = crd.clone();
    *reviewed.entry_at(&["status", "acceptedNames"])? = names;
    set_condition(&mut reviewed, "NamesAccepted", names_accepted, now);
    if !has_condition(crd, "Established") {
        let established = ("False", "NotAccepted", "not all names are accepted");
        set_condition(&mut reviewed, "Established", established, now);
    }
    set_spec_conditions(&mut reviewed, now);

    if reviewed == *crd { None } else { Some(reviewed) }
}

/// Whether two sets of names are equal. A missing list equals an empty one.
pub(super) fn are_same(a: &Value, b: &Value) -> bool {
    let covers = |a: &Value, b: &Value| {
        a.as_map().into_iter().flat_map(Map::iter).all(|(key, value)| match b.get(key) {
            Some(other) => value == other,
            None => value.is_empty(),
        })
    };
    covers(a, b) && covers(b, a)
}

/// Why the condition `NamesAccepted` is false.
struct Conflict {
    reason: &'static str,
    message: String,
}

fn review<'a>(requested: &'a Value, former: &'a Value, accepted: &[&Value]) -> Review<'a> {
    let used = |keys: &[&str]| -> BTreeSet<&str> {
        let single = accepted.iter().flat_map(|names| keys.iter().map(|key| names.text_at(&[key])));
        single.filter(|name| !name.is_empty()).collect()
    };
    let mut resources = used(&["plural", "singular"]);
    resources.extend(accepted.iter().flat_map(|names| texts_of(names, "shortNames")));
    let kinds = used(&["kind", "listKind"]);

    let mut review = Review { requested, former, names: former.clone(), conflict: None };
    review.check_name("plural", "PluralConflict", &resources);
    review.check_name("singular", "SingularConflict", &resources);
    review.check_short_names(&resources);
    review.check_name("kind", "KindConflict", &kinds);
    review.check_name("listKind", "ListKindConflict", &kinds);
    review.accept("categories");
    review
}

struct Review<'a> {
    requested: &'a Value,
    /// Names that were accepted before.
    former: &'a Value,
    /// Names that the CRD can have.
    names: Value,
    /// Only the last one is reported.
    conflict: Option<Conflict>,
}

impl Review<'_> {
    fn check_name(&mut self, key: &str, reason: &'static str, used: &BTreeSet<&str>) {
        let name = self.requested.text_at(&[key]);
        if name == self.former.text_at(&[key]) || !used.contains(name) {
            self.accept(key);
        } else {
            self.conflict = Some(Conflict { reason, message: in_use(name) });
        }
    }

    /// Short names are accepted together.
    fn check_short_names(&mut self, used: &BTreeSet<&str>) {
        let known = texts_of(self.former, "shortNames");
        let new = texts_of(self.requested, "shortNames").into_iter().filter(|name| !known.contains(name));
        let taken: Vec<String> = new.filter(|name| used.contains(name)).map(in_use).collect();

        if taken.is_empty() {
            self.accept("shortNames");
        } else {
            self.conflict = Some(Conflict { reason: "ShortNamesConflict", message: aggregate(&taken) });
        }
    }

    /// Accepts what the CRD requests.
    fn accept(&mut self, key: &str) {
        let Some(names) = self.names.as_map_mut() else { return };
        if let Some(value) = self.requested.get(key) {
            names.insert(key, value.clone());
        } else {
            names.remove(key);
        }
    }
}

fn in_use(name: &str) -> String {
    format!("{} is already in use", go_quote(name))
}

fn texts_of<'a>(names: &'a Value, key: &str) -> Vec<&'a str> {
    let list = names.get(key).and_then(Value::as_list);
    list.into_iter().flatten().filter_map(Value::as_str).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    const NOW: &str = "2026-01-01T00:00:00Z";

    fn crd(names: &str, status: &str) -> Value {
        let spec = Value::from([("names", parse(names.as_bytes()).unwrap())]);
        Value::from([("spec", spec), ("status", parse(status.as_bytes()).unwrap())])
    }

    fn conditions(crd: &Value) -> Vec<String> {
        let conditions = crd.at(&["status", "conditions"]).and_then(Value::as_list).unwrap();
        let text = |condition: &Value| {
            ["type", "status", "reason", "message"].map(|key| condition.text_at(&[key]).to_owned()).join(" ")
        };
        conditions.iter().map(text).collect()
    }

    #[test]
    fn free_names_are_accepted_and_the_crd_is_established() {
        let names =
            r#"{"plural":"tabs","singular":"tab","kind":"Tab","listKind":"TabList","shortNames":["tb"]}"#;
        let new = crd(names, "{}");
        let other =
            parse(br#"{"plural":"bars","singular":"bar","kind":"Bar","listKind":"BarList"}"#).unwrap();

        let accepted = reviewed(&new, &[&other], NOW).unwrap();
        assert!(are_same(&accepted["spec"]["names"], &accepted["status"]["acceptedNames"]));
        assert_eq!(
            conditions(&accepted),
            [
                "NamesAccepted True NoConflicts no conflicts found",
                "Established True InitialNamesAccepted the initial names have been accepted",
            ]
        );

        assert_eq!(reviewed(&accepted, &[&other, &accepted["status"]["acceptedNames"]], "later"), None);
    }

    #[test]
    fn used_names_are_conflicts_and_the_last_one_is_reported() {
        let other = parse(
            br#"{"plural":"tabs","singular":"tab","kind":"Tab","listKind":"TabList","shortNames":["t"]}"#,
        );
        let other = other.unwrap();

        for (names, accepted, conflict) in [
            (
                r#"{"plural":"bars","singular":"tab","kind":"Tab","listKind":"TabList"}"#,
                r#"{"plural":"bars"}"#,
                r#"ListKindConflict "TabList" is already in use"#,
            ),
            (
                r#"{"plural":"bars","singular":"t","kind":"Bar","listKind":"BarList"}"#,
                r#"{"plural":"bars","kind":"Bar","listKind":"BarList"}"#,
                r#"SingularConflict "t" is already in use"#,
            ),
            (
                r#"{"plural":"bars","singular":"bar","shortNames":["b","t","tab"],"kind":"Bar","listKind":"BarList"}"#,
                r#"{"plural":"bars","singular":"bar","kind":"Bar","listKind":"BarList"}"#,
                r#"ShortNamesConflict ["t" is already in use, "tab" is already in use]"#,
            ),
        ] {
            let result = reviewed(&crd(names, "{}"), &[&other], NOW).unwrap();
            let made = String::from_utf8(to_json(&result["status"]["acceptedNames"])).unwrap();
            assert_eq!(made, accepted, "{names}");

            let established = "Established False NotAccepted not all names are accepted";
            assert_eq!(
                conditions(&result),
                [&format!("NamesAccepted False {conflict}"), established],
                "{names}"
            );
        }
    }

    #[test]
    fn groups_of_kubernetes_have_a_condition_about_their_approval() {
        let approved =
            br#"{"metadata":{"annotations":{"api-approved.kubernetes.io":"https://example.com/1"}},
            "spec":{"group":"gateway.networking.k8s.io","names":{}},"status":{}}"#;
        let mut crd = reviewed(&parse(approved).unwrap(), &[], NOW).unwrap();
        let approval = |crd: &Value| conditions(crd).pop().unwrap();

        let wanted =
            "KubernetesAPIApprovalPolicyConformant True ApprovedAnnotation approved in https://example.com/1";
        assert_eq!(approval(&crd), wanted);
        assert!(pintle_catalog::custom::has_current_spec_conditions(&crd));

        let changed = "unapproved, experimental".into();
        *crd.entry_at(&["metadata", "annotations", "api-approved.kubernetes.io"]).unwrap() = changed;
        assert!(!pintle_catalog::custom::has_current_spec_conditions(&crd));

        let again = approval(&reviewed(&crd, &[], NOW).unwrap());
        assert!(again.contains(r#"False UnapprovedAnnotation not approved: "unapproved, experimental""#));
    }

    #[test]
    fn established_crd_stays_so_after_a_conflict() {
        let status = r#"{"acceptedNames":{"plural":"tabs","kind":"Tab"},"conditions":[
            {"type":"Established","status":"True","lastTransitionTime":"then","reason":"r","message":"m"},
            {"type":"NamesAccepted","status":"True","lastTransitionTime":"then"}]}"#;
        let changed = crd(r#"{"plural":"tabs","kind":"Bar"}"#, status);
        let other = parse(br#"{"kind":"Bar"}"#).unwrap();

        let result = reviewed(&changed, &[&other], NOW).unwrap();
        assert_eq!(result["status"]["acceptedNames"].text_at(&["kind"]), "Tab");
        assert_eq!(
            conditions(&result),
            ["Established True r m", r#"NamesAccepted False KindConflict "Bar" is already in use"#]
        );
    }

    #[test]
    fn malformed_ca_bundle_keeps_a_crd_from_being_established() {
        let with_bundle = |crd: &Value, bundle: &str| {
            let mut crd = crd.clone();
            *crd.entry_at(&["spec", "conversion", "webhook", "clientConfig", "caBundle"]).unwrap() =
                bundle.into();
            crd
        };
        let new = crd(r#"{"plural":"tabs","kind":"Tab"}"#, "{}");

        let rejected = reviewed(&with_bundle(&new, "eA=="), &[], NOW).unwrap();
        let invalid = "Established False InvalidCABundle The conversion webhook CABundle is invalid";
        assert_eq!(conditions(&rejected)[1], invalid);
        assert!(pintle_catalog::custom::has_current_spec_conditions(&rejected));

        let repaired = with_bundle(&rejected, "");
        assert!(!pintle_catalog::custom::has_current_spec_conditions(&repaired));
        let established = reviewed(&repaired, &[], NOW).unwrap();
        assert!(conditions(&established)[1].starts_with("Established True"));
        assert_eq!(reviewed(&with_bundle(&established, "eA=="), &[], NOW), None);
    }
}
