//! What the commands of the program share, whether they start a server (`pintle`) or are its clients (`pintle-tools`):
//! their error, runtime, signals and output, their files of keys, and the flags that both kinds have.
//!
//! It knows no command, and defines no flag.

pub mod access_settings;
pub mod clock;
pub mod etcd;
pub mod failure;
pub mod glob;
pub mod go_syntax;
pub mod initial_cluster;
pub mod kubeconfig;
pub mod output_path;
pub mod pki;
pub mod runtime;
pub mod signals;
pub mod terminal;
