//! Order of API versions: stable ones, then beta and alpha.

use std::cmp::{Ordering, Reverse};

/// Compares two versions by their priority: `v1` is greater than `v2beta1`, which is greater than `v1beta2` and `foo`.
///
/// Upstream: version.CompareKubeAwareVersionStrings
pub fn compare_versions(a: &str, b: &str) -> Ordering {
    // Others are in alphabetical order, the first one has the highest priority.
    rank(a).cmp(&rank(b)).then_with(|| Reverse(a).cmp(&Reverse(b)))
}

/// Maturity, major and minor version; `None` for other words.
fn rank(version: &str) -> Option<(u8, u64, u64)> {
    let rest = version.strip_prefix('v')?;
    let end = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
    let (major, rest) = rest.split_at(end);

    let number = |digits: &str| {
        let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if is_number { digits.parse::<u64>().ok() } else { None }
    };

    let (maturity, minor) = match (rest.strip_prefix("beta"), rest.strip_prefix("alpha")) {
        _ if rest.is_empty() => (2, 0),
        (Some(minor), _) => (1, number(minor)?),
        (_, Some(minor)) => (0, number(minor)?),
        _ => return None,
    };
    Some((maturity, number(major)?, minor))
}

#[cfg(test)]
mod tests {
    use super::compare_versions;

    #[test]
    fn stable_versions_come_first() {
        let order =
            ["v10", "v2", "v1", "v11beta2", "v10beta3", "v3beta1", "v12alpha1", "v11alpha2", "foo1", "foo10"];
        let mut sorted = order;
        sorted.reverse();

        sorted.sort_by(|a, b| compare_versions(b, a));
        assert_eq!(sorted, order);
    }
}
