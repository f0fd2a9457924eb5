//! The kubeconfig files that commands write.

use pintle_meta::base64;
use std::fmt::Display;

/// A kubeconfig with embedded certificates, and one context for each name and `host:port`. The first one is the current context.
pub fn text(
    servers: &[(String, impl Display)],
    authority: &[u8],
    user: &str,
    certificate: &[u8],
    key: &[u8],
) -> String {
    let [authority, certificate, key] = [authority, certificate, key].map(base64::encode);
    let current = servers.first().map_or("", |(name, _)| name.as_str());

    let mut clusters = String::new();
    let mut contexts = String::new();
    for (name, server) in servers {
        clusters.push_str(&format!(
            "\
- name: {name}
  cluster:
    server: https://{server}
    certificate-authority-data: {authority}
"
        ));
        contexts.push_str(&format!(
            "\
- name: {name}
  context:
    cluster: {name}
    user: {user}
"
        ));
    }

    format!(
        "\
apiVersion: v1
kind: Config
clusters:
{clusters}\
users:
- name: {user}
  user:
    client-certificate-data: {certificate}
    client-key-data: {key}
contexts:
{contexts}\
current-context: {current}
"
    )
}
