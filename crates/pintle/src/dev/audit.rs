//! `--audit`: an audit policy for development, and the flags that use it.

use super::data_dir::DataDir;
use super::file_flag;
use pintle_command::failure::Failure;
use pintle_command::pki::write_atomically;
use std::path::Path;

const POLICY: &str = "\
# Written by `pintle dev --audit` at each start. To use your own: pintle dev --audit -- --audit-policy-file=FILE
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
# Health checks, and the server's own reads and heartbeats, would hide all other requests.
- level: None
  nonResourceURLs: ['/healthz*', '/livez*', '/readyz*']
- level: None
  users: ['system:apiserver']
  verbs: [get, list, watch]
- level: None
  users: ['system:apiserver']
  resources: [{group: coordination.k8s.io, resources: [leases]}]
# These bodies may have credentials.
- level: Metadata
  resources:
  - {group: '', resources: [secrets, configmaps, serviceaccounts/token]}
  - {group: authentication.k8s.io, resources: [tokenreviews]}
- level: Request
  verbs: [create, update, patch, delete, deletecollection]
- level: Metadata
";

/// Writes the policy into the data directory.
///
/// # Errors
/// If it can't be written.
pub(super) fn write_policy(directory: &DataDir) -> Result<(), Failure> {
    write_atomically(&directory.audit_policy(), POLICY.as_bytes())
}

/// Flags of an API server that writes its events to `log`.
///
/// # Errors
/// If a path is not valid UTF-8.
pub(super) fn flags(directory: &DataDir, log: &Path) -> Result<[String; 3], Failure> {
    Ok([
        file_flag("audit-policy-file", &directory.audit_policy())?,
        file_flag("audit-log-path", log)?,
        // The default would keep 10 GB.
        "--audit-log-maxbackup=1".to_owned(),
    ])
}
