//! Stored messages that are checked, printed and copied without being decoded.
//!
//! Only the format that servers write is understood: no field twice, no packed numbers, sorted maps. For all
//! else the result is `None`, and the caller decodes the message.

mod check;
mod plan;
mod print;
mod revise;
mod scalars;
mod scan;

pub(crate) use check::check;
pub use check::is_complete;
pub(crate) use plan::Plan;
pub use print::print;
pub(crate) use print::{EscapedRegions, print_metadata_member, print_object_members};
pub(crate) use revise::{Revised, put_header};
pub(crate) use scalars::Decimal;
