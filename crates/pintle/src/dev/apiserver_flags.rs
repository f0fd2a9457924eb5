//! Flags that all API servers of `pintle dev` have, independent of their storage.

use super::copy::ClusterCopy;
use super::credentials::{Credentials, FRONT_PROXY};
use super::{DevArgs, Prepared, audit, file_flag, reachable};
use pintle_command::failure::Failure;
use std::path::Path;

impl Prepared<'_> {
    /// Flags of the API server on `port`, including those of the user. `audit_log` is used with `--audit`.
    pub(super) fn apiserver_flags(&self, port: u16, audit_log: &Path) -> Result<Vec<String>, Failure> {
        let mut flags = settings(self.args, port);
        flags.extend(match &self.copy {
            Some(copy) => copy.flags(&self.args.copy),
            None => controller_flags(self.args),
        });
        flags.extend(credential_flags(&self.credentials)?);

        if let Some(version) =
            self.args.kubernetes_version.or(self.copy.as_ref().and_then(ClusterCopy::version))
        {
            flags.push(format!("--emulated-version={version}"));
        }
        if self.args.front_proxy {
            flags.extend(front_proxy_flags(&self.credentials)?);
        }
        if self.args.has_archive() {
            flags.push(file_flag("archive-url", &self.directory.archive(self.args.cluster().is_some()))?);
            flags.push(file_flag("archive-key-file", &self.directory.archive_key())?);
        }
        if self.args.audit {
            flags.extend(audit::flags(&self.directory, audit_log)?);
        }

        Ok(self.user_flags.merge(flags))
    }
}

fn settings(args: &DevArgs, port: u16) -> Vec<String> {
    vec![
        format!("--v={}", args.v),
        format!("--bind-address={}", args.bind_address),
        format!("--advertise-address={}", reachable(args.bind_address)),
        format!("--secure-port={port}"),
        "--authorization-mode=Node,RBAC".to_owned(),
        "--allow-privileged=true".to_owned(),
    ]
}

fn controller_flags(args: &DevArgs) -> Vec<String> {
    // Pods can't reach a loopback address.
    let reconciler = if reachable(args.bind_address).is_loopback() { "none" } else { "lease" };

    vec![
        format!("--endpoint-reconciler-type={reconciler}"),
        format!("--controllers={}", !args.no_controllers),
        // The controllers include these two. Without them, the roles admin, edit and view are empty, and pods
        // are rejected.
        format!("--aggregated-cluster-roles={}", args.no_controllers),
        format!("--default-service-accounts={}", args.no_controllers),
    ]
}

fn credential_flags(credentials: &Credentials) -> Result<Vec<String>, Failure> {
    let (public_key, private_key) = &credentials.service_account;

    Ok(vec![
        file_flag("token-auth-file", &credentials.tokens)?,
        file_flag("root-ca-file", &credentials.authority)?,
        file_flag("client-ca-file", &credentials.authority)?,
        file_flag("tls-cert-file", &credentials.server.certificate)?,
        file_flag("tls-private-key-file", &credentials.server.key)?,
        file_flag("service-account-key-file", public_key)?,
        file_flag("service-account-signing-key-file", private_key)?,
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local".to_owned(),
    ])
}

/// The server trusts a front proxy, and is one for extension API servers.
fn front_proxy_flags(credentials: &Credentials) -> Result<Vec<String>, Failure> {
    Ok(vec![
        file_flag("proxy-client-cert-file", &credentials.front_proxy.certificate)?,
        file_flag("proxy-client-key-file", &credentials.front_proxy.key)?,
        file_flag("requestheader-client-ca-file", &credentials.front_proxy_authority)?,
        format!("--requestheader-allowed-names={FRONT_PROXY}"),
        "--requestheader-username-headers=X-Remote-User".to_owned(),
        "--requestheader-uid-headers=X-Remote-Uid".to_owned(),
        "--requestheader-group-headers=X-Remote-Group".to_owned(),
        "--requestheader-extra-headers-prefix=X-Remote-Extra-".to_owned(),
    ])
}
