//! Command lines of all processes of the cluster.

use super::network::Network;
use super::plan::{MemberPorts, Plan};
use super::process::ProcessSpec;
use super::second_storage;
use crate::dev::{Prepared, file_flag};
use pintle_command::etcd::{self, EtcdServers};
use pintle_command::failure::Failure;
use pintle_command::pki::{Authority, CertificateFiles, CertificateSpec, Renewal, make_directory};
use pintle_storage::dial::MemberTls;
use pintle_storage::etcd::Etcd;
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

/// Default of `--etcd-prefix`.
pub(super) const STORAGE_PREFIX: &str = "/registry/";
/// Separates clusters on the same machine.
const TOKEN: &str = "pintle-dev";
/// Directory of the storage cluster's certificates.
const DIRECTORY: &str = "storage";
/// Directory of the logs of all processes.
const LOGS: &str = "logs";

/// Certificates of the storage cluster. They have their own CA, so that client certificates of the Kubernetes API give
/// no access to the storage.
#[derive(Debug)]
pub(super) struct StorageCredentials {
    /// CA certificate.
    pub(super) authority: PathBuf,
    /// Certificate of all members, as server and client.
    member: CertificateFiles,
    /// Client certificate of the API servers.
    pub(super) client: CertificateFiles,
}

impl StorageCredentials {
    /// Whether the directory `pki` has credentials of a storage cluster.
    pub(super) fn exist(pki: &Path) -> bool {
        pki.join(DIRECTORY).is_dir()
    }

    /// Reads the files in the directory `pki`. Missing ones are generated, and certificates renewed.
    ///
    /// # Errors
    /// If the files can't be read or written.
    pub(super) fn load_or_create(
        pki: &Path,
        renewal: Renewal,
        now: OffsetDateTime,
    ) -> Result<StorageCredentials, Failure> {
        let directory = pki.join(DIRECTORY);
        make_directory(&directory, "choose a writable directory with --data-dir")?;
        let authority = Authority::load_or_create(&directory, "pintle-dev-storage-ca", renewal, now)?;
        let client = CertificateSpec::client("pintle-apiserver", "pintle-apiservers");

        Ok(StorageCredentials {
            authority: directory.join("ca.crt"),
            member: authority.issued("member", &CertificateSpec::member(), now)?,
            client: authority.issued("client", &client, now)?,
        })
    }

    /// Client of these members, which connects in the background.
    ///
    /// # Errors
    /// If a certificate can't be read.
    pub(super) fn connect(&self, members: &[MemberPorts]) -> Result<Etcd, Failure> {
        etcd::client(&self.servers(members), STORAGE_PREFIX)
    }

    /// TLS of a client of single members.
    ///
    /// # Errors
    /// If a certificate can't be read.
    pub(super) fn tls(&self) -> Result<MemberTls, Failure> {
        let loaded = MemberTls::load(self.servers(&[]).tls_files());
        loaded.map_err(|error| Failure::with_help(error, "restart: missing files are generated"))
    }

    fn servers(&self, members: &[MemberPorts]) -> EtcdServers {
        EtcdServers {
            servers: endpoints(members),
            ca: Some(self.authority.clone()),
            certificate: Some((self.client.certificate.clone(), self.client.key.clone())),
        }
    }
}

/// Commands of the storage members, in the order of [`Plan::all_members`].
///
/// # Errors
/// If a path is not valid UTF-8, or a directory can't be created.
pub(super) fn storage(
    directory: &Path,
    plan: &Plan,
    credentials: &StorageCredentials,
    verbosity: u8,
    network: &mut Network,
) -> Result<Vec<ProcessSpec>, Failure> {
    let main = cluster_specs(directory, &plan.members, member_name, credentials, verbosity, network)?;
    let second = cluster_specs(
        directory,
        &plan.second_members,
        second_storage::member_name,
        credentials,
        verbosity,
        network,
    )?;
    Ok([main, second].concat())
}

/// Commands of the members of one storage cluster.
fn cluster_specs(
    directory: &Path,
    members: &[MemberPorts],
    member_name: fn(usize) -> String,
    credentials: &StorageCredentials,
    verbosity: u8,
    network: &mut Network,
) -> Result<Vec<ProcessSpec>, Failure> {
    let peers: Vec<String> = members
        .iter()
        .enumerate()
        .map(|(index, member)| format!("{}=https://127.0.0.1:{}", member_name(index), member.peer))
        .collect();

    let spec = |(index, member): (usize, &MemberPorts)| {
        let client = format!("https://127.0.0.1:{}", member.client);
        let peer = format!("https://127.0.0.1:{}", member.peer);
        let name = member_name(index);

        // The members store each other's own URLs, so the relays may have other ports at each start.
        let mut moved = Vec::new();
        for (other, ports) in members.iter().enumerate().filter(|(other, _)| *other != index) {
            let relay = network.link(&name, &member_name(other), ports.peer)?;
            moved.push(format!("https://127.0.0.1:{}={relay}", ports.peer));
        }

        let words = vec![
            "storage".to_owned(),
            format!("--name={name}"),
            file_flag("data-dir", &directory.join(&name))?,
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--initial-cluster={}", peers.join(",")),
            format!("--moved-peer-urls={}", moved.join(",")),
            format!("--initial-cluster-token={TOKEN}"),
            file_flag("cert-file", &credentials.member.certificate)?,
            file_flag("key-file", &credentials.member.key)?,
            file_flag("trusted-ca-file", &credentials.authority)?,
            "--client-cert-auth".to_owned(),
            file_flag("peer-cert-file", &credentials.member.certificate)?,
            file_flag("peer-key-file", &credentials.member.key)?,
            file_flag("peer-trusted-ca-file", &credentials.authority)?,
            "--peer-client-cert-auth".to_owned(),
            format!("-v={verbosity}"),
        ];
        Ok(ProcessSpec { words, log: log(directory, &name)?, name })
    };
    members.iter().enumerate().map(spec).collect()
}

/// Commands of the API servers.
///
/// # Errors
/// If a path is not valid UTF-8, or a directory can't be created.
pub(super) fn apiservers(
    prepared: &Prepared<'_>,
    directory: &Path,
    plan: &Plan,
    storage: &StorageCredentials,
    network: &mut Network,
) -> Result<Vec<ProcessSpec>, Failure> {
    let spec = |(index, port): (usize, &u16)| {
        let name = apiserver_name(index);
        let mut links = |members: &[MemberPorts], member_name: fn(usize) -> String| {
            let link = |(index, member): (usize, &MemberPorts)| {
                network.link(&name, &member_name(index), member.client)
            };
            members.iter().enumerate().map(link).collect::<Result<Vec<_>, _>>()
        };

        let mut arguments = vec![
            "apiserver".to_owned(),
            format!("--etcd-servers={}", links(&plan.members, member_name)?.join(",")),
        ];
        arguments.extend(second_storage::flag(&links(&plan.second_members, second_storage::member_name)?));
        arguments.push(file_flag("etcd-cafile", &storage.authority)?);
        arguments.push(file_flag("etcd-certfile", &storage.client.certificate)?);
        arguments.push(file_flag("etcd-keyfile", &storage.client.key)?);
        arguments.extend(prepared.apiserver_flags(*port, &audit_log(directory, &name))?);
        Ok(ProcessSpec { words: arguments, log: log(directory, &name)?, name })
    };
    plan.apiservers.iter().enumerate().map(spec).collect()
}

/// Client URLs of storage members.
pub(super) fn endpoints(members: &[MemberPorts]) -> Vec<String> {
    members.iter().map(|member| format!("https://127.0.0.1:{}", member.client)).collect()
}

/// Name of a storage member, and of its directory.
pub(super) fn member_name(index: usize) -> String {
    format!("storage-{}", index + 1)
}

/// Name of an API server, and of its context in the kubeconfig.
pub(super) fn apiserver_name(index: usize) -> String {
    format!("apiserver-{}", index + 1)
}

/// Each API server has its own audit log, because it rotates the file.
pub(super) fn audit_log(directory: &Path, name: &str) -> PathBuf {
    directory.join(LOGS).join(format!("{name}-audit.log"))
}

fn log(directory: &Path, name: &str) -> Result<PathBuf, Failure> {
    let logs = directory.join(LOGS);
    make_directory(&logs, "choose a writable directory with --data-dir")?;
    Ok(logs.join(format!("{name}.log")))
}
