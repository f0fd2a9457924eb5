//! Runs the common storage test suite over etcd's API, on one member and on three that communicate over gRPC, and tests
//! what else needs sockets or real files. Elections, partitions and changes of members are in `chaos/simulation/tests/scripted`.

mod auth;
mod backups;
mod call_stream;
mod cluster;
mod disk_space;
mod disk_stall;
mod members;
mod peer_access;
mod pki;
mod range_streams;
mod requests;
mod restore_recipes;
mod snapshots;
mod starting;
mod tls;
mod watch_streams;

use crate::fixtures::suite_subject;
use members::Members;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage_suite::{Subject, run};
use std::sync::Arc;

async fn served(count: usize) -> Arc<dyn Subject> {
    let members = Members::start(count).await;
    let storage = Arc::new(Etcd::new(Options::new(members.client_urls())).unwrap());
    suite_subject(storage, members)
}

macro_rules! a_test_each {
    ($($group:ident { $($case:ident)* })*) => {
        mod by_one {
            $(mod $group {
                $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
                async fn $case() {
                    let name = concat!(stringify!($group), "::", stringify!($case));
                    crate::served::run(name, || crate::served::served(1)).await;
                })*
            })*
        }
        mod by_three {
            $(mod $group {
                $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
                async fn $case() {
                    let name = concat!(stringify!($group), "::", stringify!($case));
                    crate::served::run(name, || crate::served::served(3)).await;
                })*
            })*
        }
    };
}

pintle_storage_suite::for_each_storage_case!(a_test_each);
