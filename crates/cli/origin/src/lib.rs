//! A macro that expands to the commit from which the program is built. Only `main.rs` of the program calls it.
//!
//! A build script can't do this job: whenever it runs, cargo compiles all targets of its package again, and
//! all that depend on them. After a commit, the macro only outdates the file that calls it.

mod origin;

use origin::Origin;
use proc_macro::TokenStream;
use std::path::Path;

/// Expands to `[commit, tree_state, seconds]`, which are empty strings if they are unknown.
///
/// - `tree_state` is `clean`, `dirty` or `archive`, as in Kubernetes.
/// - `seconds` is the time of the commit since 1970.
#[proc_macro]
pub fn origin(_: TokenStream) -> TokenStream {
    let top = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
    let Origin { commit, tree_state, seconds, watched } = Origin::of(top);

    // Cargo compiles the caller again if an included file changes or disappears. None reaches the program.
    let watched = watched.iter().filter_map(|path| path.to_str());
    let includes: String =
        watched.map(|path| format!("const _: &[u8] = include_bytes!({path:?});")).collect();

    let code = format!("{{ {includes} [{commit:?}, {tree_state:?}, {seconds:?}] }}");
    code.parse().expect("all strings in it are quoted")
}
