//! Decides whether the cluster can store more data: a majority of the voters must have space for it. Members report
//! their space to each other (node/alarms.rs).

use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A member without a report for this long counts as unreachable.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Last report of each other member.
#[derive(Debug, Default)]
pub(super) struct Reports(BTreeMap<u64, Report>);

#[derive(Clone, Copy, Debug)]
struct Report {
    no_space: bool,
    at: Instant,
}

impl Reports {
    pub(super) fn note(&mut self, member: u64, no_space: bool) {
        self.0.insert(member, Report { no_space, at: Instant::now() });
    }

    /// Whether the last report of a member said no space, regardless of its age.
    pub(super) fn lacks_space(&self, member: u64) -> bool {
        self.0.get(&member).is_some_and(|report| report.no_space)
    }

    /// Whether a member has space. `None` without a recent report.
    pub(super) fn has_space(&self, member: u64) -> Option<bool> {
        self.recent(member).map(|report| !report.no_space)
    }

    fn recent(&self, member: u64) -> Option<&Report> {
        self.0.get(&member).filter(|report| report.at.elapsed() < REPORT_TIMEOUT)
    }

    /// Whether fewer than a majority of `voters` are known to have space. `own` is the ID of this member; its disk is
    /// low since `low_since`.
    pub(super) fn majority_lacks_space(&self, own: u64, low_since: Option<Instant>, voters: &[u64]) -> bool {
        let has_space = |voter: &u64| {
            if *voter == own {
                return Some(low_since.is_none());
            }

            let report = self.recent(*voter)?;
            if report.no_space {
                return Some(false);
            }

            // Members store the same data, so their disks fill up together: an earlier report does not prove that there
            // is still space.
            let is_outdated = low_since.is_some_and(|since| report.at <= since);
            if is_outdated { None } else { Some(true) }
        };

        let voters: Vec<_> = voters.iter().map(has_space).collect();
        majority_lacks_space(&voters)
    }
}

/// Decides from the space of each voter. `None` is an unreachable voter, which counts as full only if another one is.
fn majority_lacks_space(voters: &[Option<bool>]) -> bool {
    let with_space = voters.iter().filter(|has_space| **has_space == Some(true)).count();
    voters.contains(&Some(false)) && 2 * with_space <= voters.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn needs_space_on_a_majority_for_growth() {
        let free = Some(true);
        let full = Some(false);
        let unknown = None;

        assert!(majority_lacks_space(&[full]));
        assert!(!majority_lacks_space(&[free]));
        assert!(!majority_lacks_space(&[free, free, full]));
        assert!(majority_lacks_space(&[free, full, full]));
        assert!(majority_lacks_space(&[free, full, unknown]));
        assert!(
            !majority_lacks_space(&[free, unknown, unknown]),
            "this is a lost quorum, not a lack of space"
        );
        assert!(majority_lacks_space(&[free, full]));
    }

    #[tokio::test(start_paused = true)]
    async fn ignores_older_reports_when_the_own_disk_is_low() {
        let mut reports = Reports::default();
        let lacks = |reports: &Reports, low_since| reports.majority_lacks_space(1, low_since, &[1, 2, 3]);

        [2, 3].into_iter().for_each(|member| reports.note(member, false));
        assert!(!lacks(&reports, None));

        tokio::time::advance(Duration::from_millis(100)).await;
        let low_since = Some(Instant::now());
        assert!(lacks(&reports, low_since), "the other disks may be full by now");

        tokio::time::advance(Duration::from_millis(100)).await;
        [2, 3].into_iter().for_each(|member| reports.note(member, false));
        assert!(!lacks(&reports, low_since));

        reports.note(3, true);
        assert!(lacks(&reports, low_since) && !lacks(&reports, None));
        assert!(reports.lacks_space(3) && !reports.lacks_space(2));

        tokio::time::advance(REPORT_TIMEOUT).await;
        assert!(!lacks(&reports, None), "old reports prove nothing");
        assert_eq!(reports.has_space(2), None);
    }
}
