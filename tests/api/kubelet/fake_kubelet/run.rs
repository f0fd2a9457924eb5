//! Commands in a container: a process in the container's directory, or a command that the fake kubelet
//! implements.

use super::serve::KubeletRequest;
use serde_json::json;
use std::path::Path;
use std::process::Stdio;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;
use tokio::sync::mpsc::{Receiver, Sender};

/// Input from the client.
#[derive(Debug)]
pub(crate) enum Input {
    Stdin(Vec<u8>),
    /// End of standard input.
    StdinClosed,
    /// Terminal size, as JSON.
    Size(Vec<u8>),
}

/// Output for the client.
#[derive(Debug)]
pub(crate) enum Output {
    Stdout(Vec<u8>),
    Stderr(Vec<u8>),
    /// Exit status, as a `Status`.
    Outcome(String),
}

/// Runs the requested command to its end.
pub(crate) async fn run(
    target: KubeletRequest,
    directory: &Path,
    input: Receiver<Input>,
    output: Sender<Output>,
) {
    let command = target.all("command");
    let outcome = match command.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => echo(input, &output).await,
        ["sizes", count] => sizes(count.parse().unwrap(), input, &output).await,
        [program, ref words @ ..] => process(program, words, directory, input, &output).await,
    };
    // The client may have closed the connection.
    let _ = output.send(Output::Outcome(outcome)).await;
}

/// Sends the standard input of an attached client back to it.
async fn echo(mut input: Receiver<Input>, output: &Sender<Output>) -> String {
    while let Some(Input::Stdin(bytes)) = input.recv().await {
        if output.send(Output::Stdout(bytes)).await.is_err() {
            break;
        }
    }
    exit_status(0)
}

/// Sends the next `count` terminal sizes back.
async fn sizes(count: usize, mut input: Receiver<Input>, output: &Sender<Output>) -> String {
    for _ in 0..count {
        if let Some(Input::Size(size)) = input.recv().await {
            output.send(Output::Stdout(size)).await.unwrap();
        }
    }
    exit_status(0)
}

async fn process(
    program: &str,
    words: &[&str],
    directory: &Path,
    mut input: Receiver<Input>,
    output: &Sender<Output>,
) -> String {
    let mut command = Command::new(program);
    command.args(words).current_dir(directory).kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let Ok(mut child) = command.spawn() else {
        let message = format!("exec: {program}: not found");
        return json!({"metadata": {}, "status": "Failure", "message": message, "code": 500}).to_string();
    };

    let mut stdin = child.stdin.take();
    let stdout = child.stdout.take().unwrap();
    let stderr = child.stderr.take().unwrap();

    let reading = async {
        while let Some(input) = input.recv().await {
            match (input, &mut stdin) {
                // The process may have closed its standard input.
                (Input::Stdin(bytes), Some(stdin)) => drop(stdin.write_all(&bytes).await),
                (Input::StdinClosed, _) => stdin = None,
                _ => {}
            }
        }
        std::future::pending::<()>().await;
    };

    let writing = async {
        tokio::join!(
            copy_output(stdout, output, Output::Stdout),
            copy_output(stderr, output, Output::Stderr)
        );
        child.wait().await.unwrap().code().unwrap()
    };

    tokio::select! {
        code = writing => exit_status(code),
        () = reading => unreachable!("reading does not end"),
    }
}

async fn copy_output(
    mut from: impl AsyncRead + Unpin,
    output: &Sender<Output>,
    variant: fn(Vec<u8>) -> Output,
) {
    let mut buffer = vec![0; 32 * 1024];
    loop {
        let read = from.read(&mut buffer).await.unwrap();
        if read == 0 || output.send(variant(buffer[..read].to_vec())).await.is_err() {
            return;
        }
    }
}

/// `Status` of a process that exited with this code.
fn exit_status(code: i32) -> String {
    if code == 0 {
        return r#"{"metadata":{},"status":"Success"}"#.to_owned();
    }

    let status = json!({
        "metadata": {}, "status": "Failure", "message": "command terminated with non-zero exit code",
        "reason": "NonZeroExitCode", "details": {"causes": [{"reason": "ExitCode", "message": code.to_string()}]},
    });
    status.to_string()
}
