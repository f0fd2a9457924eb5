//! Lets the API server's own start read the flags and files of a bundle, before any machine gets them.

use crate::ctl::ScratchDir;
use crate::setup::bundle::Bundle;
use crate::setup::changes::{Changes, Readers};
use crate::setup::cluster::Cluster;
use crate::setup::layout::SERVER_DIRECTORIES;
use pintle_command::failure::Failure;
use std::path::Path;

/// Returns the errors with which an API server would refuse to start with these flags. It opens no port.
pub type CheckStart = fn(&[String]) -> Result<Vec<String>, Failure>;

/// `directory` is the operator's, which the errors name.
pub(super) fn check(
    bundle: &Bundle,
    cluster: &Cluster,
    directory: &Path,
    start: CheckStart,
) -> Result<(), Failure> {
    let scratch = ScratchDir::make(&std::env::temp_dir())?;
    let root = format!("{}/", scratch.path().display());
    let moved =
        |text: &str| SERVER_DIRECTORIES.iter().fold(text.to_owned(), |text, path| text.replace(path, &root));

    // A file may name another one.
    let mut copies = Changes::default();
    for (name, text) in &bundle.files {
        copies.set(scratch.path().join(name), &moved(text), Readers::Owner)?;
    }
    copies.apply(0o700, None)?;

    // The addresses of this machine don't matter.
    let address = if cluster.service_address()?.is_ipv6() { "2001:db8::1" } else { "192.0.2.1" };
    let mut flags = vec![
        format!("--advertise-address={address}"),
        format!("--emulated-version={}", cluster.kubernetes_version),
    ];
    flags.extend(bundle.flags().0.iter().map(|flag| moved(flag)));

    let errors = start(&flags)?;
    if errors.is_empty() {
        return Ok(());
    }
    let lines = errors.join("\n  ").replace(&root, &format!("{}/", directory.display()));
    Err(Failure::with_help(
        format!("an API server would not start with the settings in `{}`:\n  {lines}", directory.display()),
        "correct apiserver.flags or the file. A file of your own belongs in `files`, and is named /etc/pintle/files/NAME",
    ))
}
