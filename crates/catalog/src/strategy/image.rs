//! Image references (`[DOMAIN/]PATH[:TAG][@DIGEST]`), parsed as far as the default pull policy needs it.

/// Default pull policy: Always for the tag `latest`, which is also the default tag.
pub(super) fn pull_policy(image: &str) -> &'static str {
    if tag(image).is_some_and(|tag| tag == "latest") { "Always" } else { "IfNotPresent" }
}

/// Tag of an image; `latest` if it has neither tag nor digest, `None` if the reference is invalid.
fn tag(image: &str) -> Option<&str> {
    // 64 hexadecimal digits are the ID of an image, which is not a reference.
    if image.len() == 64 && image.bytes().all(|byte| matches!(byte, b'a'..=b'f' | b'0'..=b'9')) {
        return None;
    }

    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    let (domain, rest) = split_domain(name);
    let (path, tag) = rest.split_once(':').map_or((rest, None), |(path, tag)| (path, Some(tag)));

    let length = domain.unwrap_or(IMPLIED_DOMAIN).len() + 1 + path.len();
    let is_valid = domain.is_none_or(is_domain)
        && length <= NAME_MAX
        && path.split('/').all(is_component)
        && tag.is_none_or(is_tag)
        && digest.is_none_or(is_digest);
    if !is_valid {
        return None;
    }

    let default_tag = if digest.is_some() { "" } else { "latest" };
    Some(tag.unwrap_or(default_tag))
}

/// Default domain.
const IMPLIED_DOMAIN: &str = "docker.io";
/// Characters of domain and path.
const NAME_MAX: usize = 255;

/// The first part is a domain if it has a dot, a port or uppercase letters, or is `localhost`.
fn split_domain(name: &str) -> (Option<&str>, &str) {
    match name.split_once('/') {
        Some((first, rest))
            if first.contains(['.', ':']) || first == "localhost" || first.to_lowercase() != first =>
        {
            (Some(first), rest)
        }
        _ => (None, name),
    }
}

fn is_domain(text: &str) -> bool {
    let (host, port) = match text.rfind(':') {
        Some(index) if !text.ends_with(']') => (&text[..index], Some(&text[index + 1..])),
        _ => (text, None),
    };

    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    let is_label = |label: &str| {
        let is_label_byte = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty()
            && label.bytes().all(is_label_byte)
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let is_ipv6_address = |host: &str| {
        let inside = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        inside.is_some_and(|inside| inside.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b':'))
    };

    port.is_none_or(is_port) && (is_ipv6_address(host) || host.split('.').all(is_label))
}

/// Lowercase letters and digits, separated by `.`, `_`, `__` or dashes.
fn is_component(text: &str) -> bool {
    let is_alphanumeric = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let is_separator =
        |run: &[u8]| matches!(run, b"." | b"_" | b"__") || run.iter().all(|byte| *byte == b'-');

    let bytes = text.as_bytes();
    bytes.first().is_some_and(is_alphanumeric)
        && bytes.last().is_some_and(is_alphanumeric)
        && bytes.split(is_alphanumeric).filter(|run| !run.is_empty()).all(is_separator)
}

fn is_tag(text: &str) -> bool {
    let is_word_byte = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    text.len() <= 128
        && text.bytes().next().is_some_and(is_word_byte)
        && text.bytes().all(|byte| is_word_byte(byte) || matches!(byte, b'.' | b'-'))
}

fn is_digest(text: &str) -> bool {
    let (length, value) = match text.split_once(':') {
        Some(("sha256", value)) => (64, value),
        Some(("sha384", value)) => (96, value),
        Some(("sha512", value)) => (128, value),
        _ => return false,
    };
    value.len() == length && value.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_latest_tag_is_always_pulled() {
        let digest = format!("a@sha256:{}", "0".repeat(64));
        let latest_and_digest = format!("a:latest@sha256:{}", "0".repeat(64));
        for (image, policy) in [
            ("nginx", "Always"),
            ("nginx:latest", "Always"),
            ("nginx:1.25", "IfNotPresent"),
            ("registry.example.com:5000/a/b", "Always"),
            ("registry.example.com:5000/a/b:v1", "IfNotPresent"),
            ("localhost/a:latest", "Always"),
            ("[2001:db8::1]:5000/a", "Always"),
            ("", "IfNotPresent"),
            ("Nginx", "IfNotPresent"),
            ("Nginx:latest", "IfNotPresent"),
            ("HOST/a", "Always"),
            ("a b", "IfNotPresent"),
            ("a__b/c-d.e", "Always"),
            ("a___b", "IfNotPresent"),
            ("a:", "IfNotPresent"),
            ("a/", "IfNotPresent"),
            (&"0".repeat(64), "IfNotPresent"),
            (&digest, "IfNotPresent"),
            (&latest_and_digest, "Always"),
            ("a@sha256:0", "IfNotPresent"),
        ] {
            assert_eq!(pull_policy(image), policy, "{image}");
        }
    }
}
