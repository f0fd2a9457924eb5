//! `--initial-cluster` of `pintle storage` and `pintle ctl snapshot restore`.

use crate::failure::Failure;
use pintle_raftstore::node::{parse_members, parse_peer_url};
use pintle_storage::dial::EndpointTarget;
use std::collections::{BTreeMap, HashMap};

/// Parses `--initial-cluster`: peer URLs by member name. If it is empty, the cluster has only this member.
///
/// # Errors
/// If it is malformed, uses a URL twice, or contradicts this member's own flags.
pub fn initial_members(
    name: &str,
    own_urls: &[String],
    initial_cluster: &str,
) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    let members = named_members(name, own_urls, initial_cluster)?;

    let mut owners = HashMap::new();
    for (member, url) in members.iter().flat_map(|(name, urls)| urls.iter().map(move |url| (name, url))) {
        let address =
            parse_peer_url(url).map_err(|error| Failure::Permanent(format!("--initial-cluster: {error}")))?;
        let listen_address = match address.target {
            EndpointTarget::Tcp { host, port, .. } => format!("{}:{port}", host.to_ascii_lowercase()),
            EndpointTarget::Unix { path, .. } => path.display().to_string(),
        };

        if let Some(other) = owners.insert(listen_address, member) {
            return Err(Failure::Permanent(format!(
                "--initial-cluster names {url} twice, for {other} and {member}; each member needs its own URL"
            )));
        }
    }
    Ok(members)
}

/// Parses `--initial-cluster`, and compares it with this member's own flags only.
fn named_members(
    name: &str,
    own_urls: &[String],
    initial_cluster: &str,
) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    if initial_cluster.is_empty() {
        return Ok(BTreeMap::from([(name.to_owned(), own_urls.to_owned())]));
    }

    let members = listed_members(initial_cluster)?;
    match members.get(name) {
        None => {
            Err(Failure::Permanent(format!("--initial-cluster does not name this member, --name={name}")))
        }
        Some(urls) if sorted(urls) != sorted(own_urls) => Err(Failure::Permanent(format!(
            "--initial-cluster has {name}={}, but --initial-advertise-peer-urls={}",
            urls.join(","),
            own_urls.join(",")
        ))),
        Some(_) => Ok(members),
    }
}

/// Parses `--initial-cluster`, and checks only its syntax.
pub fn listed_members(initial_cluster: &str) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    parse_members(initial_cluster).map_err(|part| {
        Failure::Permanent(format!("--initial-cluster: {part:?} is not of the form name=url"))
    })
}

fn sorted(urls: &[String]) -> Vec<&str> {
    let mut urls: Vec<&str> = urls.iter().map(String::as_str).collect();
    urls.sort_unstable();
    urls
}
