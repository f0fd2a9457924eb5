//! Objects that each new cluster has: one line per object, without the fields that all objects of a kind have in
//! common.

use crate::catalog::input::{self, Line};
use crate::failure::Failure;
use pintle_meta::value::{Value, to_json};

/// Paths of the resources of these objects, in order of creation. Other objects depend on the configuration and are
/// created by the server.
const RESOURCES: [(&str, &str); 9] = [
    ("/api/v1", "namespaces"),
    ("/apis/scheduling.k8s.io/v1", "priorityclasses"),
    ("/apis/flowcontrol.apiserver.k8s.io/v1", "prioritylevelconfigurations"),
    ("/apis/flowcontrol.apiserver.k8s.io/v1", "flowschemas"),
    ("/apis/rbac.authorization.k8s.io/v1", "clusterroles"),
    ("/apis/rbac.authorization.k8s.io/v1", "clusterrolebindings"),
    ("/apis/rbac.authorization.k8s.io/v1", "roles"),
    ("/apis/rbac.authorization.k8s.io/v1", "rolebindings"),
    ("/apis/apiregistration.k8s.io/v1", "apiservices"),
];
/// Label and annotation of all RBAC bootstrap objects.
const RBAC_LABEL: &str = "kubernetes.io/bootstrapping";
const RBAC_ANNOTATION: &str = "rbac.authorization.kubernetes.io/autoupdate";
/// Time of the conditions of APIServices, so that each run gives the same table.
const TRANSITION_TIME: &str = "2026-11-22T13:18:10Z";
/// Fork whose builds are often the only ones at hand.
const FORK: &str = "openshift";

/// Generates the table from the lists that `get` returns, without the objects named in `of_forks`.
pub(super) fn make(
    get: impl Fn(&str) -> Result<Value, Failure>,
    of_forks: &[Line],
) -> Result<String, Failure> {
    let is_unknown = |line: &&Line| RESOURCES.iter().all(|(_, plural)| line.split().0 != *plural);
    if let Some(line) = of_forks.iter().find(is_unknown) {
        return Err(line.error("expected the plural of a bootstrap resource, and a name"));
    }

    let mut text = String::new();
    for (version, plural) in RESOURCES {
        for item in get(&format!("{version}/{plural}"))?.items_at(&["items"]) {
            let name = item.text_at(&["metadata", "name"]);
            if of_forks.iter().any(|line| line.split() == (plural, name)) {
                continue;
            }

            let json = String::from_utf8_lossy(&to_json(&object(plural, item))).into_owned();
            if json.contains(FORK) {
                let advice =
                    format!("use upstream's kube-apiserver, or list the object in {}", input::SERVER);
                return Err(Failure::Found(format!("{plural} {name} mentions {FORK}; {advice}")));
            }
            text.push_str(&format!("{plural} {json}\n"));
        }
    }
    Ok(text)
}

fn object(plural: &str, item: &Value) -> Value {
    let mut object = item.clone();
    for path in [["metadata", "labels", RBAC_LABEL], ["metadata", "annotations", RBAC_ANNOTATION]] {
        object.take_at(&path);
    }
    for section in ["labels", "annotations"] {
        if object.at(&["metadata", section]).is_some_and(Value::is_empty) {
            object.take_at(&["metadata", section]);
        }
    }
    for key in ["uid", "resourceVersion", "creationTimestamp", "managedFields", "generation", "selfLink"] {
        object.take_at(&["metadata", key]);
    }
    for key in ["kind", "apiVersion"] {
        object.take_at(&[key]);
    }

    if plural != "apiservices" {
        object.take_at(&["status"]);
    } else if let Some(Value::List(conditions)) = object.entry_at(&["status", "conditions"]) {
        for condition in conditions.make_mut().iter_mut().filter_map(Value::as_map_mut) {
            condition.insert("lastTransitionTime", TRANSITION_TIME);
        }
    }
    object
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::testing::Tree;
    use pintle_meta::value::parse;

    /// Table of a server that has `items` of one resource.
    fn table(plural: &str, items: &str) -> Result<String, Failure> {
        let of_forks = input::lines(&Tree::new().path().join(input::SERVER)).unwrap();
        let get = |path: &str| {
            let items = if path.ends_with(&format!("/{plural}")) { items } else { "" };
            Ok(parse(r#"{"items":[ITEMS]}"#.replace("ITEMS", items).as_bytes()).unwrap())
        };
        make(get, &of_forks)
    }

    #[test]
    fn table_does_not_depend_on_the_run() {
        let service = r#"{"metadata":{"name":"v1.","uid":"RUN"},
            "status":{"conditions":[{"type":"Available","lastTransitionTime":"RUN"}]}}"#;
        let first = table("apiservices", &service.replace("RUN", "1")).unwrap();

        assert!(first.starts_with(r#"apiservices {"metadata":{"name":"v1."},"status":"#), "{first}");
        assert_eq!(first, table("apiservices", &service.replace("RUN", "2")).unwrap());
    }

    #[test]
    fn objects_of_a_fork_are_left_out_or_rejected() {
        let listed = r#"{"metadata":{"name":"openshift-listed"}},{"metadata":{"name":"view"}}"#;
        assert_eq!(
            table("clusterroles", listed).unwrap(),
            "clusterroles {\"metadata\":{\"name\":\"view\"}}\n"
        );

        let error = table("clusterroles", r#"{"metadata":{"name":"openshift-new"}}"#).unwrap_err();
        assert!(error.to_string().starts_with("clusterroles openshift-new mentions openshift"), "{error}");
    }
}
