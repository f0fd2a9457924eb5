//! The results of a run: a verdict for each guarantee and limit, and one for the whole.

use super::faults::Fault;
use super::gaps::{self, COLUMNS, Longest};
use super::target::{Product, Target};
use super::terminal::clock;
use pintle_guarantees::{Gap, Guarantee, Operation, Recording, Summary, Violation, check};
use serde::Serialize;
use std::fmt;
use std::time::Duration;

/// Maximum number of violations of one guarantee that are printed.
const PRINTED_MAX: usize = 2;
/// A fault gets its line in the log only after it has happened, so its gaps may begin this much earlier.
const REPORT_DELAY_MAX: Duration = Duration::from_millis(250);

/// Everything that the terminal and the page show.
#[derive(Debug)]
pub(super) struct Report {
    pub(super) target: Target,
    pub(super) recording: Recording,
    pub(super) summary: Summary,
    pub(super) violations: Vec<Violation>,
    /// Empty if the probes could not run.
    pub(super) gaps: Vec<Longest>,
    pub(super) faults: Vec<Fault>,
    /// Why scenarios could not run or settle.
    pub(super) errors: Vec<String>,
    /// Whether a signal has ended the load before its time.
    pub(super) is_interrupted: bool,
}

/// Result of a run. Its number is the exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Conclusion {
    Passed = 0,
    /// A guarantee is violated, or a limit exceeded.
    Failed = 1,
    Incomplete = 2,
}

/// Result for one guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Verdict {
    Held,
    Violated,
    /// Violated by a cluster that does not promise it.
    NotGiven,
    /// No observation could have shown a violation.
    Unchecked,
}

/// A guarantee of a scenario that has run.
#[derive(Debug)]
pub(super) struct Finding {
    pub(super) guarantee: Guarantee,
    pub(super) verdict: Verdict,
    /// Amount of evidence, such as "120 lists".
    pub(super) evidence: String,
}

/// Guarantees that are reported together.
#[derive(Debug)]
pub(super) struct Section {
    pub(super) title: &'static str,
    pub(super) findings: Vec<Finding>,
}

impl Report {
    /// Checks the recording.
    pub(super) fn new(target: Target, recording: Recording, errors: Vec<String>) -> Report {
        let summary = Summary::of(&recording);
        let violations = check(&recording);

        Report {
            target,
            recording,
            summary,
            violations,
            gaps: Vec::new(),
            faults: Vec::new(),
            errors,
            is_interrupted: false,
        }
    }

    pub(super) fn conclusion(&self) -> Conclusion {
        let verdicts: Vec<Verdict> = self.findings().map(|finding| finding.verdict).collect();

        if verdicts.contains(&Verdict::Violated) || self.gaps.iter().any(Longest::is_exceeded) {
            Conclusion::Failed
        } else if self.errors.is_empty()
            && !self.is_interrupted
            && verdicts.iter().any(|verdict| *verdict != Verdict::Unchecked)
        {
            Conclusion::Passed
        } else {
            Conclusion::Incomplete
        }
    }

    /// The conclusion in a few words.
    pub(super) fn headline(&self) -> String {
        let count = |verdict| self.findings().filter(|finding| finding.verdict == verdict).count();
        let total = self.findings().count();

        match self.conclusion() {
            Conclusion::Failed => {
                let mut headline =
                    format!("Failed: {} of {total} guarantees violated", count(Verdict::Violated));
                let limited = self.gaps.iter().filter(|longest| longest.limit.is_some()).count();
                if limited > 0 {
                    let exceeded = self.gaps.iter().filter(|longest| longest.is_exceeded()).count();
                    headline.push_str(&format!(", {exceeded} of {limited} limits exceeded"));
                }
                headline
            }
            Conclusion::Incomplete if self.is_interrupted => {
                format!(
                    "Incomplete: interrupted; until then, {} of {total} guarantees held",
                    count(Verdict::Held)
                )
            }
            Conclusion::Incomplete if self.errors.is_empty() => "Incomplete: nothing was checked".to_owned(),
            Conclusion::Incomplete => "Incomplete: a part of the workload could not run".to_owned(),
            Conclusion::Passed => {
                let mut headline = format!("Passed: {} of {total} guarantees held", count(Verdict::Held));
                for verdict in [Verdict::NotGiven, Verdict::Unchecked] {
                    if count(verdict) > 0 {
                        headline.push_str(&format!(", {} {}", count(verdict), verdict.label()));
                    }
                }
                headline
            }
        }
    }

    /// Kubernetes' guarantees, then those that only Pintle gives, then those that this cluster does not promise.
    pub(super) fn sections(&self) -> Vec<Section> {
        let (promised, others): (Vec<_>, _) =
            self.findings().partition(|finding| self.is_promised(finding.guarantee));
        let (of_pintle, of_kubernetes) =
            promised.into_iter().partition(|finding| finding.guarantee.is_only_pintles());
        let title_of_others = match self.target.product {
            Product::Kubernetes => "Guarantees that only Pintle gives (they don't fail this cluster)",
            Product::Pintle | Product::PintleWithControllers => {
                "Guarantees that need Pintle's own controllers (they don't fail this cluster)"
            }
        };

        let mut sections = vec![
            Section { title: "Guarantees of Kubernetes", findings: of_kubernetes },
            Section { title: "Guarantees that only Pintle gives", findings: of_pintle },
            Section { title: title_of_others, findings: others },
        ];
        sections.retain(|section| !section.findings.is_empty());
        sections
    }

    /// Whether a violation of the guarantee fails this cluster.
    pub(super) fn is_promised(&self, guarantee: Guarantee) -> bool {
        self.target.product.promises(guarantee)
    }

    /// The URL of the server on which a gap was measured.
    pub(super) fn server_of(&self, longest: &Longest) -> &str {
        &self.target.servers[longest.series.server].url
    }

    pub(super) fn violations_of(&self, guarantee: Guarantee) -> impl Iterator<Item = &Violation> {
        self.violations.iter().filter(move |violation| violation.guarantee == guarantee)
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = Finding> {
        Guarantee::ALL.into_iter().filter_map(|guarantee| self.finding(guarantee))
    }

    /// The titles, and the longest gap of each probe.
    fn gap_rows(&self) -> Vec<Vec<String>> {
        let rows = self.gaps.iter().map(|longest| longest.cells(self.server_of(longest)).to_vec());
        [COLUMNS.map(str::to_owned).to_vec()].into_iter().chain(rows).collect()
    }

    /// The titles, and for each fault the longest gaps that have followed it.
    pub(super) fn fault_rows(&self) -> Vec<Vec<String>> {
        let titles =
            ["at"].into_iter().chain(Operation::ALL.map(Operation::name)).chain(["longest gaps after"]);
        let mut rows = vec![Vec::from_iter(titles.map(str::to_owned))];
        for (index, fault) in self.faults.iter().enumerate() {
            let mut row = vec![clock(fault.at)];
            row.extend(
                self.gaps_after(index)
                    .map(|(_, gap)| gap.as_ref().map_or_else(|| "-".to_owned(), gaps::length)),
            );
            row.push(fault.text.clone());
            rows.push(row);
        }
        rows
    }

    /// The longest gap of each operation on any server that has begun between this fault and the next one.
    pub(super) fn gaps_after(&self, fault: usize) -> [(Operation, Option<Gap>); Operation::ALL.len()] {
        let begun = |fault: &Fault| fault.at.saturating_sub(REPORT_DELAY_MAX);
        let from = begun(&self.faults[fault]);
        let until = self.faults.get(fault + 1).map_or(Duration::MAX, begun);
        Operation::ALL.map(|operation| (operation, gaps::longest_within(&self.gaps, operation, from..until)))
    }

    /// `None` if no scenario of the guarantee has run.
    fn finding(&self, guarantee: Guarantee) -> Option<Finding> {
        let evidence: Vec<_> =
            self.summary.evidence.iter().filter(|item| item.guarantee == guarantee).collect();

        let verdict = match self.violations_of(guarantee).next() {
            Some(_) if self.is_promised(guarantee) => Verdict::Violated,
            Some(_) => Verdict::NotGiven,
            None if evidence.is_empty() => return None,
            None if evidence.iter().all(|evidence| evidence.count == 0) => Verdict::Unchecked,
            None => Verdict::Held,
        };

        let amounts: Vec<String> =
            evidence.iter().map(|item| format!("{} {}", item.count, item.unit)).collect();
        Some(Finding { guarantee, verdict, evidence: amounts.join(", ") })
    }
}

impl Conclusion {
    /// The conclusion after a later error, which must not hide a violation.
    pub(super) fn after_error(self) -> Conclusion {
        if self == Conclusion::Failed { self } else { Conclusion::Incomplete }
    }
}

impl Verdict {
    pub(super) fn label(self) -> &'static str {
        match self {
            Verdict::Held => "held",
            Verdict::Violated => "VIOLATED",
            Verdict::NotGiven => "not given",
            Verdict::Unchecked => "not checked",
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for finding in self.findings().filter(|finding| finding.verdict == Verdict::Violated) {
            for violation in self.violations_of(finding.guarantee).take(PRINTED_MAX) {
                writeln!(f, "\n{}", violation.render(&self.recording).trim_end())?;
            }
        }

        let Summary { outcomes, events, relists, .. } = &self.summary;
        writeln!(
            f,
            "\nrequests    {}, {} errors, apart from the probes",
            outcomes.total(),
            outcomes.errors()
        )?;
        writeln!(f, "watches     {events} events, {relists} relists")?;
        write_table(f, &self.gap_rows())?;
        write_table(f, &self.fault_rows())?;

        for section in self.sections() {
            writeln!(f, "\n{}", section.title)?;
            for Finding { guarantee, verdict, evidence } in section.findings {
                writeln!(f, "  {:<12} {} ({evidence})", verdict.label(), guarantee.statement())?;
            }
        }
        writeln!(f)?;

        for error in &self.errors {
            writeln!(f, "error: {error}")?;
        }
        if !self.errors.is_empty() {
            writeln!(
                f,
                "help: end faults before the load ends, raise --settle-timeout, or choose --scenarios"
            )?;
        }
        write!(f, "{}", self.headline())
    }
}

/// The first row has the titles. A table without further rows is left out.
fn write_table(f: &mut fmt::Formatter<'_>, rows: &[Vec<String>]) -> fmt::Result {
    let [titles, _, ..] = rows else { return Ok(()) };
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or_default();
    let widths = Vec::from_iter((0..titles.len() - 1).map(width).chain([0]));

    writeln!(f)?;
    for row in rows {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        writeln!(f, "{}", Vec::from_iter(cells).join("  "))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verify::page::Page;
    use pintle_guarantees::Options;
    use pintle_meta::time::Time;

    /// Report of a run without requests.
    fn report(product: Product, violated: &[Guarantee]) -> Report {
        let target = Target { context: String::new(), servers: Vec::new(), product, connected: Time::ZERO };
        let options = Options::new(1, "test".to_owned());
        let mut report = Report::new(target, Recording { options, calls: vec![], watches: vec![] }, vec![]);

        let violation = |guarantee| Violation { guarantee, message: "<script>".to_owned(), calls: vec![] };
        report.violations = violated.iter().copied().map(violation).collect();
        report
    }

    #[test]
    fn run_without_evidence_does_not_pass() {
        assert_eq!(report(Product::Pintle, &[]).conclusion(), Conclusion::Incomplete);
    }

    #[test]
    fn interrupted_run_fails_for_a_violation_and_never_passes() {
        let conclusion = |product| {
            Report { is_interrupted: true, ..report(product, &[Guarantee::Revocation]) }.conclusion()
        };

        assert_eq!(conclusion(Product::Pintle), Conclusion::Failed);
        assert_eq!(conclusion(Product::Kubernetes), Conclusion::Incomplete);
    }

    #[test]
    fn guarantees_of_pintle_fail_only_pintle() {
        assert_eq!(report(Product::Pintle, &[Guarantee::Revocation]).conclusion(), Conclusion::Failed);
        assert_eq!(report(Product::Kubernetes, &[Guarantee::Revocation]).conclusion(), Conclusion::Passed);
        assert_eq!(
            report(Product::Kubernetes, &[Guarantee::CompleteWatches]).conclusion(),
            Conclusion::Failed
        );
    }

    #[test]
    fn exact_quotas_fail_only_pintles_own_controllers() {
        let conclusion = |product| report(product, &[Guarantee::ExactQuotas]).conclusion();

        assert_eq!(conclusion(Product::PintleWithControllers), Conclusion::Failed);
        assert_eq!(conclusion(Product::Pintle), Conclusion::Passed);
        assert_eq!(conclusion(Product::Kubernetes), Conclusion::Passed);
    }

    #[test]
    fn text_of_the_server_is_escaped_in_the_page() {
        let mut report = report(Product::Pintle, &[Guarantee::CompleteWatches]);
        report.errors.push("<script>".to_owned());
        report.faults.push(Fault { at: Duration::ZERO, text: "<script >".to_owned() });

        let page = Page(&report).to_string();
        assert_eq!(page.matches("&lt;script&gt;").count(), 2);
        assert!(page.contains("&lt;script &gt;"));
        assert!(!page.contains("<script"));
    }
}
