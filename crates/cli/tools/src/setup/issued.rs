//! The digests of all settings that a directory has ever put into a bundle.
//!
//! They tell a rollout from a mistake. A machine with a setting that a bundle knows is only behind that bundle. Any other
//! setting was edited on the machine, or comes from a later bundle.

use super::bundle::Bundle;
use super::layout::{REVOCATIONS, is_shared};
use pintle_command::access_settings::digest;
use pintle_command::failure::Failure;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// By the name of a file, or of a flag with its dashes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Issued(BTreeMap<String, BTreeSet<String>>);

impl Issued {
    pub(super) fn add_bundle(&mut self, bundle: &Bundle) -> Result<(), Failure> {
        for (name, text) in bundle.files.iter().filter(|(name, _)| is_shared(name)) {
            self.add_file(name, text);
        }
        for (flag, digest) in bundle.digests()? {
            self.0.entry(format!("--{flag}")).or_default().insert(digest);
        }
        Ok(())
    }

    pub(super) fn add_file(&mut self, name: &str, text: &str) {
        self.0.entry(name.to_owned()).or_default().insert(digest(&[text]));
    }

    pub(super) fn add_revocations(&mut self, list: &str) {
        self.add_file(REVOCATIONS, list);
        self.add_file("--client-crl-file", list);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there was a file with this name.
    pub(super) fn has_any(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn has_file(&self, name: &str, text: &str) -> bool {
        self.0.get(name).is_some_and(|digests| digests.contains(&digest(&[text])))
    }

    pub(super) fn has_flag(&self, flag: &str, digest: &str) -> bool {
        self.0.get(&format!("--{flag}")).is_some_and(|digests| digests.contains(digest))
    }
}
