//! Flags of `pintle apiserver`: definitions, syntax and values.
//!
//! ```text
//! data/flags.facts --> FlagTable --normalize--> arguments --command--> clap --> FlagValues
//! ```
//! `support` says what each flag does. This module knows the syntax of pflag and Go; `options/` knows what the values
//! mean. `variables` says what both servers do with the environment variables of upstream's libraries.
mod command;
mod error;
pub(crate) mod flag_type;
mod flag_values;
pub(crate) mod flagz;
mod implemented;
mod normalize;
pub(crate) mod support;
mod table;
pub(crate) mod value;
pub(crate) mod variables;

pub(crate) use command::command;
pub(crate) use error::FlagError;
pub(crate) use flag_values::FlagValues;
pub(crate) use normalize::{flag_name, normalize};
pub(crate) use table::FlagTable;
