//! `pintle ctl` with `pintle storage`: members, keys, backups during writes, restores and checks; and the
//! real etcdctl with the same server.
#![allow(clippy::disallowed_types, reason = "tests read responses of any shape")]

pub(crate) mod backups;
mod certs;
mod checks;
mod etcdctl;
mod incomplete;
mod keys;
mod members;
mod purge;
mod rotation;

use pintle_tests::member;
