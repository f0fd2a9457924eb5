//! Secrets whose legacy token was used today. A background loop labels them, so that the controller manager
//! can remove tokens that nobody uses.

use parking_lot::Mutex;
use pintle_meta::time::Time;
use pintle_meta::{Object, Value};
use std::collections::VecDeque;
use tokio::sync::Notify;

/// Label with the date of the last use.
const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
/// Maximum number of waiting Secrets. Further ones are labelled after their next use.
const WAITING_MAX: usize = 1000;
const DAY: i64 = 24 * 60 * 60;

/// Queue of the Secrets to label.
#[derive(Debug, Default)]
pub struct LegacyTokenUses {
    waiting: Mutex<VecDeque<UsedSecret>>,
    added: Notify,
}

/// Secret whose token was used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsedSecret {
    /// Namespace of the Secret and of its service account.
    pub namespace: String,
    /// Name within the namespace.
    pub name: String,
    /// Tells the Secret from a later one with the same name.
    pub uid: String,
    /// Date of the use.
    date: String,
}

impl LegacyTokenUses {
    /// Adds a Secret if its label does not have the date of `now`, in Unix time.
    ///
    /// Upstream: serviceaccount.legacyValidator.patchSecretWithLastUsedDate
    pub(super) fn add(&self, secret: &Value, now: i64) {
        let today = date(now);
        let tomorrow = date(now + DAY);

        let label = secret.labels().and_then(|labels| labels.get(LAST_USED)).and_then(Value::as_str);
        // Another server may have a clock that is ahead.
        if label.is_some_and(|label| label == today || label == tomorrow) {
            return;
        }

        let used = UsedSecret {
            namespace: secret.namespace().to_owned(),
            name: secret.name().to_owned(),
            uid: secret.uid().to_owned(),
            date: today,
        };

        let mut waiting = self.waiting.lock();
        if waiting.len() < WAITING_MAX && !waiting.contains(&used) {
            waiting.push_back(used);
            self.added.notify_one();
        }
    }

    /// The next Secret to label. Waits for one.
    pub async fn next(&self) -> UsedSecret {
        loop {
            let next = self.waiting.lock().pop_front();
            match next {
                Some(used) => return used,
                None => self.added.notified().await,
            }
        }
    }
}

impl UsedSecret {
    /// The Secret with the label. `None` if it is another object with the same name.
    pub fn labelled(&self, secret: &Value) -> Option<Value> {
        if secret.uid() != self.uid {
            return None;
        }

        let mut secret = secret.clone();
        *secret.entry_at(&["metadata", "labels", LAST_USED])? = self.date.as_str().into();
        secret.entry_at(&["metadata", "labels"])?.as_map_mut()?.sort();
        Some(secret)
    }
}

/// `2006-01-02` of a Unix time.
fn date(time: i64) -> String {
    let timestamp = Time::from_unix(time).to_string();
    timestamp.split('T').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    /// Unix time of 2026-01-01T23:00:00Z.
    const NOW: i64 = 1_767_308_400;

    fn secret(labels: serde_json::Value) -> Value {
        let secret = json!({"metadata": {"name": "s", "namespace": "ns", "uid": "1", "labels": labels}});
        parse(secret.to_string().as_bytes()).unwrap()
    }

    #[tokio::test]
    async fn secret_is_labelled_once_a_day() {
        let uses = LegacyTokenUses::default();
        for date in ["2026-01-01", "2026-01-02"] {
            uses.add(&secret(json!({LAST_USED: date})), NOW);
            assert!(uses.waiting.lock().is_empty());
        }

        let old = secret(json!({LAST_USED: "2025-12-31", "z": "1"}));
        uses.add(&old, NOW);
        uses.add(&old, NOW);

        let used = uses.next().await;
        assert!(uses.waiting.lock().is_empty());
        assert_eq!(used.labelled(&old), Some(secret(json!({LAST_USED: "2026-01-01", "z": "1"}))));

        let mut other = secret(json!({}));
        pintle_meta::ObjectMut::set_meta(&mut other, "uid", "2");
        assert_eq!(used.labelled(&other), None);
    }
}
