//! Finds the processes of a cluster that run on this machine: those that listen at the URLs of its API servers, and at the
//! URLs in their `--etcd-servers`. It only reads `/proc`, and does not see the sockets of other users.

use http::Uri;
use pintle_benches::usage;
use pintle_transport::ApiEndpoint;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::path::PathBuf;

/// The state `TCP_LISTEN` in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// The API servers, and then their storage members.
pub(crate) fn processes(endpoints: &[ApiEndpoint]) -> Vec<u32> {
    let apiservers: Vec<u32> = endpoints.iter().filter_map(|endpoint| listener(endpoint.url())).collect();

    let commands: Vec<_> = apiservers.iter().filter_map(|pid| usage::command_line(*pid).ok()).collect();
    let lists = commands.iter().filter_map(|command| usage::flag(command, "--etcd-servers"));
    let members = lists.flat_map(|urls| urls.split(',')).filter_map(listener).flat_map(with_members);

    let mut pids = Vec::new();
    for pid in apiservers.iter().copied().chain(members) {
        if !pids.contains(&pid) {
            pids.push(pid);
        }
    }
    pids
}

/// A process, and the storage members that it has started: `pintle dev` relays the connections to its members.
fn with_members(listener: u32) -> impl Iterator<Item = u32> {
    let is_member =
        |pid| usage::command_line(pid).is_ok_and(|words| usage::flag(&words, "--listen-peer-urls").is_some());
    let members = usage::pids().filter(move |pid| usage::parent(*pid) == Some(listener) && is_member(*pid));
    std::iter::once(listener).chain(members)
}

fn listener(url: &str) -> Option<u32> {
    let url: Uri = url.parse().ok()?;
    let ip: IpAddr = match url.host()? {
        "localhost" => Ipv4Addr::LOCALHOST.into(),
        host => host.trim_matches(['[', ']']).parse().ok()?,
    };
    let port = url.port_u16().unwrap_or(443);
    // Only an address of this machine can be bound.
    UdpSocket::bind((ip, 0)).ok()?;

    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(fs::read_to_string);
    let mut sockets = tables.iter().flatten().flat_map(|table| table.lines()).filter_map(listening_socket);
    let (_, inode) = sockets.find(|(own, _)| {
        own.port() == port && (own.ip().is_unspecified() || own.ip().to_canonical() == ip)
    })?;

    let socket = PathBuf::from(format!("socket:[{inode}]"));
    usage::pids().find(|pid| {
        let mut files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        files.any(|file| fs::read_link(file.path()).is_ok_and(|target| target == socket))
    })
}

/// The address and the inode in a line of `/proc/net/tcp`, if its socket listens.
fn listening_socket(line: &str) -> Option<(SocketAddr, &str)> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [_, address, _, LISTEN, _, _, _, _, _, inode, ..] = fields[..] else { return None };
    let (ip, port) = address.split_once(':')?;

    // The kernel prints the address as words of 32 bits, in the byte order of the processor.
    let word = |start: usize| Some(u32::from_str_radix(ip.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    let bytes = (0..ip.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.concat();
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some((SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?), inode))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn listener_is_found_by_its_address() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();

        assert_eq!(listener(&format!("https://127.0.0.1:{port}")), Some(std::process::id()));
        assert_eq!(listener(&format!("https://localhost:{port}")), Some(std::process::id()));
        assert_ne!(listener(&format!("https://127.0.0.2:{port}")), Some(std::process::id()));
    }
}
