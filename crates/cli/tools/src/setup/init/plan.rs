//! Reads the directory of a cluster, and finds what has to be written there. It changes nothing.

use super::{InitArgs, random_text, subjects};
use crate::setup::bundle::Bundle;
use crate::setup::changes::{Changes, Readers, read};
use crate::setup::cluster::Cluster;
use crate::setup::host::Host;
use crate::setup::layout::{
    ADMIN, APISERVER_ENV, AUDIT_POLICY, CA, CTL_ENV, ENCRYPTION, PERMANENT, Pair, STORAGE_ADMIN,
    STORAGE_CLIENT, STORAGE_ENV, TOKEN_KEY, TOKEN_PUBLIC_KEY,
};
use crate::setup::settings::{self, packaged};
use pintle_command::failure::{Failure, failed};
use pintle_command::kubeconfig;
use pintle_command::pki::{
    CertificateAndKey, CertificateSpec, Signer, certificates, is_signed_by, new_key, public_key,
};
use pintle_meta::time::Time;
use std::collections::BTreeMap;
use std::path::PathBuf;
use time::{Duration, OffsetDateTime};

const CLUSTER: &str = "cluster.json";
const BUNDLES: &str = "bundles";
pub(super) const KUBECONFIG: &str = "admin.conf";
const RESTORE: &str = "put it back from your copy of the directory; a new one would not fit the cluster";

pub(in crate::setup) struct Plan<'a> {
    args: &'a InitArgs,
    now: OffsetDateTime,
    pub(super) former: Option<Cluster>,
    pub(super) cluster: Cluster,
    pub(in crate::setup) changes: Changes,
    /// The keys and certificates of the directory, as they will be.
    pub(super) files: BTreeMap<String, String>,
    signers: BTreeMap<Pair, Signer>,
    /// Unix time at which the first certificate or CA expires.
    pub(super) first_expiry: i64,
}

impl<'a> Plan<'a> {
    pub(in crate::setup) fn make(args: &'a InitArgs, now: OffsetDateTime) -> Result<Plan<'a>, Failure> {
        let former = read_cluster(args)?;
        let mut plan = Plan {
            args,
            now,
            cluster: args.cluster(former.as_ref())?,
            former,
            changes: Changes::default(),
            files: BTreeMap::new(),
            signers: BTreeMap::new(),
            first_expiry: i64::MAX,
        };

        for (pair, name) in subjects::AUTHORITIES {
            plan.add_authority(pair, name)?;
        }
        plan.add_keys_for_data()?;

        // It follows the keys, and comes before all that uses them. From then on, a missing key is an error.
        let json = serde_json::to_string_pretty(&plan.cluster).map_err(failed)? + "\n";
        plan.changes.set(plan.path(CLUSTER), &json, Readers::Everybody)?;

        for (pair, spec) in subjects::of_clients() {
            plan.add_client(pair, &spec)?;
        }
        plan.add_settings_of_administrator()?;
        for host in plan.cluster.machines.clone() {
            plan.add_bundle(host)?;
        }
        Ok(plan)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.args.directory.join(name)
    }

    pub(super) fn bundle_path(&self, host: &Host) -> PathBuf {
        self.path(&format!("{BUNDLES}/{}.bundle", host.label()))
    }

    fn unusable(&self, name: &str, problem: &str) -> Failure {
        let help = if self.former.is_some() { RESTORE } else { "correct it, or name an empty --directory" };
        Failure::with_help(format!("{} {problem}", self.path(name).display()), help)
    }

    /// The text of a file that only a new cluster may lack.
    fn permanent(
        &mut self,
        name: &str,
        readers: Readers,
        generate: impl FnOnce() -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        let text = match read(&self.path(name))? {
            Some(text) if text.trim().is_empty() => return Err(self.unusable(name, "is empty")),
            Some(text) => text,
            None if self.former.is_some() => return Err(self.unusable(name, "is missing")),
            None => self.changes.create(self.path(name), &generate()?, readers)?,
        };
        self.files.insert(name.to_owned(), text.clone());
        Ok(text)
    }

    fn add_authority(&mut self, pair: Pair, name: &str) -> Result<(), Failure> {
        let now = self.now;
        let key = self.permanent(&pair.key(), Readers::Owner, new_key)?;
        let certificate = self.permanent(&pair.certificate(), Readers::Everybody, || {
            Signer::new_certificate(&key, name, now)
        })?;

        // This file goes to all machines.
        if certificate.contains("PRIVATE KEY") {
            return Err(self.unusable(&pair.certificate(), "must not contain a private key"));
        }
        let mismatch = || {
            self.unusable(
                &pair.certificate(),
                &format!("does not begin with a CA whose key is {}", pair.key()),
            )
        };
        let signer = Signer::parse(&certificate, &key).ok_or_else(mismatch)?;
        self.signers.insert(pair, signer);

        let expiry = self.note_expiry(&certificate)?;
        if expiry < now.unix_timestamp() + i64::from(self.cluster.validity_seconds) {
            self.changes.warnings.push(format!(
                "the CA {} is valid only until {}; docs/operations/certificates.md says how to extend it",
                self.path(&pair.certificate()).display(),
                Time::from_unix(expiry)
            ));
        }
        Ok(())
    }

    fn add_keys_for_data(&mut self) -> Result<(), Failure> {
        let key = self.permanent(TOKEN_KEY, Readers::Owner, new_key)?;
        let public = public_key(&key).ok_or_else(|| self.unusable(TOKEN_KEY, "is no private key"))?;
        self.permanent(TOKEN_PUBLIC_KEY, Readers::Everybody, || Ok(public))?;
        self.permanent(ENCRYPTION, Readers::Owner, || Ok(settings::encryption(&random_text()?)))?;
        Ok(())
    }

    fn add_client(&mut self, pair: Pair, spec: &CertificateSpec) -> Result<(), Failure> {
        let existing = self.read_pair(pair)?;
        let is_foreign = certificates(existing.certificate.as_bytes()).is_ok()
            && !is_signed_by(&existing.certificate, &self.files[&pair.issuer().certificate()]);

        let CertificateAndKey { certificate, key } = if is_foreign {
            let path = self.path(&pair.certificate());
            self.changes.warnings.push(format!(
                "{} is of another CA, and is not renewed unless you delete it",
                path.display()
            ));
            existing
        } else {
            let current = self.renewed(pair, spec, Some(existing))?;
            self.changes.set(self.path(&pair.key()), &current.key, Readers::Owner)?;
            self.changes.set(self.path(&pair.certificate()), &current.certificate, Readers::Everybody)?;
            current
        };
        self.files.extend([(pair.certificate(), certificate), (pair.key(), key)]);
        Ok(())
    }

    /// A missing file counts as empty.
    fn read_pair(&self, pair: Pair) -> Result<CertificateAndKey, Failure> {
        Ok(CertificateAndKey {
            certificate: read(&self.path(&pair.certificate()))?.unwrap_or_default(),
            key: read(&self.path(&pair.key()))?.unwrap_or_default(),
        })
    }

    /// The existing certificate, or a new one if that is due.
    fn renewed(
        &mut self,
        pair: Pair,
        spec: &CertificateSpec,
        existing: Option<CertificateAndKey>,
    ) -> Result<CertificateAndKey, Failure> {
        let signer = &self.signers[&pair.issuer()];
        let current = match existing {
            Some(existing)
                if !self.args.renew
                    && signer.can_reuse(&existing.certificate, &existing.key, spec, self.now) =>
            {
                existing
            }
            _ => signer.issue(spec, self.now, Duration::seconds(self.cluster.validity_seconds.into()))?,
        };
        self.note_expiry(&current.certificate)?;
        Ok(current)
    }

    fn note_expiry(&mut self, certificate: &str) -> Result<i64, Failure> {
        let expiry = certificates(certificate.as_bytes()).map_err(failed)?[0].not_after;
        self.first_expiry = self.first_expiry.min(expiry);
        Ok(expiry)
    }

    fn add_settings_of_administrator(&mut self) -> Result<(), Failure> {
        let former = self.former.as_ref().unwrap_or(&self.cluster);
        let authority = self.files[&CA.certificate()].as_bytes();
        let kubeconfig = |cluster: &Cluster, certificate: &str, key: &str| {
            let servers = [("pintle".to_owned(), cluster.server())];
            kubeconfig::text(&servers, authority, "admin", certificate.as_bytes(), key.as_bytes())
        };

        let existing = self.read_pair(ADMIN)?;
        let before = kubeconfig(former, &existing.certificate, &existing.key);
        let after = kubeconfig(&self.cluster, &self.files[&ADMIN.certificate()], &self.files[&ADMIN.key()]);
        self.changes.update(self.path(KUBECONFIG), &before, &after, Readers::Owner)?;

        let [before, after] = [former, &self.cluster].map(|cluster| settings::ctl(cluster, STORAGE_ADMIN));
        self.changes.update(self.path(CTL_ENV), &before, &after, Readers::Everybody)
    }

    fn add_bundle(&mut self, host: Host) -> Result<(), Failure> {
        let path = self.bundle_path(&host);
        let former = Bundle::read(&path, "delete it, and this command writes a new one")?;

        let mut files =
            BTreeMap::from_iter(PERMANENT.map(|name| (name.to_owned(), self.files[name].clone())));
        files.insert(STORAGE_ENV.to_owned(), settings::storage(&self.cluster, &host));
        files.insert(APISERVER_ENV.to_owned(), settings::apiserver(&self.cluster, &host));
        files.insert(CTL_ENV.to_owned(), settings::ctl(&self.cluster, STORAGE_CLIENT));
        files.insert(AUDIT_POLICY.to_owned(), packaged!("audit-policy.yaml").to_owned());

        for (pair, spec) in subjects::of_machine(&self.cluster, &host)? {
            let existing = former.as_ref().map(|former| CertificateAndKey {
                certificate: former.files[&pair.certificate()].clone(),
                key: former.files[&pair.key()].clone(),
            });
            let CertificateAndKey { certificate, key } = self.renewed(pair, &spec, existing)?;
            files.extend([(pair.certificate(), certificate), (pair.key(), key)]);
        }

        let mut bundle = Bundle {
            cluster: self.cluster.id.clone(),
            host,
            machines: self.cluster.machines.clone(),
            membership: self.cluster.membership,
            written: former.as_ref().map_or(0, |former| former.written),
            files,
        };
        if former.as_ref() != Some(&bundle) {
            bundle.written = self.now.unix_timestamp().max(bundle.written.saturating_add(1));
        }
        self.changes.set(path, &bundle.encode(), Readers::Owner)
    }
}

fn read_cluster(args: &InitArgs) -> Result<Option<Cluster>, Failure> {
    let path = args.directory.join(CLUSTER);
    let Some(json) = read(&path)? else {
        if [KUBECONFIG, BUNDLES].iter().any(|name| args.directory.join(name).exists()) {
            return Err(Failure::with_help(
                format!(
                    "the directory `{}` has the files of a cluster, but no {CLUSTER}",
                    args.directory.display()
                ),
                "put that file back, or name another --directory. A cluster of certificates.sh or kubeadm is renewed with those",
            ));
        }
        return Ok(None);
    };

    let damaged = |error| Failure::with_help(format!("{}: {error}", path.display()), RESTORE);
    let cluster: Cluster = serde_json::from_str(&json).map_err(damaged)?;
    cluster.check()?;
    Ok(Some(cluster))
}
