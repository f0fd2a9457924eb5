//! Reader of Go source, for `cargo catalog` and `cargo xtask upstream-diff`. It finds declarations and takes literals
//! apart. It checks no types and runs nothing, so it needs no Go toolchain.
//!
//! ```text
//! text --scan--> tokens --declaration--> declarations --checkout--> packages by import path
//!                   \--tokens--> parts of calls and literals    \--types--> struct fields
//! ```

mod checkout;
mod declaration;
mod gates;
mod scan;
#[cfg(test)]
pub(crate) mod testing;
pub(crate) mod tokens;
mod types;

pub(crate) use checkout::{Checkout, NESTING_MAX, Package};
pub(crate) use declaration::{Declaration, Keyword, Source};
pub(crate) use gates::feature_gates;
pub(crate) use tokens::Token;
pub(crate) use types::{Field, Type, marker_values};
