//! Publishes a digest of each setting that decides who may do what, so that a server with other settings is noticed.

use crate::flags::FlagValues;
use metrics::{Key, Label, describe_gauge, gauge};
use pintle_command::access_settings::{Content, FLAGS, METRIC, digest};
use pintle_retry::next_tick;
use std::time::Duration;
use tokio::task::JoinSet;

const INTERVAL: Duration = Duration::from_secs(5);

pub(super) const LABELS: [&str; 2] = ["flag", "digest"];

pub(super) fn describe() {
    describe_gauge!(
        METRIC,
        "Always 1, on API servers. The digest is that of a flag which decides who may do what, or of the files that it names."
    );
}

/// Publishes the digests, and follows the files that the server reloads, until the result is dropped.
pub(crate) async fn watch_access_settings(flags: &FlagValues) -> JoinSet<()> {
    let mut reloaded = Vec::new();
    for (flag, content) in FLAGS {
        let values = if flags.has(flag) { flags.texts(flag) } else { Vec::new() };
        let digest =
            if content == Content::Values { digest(&values) } else { digest_of_files(&values).await };
        gauge!(METRIC, labels(flag, &digest)).set(1);

        if content == Content::ReloadedFiles && !values.is_empty() {
            reloaded.push(ReloadedFiles { flag, paths: values, digest });
        }
    }

    JoinSet::from_iter([async move {
        while !reloaded.is_empty() {
            next_tick(INTERVAL).await;
            for files in &mut reloaded {
                files.publish_change().await;
            }
        }
    }])
}

struct ReloadedFiles {
    flag: &'static str,
    paths: Vec<String>,
    /// The published one.
    digest: String,
}

impl ReloadedFiles {
    async fn publish_change(&mut self) {
        let current = digest_of_files(&self.paths).await;
        if current == self.digest {
            return;
        }

        let former = Key::from_parts(METRIC, labels(self.flag, &self.digest));
        gauge!(METRIC, labels(self.flag, &current)).set(1);
        super::exporter().retain(|key| *key != former);
        self.digest = current;
    }
}

fn labels(flag: &'static str, digest: &str) -> Vec<Label> {
    LABELS.into_iter().zip([flag, digest]).map(|(name, value)| Label::new(name, value.to_owned())).collect()
}

async fn digest_of_files(paths: &[String]) -> String {
    let mut contents = Vec::new();
    for path in paths {
        // A pipe can be read only once, and the server needs its content.
        let is_file = tokio::fs::metadata(path).await.is_ok_and(|metadata| metadata.is_file());
        if is_file && let Ok(content) = tokio::fs::read(path).await {
            // The same settings have the same digest, however an editor has saved them.
            contents.push(pintle_input::file::decode(&content).map_or(content, String::into_bytes));
        } else {
            return "unreadable".to_owned();
        }
    }
    digest(&contents)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flags::FlagTable;

    #[test]
    fn all_flags_exist() {
        let table = FlagTable::load();
        for (flag, _) in FLAGS {
            assert!(table.find(flag).is_some(), "{flag}");
        }
    }
}
