//! The variables `OTEL_*` that name the collector and describe the server. As in kube-apiserver and etcd, a file or a flag
//! has precedence over them. The SDK itself reads those for headers, batches and limits.

use super::CollectorAddress;
use crate::flags::variables::Environment;
use pintle_meta::url::{Url, unescape};

/// The first one that is set counts.
const ENDPOINTS: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"];
const ATTRIBUTES: &str = "OTEL_RESOURCE_ATTRIBUTES";
/// With these, kube-apiserver and etcd use TLS for the collector.
pub(crate) const TLS_VARIABLES: [&str; 6] = [
    "OTEL_EXPORTER_OTLP_CERTIFICATE",
    "OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE",
    "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE",
    "OTEL_EXPORTER_OTLP_TRACES_CLIENT_CERTIFICATE",
    "OTEL_EXPORTER_OTLP_CLIENT_KEY",
    "OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY",
];

/// Why no spans are sent to an endpoint. It is not quoted, because a URL may have a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum EndpointError {
    #[error("asks for TLS, which the export of spans does not have")]
    Tls,
    #[error("is not the address of a collector")]
    Invalid,
}

/// The collector that gets the spans, if a file or a flag has `configured` one or not. `None` if they must not be sent:
/// spans and their headers go neither to a guessed address, nor in plain text where TLS is asked for.
///
/// Upstream: otlpconfig.NewGRPCConfig
pub(crate) fn choose_collector(
    configured: Option<CollectorAddress>,
    environment: &Environment,
) -> Option<CollectorAddress> {
    if TLS_VARIABLES.iter().any(|name| environment.has(name)) {
        return None;
    }
    let named = ENDPOINTS.iter().find_map(|name| environment.get(name));
    configured.or_else(|| parse_endpoint(named.unwrap_or_default()).ok())
}

/// Parses a URL, or an address as a TracingConfiguration has it.
fn parse_endpoint(text: &str) -> Result<CollectorAddress, EndpointError> {
    let scheme = text.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
    let address = match scheme.as_deref() {
        Some("https") => return Err(EndpointError::Tls),
        // gRPC has its own paths.
        Some("http") => Url::parse(text).ok().map(|url| url.host).filter(|host| !host.is_empty()),
        _ => Some(text.to_owned()),
    };
    address.and_then(|address| CollectorAddress::parse(&address).ok()).ok_or(EndpointError::Invalid)
}

/// The well-formed attributes of the resource, in their order.
pub(crate) fn resource_attributes(environment: &Environment) -> Vec<(String, String)> {
    parse_attributes(environment.get(ATTRIBUTES).unwrap_or_default()).flatten().collect()
}

/// `None` for each item that is not `key=value`. A value with an invalid escape stays as it is.
///
/// Upstream: resource.constructOTResources
fn parse_attributes(text: &str) -> impl Iterator<Item = Option<(String, String)>> {
    text.split(',').filter(|item| !item.trim().is_empty()).map(|item| {
        let (key, value) = item.split_once('=').filter(|(key, _)| !key.trim().is_empty())?;
        let unescaped = unescape(value.trim()).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        Some((key.trim().to_owned(), unescaped.unwrap_or_else(|| value.trim().to_owned())))
    })
}

/// What is wrong with the value of a variable that this module reads. The text follows the variable's name.
pub(crate) fn problem_of(name: &str, value: &str) -> Option<String> {
    if ENDPOINTS.contains(&name) {
        let error = parse_endpoint(value).err()?;
        return Some(format!("{error}, so no spans are sent there; set it to http://HOST:PORT"));
    }
    let is_malformed = name == ATTRIBUTES && parse_attributes(value).any(|attribute| attribute.is_none());
    is_malformed.then(|| "has items that are not KEY=VALUE; spans get only the others".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACES: &str = ENDPOINTS[0];
    const GENERAL: &str = ENDPOINTS[1];

    fn assert_chooses(configured: Option<&str>, variables: &[(&str, &str)], expected: Option<&str>) {
        let parse = |text: &str| CollectorAddress::parse(text).unwrap();
        let environment = Environment::new(variables.iter().map(|(name, value)| (*name, Some(*value))));
        assert_eq!(
            choose_collector(configured.map(parse), &environment),
            expected.map(parse),
            "{variables:?}"
        );
    }

    #[test]
    fn configuration_comes_before_the_variable_for_traces_and_that_before_the_general_one() {
        let both = [(TRACES, "http://traces:1"), (GENERAL, "http://general:2")];
        assert_chooses(Some("configured:3"), &both, Some("configured:3"));
        assert_chooses(None, &both, Some("traces:1"));
        assert_chooses(None, &[(TRACES, ""), both[1]], Some("general:2"));
        assert_chooses(None, &[], Some("localhost:4317"));
    }

    #[test]
    fn endpoint_is_a_url_or_an_address() {
        for (value, address) in [
            (" HTTP://collector:4317/ ", "collector:4317"),
            ("http://[2001:db8::1]:4317/v1/traces", "[2001:db8::1]:4317"),
            ("collector:4317", "collector:4317"),
            ("unix:///run/otel.sock", "unix:///run/otel.sock"),
        ] {
            assert_chooses(None, &[(GENERAL, value)], Some(address));
        }
    }

    #[test]
    fn spans_go_nowhere_if_the_endpoint_is_invalid_or_needs_tls() {
        for value in ["https://collector:4317", "http://", "grpc://collector:4317", "a b"] {
            assert_chooses(None, &[(GENERAL, value)], None);
            assert_chooses(Some("configured:3"), &[(GENERAL, value)], Some("configured:3"));
        }
        assert_chooses(Some("configured:3"), &[(TLS_VARIABLES[0], "ca.crt")], None);
    }

    #[test]
    fn attributes_are_trimmed_and_unescaped() {
        let environment = Environment::new([(ATTRIBUTES, Some(" a = x%2Cy+z , alone, =b, c=d=e, f=100%,"))]);
        let expected = [("a", "x,y+z"), ("c", "d=e"), ("f", "100%")];
        assert_eq!(
            resource_attributes(&environment),
            expected.map(|(key, value)| (key.to_owned(), value.to_owned()))
        );
    }
}
