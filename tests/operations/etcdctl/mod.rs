//! etcdctl must print the same and exit with the same code for pintle as for etcd. The programs are
//! `$ETCDCTL` and `$PINTLE_TEST_ETCD`, or those in `$PATH`; the tests are written for version 3.4, which
//! Debian has.
#![allow(clippy::print_stdout, reason = "failed tests print the server's log")]

mod both;
mod certificates;
mod endpoints;
mod keys;
mod leases;
mod members;
mod side;
mod watches;

use crate::support::has_etcdctl;
use both::Both;
use pintle_tests::Etcd;

/// Starts both servers; `None` when a program is missing.
async fn both() -> Option<Both> {
    if !has_etcdctl().await || !Etcd::is_installed() {
        return None;
    }
    Some(Both::start().await)
}
