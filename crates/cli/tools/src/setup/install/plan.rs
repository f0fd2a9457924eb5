//! Compares a bundle with the files of this machine, and finds what has to be written. It changes nothing.

use super::machine::{CONSENT, DATA};
use crate::setup::bundle::Bundle;
use crate::setup::changes::{Changes, Readers, read};
use crate::setup::layout::{APISERVER_ENV, AUDIT_POLICY, CTL_ENV, OF_MACHINE, PERMANENT, Pair, STORAGE_ENV};
use crate::setup::settings::{PACKAGED_APISERVER, PACKAGED_STORAGE, packaged};
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::{certificates, is_signed_by};
use pintle_meta::time::Time;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

const DIRECTORY: &str = "etc/pintle";
/// The bundle that was installed last. It tells an operator's edits from what this command has written.
const RECORD: &str = "installed";

/// Name, text and share of the machine's memory.
const UNITS: [(&str, &str, &str); 2] = [
    ("pintle-storage.service", packaged!("pintle-storage.service"), "25%"),
    ("pintle-apiserver.service", packaged!("pintle-apiserver.service"), "40%"),
];

pub(in crate::setup) struct Plan<'a> {
    bundle: &'a Bundle,
    root: &'a Path,
    pub(super) installed: Option<Bundle>,
    pub(in crate::setup) changes: Changes,
    /// It is written last, so that the next run completes an interrupted one.
    pub(in crate::setup) record: Changes,
}

impl<'a> Plan<'a> {
    /// `root` is that of the file system, and `now` a Unix time in seconds.
    pub(in crate::setup) fn make(bundle: &'a Bundle, root: &'a Path, now: i64) -> Result<Plan<'a>, Failure> {
        let mut plan = Plan {
            bundle,
            root,
            installed: installed(root)?,
            changes: Changes::default(),
            record: Changes::default(),
        };
        match &plan.installed {
            Some(installed) => check_follows(installed, bundle)?,
            None => plan.check_untouched()?,
        }

        let permanent = plan.add_permanent_files()?;
        for pair in OF_MACHINE {
            check_validity(&bundle.files[&pair.certificate()], now)?;
            plan.add_certificate(pair, &permanent[pair.issuer().certificate().as_str()])?;
        }
        plan.add_settings()?;
        plan.add_units()?;

        // On a new machine, an empty data directory is really empty. Later it may be a volume that is not mounted.
        if plan.installed.is_none() {
            let consent = root.join(DATA.trim_start_matches('/')).join(CONSENT);
            plan.changes.set(consent, "", Readers::ServiceUser)?;
        }

        // A key for data must be gone from the machine once an operator has retired it.
        let mut record = bundle.clone();
        record.files.extend(PERMANENT.map(|name| (name.to_owned(), String::new())));
        plan.record.set(plan.path(RECORD), &record.encode(), Readers::Owner)?;
        Ok(plan)
    }

    /// The API server reads its flags only at its start. A member needs none of the settings that a later bundle changes.
    pub(super) fn changes_apiserver_flags(&self) -> bool {
        self.installed
            .as_ref()
            .is_some_and(|installed| installed.files[APISERVER_ENV] != self.bundle.files[APISERVER_ENV])
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.join(DIRECTORY).join(name)
    }

    /// What the last run or the package has written to a file.
    fn former(&self, name: &str) -> &str {
        match (&self.installed, name) {
            (Some(installed), _) => &installed.files[name],
            (None, STORAGE_ENV) => PACKAGED_STORAGE,
            (None, APISERVER_ENV) => PACKAGED_APISERVER,
            (None, _) => "",
        }
    }

    fn is_edited(&self, name: &str) -> Result<bool, Failure> {
        Ok(read(&self.path(name))?
            .is_some_and(|text| text != self.former(name) && text != self.bundle.files[name]))
    }

    fn check_untouched(&self) -> Result<(), Failure> {
        for name in self.bundle.files.keys() {
            if self.is_edited(name)? {
                return Err(Failure::with_help(
                    format!(
                        "{} is not from `pintle install`, so this machine may belong to another cluster",
                        self.path(name).display()
                    ),
                    "if it is not in use, move /etc/pintle away. To edit settings before the first start, install with --no-start",
                ));
            }
        }
        Ok(())
    }

    /// Returns the texts that the files will have.
    fn add_permanent_files(&mut self) -> Result<HashMap<&'static str, String>, Failure> {
        let mut texts = HashMap::new();
        for name in PERMANENT {
            let text = self.changes.create(self.path(name), &self.bundle.files[name], readers_of(name))?;
            if text != self.bundle.files[name] {
                self.changes.warnings.push(format!(
                    "{} stays, although the bundle has another one. If the machines have the current one, copy it to the \
                     directory of `pintle init`, so that new machines get it",
                    self.path(name).display()
                ));
            }
            texts.insert(name, text);
        }
        Ok(texts)
    }

    fn add_certificate(&mut self, pair: Pair, authorities: &str) -> Result<(), Failure> {
        let path = self.path(&pair.certificate());
        if self.is_edited(&pair.certificate())? || self.is_edited(&pair.key())? {
            self.changes.warnings.push(format!(
                "{} is NOT RENEWED, because somebody has changed it or its key. For those of the bundle, delete both files \
                 and repeat this command",
                path.display()
            ));
            return Ok(());
        }

        if !is_signed_by(&self.bundle.files[&pair.certificate()], authorities) {
            return Err(Failure::with_help(
                format!(
                    "the bundle has certificates of a CA that is not in {}",
                    self.path(&pair.issuer().certificate()).display()
                ),
                "to replace a CA, first add the new one to that file on all machines",
            ));
        }
        for name in pair.files() {
            self.changes.set(self.path(&name), &self.bundle.files[&name], readers_of(&name))?;
        }
        Ok(())
    }

    fn add_settings(&mut self) -> Result<(), Failure> {
        for name in [STORAGE_ENV, APISERVER_ENV, CTL_ENV] {
            let before = self.former(name).to_owned();
            self.changes.update(self.path(name), &before, &self.bundle.files[name], Readers::Everybody)?;
        }
        self.changes.create(self.path(AUDIT_POLICY), &self.bundle.files[AUDIT_POLICY], Readers::Everybody)?;
        Ok(())
    }

    fn add_units(&mut self) -> Result<(), Failure> {
        let directory = |parent: &str| self.root.join(parent).join("systemd/system");
        for (name, text, share) in UNITS {
            let is_packaged = ["lib", "usr/lib"].iter().any(|parent| directory(parent).join(name).exists());
            if !is_packaged {
                self.changes.create(directory("etc").join(name), text, Readers::Everybody)?;
            }

            // Afterwards, its absence is an operator's choice.
            if self.installed.is_none() {
                let limit = format!("[Service]\nMemoryMax={share}\n");
                self.changes.create(
                    directory("etc").join(format!("{name}.d/10-memory.conf")),
                    &limit,
                    Readers::Everybody,
                )?;
            }
        }
        Ok(())
    }
}

pub(super) fn installed(root: &Path) -> Result<Option<Bundle>, Failure> {
    Bundle::read(&root.join(DIRECTORY).join(RECORD), "replace it with the bundle that was installed last")
}

fn readers_of(name: &str) -> Readers {
    match name.rsplit_once('.') {
        Some((_, "crt" | "pub")) => Readers::Everybody,
        _ => Readers::Servers,
    }
}

fn check_follows(installed: &Bundle, bundle: &Bundle) -> Result<(), Failure> {
    const START_OVER: &str = "use this machine's own bundle. To give up its part of the present cluster, save a backup, stop both services, and \
                              move /etc/pintle and /var/lib/pintle away";
    if installed.cluster != bundle.cluster {
        return Err(Failure::with_help("the bundle is of another cluster than this machine", START_OVER));
    }
    if installed.host != bundle.host {
        let problem =
            format!("the bundle is for {}, and this machine is installed as {}", bundle.host, installed.host);
        return Err(Failure::with_help(problem, START_OVER));
    }
    if installed.written > bundle.written {
        let problem = format!(
            "the bundle is older than the installed one, which is from {}",
            Time::from_unix(installed.written)
        );
        return Err(Failure::with_help(
            problem,
            "copy the newest bundle, or get a new one with `pintle init --renew`",
        ));
    }
    Ok(())
}

fn check_validity(certificate: &str, now: i64) -> Result<(), Failure> {
    let certificate = &certificates(certificate.as_bytes()).map_err(failed)?[0];
    if (certificate.not_before..certificate.not_after).contains(&now) {
        return Ok(());
    }

    let [from, until, now] = [certificate.not_before, certificate.not_after, now].map(Time::from_unix);
    Err(Failure::with_help(
        format!("the certificates of the bundle are valid from {from} until {until}, but it is {now}"),
        "check the clocks, and get a new bundle with `pintle init --renew`",
    ))
}
