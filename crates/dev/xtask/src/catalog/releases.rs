//! The releases of Kubernetes that the tables cover, each with its own checkout. Each is read alone, and
//! `merged.rs` joins their lines.

use super::input::{self, Line};
use super::is_stable;
use super::openapi::Published;
use super::resources::{self, Discovery};
use super::types::{self, ApiPackage};
use crate::failure::Failure;
use crate::go::Checkout;
use pintle_meta::KubernetesVersion;
use std::path::Path;

/// What several tables need of one checkout.
pub(super) struct Release<'a> {
    pub(super) checkout: &'a Checkout,
    pub(super) version: KubernetesVersion,
    pub(super) published: Published,
    pub(super) packages: Vec<ApiPackage>,
    pub(super) discovery: Discovery,
}

/// Reads the checkouts. They must be those that [`input::RELEASES`] lists, in its order; so the result is not empty.
pub(super) fn read<'a>(checkouts: &'a [Checkout], repository: &Path) -> Result<Vec<Release<'a>>, Failure> {
    let edited = Edited::read(repository)?;

    // With a checkout missing, the tables would silently lose what only that release has.
    let versions = checkouts.iter().map(Checkout::version).collect::<Result<Vec<_>, _>>()?;
    let given = versions.join(" ");
    if versions.is_empty() || given != edited.releases.split().1 {
        let reason = format!("name a checkout of each of these releases, in this order; got: {given}");
        return Err(edited.releases.error(reason));
    }

    let unimplemented: Vec<&str> = edited.unimplemented.iter().map(|line| line.split().1).collect();
    let mut releases = Vec::new();
    for (checkout, version) in checkouts.iter().zip(versions) {
        let version = KubernetesVersion::parse(&version);
        let version = version.ok_or_else(|| edited.releases.error("expected releases such as 1.36"))?;
        let published = Published::read(checkout)?;
        let packages = types::packages(checkout)?;
        let discovery = resources::discover(checkout, &packages, &unimplemented)?;
        releases.push(Release { checkout, version, published, packages, discovery });
    }

    for line in &edited.unimplemented {
        if !releases.iter().any(|release| release.discovery.has_left_out(line.split().1)) {
            return Err(line.error("no release serves this API version"));
        }
    }
    Ok(releases)
}

/// Content of [`input::RELEASES`].
struct Edited {
    /// Line `releases MINOR...`.
    releases: Line,
    /// Lines `unimplemented GROUP/VERSION`.
    unimplemented: Vec<Line>,
}

impl Edited {
    fn read(repository: &Path) -> Result<Edited, Failure> {
        let path = repository.join(input::RELEASES);
        let mut releases = None;
        let mut unimplemented = Vec::new();
        for line in input::lines(&path)? {
            match line.split() {
                ("releases", _) if releases.is_none() => releases = Some(line),
                ("unimplemented", api_version) if !is_stable(api_version) => unimplemented.push(line),
                _ => {
                    let reason =
                        "expected one line `releases`, and `unimplemented` with an alpha or beta version";
                    return Err(line.error(reason));
                }
            }
        }

        let releases = releases.ok_or_else(|| Failure::file(&path, "has no line `releases MINOR...`"))?;
        Ok(Edited { releases, unimplemented })
    }
}
