//! Features of members, by their version.

/// Features that all members support.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Features {
    /// Whether members respond to progress requests reliably. False until the first member has responded, and if any
    /// has [unreliable notifications](progress_is_trusted). No progress is requested from such members, but
    /// notifications that they send by themselves, every 10 minutes by default, are delivered.
    pub progress: bool,
}

/// Whether this version never sends a progress notification before earlier events. Versions before 3.4.31 and 3.5.13
/// can do so (etcd issues 15220 and 17507). An unknown version counts as unreliable.
pub fn progress_is_trusted(version: &str) -> bool {
    match parse(version) {
        None => false,
        Some((3, 5, patch)) => patch >= 13,
        Some(release) => release >= (3, 4, 31),
    }
}

/// Parses major, minor and patch version, without pre-release and build metadata.
fn parse(version: &str) -> Option<(u64, u64, u64)> {
    let release = version.split(['-', '+']).next()?;
    let mut numbers = release.split('.').map(str::parse);
    let release = (numbers.next()?.ok()?, numbers.next()?.ok()?, numbers.next()?.ok()?);

    if numbers.next().is_some() {
        return None;
    }
    Some(release)
}

#[cfg(test)]
mod tests {
    use super::progress_is_trusted;

    #[test]
    fn progress_is_trusted_from_fixed_releases() {
        for trusted in ["3.4.31", "3.4.40", "3.5.13", "3.5.21", "3.6.0", "3.6.5-rc.1", "3.7.0+git", "4.0.0"] {
            assert!(progress_is_trusted(trusted), "{trusted}");
        }
        for untrusted in
            ["3.3.99", "3.4.23", "3.4.30", "3.5.0", "3.5.12", "", "3.6", "3.6.x", "3.6.0.1", "v3.6.0"]
        {
            assert!(!progress_is_trusted(untrusted), "{untrusted}");
        }
    }
}
