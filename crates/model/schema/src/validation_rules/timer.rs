//! Lets a server measure the work on rules, although this crate reads no clock. Nothing of it changes a result.

use std::sync::OnceLock;

/// Work on the rules of one schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleWork {
    /// All rules are compiled.
    Compilation,
    /// All rules are evaluated for one object.
    Evaluation,
}

/// Function that calls its second argument once, and records how long that takes.
pub type RuleTimer = fn(RuleWork, &mut dyn FnMut());

static TIMER: OnceLock<RuleTimer> = OnceLock::new();

/// Sets the timer of the process, to which its metrics belong too. Only the first call counts.
pub fn set_rule_timer(timer: RuleTimer) {
    TIMER.get_or_init(|| timer);
}

/// Calls `run`, through the timer if there is one.
pub(super) fn timed<T>(work: RuleWork, mut run: impl FnMut() -> T) -> T {
    let Some(timer) = TIMER.get() else { return run() };

    let mut result = None;
    timer(work, &mut || result = Some(run()));
    result.expect("a timer calls its argument")
}
