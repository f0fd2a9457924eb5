//! Commands in a container: a process in the container's directory, or a command that the fake kubelet implements.

use super::request::Asked;
use std::path::Path;
use std::process::Stdio;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;
use tokio::sync::mpsc::{Receiver, Sender};

/// Input from the client.
#[derive(Debug)]
pub(crate) enum Heard {
    Stdin(Vec<u8>),
    /// End of standard input.
    Over,
    /// Terminal size, as JSON.
    Size(Vec<u8>),
}

/// Output for the client.
#[derive(Debug)]
pub(crate) enum Said {
    Stdout(Vec<u8>),
    Stderr(Vec<u8>),
    /// Exit status, as a `Status`.
    Outcome(String),
}

/// Runs the requested command to its end.
pub(crate) async fn run(asked: Asked, directory: &Path, input: Receiver<Heard>, output: Sender<Said>) {
    let command = asked.all("command");
    let outcome = match command.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => echo(input, &output).await,
        ["sizes", count] => sizes(count.parse().unwrap(), input, &output).await,
        [program, ref words @ ..] => process(program, words, directory, input, &output).await,
    };
    // The client may have closed the connection.
    let _ = output.send(Said::Outcome(outcome)).await;
}

/// Sends the standard input of an attached client back to it.
async fn echo(mut input: Receiver<Heard>, output: &Sender<Said>) -> String {
    while let Some(Heard::Stdin(bytes)) = input.recv().await {
        if output.send(Said::Stdout(bytes)).await.is_err() {
            break;
        }
    }
    ended(0)
}

/// Sends the next `count` terminal sizes back.
async fn sizes(count: usize, mut input: Receiver<Heard>, output: &Sender<Said>) -> String {
    for _ in 0..count {
        if let Some(Heard::Size(size)) = input.recv().await {
            output.send(Said::Stdout(size)).await.unwrap();
        }
    }
    ended(0)
}

async fn process(
    program: &str,
    words: &[&str],
    directory: &Path,
    mut input: Receiver<Heard>,
    output: &Sender<Said>,
) -> String {
    let mut command = Command::new(program);
    command.args(words).current_dir(directory).kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let Ok(mut child) = command.spawn() else {
        return format!(
            r#"{{"metadata":{{}},"status":"Failure","message":"exec: {program}: not found","code":500}}"#
        );
    };
    let mut stdin = child.stdin.take();
    let (stdout, stderr) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
    let reading = async {
        while let Some(input) = input.recv().await {
            match (input, &mut stdin) {
                // The process may have closed its standard input.
                (Heard::Stdin(bytes), Some(stdin)) => drop(stdin.write_all(&bytes).await),
                (Heard::Over, _) => drop(stdin.take()),
                _ => {}
            }
        }
        std::future::pending::<()>().await;
    };
    let writing = async {
        tokio::join!(copy_output(stdout, output, Said::Stdout), copy_output(stderr, output, Said::Stderr));
        child.wait().await.unwrap().code().unwrap()
    };
    tokio::select! {
        code = writing => ended(code),
        () = reading => unreachable!("reading does not end"),
    }
}

async fn copy_output(mut from: impl AsyncRead + Unpin, output: &Sender<Said>, how: fn(Vec<u8>) -> Said) {
    let mut buffer = vec![0; 32 * 1024];
    loop {
        let read = from.read(&mut buffer).await.unwrap();
        if read == 0 || output.send(how(buffer[..read].to_vec())).await.is_err() {
            return;
        }
    }
}

/// `Status` of a process that exited with this code.
fn ended(code: i32) -> String {
    if code == 0 {
        return r#"{"metadata":{},"status":"Success"}"#.to_owned();
    }
    format!(
        r#"{{"metadata":{{}},"status":"Failure","message":"command terminated with non-zero exit code","reason":"NonZeroExitCode","details":{{"causes":[{{"reason":"ExitCode","message":"{code}"}}]}}}}"#
    )
}
