//! Expensive CEL. A small object can keep a policy or a validation rule busy for a second, and only the
//! evaluation shows that.

use pintle_flowcontrol::cpu;

/// Steps of CEL that may run on a thread of the runtime: some milliseconds.
const INLINE_STEPS: u64 = 100_000;

/// Runs `work`, which may evaluate CEL. If that is expensive, it is stopped and repeated as blocking work, so it
/// must have no effect but its result.
pub async fn run_expressions<T>(mut work: impl FnMut() -> T) -> T {
    if !cpu::are_long_polls_expected()
        && let Some(result) = pintle_cel::try_within(INLINE_STEPS, &mut work)
    {
        return result;
    }

    cpu::expect_long_polls().await;
    work()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_cel::{CALL_COST_MAX, Environment, Type, Val};
    use pintle_flowcontrol::cpu::{CpuAccount, CpuScheduler};
    use std::pin::pin;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn only_expensive_expressions_run_as_blocking_work() {
        let environment = Environment::kubernetes().with_variable("items", Type::list(Type::Int));
        let program = environment.compile("items.all(a, items.exists_one(b, a == b))").unwrap();
        let scheduler = CpuScheduler::for_current_runtime();

        for (length, is_blocking) in [(10, false), (300, true)] {
            let work = run_expressions(|| {
                let items: Vec<Val<'_>> = (0..length).map(Val::Int).collect();
                let (result, _) = program.evaluate_within(&[("items", Val::list(items))], CALL_COST_MAX);
                (matches!(result, Ok(Val::Bool(true))), cpu::are_long_polls_expected())
            });

            assert_eq!(scheduler.run(&CpuAccount::default(), pin!(work)).await, (true, is_blocking));
        }
    }
}
