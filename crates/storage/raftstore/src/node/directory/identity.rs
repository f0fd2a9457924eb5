//! Identity of a member. IDs are hashed like etcd's (server/etcdserver/api/membership): members with the same flags
//! compute the same IDs without communication, and members of other clusters compute different ones.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::collections::BTreeMap;

/// Identity of a member, as stored in its data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Cluster ID.
    pub cluster: u64,
    /// Member ID.
    pub member: u64,
    /// Cluster token (`--initial-cluster-token`), which is part of the hashes.
    pub token: String,
}

impl Identity {
    /// Whether this member was the only initial member of its cluster.
    pub(in crate::node) fn is_founder(&self) -> bool {
        self.cluster == cluster_id(&[self.member])
    }
}

/// Time when a member was added to a running cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddTime {
    /// Seconds since 1970. They distinguish clusters restored from the same backup.
    pub seconds: u64,
    /// Last log entry applied before. It includes the removal of an earlier member with the same URLs, so a reused
    /// address never gets the ID of an earlier member.
    pub applied: u64,
}

/// Hashes a member ID from its peer URLs, the cluster token and, if it is not an initial member, the time when it was
/// added.
pub fn member_id(peer_urls: &[String], token: &str, added: Option<AddTime>) -> u64 {
    let mut urls: Vec<&str> = peer_urls.iter().map(String::as_str).collect();
    urls.sort_unstable();

    let mut hashed = urls.concat();
    hashed.push_str(token);
    if let Some(AddTime { seconds, applied }) = added {
        hashed.push_str(&format!("{seconds}/{applied}"));
    }
    hash(hashed.as_bytes())
}

/// Hashes a cluster token, so that members can compare theirs.
pub(in crate::node) fn token_hash(token: &str) -> u64 {
    hash(token.as_bytes())
}

/// Hashes a cluster ID from the IDs of the initial members.
pub fn cluster_id<'a>(members: impl IntoIterator<Item = &'a u64>) -> u64 {
    hash(&sorted(members))
}

/// Hashes the ID of a cluster that starts with a restored state. Members restored with different `--bump-revision` or
/// `--mark-compacted` get different cluster IDs and reject each other. Otherwise they would apply one log to different
/// states.
pub(crate) fn restored_cluster_id<'a>(
    members: impl IntoIterator<Item = &'a u64>,
    revision: u64,
    compacted: u64,
) -> u64 {
    let mut hashed = sorted(members);
    hashed.extend(revision.to_be_bytes());
    hashed.extend(compacted.to_be_bytes());
    hash(&hashed)
}

fn sorted<'a>(members: impl IntoIterator<Item = &'a u64>) -> Vec<u8> {
    let mut ids: Vec<u64> = members.into_iter().copied().collect();
    ids.sort_unstable();
    ids.into_iter().flat_map(u64::to_be_bytes).collect()
}

fn hash(bytes: &[u8]) -> u64 {
    let digest = digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
    digest.as_ref()[..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Parses `--initial-cluster`: `name=url,name=url`. A name is repeated for each of its URLs.
///
/// # Errors
/// The invalid part.
pub fn parse_members(text: &str) -> Result<BTreeMap<String, Vec<String>>, String> {
    let mut members: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let Some((name, url)) = part.split_once('=') else { return Err(part.to_owned()) };
        if name.is_empty() {
            return Err(part.to_owned());
        }

        members.entry(name.to_owned()).or_default().push(url.to_owned());
    }
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_ids_from_urls_token_and_add_time() {
        let urls = ["http://10.0.0.1:2380".to_owned(), "http://10.0.0.1:2381".to_owned()];
        let reordered = [urls[1].clone(), urls[0].clone()];
        assert_eq!(member_id(&urls, "token", None), member_id(&reordered, "token", None));
        assert_ne!(member_id(&urls, "token", None), member_id(&urls, "other", None));

        let added = |applied| member_id(&urls, "token", Some(AddTime { seconds: 1, applied }));
        assert_ne!(member_id(&urls, "token", None), added(1));
        assert_ne!(added(1), added(2), "added, removed and added again within a second");

        assert_eq!(cluster_id(&[1, 2]), cluster_id(&[2, 1]));
    }

    /// etcd prints these IDs for a single member with these flags.
    #[test]
    fn matches_the_ids_of_etcd() {
        let urls = ["http://localhost:2380".to_owned()];
        let id = member_id(&urls, "etcd-cluster", None);
        assert_eq!(format!("{id:x} {:x}", cluster_id(&[id])), "8e9e05c52164694d cdf818194e3a8c32");
    }

    #[test]
    fn parses_a_name_once_for_each_url() {
        let members = parse_members("a=http://x:1,b=http://y:1,a=http://x:2").unwrap();
        assert_eq!(members["a"], ["http://x:1", "http://x:2"]);
        assert_eq!(parse_members("a=http://x:1,b"), Err("b".to_owned()));
    }
}
