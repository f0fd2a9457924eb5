//! Strategy of StorageVersion, in internal.apiserver.k8s.io.

use crate::cells::{shortened, text_or};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "StorageVersion" => Some(Box::new(StorageVersion)),
        _ => None,
    }
}

/// Servers that a cell lists.
const SERVERS_MAX: usize = 3;

/// internal.apiserver.k8s.io StorageVersion.
#[derive(Debug)]
struct StorageVersion;

impl Strategy for StorageVersion {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let server = |server: &Value| {
            format!("{}={}", server.text_at(&["apiServerID"]), server.text_at(&["encodingVersion"]))
        };
        let servers: Vec<String> =
            object.items_at(&["status", "storageVersions"]).iter().map(server).collect();
        let servers: Vec<&str> = servers.iter().map(String::as_str).collect();

        vec![
            text_or(object, &["status", "commonEncodingVersion"], "<unset>").into(),
            shortened(&servers, SERVERS_MAX).into(),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &StorageVersion,
            &[
                (r#"{"status":{}}"#, r#"["<unset>","<unset>"]"#),
                (
                    r#"{"status":{"commonEncodingVersion":"v1",
                        "storageVersions":[{"apiServerID":"a","encodingVersion":"v1"}]}}"#,
                    r#"["v1","a=v1"]"#,
                ),
            ],
        );
    }
}
