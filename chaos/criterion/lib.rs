//! An empty replacement for the benchmark library, which porcupine-rs lists as a dependency although only its own
//! benchmarks use it. Remove this patch when porcupine-rs makes it a dev-dependency.
