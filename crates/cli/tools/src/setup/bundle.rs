//! The files of one machine in one file. Its first line has the format and a checksum, and the rest is JSON.

use super::changes::read;
use super::cluster::Membership;
use super::host::Host;
use super::layout::{OF_MACHINE, PERMANENT, Pair, SETTINGS, STORAGE_ENV};
use super::settings::set_membership;
use aws_lc_rs::digest::{SHA256, digest};
use pintle_command::failure::Failure;
use pintle_meta::base64;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const MAGIC: &str = "pintle-bundle ";
const FORMAT: &str = "1";

/// It has private keys, and so no `Debug`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Bundle {
    pub(super) cluster: String,
    pub(super) host: Host,
    pub(super) machines: Vec<Host>,
    pub(super) membership: Membership,
    /// Unix time in seconds. It is higher in each later bundle of the machine.
    pub(super) written: i64,
    /// By their paths below /etc/pintle. A decoded bundle has exactly those of `layout`.
    pub(super) files: BTreeMap<String, String>,
}

impl Bundle {
    /// Makes the member take its identity from the running cluster, which may have been restored since `pintle init`.
    pub(super) fn join_only(&mut self) {
        self.membership = Membership::Existing;
        set_membership(self.files.get_mut(STORAGE_ENV).expect("a bundle has all files"), self.membership);
    }

    pub(super) fn encode(&self) -> String {
        let json = serde_json::to_string_pretty(self).expect("all keys are strings");
        format!("{MAGIC}{FORMAT} {}\n{json}\n", checksum(&json))
    }

    /// `None` if the file does not exist. `help` says what to do about a damaged one.
    pub(super) fn read(path: &Path, help: &str) -> Result<Option<Bundle>, Failure> {
        let invalid = |reason| Failure::with_help(format!("{} {reason}", path.display()), help);
        read(path)?.map(|text| Bundle::decode(&text).map_err(invalid)).transpose()
    }

    pub(super) fn decode(text: &str) -> Result<Bundle, &'static str> {
        const DAMAGED: &str = "is cut off or damaged";
        const OF_OTHER_RELEASE: &str = "was written by another release of Pintle";

        let text = text.strip_prefix(MAGIC).ok_or("is no bundle of `pintle init`")?;
        let (head, json) = text.trim_end().split_once('\n').ok_or(DAMAGED)?;
        let (format, sum) = head.split_once(' ').ok_or(DAMAGED)?;
        if format != FORMAT {
            return Err(OF_OTHER_RELEASE);
        }
        if sum != checksum(json) {
            return Err(DAMAGED);
        }

        // The error of the parser may quote a key.
        let bundle: Bundle = serde_json::from_str(json).map_err(|_| OF_OTHER_RELEASE)?;
        let shared = SETTINGS.into_iter().chain(PERMANENT).map(String::from);
        let expected: BTreeSet<String> = OF_MACHINE.into_iter().flat_map(Pair::files).chain(shared).collect();
        if !bundle.files.keys().eq(&expected) {
            return Err(OF_OTHER_RELEASE);
        }
        Ok(bundle)
    }
}

fn checksum(json: &str) -> String {
    base64::encode(digest(&SHA256, json.as_bytes()).as_ref())
}
