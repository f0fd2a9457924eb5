//! What people save and type: text files, durations and times. Every command reads them here, so a form that works in one
//! command works in all.
//!
//! The flags that Pintle shares with kube-apiserver, etcd and etcdctl keep Go's grammar, and don't use this crate.

pub mod duration;
pub mod file;
pub mod time;
