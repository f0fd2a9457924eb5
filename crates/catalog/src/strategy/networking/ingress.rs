//! Ingress.

use crate::cells::{load_balancer_addresses, text_or};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// Hosts that a cell lists.
const HOSTS_MAX: usize = 3;

/// networking.k8s.io Ingress.
#[derive(Debug)]
pub(super) struct Ingress;

impl Strategy for Ingress {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let ports = if object.items_at(&["spec", "tls"]).is_empty() { "80" } else { "80, 443" };
        vec![
            text_or(object, &["spec", "ingressClassName"], "<none>").into(),
            format_hosts(object.items_at(&["spec", "rules"])).into(),
            load_balancer_addresses(object.items_at(&["status", "loadBalancer", "ingress"])).into(),
            ports.into(),
        ]
    }
}

/// The first hosts. All rules after them are counted, even without a host.
fn format_hosts(rules: &[Value]) -> String {
    let mut hosts = Vec::new();
    let mut has_more = false;
    for rule in rules {
        has_more |= hosts.len() == HOSTS_MAX;
        let host = rule.text_at(&["host"]);
        if !has_more && !host.is_empty() {
            hosts.push(host);
        }
    }

    match (hosts.is_empty(), has_more) {
        (true, _) => "*".to_owned(),
        (false, false) => hosts.join(","),
        (false, true) => format!("{} + {} more...", hosts.join(","), rules.len() - HOSTS_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &Ingress,
            &[
                (r#"{"spec":{},"status":{"loadBalancer":{}}}"#, r#"["<none>","*","","80"]"#),
                (
                    r#"{"spec":{"ingressClassName":"c","tls":[{}],"rules":[{"host":"b"},{},{"host":"a"}]},
                        "status":{"loadBalancer":{"ingress":[{"ip":"2.2.2.2"},{"hostname":"a.example.com"},
                        {"ip":"1.1.1.1","hostname":"x"},{"ip":"2.2.2.2"}]}}}"#,
                    r#"["c","b,a","1.1.1.1,2.2.2.2,a.example.com","80, 443"]"#,
                ),
                (
                    r#"{"spec":{"rules":[{"host":"a"},{"host":"b"},{"host":"c"}]}}"#,
                    r#"["<none>","a,b,c","","80"]"#,
                ),
                (
                    r#"{"spec":{"rules":[{},{"host":"a"},{"host":"b"},{"host":"c"},{},{"host":"d"}]}}"#,
                    r#"["<none>","a,b,c + 3 more...","","80"]"#,
                ),
            ],
        );
    }
}
