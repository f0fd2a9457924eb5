//! Flags of the API server as a member of a cluster: endpoints of the Service `kubernetes`, address for other API
//! servers.

use super::OptionErrors;
use super::read::{count, duration};
use crate::flags::FlagValues;
use pintle_config::{EndpointReconciler, ExpiryConfig, LeaseTimes, MembershipConfig};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

/// Values of `--endpoint-reconciler-type`. The first one is deprecated.
const RECONCILERS: [&str; 3] = ["master-count", "lease", "none"];

/// What the server publishes of itself.
pub(super) fn read(
    flags: &FlagValues,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> MembershipConfig {
    // `network::node_ports` validates it.
    let node_port = u16::try_from(flags.int("kubernetes-service-node-port")).ok();

    MembershipConfig {
        hostname: errors.take(hostname()),
        has_version_setting: super::kubernetes_version::is_set(flags),
        endpoint_reconciler: errors.take(endpoint_reconciler(flags)),
        peer_address: errors.take(peer_address(flags, warnings)),
        peer_ca: flags.path("peer-ca-file"),
        service_node_port: node_port.filter(|port| *port != 0),
        coordinated_leadership: errors.take(coordinated_leadership(flags)),
    }
}

fn coordinated_leadership(flags: &FlagValues) -> Result<LeaseTimes, String> {
    let read = |name: &str| duration(flags, &format!("coordinated-leadership-{name}"));
    let (duration, renew_deadline, retry_period) =
        (read("lease-duration")?, read("renew-deadline")?, read("retry-period")?);
    if duration <= renew_deadline || renew_deadline <= retry_period || retry_period.is_zero() {
        return Err(
            "--coordinated-leadership-* must have lease-duration > renew-deadline > retry-period > 0"
                .to_owned(),
        );
    }
    Ok(LeaseTimes { duration, renew_deadline, retry_period })
}

/// Time to live of Events. As in kube-apiserver, fractions of a second are ignored.
pub(super) fn expiry(flags: &FlagValues, errors: &mut OptionErrors) -> ExpiryConfig {
    ExpiryConfig {
        ttl: Duration::from_secs(errors.take(duration(flags, "event-ttl")).as_secs()),
        lease_reuse: Duration::from_secs(errors.take(count(flags, "lease-reuse-duration-seconds")).into()),
    }
}

fn hostname() -> Result<String, String> {
    let name = hostname::get().map_err(|error| format!("the host name can't be read: {error}"))?;
    Ok(name.to_string_lossy().into_owned())
}

fn endpoint_reconciler(flags: &FlagValues) -> Result<EndpointReconciler, String> {
    const COUNT: &str = "apiserver-count";
    let count = flags.int(COUNT);
    let servers = usize::try_from(count).ok().filter(|count| *count > 0);
    let servers = servers
        .ok_or_else(|| format!("--{COUNT} should be a positive number, but value '{count}' provided"))?;

    match flags.text("endpoint-reconciler-type") {
        "lease" | "" => Ok(EndpointReconciler::Lease),
        "none" => Ok(EndpointReconciler::None),
        "master-count" => Ok(EndpointReconciler::MasterCount(servers)),
        other => {
            Err(format!("--endpoint-reconciler-type {other:?} must be one of {}", RECONCILERS.join(", ")))
        }
    }
}

/// `--peer-advertise-ip` and `--peer-advertise-port`. As in kube-apiserver, one without the other has no effect.
fn peer_address(flags: &FlagValues, warnings: &mut Vec<String>) -> Result<Option<SocketAddr>, String> {
    const IP: &str = "peer-advertise-ip";
    const PORT: &str = "peer-advertise-port";
    let ip = flags.text(IP);
    let port = flags.text(PORT);
    if ip.is_empty() || port.is_empty() {
        if !ip.is_empty() || !port.is_empty() {
            warnings.push(format!("--{IP} and --{PORT} have no effect without each other"));
        }
        return Ok(None);
    }

    let ip: IpAddr = ip.parse().map_err(|_| format!("--{IP} must be an IP address, but is {ip:?}"))?;
    let port: NonZeroU16 =
        port.parse().map_err(|_| format!("--{PORT} must be from 1 to 65535, but is {port:?}"))?;
    Ok(Some(SocketAddr::new(ip, port.get())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::read_words;

    fn options(words: &[&str]) -> Result<(MembershipConfig, ExpiryConfig, Vec<String>), Vec<String>> {
        let ((membership, expiry), warnings) = read_words(words, |flags, errors, warnings| {
            (read(flags, errors, warnings), expiry(flags, errors))
        })?;
        Ok((membership, expiry, warnings))
    }

    #[test]
    fn times_of_the_leadership_must_be_in_their_order() {
        let seconds = |duration: &str| {
            let read = options(&[&format!("--coordinated-leadership-lease-duration={duration}")]);
            read.ok().map(|(membership, ..)| membership.coordinated_leadership.duration_seconds())
        };
        assert_eq!(["10.5s", "10s", "-20s"].map(seconds), [Some(11), None, None]);
    }

    #[test]
    fn defaults_are_those_of_kube_apiserver() {
        let (membership, expiry, warnings) = options(&[]).unwrap();
        assert!(!membership.hostname.is_empty());
        let expected = MembershipConfig { hostname: membership.hostname.clone(), ..Default::default() };
        assert_eq!((membership, expiry), (expected, ExpiryConfig::default()));
        assert!(warnings.is_empty());
    }

    #[test]
    fn flags_are_read() {
        let (membership, expiry, warnings) = options(&[
            "--endpoint-reconciler-type=master-count",
            "--apiserver-count=3",
            "--peer-advertise-ip=2001:db8::1",
            "--peer-advertise-port=443",
            "--peer-ca-file=ca.crt",
            "--kubernetes-service-node-port=30443",
            "--event-ttl=90.5s",
            "--lease-reuse-duration-seconds=5",
        ])
        .unwrap();
        assert_eq!(membership.endpoint_reconciler, EndpointReconciler::MasterCount(3));
        assert_eq!(membership.peer_address, Some("[2001:db8::1]:443".parse().unwrap()));
        assert_eq!(membership.peer_ca, Some("ca.crt".into()));
        assert_eq!(membership.service_node_port, Some(30443));
        let expected = ExpiryConfig { ttl: Duration::from_secs(90), lease_reuse: Duration::from_secs(5) };
        assert_eq!((expiry, warnings.len()), (expected, 0));

        let (none, _, warnings) =
            options(&["--endpoint-reconciler-type=none", "--peer-advertise-ip=192.0.2.1"]).unwrap();
        assert_eq!((none.endpoint_reconciler, none.peer_address), (EndpointReconciler::None, None));
        assert_eq!(
            warnings,
            ["--peer-advertise-ip and --peer-advertise-port have no effect without each other"]
        );
    }

    #[test]
    fn invalid_values_are_errors() {
        let errors = options(&[
            "--endpoint-reconciler-type=etcd",
            "--peer-advertise-ip=a",
            "--peer-advertise-port=443",
            "--event-ttl=-1s",
            "--lease-reuse-duration-seconds=-1",
        ]);
        assert_eq!(
            errors.unwrap_err(),
            [
                "--endpoint-reconciler-type \"etcd\" must be one of master-count, lease, none",
                "--peer-advertise-ip must be an IP address, but is \"a\"",
                "--event-ttl can not be negative, but is -1s",
                "--lease-reuse-duration-seconds must be a number from 0 to 4294967295, but is -1",
            ]
        );
        assert_eq!(
            options(&["--apiserver-count=0"]).unwrap_err(),
            ["--apiserver-count should be a positive number, but value '0' provided"]
        );
    }
}
