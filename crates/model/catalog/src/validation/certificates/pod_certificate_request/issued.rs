//! The certificate of an issued PodCertificateRequest: it has the requested key, and the times of the status.

use super::{HOUR, requested_key};
use crate::validation::certificates::pkcs10::parse_certificate_der;
use pintle_meta::{FieldError, Value};
use pintle_schema::structural::Format;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_x509::{AltNames, Certificate, pem};

/// Bytes of a chain in PEM.
const CHAIN_MAX: usize = 100 * 1024;
/// Seconds by which the clock of the signer may differ from that of the server.
const CLOCK_SKEW: i64 = 5 * 60;
/// Seconds between the start of a refresh and each end of the validity.
const REFRESH_MARGIN: i64 = 10 * 60;

/// Upstream: certificates.ValidatePodCertificateRequestStatusUpdate
pub(super) fn validate_certificate(request: &FieldValue<'_>, now_unix_seconds: i64, errors: &mut ErrorList) {
    if let Err(error) = check(request, now_unix_seconds, errors) {
        errors.push(error);
    }
}

/// Adds the errors after which validation continues, and returns the one that ends it.
fn check(request: &FieldValue<'_>, now_unix_seconds: i64, errors: &mut ErrorList) -> Result<(), FieldError> {
    let spec = request.get("spec");
    let status = request.get("status");
    let chain = status.get("certificateChain");
    let leaf = parse_leaf(&chain)?;

    let errors_before = errors.len();
    if let Some(names) = &leaf.extensions.names {
        validate_alternative_names(names, &chain, errors);
    }
    if leaf.key != requested_key(&spec)? {
        return Err(chain.invalid("leaf certificate was not issued to the requested public key"));
    }
    validate_required_times(&status, errors);
    if errors.len() > errors_before {
        return Ok(());
    }

    check_validity(&leaf, &status, now_unix_seconds)?;
    check_lifetime(&leaf, spec.get("maxExpirationSeconds").int(), &chain)?;
    check_refresh(&leaf, &status.get("beginRefreshAt"))?;
    check_intermediates(&chain)
}

fn parse_leaf(chain: &FieldValue<'_>) -> Result<Certificate, FieldError> {
    if chain.byte_len() > CHAIN_MAX {
        return Err(chain.too_long(CHAIN_MAX));
    }

    let Some(block) = pem::blocks(chain.text().as_bytes()).next() else {
        return Err(chain.invalid("issued certificate chain must contain at least one certificate"));
    };
    if block.label != "CERTIFICATE" {
        return Err(chain.invalid("issued certificate chain must consist entirely of CERTIFICATE PEM blocks"));
    }
    parse_certificate_der(&block.bytes)
        .ok_or_else(|| chain.invalid("leaf certificate does not parse as valid X.509"))
}

fn validate_alternative_names(names: &AltNames, chain: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut reject = |name: &str, detail: &str| errors.push(chain.with_value(&name.into()).invalid(detail));
    for name in &names.dns {
        if name.is_empty() {
            reject(name, "leaf certificate should not contain empty DNSName");
        }
        if name.contains("..") {
            reject(name, "leaf certificate's DNSName should not contain '..'");
        }
        if name.starts_with('.') || name.ends_with('.') {
            reject(name, "leaf certificate's DNSName should not start or end with '.'");
        }
    }

    for address in names.emails.iter().filter(|address| !Format::Email.accepts(address)) {
        reject(address, "leaf certificate should not contain invalid EmailAddress");
    }
}

fn validate_required_times(status: &FieldValue<'_>, errors: &mut ErrorList) {
    for time in [status.get("notBefore"), status.get("notAfter")] {
        if !time.is_set() {
            errors.push(time.required("must be present and consistent with the issued certificate"));
        }
    }

    let begin_refresh_at = status.get("beginRefreshAt");
    if !begin_refresh_at.is_set() {
        errors.push(
            begin_refresh_at.required("must be present and in the range [notbefore+10min, notafter-10min]"),
        );
    }
}

fn check_validity(
    leaf: &Certificate,
    status: &FieldValue<'_>,
    now_unix_seconds: i64,
) -> Result<(), FieldError> {
    let not_before = status.get("notBefore");
    if not_before.unix_seconds() != Some(leaf.not_before) {
        return Err(not_before.invalid("must be set to the NotBefore time encoded in the leaf certificate"));
    }
    if (leaf.not_before - now_unix_seconds).abs() >= CLOCK_SKEW {
        return Err(not_before.invalid("must be set to within 5 minutes of kube-apiserver's current time"));
    }

    let not_after = status.get("notAfter");
    if not_after.unix_seconds() != Some(leaf.not_after) {
        return Err(not_after.invalid("must be set to the NotAfter time encoded in the leaf certificate"));
    }
    Ok(())
}

fn check_lifetime(leaf: &Certificate, max_seconds: i64, chain: &FieldValue<'_>) -> Result<(), FieldError> {
    let seconds = leaf.not_after - leaf.not_before;
    let detail = if seconds < HOUR {
        "leaf certificate lifetime must be >= 1 hour".to_owned()
    } else if seconds > max_seconds {
        format!("leaf certificate lifetime must be <= spec.maxExpirationSeconds ({max_seconds})")
    } else {
        return Ok(());
    };

    // kube-apiserver shows a Go duration as JSON.
    let nanoseconds = Value::Int(seconds.saturating_mul(1_000_000_000));
    Err(FieldError::invalid(chain.path(), &nanoseconds, detail))
}

fn check_refresh(leaf: &Certificate, begin_refresh_at: &FieldValue<'_>) -> Result<(), FieldError> {
    if begin_refresh_at.unix_seconds() < Some(leaf.not_before + REFRESH_MARGIN) {
        return Err(begin_refresh_at.invalid("must be at least 10 minutes after status.notBefore"));
    }
    if begin_refresh_at.unix_seconds() > Some(leaf.not_after - REFRESH_MARGIN) {
        return Err(begin_refresh_at.invalid("must be at least 10 minutes before status.notAfter"));
    }
    Ok(())
}

fn check_intermediates(chain: &FieldValue<'_>) -> Result<(), FieldError> {
    for block in pem::blocks(chain.text().as_bytes()).skip(1) {
        if block.label != "CERTIFICATE" {
            // The spelling is kube-apiserver's.
            return Err(
                chain.invalid("issued certificate chain must consist entirely of CERTFICATE PEM blocks")
            );
        }
        if parse_certificate_der(&block.bytes).is_none() {
            return Err(chain.invalid("intermediate certificate does not parse as valid X.509"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_update;
    use pintle_meta::base64;
    use pintle_testkit::{json_text, quoted};
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    const KIND: &str = "certificates.k8s.io/v1beta1/PodCertificateRequest";

    /// Issues a certificate for the days `from` to `until` of January 1970. The server's time is the start of day 1.
    #[track_caller]
    fn check(from: u8, until: u8, refresh: &str, is_for_requested_key: bool, wanted: &str) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::default();
        let request = base64::encode(params.serialize_request(&key).unwrap().der());
        params.not_before = date_time_ymd(1970, 1, from);
        params.not_after = date_time_ymd(1970, 1, until);
        let certified = if is_for_requested_key { key } else { KeyPair::generate().unwrap() };
        let chain = format!("{:?}", params.self_signed(&certified).unwrap().pem());

        let spec = json_text!("spec": {"stubPKCS10Request": quoted!("{request}")});
        let issued = json_text!({
            ..spec,
            "status": {
                "certificateChain": chain, "notBefore": quoted!("1970-01-0{from}T00:00:00Z"),
                "notAfter": quoted!("1970-01-0{until}T00:00:00Z"),
                "beginRefreshAt": quoted!("1970-01-01T{refresh}Z"),
                "conditions": [{
                    "type": "Issued", "status": "True", "reason": "R",
                    "lastTransitionTime": "1970-01-01T00:00:01Z"
                }]
            }
        });
        let wanted = wanted.replace("CHAIN", &chain);
        let wanted: &[&str] = if wanted.is_empty() { &[] } else { &[&wanted] };
        check_update(KIND, "status", &format!("{{{spec}}}"), &issued, wanted);
    }

    #[test]
    fn certificate_has_the_requested_key_and_the_times_of_the_status() {
        check(1, 2, "00:10:00", true, "");
        check(1, 2, "23:50:00", true, "");

        let other_key = "status.certificateChain: Invalid value: CHAIN: leaf certificate was not issued to the \
                         requested public key";
        check(1, 2, "12:00:00", false, other_key);
        let future = "status.notBefore: Invalid value: \"1970-01-02T00:00:00Z\": must be set to within 5 minutes of \
                      kube-apiserver's current time";
        check(2, 3, "12:00:00", true, future);
        let long = "status.certificateChain: Invalid value: 172800000000000: leaf certificate lifetime must be <= \
                    spec.maxExpirationSeconds (86400)";
        check(1, 3, "12:00:00", true, long);
        let early = "status.beginRefreshAt: Invalid value: \"1970-01-01T00:09:59Z\": must be at least 10 minutes after \
                     status.notBefore";
        check(1, 2, "00:09:59", true, early);
    }
}
