//! Stack use of the deepest expressions that the limits allow.

use crate::{Environment, EvalError, Fields, ObjectType, SizeEstimate, SizeOf, Type, Val, Variables};
use pintle_meta::Str;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Stack of a thread. Release builds need less than Rust's default; without optimization, frames are several times
/// as large.
const STACK_SIZE: usize = if cfg!(debug_assertions) { 16 << 20 } else { 2 << 20 };

/// Address in the current stack frame.
#[inline(never)]
fn stack_address() -> usize {
    let local = 0u8;
    std::ptr::from_ref(std::hint::black_box(&local)).addr()
}

/// Notes how deep the stack is whenever the variable `deep` is used.
#[derive(Debug, Default)]
struct Gauge {
    begin: Cell<usize>,
    most: Cell<usize>,
}

impl Gauge {
    fn begin() -> Gauge {
        Gauge { begin: Cell::new(stack_address()), most: Cell::new(0) }
    }

    fn note(&self) {
        self.most.set(self.most.get().max(self.begin.get() - stack_address()));
    }
}

impl<'a> Variables<'a> for Gauge {
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>> {
        self.note();
        (name == "deep").then_some(Ok(Val::Int(1)))
    }
}

impl SizeOf for Gauge {
    fn size_of(&self, _path: &[Str]) -> Option<SizeEstimate> {
        self.note();
        None
    }
}

/// Lowest address of the checker's stack when it looked up the field `object.deep`.
#[derive(Debug, Default)]
struct Lowest(AtomicUsize);

impl Fields for Lowest {
    fn field(&self, _name: &str) -> Option<Type> {
        self.0.store(stack_address(), Ordering::Relaxed);
        Some(Type::Int)
    }
}

/// Expressions around `deep`, one level after the other, up to the limit of the parser.
fn deepest() -> Vec<(&'static str, String)> {
    let nest = |count: usize, open: &str, close: &str| {
        format!("{}(deep + object.deep){}", open.repeat(count), close.repeat(count))
    };

    vec![
        ("parentheses", nest(240, "(", ")")),
        ("lists", nest(120, "[", "]")),
        ("maps", nest(240, "{'a': ", "}")),
        ("conditions", nest(240, "true ? 1 : ", "")),
        ("conditions in parentheses", nest(240, "true ? (", ") : 1")),
        ("functions", nest(240, "int(", ")")),
        ("sums", nest(120, "1 + (", ")")),
        ("loops", nest(240, "[1].map(x, ", ")")),
        ("tests", nest(120, "[1].all(x, dyn(1) == ", ")")),
        ("optional values", nest(240, "optional.of(1).optMap(x, ", ")")),
        ("sorted lists", nest(120, "[1].sortBy(x, ", ").size()")),
        ("entries", nest(240, "{'a': 1}.transformMap(k, v, ", ")")),
        ("chain of loops", format!("[deep]{}", ".map(x, x + object.deep)".repeat(248))),
        ("chain in lists", format!("{}object.deep{}", "[".repeat(120), "].map(x, x)".repeat(120))),
    ]
}

fn measure(text: &str) -> [usize; 3] {
    let lowest = Arc::new(Lowest::default());
    let fields: Arc<dyn Fields> = Arc::<Lowest>::clone(&lowest);
    let environment = Environment::kubernetes()
        .with_variable("deep", Type::Int)
        .with_variable("object", Type::Object(ObjectType { name: "object".into(), fields }));

    let begin = stack_address();
    let program = match environment.compile(text) {
        Ok(program) => program,
        // These have no valid type, but they were parsed and checked.
        Err(error) => {
            assert!(!error.to_string().contains("recursion"), "{error}");
            return [begin - lowest.0.load(Ordering::Relaxed), 0, 0];
        }
    };
    let check = begin.saturating_sub(lowest.0.load(Ordering::Relaxed));

    let estimate = Gauge::begin();
    program.estimate_cost(&estimate);

    let evaluation = Gauge::begin();
    let _ = program.evaluate(&evaluation, &mut 1_000_000);

    [check, estimate.most.get(), evaluation.most.get()]
}

#[test]
fn deepest_expressions_fit_on_the_stack() {
    let work = || {
        for (name, text) in deepest() {
            let used = measure(&text);
            println!("{name}: check, estimate, evaluation: {used:?} bytes");
            assert!(used.iter().all(|used| *used < STACK_SIZE / 2), "{name}: {used:?}");
        }
    };
    std::thread::Builder::new().stack_size(STACK_SIZE).spawn(work).unwrap().join().unwrap();
}
