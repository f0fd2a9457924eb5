//! Leases, and the locks and elections that etcdctl builds on them.

fn id(stdout: &str) -> String {
    stdout.split_whitespace().nth(1).unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_commands_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    both.run("lease grant 600").await;
    both.run("lease grant 600 -w json").await;
    both.run("lease grant x").await;
    both.run("lease grant 9999999999").await;

    let ids = both.ids("lease grant 500", id).await;
    for line in [
        "put k1 v --lease={id}",
        "get k1 -w json",
        "get k1 -w fields",
        "put k1 w --ignore-lease",
        "lease timetolive {id}",
        // One key: etcd returns several in any order.
        "lease timetolive {id} --keys",
        "lease timetolive {id} --keys -w json",
        "lease timetolive {id} --keys -w fields",
        "lease keep-alive --once {id}",
        "lease keep-alive --once {id} -w json",
        "lease list",
        "lease revoke {id}",
        "lease revoke {id}",
        "lease timetolive {id}",
        "lease keep-alive --once {id}",
        "get k --prefix",
        "put k1 v --lease={id}",
    ] {
        both.run_with_id(&ids, line).await;
    }

    both.run("lease revoke 77").await;
    both.run("lease timetolive 77").await;
    both.run("lease keep-alive 77").await;
    both.run("lease list -w json").await;
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn locks_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    both.run("lock name echo held").await;
    both.run("lock name sh -c exit~7").await;
    both.run("get name --prefix --keys-only").await;
    both.stream("lock name", "name/").await;
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn elections_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    both.stream("elect who me", "me").await;
    both.end();
}
