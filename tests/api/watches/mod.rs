//! Guarantees of watches and lists, checked from outside: the workload of `pintle-guarantees` runs behind a load
//! balancer while API servers are stopped and killed and the history is compacted. Then its checks compare all
//! responses with each other, and with the history in storage.
//!
//! `PINTLE_SEED` sets the random seed, `PINTLE_WATCH_OPERATIONS` the number of requests apart from watches.
#![allow(clippy::print_stdout, reason = "tests print a summary")]

mod compression;
mod fleet;
mod run;
mod single;

use fleet::Loss::{Killed, Stopped};
use pintle_skip::releases::PREVIOUS_RELEASE;
use pintle_tests::{Directory, released};
use run::{Faults, run};

mod long {
    use super::*;

    /// Rolling upgrade from the previous release: three storage members, then the API servers. No event is lost, and
    /// no request fails while API servers are replaced.
    #[tokio::test]
    async fn cluster_is_upgraded_under_load() {
        let directory = Directory::new();
        let Some(program) = released(PREVIOUS_RELEASE, &directory) else { return };
        run(&Faults { losses: [Stopped; 3], compacts: false, upgrades_from: Some(program) }).await;
    }

    /// API servers are killed and stopped during compactions: clients resume on another one, or get 410.
    #[tokio::test]
    async fn watches_resume_or_return_410_after_api_servers_are_killed() {
        let mut fleet =
            run(&Faults { losses: [Killed, Stopped, Killed], compacts: true, upgrades_from: None }).await;

        // A server that starts after a compaction has no earlier history. The 410 is its only event.
        fleet.replace(0, Killed, true, true).await;
        for resource in ["configmaps", "pods"] {
            let response = fleet.get(0, &format!("/api/v1/{resource}?watch=true&resourceVersion=1")).await;
            let event = response.json();

            assert_eq!((response.status, event.text_at(&["type"])), (200, "ERROR"));
            assert_eq!(
                (event["object"]["code"].as_int(), event.text_at(&["object", "reason"])),
                (Some(410), "Expired")
            );
        }
    }

    /// Rolling upgrade: no request fails, servers end every watch gracefully, and no watch returns 410.
    #[tokio::test]
    async fn rolling_upgrade_interrupts_no_request() {
        run(&Faults { losses: [Stopped; 3], compacts: false, upgrades_from: None }).await;
    }
}
