//! Parser of `Accept` that behaves like kube-apiserver's (goautoneg): names are case-sensitive, invalid
//! clauses are skipped, an invalid quality is 0, and only the first header counts.

use http::HeaderMap;

/// Maximum number of clauses that are read. Clients send a handful.
const CLAUSES_MAX: usize = 64;

/// One clause of an `Accept` header.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Clause {
    /// `type/subtype`.
    pub media_type: String,
    /// Parameters in order, without `q`. The last value of a repeated name counts.
    parameters: Vec<(String, String)>,
    quality: f64,
}

impl Clause {
    /// The last value of a parameter.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.iter().rfind(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Whether kube-apiserver sorts this clause before `other`. This is not a strict order: a concrete type
    /// comes before a wildcard, whatever their qualities.
    fn comes_before(&self, other: &Clause) -> bool {
        let any_type = |clause: &Clause| clause.media_type.split('/').next() == Some("*");
        let any_subtype = |clause: &Clause| clause.media_type.split('/').nth(1) == Some("*");

        self.quality > other.quality
            || (!any_type(self) && any_type(other))
            || (!any_subtype(self) && any_subtype(other))
    }
}

/// Clauses of the request's `Accept` header, best first.
pub(crate) fn accept_clauses(headers: &HeaderMap) -> Vec<Clause> {
    clauses(accept_header(headers))
}

/// The first `Accept` header, or `*/*`.
pub(super) fn accept_header(headers: &HeaderMap) -> &str {
    let sent = headers.get(http::header::ACCEPT).and_then(|value| value.to_str().ok());
    sent.filter(|text| !text.is_empty()).unwrap_or("*/*")
}

fn clauses(accept: &str) -> Vec<Clause> {
    let mut found: Vec<Clause> = accept.split(',').filter_map(clause).take(CLAUSES_MAX).collect();

    // Insertion sort, as Go's `sort` for short slices: without a strict order, the algorithm decides the
    // result.
    for end in 1..found.len() {
        let mut at = end;
        while at > 0 && found[at].comes_before(&found[at - 1]) {
            found.swap(at, at - 1);
            at -= 1;
        }
    }
    found
}

fn clause(text: &str) -> Option<Clause> {
    let mut parts = text.trim().split(';');
    let names: Vec<&str> = parts.next()?.split('/').map(str::trim).collect();
    let media_type = match names[..] {
        ["*"] | ["*", ""] => "*/*".to_owned(),
        [ty, subtype] if !subtype.is_empty() => format!("{ty}/{subtype}"),
        _ => return None,
    };

    let mut quality = 1.0;
    let mut parameters = Vec::new();
    for part in parts {
        let Some((key, value)) = part.split_once('=') else { continue };
        if value.is_empty() || value.contains('=') {
            continue;
        }

        match key.trim() {
            "q" => quality = value.parse().unwrap_or_default(),
            key => parameters.push((key.to_owned(), value.trim().to_owned())),
        }
    }
    Some(Clause { media_type, parameters, quality })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(accept: &str) -> Vec<String> {
        clauses(accept).into_iter().map(|clause| clause.media_type).collect()
    }

    #[test]
    fn clauses_are_sorted_like_kube_apiserver() {
        for (accept, want) in [
            ("a/b;q=0.2, c/d", &["c/d", "a/b"][..]),
            ("a/b, c/d", &["a/b", "c/d"]),
            ("*/*, a/b;q=0.1", &["a/b", "*/*"]),
            ("a/*;q=0.9, a/b;q=0.1", &["a/b", "a/*"]),
            ("*;q=0.5", &["*/*"]),
            ("nothing, a/b/c, a/, A/B", &["A/B"]),
            ("a/b;q=x, c/d;q=0.1", &["c/d", "a/b"]),
            ("a/b;q=0", &["a/b"]),
        ] {
            assert_eq!(order(accept), want, "{accept}");
        }
    }

    #[test]
    fn invalid_parameters_are_skipped() {
        let found = clauses("a/b; as = Table ;v=v1;v=v2;x;y=;z=1=2").remove(0);
        assert_eq!((found.parameter("as"), found.parameter("v")), (Some("Table"), Some("v2")));
        assert_eq!((found.parameter("x"), found.parameter("y"), found.parameter("z")), (None, None, None));
    }

    /// With a quadratic parser, this takes minutes.
    #[test]
    fn parameters_are_parsed_in_linear_time() {
        let parameters: String = (0..120_000).map(|number| format!(";{number:x}=1")).collect();
        let found = clauses(&format!("a/b{parameters};0=2")).remove(0);
        assert_eq!((found.parameter("0"), found.parameter("1d4bf")), (Some("2"), Some("1")));
    }
}
