//! `pintle dev status`, `kill`, `pause`, `cut` and `resume`.

use super::cluster::{Cluster, command, until_good};
use pintle_testkit::eventually;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, Kubectl, pintle};
use std::sync::Arc;
use std::time::Duration;

const COMMAND_MAX: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

async fn control(directory: &Directory, line: &str) -> ProgramOutput {
    let mut command = tokio::process::Command::new(pintle());
    command.arg("dev").args(line.split(' ')).arg("--data-dir").arg(directory.path());
    program::run(command, "", COMMAND_MAX).await
}

/// Runs a command until a process has the role of its target, and returns the name between the two parts of the output.
async fn strike(directory: &Directory, line: &str, before: &str, after: &str) -> String {
    let output = eventually!(every = POLL_INTERVAL, {
        let ended = control(directory, line).await;
        if ended.code == Some(0) { Ok(ended.stdout) } else { Err(ended.stderr) }
    })
    .await;
    let name = output.strip_prefix(before).and_then(|rest| rest.trim_end().strip_suffix(after));
    name.unwrap_or_else(|| panic!("{line}: {output}")).to_owned()
}

/// Waits until the status has these texts. Its columns are separated by one space.
async fn until_status(directory: &Directory, texts: &[&str]) {
    eventually!(every = POLL_INTERVAL, {
        let status = control(directory, "status").await.assert_success();
        let words = Vec::from_iter(status.split_whitespace()).join(" ");
        if texts.iter().all(|text| words.contains(text)) { Ok(()) } else { Err(status) }
    })
    .await;
}

#[tokio::test]
async fn flags_of_a_start_are_rejected_beside_a_command() {
    let ended = control(&Directory::new(), "--reset kill leader").await;

    assert!(ended.stderr.contains("--reset has no effect on `pintle dev kill`"), "{ended:?}");
}

mod long {
    use super::*;

    #[tokio::test]
    async fn faults_hit_the_process_that_has_the_role() {
        if !Kubectl::is_installed().await {
            return;
        }
        let directory = Arc::new(Directory::new());
        let mut start = command(&directory, "3");
        start.args(["--no-controllers", "--no-archive"]);
        let mut cluster = Cluster::start_by(start, &directory, 5);
        let kubectl = cluster.kubectl();

        // The others elect a leader only if they really hear nothing of this one.
        let cut = strike(&directory, "cut leader", "cut off ", ", the leader").await;
        until_status(&directory, &[&format!("{cut} - cut off"), " leader running", " follower running"])
            .await;
        until_good(&kubectl, "create configmap without-the-leader").await;
        assert_eq!(control(&directory, "resume leader").await.assert_success(), format!("resumed {cut}\n"));

        // With one member paused and the leader dead, a write needs the restart and the resumed links.
        let paused = strike(&directory, "pause follower", "paused ", ", a follower").await;
        let again = control(&directory, &format!("cut {paused}")).await;
        assert!(again.stderr.contains(&format!("`pintle dev resume {paused}`")), "{again:?}");
        let killed = strike(&directory, "kill leader", "killed ", ", the leader").await;
        assert_ne!(killed, paused);
        cluster.until_back(&killed);
        until_good(&kubectl, "create configmap without-a-follower").await;

        assert_eq!(strike(&directory, "cut apiserver", "cut off ", "").await, "apiserver-1");
        until_good(&kubectl, "--context=apiserver-2 create configmap on-the-other-server").await;
        let read = "get --raw /api/v1/namespaces/default/configmaps/on-the-other-server";
        assert_ne!(kubectl.run(&format!("--request-timeout=1s {read}")).await.ended.code, Some(0));
        control(&directory, "resume apiserver-1").await.assert_success();
        until_good(&kubectl, read).await;

        let unknown = control(&directory, "kill storage-4").await;
        assert!(unknown.stderr.contains("help: use leader, follower, apiserver, storage-1, "), "{unknown:?}");
        let log = std::fs::read_to_string(directory.path().join("cluster/faults.log")).unwrap();
        assert!(log.contains(&format!("killed {killed}, the leader\n{killed} is ready again\n")), "{log}");

        // The follower is still paused, and must shut down by itself.
        until_status(&directory, &[&format!("{paused} - paused")]).await;
        assert!(cluster.stop().success());
        let log = std::fs::read_to_string(directory.path().join("log")).unwrap();
        assert!(!log.contains("did not shut down in time"), "{log}");

        let stopped = control(&directory, "status").await;
        assert!(stopped.stderr.contains("no cluster of processes runs in"), "{stopped:?}");
    }
}
