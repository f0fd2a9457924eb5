//! Access to `/ui` for a browser, which has no client certificate: a token that may read, and a file that opens the
//! page with it. The token itself is never printed.

use super::data_dir::DataDir;
use pintle_command::failure::Failure;
use pintle_command::pki::write_atomically;
use pintle_sources::Sources;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// Everybody may load the page. The token may read all objects and their history, and see the requests of all users.
pub(super) const ROLES: &str = "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: 'pintle-dev:ui-files'}
rules: [{verbs: [get], nonResourceURLs: [/ui, /ui/]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: 'pintle-dev:ui-files'}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'pintle-dev:ui-files'}
subjects: [{kind: Group, name: 'system:unauthenticated'}, {kind: Group, name: 'system:authenticated'}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: 'pintle-dev:ui'}
rules:
- {verbs: [get], nonResourceURLs: [/ui/state, /debug/history, /debug/top, /debug/trace]}
- {verbs: [list, watch], apiGroups: ['*'], resources: ['*']}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: 'pintle-dev:ui'}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'pintle-dev:ui'}
subjects: [{kind: User, name: 'pintle-dev:ui'}]
";

/// Creates the file of `--token-auth-file` if it is missing. It stays, so that an open page survives a restart.
///
/// # Errors
/// If it can't be written.
pub(super) fn token_file(pki: &Path) -> Result<PathBuf, Failure> {
    let path = pki.join("ui-token.csv");
    if !path.is_file() {
        write_atomically(&path, format!("{},pintle-dev:ui,\n", Sources.uuid()).as_bytes())?;
    }
    Ok(path)
}

/// Writes the file that opens the page of a server.
///
/// # Errors
/// If a file can't be read or written.
pub(super) fn write_link(directory: &DataDir, tokens: &Path, server: SocketAddr) -> Result<(), Failure> {
    let text = pintle_input::file::read(tokens)
        .map_err(|error| Failure::file(tokens, &error, "remove the file, and start again"))?;
    let token = text.split(',').next().unwrap_or_default();
    let page = format!(
        "<!doctype html>\n<meta http-equiv=\"refresh\" content=\"0; url=https://{server}/ui#token={token}\">\n"
    );
    write_atomically(&directory.web_page(), page.as_bytes())
}
