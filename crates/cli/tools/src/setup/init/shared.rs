//! The files of the operator's directory that all machines get: flags, policies, the revocation list, and keys.

use super::directory::{Age, Directory};
use super::{InitArgs, random_text};
use crate::ctl::read_certificates;
use crate::setup::changes::{Readers, read};
use crate::setup::cluster::{Backups, Cluster, Generation, Installation};
use crate::setup::keys;
use crate::setup::layout::{
    APISERVER_FLAGS, ARCHIVE_CREDENTIALS, ARCHIVE_KEY, AUDIT_POLICY, CA, ENCRYPTION, FILES, KUBEADM_CONFIG,
    REVOCATIONS, USERS, is_plain_name, is_shared,
};
use crate::setup::settings::packaged;
use pintle_archive::Keys;
use pintle_command::access_settings::digest;
use pintle_command::failure::Failure;
use pintle_command::pki::{self, CertificateSource, Revoked};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

const FLAGS_TEMPLATE: &str = "\
# Flags for all API servers, one on each line. Each replaces Pintle's flag of that name, and an empty one removes it.
# The files in `files` reach the API servers as /etc/pintle/files/NAME. After a change, run `pintle init`, and install
# the new bundles. For example:
#
# --authentication-config=/etc/pintle/files/authentication.yaml
# --event-ttl=2h
";

const CREDENTIALS_TEMPLATE: &str = "\
# Variables of the archivers, for `pintle init --backup-to s3://BUCKET/PREFIX`. For example:
#
# AWS_ACCESS_KEY_ID=...
# AWS_SECRET_ACCESS_KEY=...
# AWS_REGION=eu-west-1
";

const KUBEADM_TEMPLATE: &str = "\
# kubeadm's configuration, to which you can add a KubeletConfiguration and other documents. `pintle init` adds the addresses.
# `kubeadm init` stores it in the cluster, so later changes only reach the InitConfiguration and the JoinConfiguration.
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
networking:
  podSubnet: 10.244.0.0/16
";

/// Reads the files, and generates those that the directory never had. Returns the certificates that `--revoke` names.
pub(super) fn add(
    directory: &mut Directory,
    cluster: &mut Cluster,
    args: &InitArgs,
    now: OffsetDateTime,
) -> Result<Vec<Revoked>, Failure> {
    let mut templates = vec![
        (APISERVER_FLAGS, FLAGS_TEMPLATE, Readers::Everybody),
        (AUDIT_POLICY, packaged!("audit-policy.yaml"), Readers::Everybody),
    ];
    if cluster.backups != Backups::Off {
        templates.push((ARCHIVE_CREDENTIALS, CREDENTIALS_TEMPLATE, Readers::Owner));
        directory.generated_once(ARCHIVE_KEY, age(cluster, ARCHIVE_KEY), Readers::Owner, || {
            Ok(Keys::generate())
        })?;
    }
    if cluster.installation != Installation::Systemd {
        templates.push((KUBEADM_CONFIG, KUBEADM_TEMPLATE, Readers::Everybody));
    }
    for (name, template, readers) in templates {
        directory.generated_once(name, age(cluster, name), readers, || Ok(template.to_owned()))?;
    }

    add_encryption(directory, cluster, args)?;
    add_own_files(directory)?;
    let revoked = add_revocations(directory, cluster, args, now)?;
    // A machine may have the list just as it is, if an operator has copied it from or to there.
    cluster.issued.add_revocations(&directory.files[REVOCATIONS]);
    add_generation(directory, &mut cluster.generation);
    Ok(revoked)
}

/// Appends the generation to the machines' copy of the revocation list, which servers reload and publish a digest of. So the
/// digests never repeat. Otherwise a bundle with a setting that was taken back would look like the rollout of that setting.
fn add_generation(directory: &mut Directory, generation: &mut Generation) {
    let settings = directory.files.iter().filter(|(name, _)| is_shared(name) || *name == APISERVER_FLAGS);
    let digest = digest(&Vec::from_iter(settings.flat_map(|(name, text)| [name, text])));
    if digest != generation.digest {
        *generation = Generation { number: generation.number + 1, digest };
    }

    let list = directory.files.get_mut(REVOCATIONS).expect("`add_revocations` has read it");
    *list += &format!("\nGeneration of the settings: {}\n", generation.number);
}

/// A lost list of revocations or of flags must not come back empty.
fn age(cluster: &Cluster, name: &str) -> Age {
    if cluster.issued.has_any(name) { Age::InUse } else { Age::New }
}

fn add_encryption(directory: &mut Directory, cluster: &Cluster, args: &InitArgs) -> Result<(), Failure> {
    let text = directory.permanent(ENCRYPTION, Readers::Owner, || Ok(keys::first(&random_text()?)))?;
    if keys::is_staged(&text) {
        return Err(directory.unusable(
            ENCRYPTION,
            "is the file of a machine in the middle of a rotation, and would undo that",
        ));
    }
    if !args.rotate_key {
        return Ok(());
    }

    // A backup may need a key that is no longer in the file, so no name is used again.
    let rotated =
        keys::rotated(&text, cluster.generation.number + 1, &random_text()?).map_err(|problem| {
            let path = directory.path(ENCRYPTION);
            Failure::with_help(format!("{} {problem}", path.display()), "see docs/guides/encryption.md")
        })?;
    directory.set(ENCRYPTION, rotated, Readers::Owner)
}

fn add_own_files(directory: &mut Directory) -> Result<(), Failure> {
    for path in files_in(&directory.path(FILES))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // Editors and file managers leave such files.
        if name.starts_with('.') || name.ends_with('~') {
            continue;
        }
        if !is_plain_name(&name) {
            let problem = format!("{} has other characters than letters, digits and `-._`", path.display());
            return Err(Failure::with_help(problem, "rename it"));
        }
        directory.files.extend(read(&path)?.map(|text| (format!("{FILES}/{name}"), text)));
    }
    Ok(())
}

fn add_revocations(
    directory: &mut Directory,
    cluster: &Cluster,
    args: &InitArgs,
    now: OffsetDateTime,
) -> Result<Vec<Revoked>, Failure> {
    let mut certificates = Vec::new();
    for name in &args.revoke {
        certificates.extend(certificates_of(directory, name)?);
    }

    let path = directory.path(REVOCATIONS);
    let [authority, key] = [CA.certificate(), CA.key()].map(|name| directory.files[&name].clone());
    let revoke = |list: Option<&str>, certificates: &[CertificateSource]| {
        pki::with_revoked(&path, list, &authority, &key, certificates, now)
    };

    let generate = || Ok(revoke(None, &[])?.0);
    let list =
        directory.generated_once(REVOCATIONS, age(cluster, REVOCATIONS), Readers::Everybody, generate)?;
    if certificates.is_empty() {
        return Ok(Vec::new());
    }

    let (list, revoked) = revoke(Some(&list), &certificates)?;
    directory.set(REVOCATIONS, list, Readers::Everybody)?;
    Ok(revoked)
}

/// All certificates that the directory has issued to a user. A file stands for its own certificates, and for their users.
fn certificates_of(directory: &Directory, name: &str) -> Result<Vec<CertificateSource>, Failure> {
    let users = files_in(&directory.path(USERS))?;
    if let Some(user) = users.iter().find(|user| user.file_name() == Some(name.as_ref())) {
        return recorded_certificates(user);
    }
    if !Path::new(name).is_file() {
        return Err(Failure::with_help(
            format!("{name:?} is neither a user in {} nor a file", directory.path(USERS).display()),
            "name a user of `pintle kubeconfig`, a kubeconfig or a certificate",
        ));
    }

    let mut certificates = read_certificates(Path::new(name))?;
    for user in users {
        let recorded = recorded_certificates(&user)?;
        let is_named =
            |source: &CertificateSource| certificates.iter().any(|named| named.content == source.content);
        if recorded.iter().any(is_named) {
            let others = Vec::from_iter(recorded.into_iter().filter(|source| !is_named(source)));
            certificates.extend(others);
        }
    }
    Ok(certificates)
}

fn recorded_certificates(user: &Path) -> Result<Vec<CertificateSource>, Failure> {
    let mut certificates = Vec::new();
    for path in files_in(user)? {
        certificates.extend(read_certificates(&path)?);
    }
    Ok(certificates)
}

/// A missing directory counts as empty.
fn files_in(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    match std::fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries
            .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
            .map_err(|error| Failure::file(directory, &error, "check the path and its permissions")),
    }
}
