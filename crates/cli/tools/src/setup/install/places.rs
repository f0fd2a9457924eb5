//! Where the files of a bundle are on a machine.

use crate::setup::cluster::Installation;
use crate::setup::layout::{ARCHIVE_CREDENTIALS, ARCHIVE_KEY, AUTHORITIES, TOKEN_KEY, is_shared};
use std::path::{Path, PathBuf};

const SETTINGS: &str = "etc/pintle";
const KUBERNETES: &str = "etc/kubernetes";
/// The static Pod of the API server has this directory as /etc/pintle, so that it can't read the files of the archiver.
pub(super) const POD_SETTINGS: &str = "etc/kubernetes/pintle";

#[derive(Clone, Copy)]
pub(in crate::setup) struct Places<'a> {
    /// That of the file system.
    pub(in crate::setup) root: &'a Path,
    pub(in crate::setup) installation: &'a Installation,
}

impl Places<'_> {
    pub(in crate::setup) fn of(self, name: &str) -> PathBuf {
        let is_key = name == TOKEN_KEY || AUTHORITIES.iter().any(|pair| pair.key() == name);
        let is_of_apiserver =
            (is_key || is_shared(name)) && ![ARCHIVE_KEY, ARCHIVE_CREDENTIALS].contains(&name);

        let directory = if *self.installation == Installation::Systemd || !is_of_apiserver {
            SETTINGS
        } else if name.starts_with("pki/") {
            KUBERNETES
        } else {
            POD_SETTINGS
        };
        self.root.join(directory).join(name)
    }

    /// The path below /etc/pintle.
    pub(in crate::setup) fn own(root: &Path, name: &str) -> PathBuf {
        root.join(SETTINGS).join(name)
    }

    /// The manifest of a static Pod, such as `etcd`.
    pub(in crate::setup) fn manifest(self, component: &str) -> PathBuf {
        self.root.join(KUBERNETES).join(format!("manifests/{component}.yaml"))
    }

    pub(super) fn absolute(self, path: &str) -> PathBuf {
        self.root.join(path.trim_start_matches('/'))
    }
}
