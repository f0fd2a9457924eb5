//! Membership, leadership and alarms.

fn member_id(stdout: &str) -> String {
    stdout.split(',').next().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_commands_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    let member_ids = both.ids("member list", member_id).await;
    for line in ["member list", "member list -w json", "member list -w table", "member list -w fields"] {
        both.run(line).await;
    }

    both.run_with_id(&member_ids, "move-leader {id}").await;
    both.run("move-leader 77").await;
    both.run("member remove 77").await;
    both.run("member promote 77").await;
    both.run_with_id(&member_ids, "member promote {id}").await;
    both.run("member update 77 --peer-urls=http://127.0.0.1:1").await;
    both.run("member add two --peer-urls=nonsense").await;
    both.run("member add two --peer-urls={peer}").await;
    both.run("member add two --learner --peer-urls=http://127.0.0.1:1").await;
    both.run("member add three --learner --peer-urls=http://127.0.0.1:3").await;
    both.run("member list").await;

    let learner = |stdout: &str| {
        let line = stdout.lines().find(|line| line.contains("unstarted")).unwrap();
        member_id(line)
    };
    let learner = both.ids("member list", learner).await;
    for line in [
        "member promote {id}",
        "member update {id} --peer-urls=http://127.0.0.1:2",
        "member update {id} --peer-urls=nonsense",
        "member remove {id}",
        "member remove {id}",
        "member list",
    ] {
        both.run_with_id(&learner, line).await;
    }
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alarm_and_defrag_commands_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    for line in ["alarm list", "alarm disarm", "defrag", "defrag --cluster"] {
        both.run(line).await;
    }
    both.end();
}
