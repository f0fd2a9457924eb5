//! `--initial-cluster` of `pintle storage` and `pintle ctl snapshot restore`.

use crate::failure::Failure;
use pintle_raftstore::node::{parse_members, parse_peer_url};
use pintle_storage::dial::EndpointTarget;
use std::collections::{BTreeMap, HashMap};
use std::net::{SocketAddr, ToSocketAddrs};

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
        Some(urls) if sorted(urls) != sorted(own_urls) && !resolve_alike(urls, own_urls)? => {
            Err(Failure::Permanent(format!(
                "--initial-cluster has {name}={}, but --initial-advertise-peer-urls={}",
                urls.join(","),
                own_urls.join(",")
            )))
        }
        Some(_) => Ok(members),
    }
}

/// Parses `--initial-cluster`, and checks only its syntax.
pub fn listed_members(initial_cluster: &str) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    parse_members(initial_cluster).map_err(|part| {
        Failure::Permanent(format!("--initial-cluster: {part:?} is not of the form name=url"))
    })
}

/// Whether two lists of URLs lead to the same listeners, for example one by a name and the other by its address.
///
/// Upstream: netutil.URLStringsEqual
fn resolve_alike(left: &[String], right: &[String]) -> Result<bool, Failure> {
    let left: Vec<Resolved> = left.iter().map(|url| resolve(url)).collect::<Result<_, _>>()?;
    let right: Vec<Resolved> = right.iter().map(|url| resolve(url)).collect::<Result<_, _>>()?;

    let is_among =
        |url: &Resolved, others: &[Resolved]| others.iter().flatten().any(|other| url.contains(other));
    Ok(left.iter().all(|url| is_among(url, &right)) && right.iter().all(|url| is_among(url, &left)))
}

/// The addresses of a URL, each with whether it uses TLS.
type Resolved = Vec<(SocketAddr, bool)>;

/// It may block, because nothing is served before the flags are checked.
fn resolve(url: &str) -> Result<Resolved, Failure> {
    let Ok(EndpointTarget::Tcp { host, port, tls }) = parse_peer_url(url).map(|endpoint| endpoint.target)
    else {
        return Ok(Vec::new());
    };
    let addresses = (&*host, port).to_socket_addrs().map_err(|error| {
        let problem = format!("--initial-cluster and --initial-advertise-peer-urls differ, and {host} can't be resolved: {error}");
        Failure::with_help(problem, "give this member the same URL in both flags")
    })?;
    Ok(addresses.map(|address| (address, tls)).collect())
}

fn sorted(urls: &[String]) -> Vec<&str> {
    let mut urls: Vec<&str> = urls.iter().map(String::as_str).collect();
    urls.sort_unstable();
    urls
}
