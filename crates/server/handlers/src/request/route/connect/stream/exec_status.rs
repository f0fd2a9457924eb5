//! Status of an exec or attach session, as sent on the error stream: without `kind` and `apiVersion`.

use pintle_meta::value::parse;
use pintle_meta::{Object, Status, Value};
use std::io;

/// Returns an internal error in the format of the error stream.
pub(super) fn internal(message: impl std::fmt::Display) -> Value {
    bare(Status::internal(message.to_string()).to_value())
}

/// Returns the Status when the kubelet rejects the upgrade. `text` is its response, which may be a Status
/// itself.
pub(super) fn of_rejection(text: &str) -> Value {
    match parse(text.as_bytes()) {
        Ok(status) if status.kind() == "Status" => bare(status),
        _ => internal(format!("unable to upgrade connection: {}", text.trim())),
    }
}

/// Returns the Status when the connection fails before the kubelet has sent one.
pub(super) fn broken(error: &io::Error) -> Value {
    internal(format!("error reading from error stream: {error}"))
}

/// Returns the Status of a finished command, from the data of the error stream of the kubelet. No data means
/// success.
pub(super) fn of_command(sent: &[u8]) -> Value {
    if sent.is_empty() {
        return success();
    }

    let Ok(status) = parse(sent) else {
        let text = String::from_utf8_lossy(sent);
        return internal(format!("error stream protocol error: unreadable status in {text:?}"));
    };

    match (status.text_at(&["status"]), status.text_at(&["reason"])) {
        ("Success", _) => success(),
        ("Failure", "NonZeroExitCode") => match exit_code(&status) {
            Some(code) => exited(code),
            None => internal("error stream protocol error: no ExitCode cause given"),
        },
        ("Failure", _) => internal(status.text_at(&["message"])),
        _ => internal("error stream protocol error: unknown error"),
    }
}

fn exit_code(status: &Value) -> Option<u8> {
    let causes = status.at(&["details", "causes"])?.as_list()?;
    let cause = causes.iter().find(|cause| cause.text_at(&["reason"]) == "ExitCode")?;
    cause.text_at(&["message"]).parse().ok()
}

fn success() -> Value {
    Value::from([("metadata", Value::map()), ("status", "Success".into())])
}

fn exited(code: u8) -> Value {
    let cause = Value::from([("reason", "ExitCode".into()), ("message", code.to_string().into())]);
    let message =
        format!("command terminated with non-zero exit code: command terminated with exit code {code}");

    Value::from([
        ("metadata", Value::map()),
        ("status", "Failure".into()),
        ("message", message.into()),
        ("reason", "NonZeroExitCode".into()),
        ("details", Value::from([("causes", Value::from_iter([cause]))])),
    ])
}

fn bare(mut status: Value) -> Value {
    for member in ["kind", "apiVersion"] {
        status.take_at(&[member]);
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::to_json;

    #[test]
    fn statuses_match_those_of_kube_apiserver() {
        let internal_error = concat!(
            r#"{"metadata":{},"status":"Failure","message":"Internal error occurred: WHY","#,
            r#""reason":"InternalError","details":{"causes":[{"message":"WHY"}]},"code":500}"#,
        );
        let internal = |why: &str| internal_error.replace("WHY", why);
        let success = r#"{"metadata":{},"status":"Success"}"#;

        for (outcome, want) in [
            (of_command(b""), success),
            (of_command(br#"{"status":"Success"}"#), success),
            (
                of_command(
                    br#"{"status":"Failure","reason":"NonZeroExitCode","details":{"causes":[{"reason":"ExitCode","message":"3"}]}}"#,
                ),
                r#"{"metadata":{},"status":"Failure","message":"command terminated with non-zero exit code: command terminated with exit code 3","reason":"NonZeroExitCode","details":{"causes":[{"reason":"ExitCode","message":"3"}]}}"#,
            ),
            (of_command(br#"{"status":"Failure","message":"why"}"#), &internal("why")),
            (of_rejection("no such container\n"), &internal("unable to upgrade connection: no such container")),
            (of_rejection(r#"{"kind":"Status","apiVersion":"v1","code":403}"#), r#"{"code":403}"#),
        ] {
            assert_eq!(String::from_utf8(to_json(&outcome)).unwrap(), want);
        }
    }
}
