//! Kinds that kube-apiserver can decode but does not serve any more: a line `GROUP/VERSION KIND...` for each version.

use pintle_meta::{GroupVersion, GroupVersionKind};
use std::collections::HashSet;

/// Parses the facts.
pub(crate) fn read(text: &str) -> HashSet<GroupVersionKind> {
    text.lines().flat_map(kinds).collect()
}

fn kinds(line: &str) -> impl Iterator<Item = GroupVersionKind> {
    let (version, kinds) = line.split_once(' ').expect("a version has kinds");
    let version = GroupVersion::parse(version).expect("a line begins with a version");
    kinds.split(' ').map(move |kind| version.with_kind(kind))
}

#[cfg(test)]
mod tests {
    use crate::catalog;
    use pintle_meta::GroupVersionKind;

    #[test]
    fn understands_removed_kinds() {
        for (group, version, kind, is_decodable) in [
            ("extensions", "v1beta1", "Deployment", true),
            ("apps", "v1beta2", "Deployment", true),
            ("apps", "v1", "Deployment", true),
            ("", "v1", "SerializedReference", true),
            ("apps", "v3", "Deployment", false),
            ("apps", "v1beta1", "ReplicaSet", false),
        ] {
            let kind = GroupVersionKind::new(group, version, kind);
            assert_eq!(catalog().can_decode(&kind), is_decodable, "{kind}");
        }
    }
}
