//! The stage that has rejected a request, and what the user can do about it.

use pintle_command::terminal::printable;
use pintle_meta::Value;

/// A request that has failed.
#[derive(Debug, thiserror::Error)]
#[error("{subject}: {cause}\nhelp: {help}")]
pub(super) struct Rejection {
    subject: String,
    cause: String,
    help: String,
}

impl Rejection {
    /// `None` if the request has succeeded. `subject` names what it is about.
    pub(super) fn of(subject: &str, trace: &Value) -> Option<Rejection> {
        let code = trace["code"].as_int().unwrap_or_default();
        if (200..300).contains(&code) {
            return None;
        }

        let subject = printable(subject);
        let Some((stage, step)) = failed_step(trace) else {
            let cause = format!("failed with status {code}");
            let help = match code {
                400..500 => "the lines below the response have the reason",
                _ => {
                    "run the command again; if it still fails, find its audit ID in the log of the API server"
                }
            };
            return Some(Rejection { subject, cause, help: help.to_owned() });
        };

        let cause = format!("{} in the stage `{stage}`", step.text_at(&["verdict"]));
        Some(Rejection { subject, cause: printable(&cause), help: printable(&help(stage, step, code)) })
    }
}

/// The last step that has failed, and the name of its stage.
fn failed_step(trace: &Value) -> Option<(&str, &Value)> {
    trace.items_at(&["stages"]).iter().rev().find_map(|stage| {
        let has_failed = |step: &&Value| matches!(step.text_at(&["verdict"]), "rejected" | "interrupted");
        let step = stage.items_at(&["steps"]).iter().rfind(has_failed)?;
        Some((stage.text_at(&["name"]), step))
    })
}

fn help(stage: &str, step: &Value, code: i64) -> String {
    let name = step.text_at(&["name"]);
    let text = match stage {
        "mutating admission" => return admission_help("mutating", step, code),
        "validating admission" => return admission_help("validating", step, code),
        "aggregation" => return aggregation_help(step),
        "impersonation" => "get the verb impersonate for that user and its groups, or leave out --as",
        "flow control" => "run the command again; `pintle top --sort requests` shows who fills the server",
        "authorization" | "second authorization" if mentions(step, "to allow it:") => {
            "run the commands after `to allow it`, or bind an existing role that has the missing rule"
        }
        "authorization" | "second authorization" => {
            "give the user this right, or trace another user with --as"
        }
        "routing" => {
            "`kubectl api-resources -o wide` lists the verbs; for a kind without patch, add --create"
        }
        "decoding" if mentions(step, "(hidden") => {
            "correct the manifest; `kubectl apply --server-side --dry-run=server` shows the hidden message"
        }
        "decoding" => "correct the manifest or the flag; `kubectl explain KIND --recursive` lists all fields",
        "managed fields" => {
            "remove these fields from the manifest, or take them over with --force-conflicts; if that manager \
             is you, name it with --field-manager"
        }
        "allocation" => "choose another cluster IP or node port, or leave it out to get a free one",
        "validation" if name == "privilege escalation" => {
            "grant only rights that the user has, or give the user the verb escalate or bind"
        }
        "validation" => {
            "correct these fields in the manifest, or fix the policy or webhook that changed them"
        }
        "storage" | "read" if code == 404 => "check the name, and name the namespace with -n",
        "storage" if name.starts_with("create") => {
            "choose another name, or leave out --create to trace an apply"
        }
        "storage" => "remove metadata.resourceVersion and metadata.uid from the manifest",
        _ => "the lines below the failed step have the reason",
    };
    text.to_owned()
}

/// `phase` is `mutating` or `validating`.
fn admission_help(phase: &str, step: &Value, code: i64) -> String {
    let words: Vec<&str> = step.text_at(&["name"]).split(' ').collect();
    match words[..] {
        ["webhook", _, "of", configuration] => {
            let command = format!("`kubectl get {phase}webhookconfiguration {configuration} -o yaml`");
            if code >= 500 {
                format!("check that the server of the webhook runs and responds; {command} has its address")
            } else {
                format!("change the object as the webhook demands; {command} shows which objects it gets")
            }
        }
        ["policy", policy, ..] => {
            format!(
                "change the object, or the rules in `kubectl get {phase}admissionpolicy {policy} -o yaml`"
            )
        }
        ["ResourceQuota"] => {
            "keep to the quota, or raise it; `kubectl describe quota` shows what is used".to_owned()
        }
        _ if mentions(step, "not found") || mentions(step, "was found") => {
            "create the missing object first; a dry run does not create it, even from the same file"
                .to_owned()
        }
        _ => "change the object or the request as the message of the plugin says".to_owned(),
    }
}

fn aggregation_help(step: &Value) -> String {
    if mentions(step, "response of the extension server") {
        return "send the request with kubectl to see the message of the extension server".to_owned();
    }

    let api_service = step.text_at(&["name"]).trim_start_matches("APIService ");
    format!("check that the extension server runs; `kubectl describe apiservice {api_service}` has its state")
}

fn mentions(step: &Value, text: &str) -> bool {
    step.texts_at(&["notes"]).any(|note| note.contains(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The error for a trace with one step.
    fn error(code: i64, stage: &str, step: &str, verdict: &str) -> Option<String> {
        let step = Value::from([("name", step.into()), ("verdict", verdict.into())]);
        let stage = Value::from([("name", stage.into()), ("steps", Value::from_iter([step]))]);
        let trace = Value::from([("code", code.into()), ("stages", Value::from_iter([stage]))]);

        let rejection = Rejection::of("Pod web", &trace);
        rejection.map(|rejection| rejection.to_string())
    }

    #[test]
    fn help_names_the_object_that_configures_the_step() {
        for (code, stage, step, command) in [
            (
                500,
                "mutating admission",
                "webhook a.b.c of mesh",
                "mutatingwebhookconfiguration mesh -o yaml` has",
            ),
            (400, "validating admission", "webhook a.b.c of mesh", "configuration mesh -o yaml` shows"),
            (
                422,
                "validating admission",
                "policy team with binding all",
                "validatingadmissionpolicy team -o",
            ),
            (503, "aggregation", "APIService v1.example.com", "describe apiservice v1.example.com`"),
        ] {
            let text = error(code, stage, step, "rejected").unwrap();
            assert!(text.starts_with(&format!("Pod web: rejected in the stage `{stage}`\nhelp: ")), "{text}");
            assert!(text.contains(command), "{text}");
        }
    }

    #[test]
    fn status_code_decides_whether_a_request_has_failed() {
        // The step belongs to an attempt that was repeated.
        assert_eq!(error(200, "validation", "rules of Pod", "rejected"), None);

        let text = error(504, "validation", "rules of Pod", "allowed").unwrap();
        assert!(text.starts_with("Pod web: failed with status 504\nhelp: run the command again"), "{text}");

        // No step rejects the delete of a system PriorityClass, and another attempt would not help.
        let text = error(403, "authorization", "delete priorityclasses", "allowed").unwrap();
        assert!(text.ends_with("help: the lines below the response have the reason"), "{text}");
    }

    #[test]
    fn names_of_the_server_are_escaped() {
        let text = error(422, "validating admission", "policy \u{1b}[2J", "rejected").unwrap();
        assert!(text.contains(r"\u{1b}[2J"), "{text}");
    }
}
