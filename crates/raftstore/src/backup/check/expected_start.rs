//! Predicts what a start would do with the existing files. It has to match the decisions of `store::open` and
//! `log::recover`.

/// What a start would do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpectedStart {
    /// The member starts. Says with which state.
    Starts(String),
    /// The member starts only if it gets a snapshot from another member. Says why, and what to do otherwise.
    NeedsSnapshot(String),
    /// The start fails. Says why, and what to do.
    Fails(String),
}

/// The files found, as far as they matter for the decision.
#[derive(Clone, Debug, Default)]
pub(super) struct FoundState {
    pub(super) identity_is_lost: bool,
    /// Name of the damaged segment.
    pub(super) log_is_damaged: Option<String>,
    /// Last entry that the state has to contain, because the log begins after it.
    pub(super) needed: Option<u64>,
    /// First and last entry of the log.
    pub(super) log: Option<(u64, u64)>,
    /// Last applied entry of an intact state database.
    pub(super) state: Option<Option<u64>>,
    pub(super) state_is_damaged: bool,
    /// Names and last entries of intact snapshots, newest first.
    pub(super) snapshots: Vec<(String, u64)>,
}

impl FoundState {
    pub(super) fn expected_start(&self) -> ExpectedStart {
        if self.identity_is_lost {
            return ExpectedStart::Fails(
                "the identity of the member can't be read; remove this member and add it again with an empty data \
                 directory or, if it is the only one, restore a backup"
                    .to_owned(),
            );
        }
        if let Some(segment) = &self.log_is_damaged {
            return ExpectedStart::Fails(format!(
                "{segment} is damaged, and a log with missing entries can't be used; remove this member and add it \
                 again with an empty data directory or, if it is the only one, restore a backup"
            ));
        }

        let is_sufficient = |index: Option<u64>| index >= self.needed;
        let snapshot = self.snapshots.iter().find(|(_, index)| is_sufficient(Some(*index)));
        let state = self.state.filter(|applied| is_sufficient(*applied));
        match (state, snapshot) {
            (Some(applied), Some((_, index))) if applied < Some(*index) => self.rebuilt(snapshot),
            (Some(applied), _) => {
                ExpectedStart::Starts(format!("the state database is used{}", self.rest(applied)))
            }
            (None, Some(_)) => self.rebuilt(snapshot),
            (None, None) if self.needed.is_none() => self.rebuilt(None),
            (None, None) => ExpectedStart::NeedsSnapshot(format!(
                "the log lacks everything up to entry {}, and neither the state database nor a snapshot has it; the \
                 member asks the others for a snapshot: if there is none, restore a backup",
                self.needed.unwrap_or_default()
            )),
        }
    }

    fn rebuilt(&self, snapshot: Option<&(String, u64)>) -> ExpectedStart {
        let reason = match (self.state_is_damaged, self.state) {
            (true, _) => "the state database is damaged: it is set aside, and a new one is",
            (false, Some(_)) => "the state database is outdated: a new one is",
            (false, None) => "the state database is missing or incomplete: a new one is",
        };

        ExpectedStart::Starts(match snapshot {
            Some((name, index)) => {
                format!("{reason} built from snapshots/{name}{}", self.rest(Some(*index)))
            }
            None => format!("{reason} built from the beginning{}", self.rest(None)),
        })
    }

    /// Describes the log entries after `applied`.
    fn rest(&self, applied: Option<u64>) -> String {
        match self.log {
            Some((first, last)) if Some(last) > applied => {
                let from = applied.map_or(first, |applied| first.max(applied + 1));
                format!(" with log entries {from} to {last}")
            }
            _ => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found() -> FoundState {
        FoundState {
            needed: Some(10),
            log: Some((11, 30)),
            state: Some(Some(25)),
            snapshots: vec![("b".to_owned(), 20), ("a".to_owned(), 10)],
            ..FoundState::default()
        }
    }

    fn starts(found: &FoundState) -> String {
        match found.expected_start() {
            ExpectedStart::Starts(description) => description,
            other => panic!("{other:?}"),
        }
    }

    fn needs_snapshot(found: &FoundState) -> String {
        match found.expected_start() {
            ExpectedStart::NeedsSnapshot(reason) => reason,
            other => panic!("{other:?}"),
        }
    }

    fn start_error(found: &FoundState) -> String {
        match found.expected_start() {
            ExpectedStart::Fails(reason) => reason,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn uses_the_newest_intact_and_sufficient_state() {
        let good = found();
        assert_eq!(starts(&good), "the state database is used with log entries 26 to 30");

        let damaged = FoundState { state: None, state_is_damaged: true, ..found() };
        assert_eq!(
            starts(&damaged),
            "the state database is damaged: it is set aside, and a new one is built from snapshots/b with log \
             entries 21 to 30"
        );

        let behind = FoundState { state: Some(Some(15)), ..found() };
        assert!(
            starts(&behind)
                .starts_with("the state database is outdated: a new one is built from snapshots/b")
        );

        let older = FoundState { state: None, snapshots: vec![("a".to_owned(), 10)], ..found() };
        assert!(starts(&older).contains("snapshots/a with log entries 11 to 30"));

        let complete_log = FoundState { log: Some((0, 3)), ..FoundState::default() };
        assert_eq!(
            starts(&complete_log),
            "the state database is missing or incomplete: a new one is built from the beginning with log entries 0 to 3"
        );
    }

    #[test]
    fn does_not_start_with_missing_entries() {
        let nothing = FoundState { state: None, snapshots: Vec::new(), ..found() };
        assert!(needs_snapshot(&nothing).contains("up to entry 10"));

        let short = FoundState { state: Some(Some(9)), snapshots: vec![("a".to_owned(), 8)], ..found() };
        needs_snapshot(&short);

        let log = FoundState { log_is_damaged: Some("log/1.log".to_owned()), ..found() };
        assert!(start_error(&log).contains("log/1.log is damaged"));
        start_error(&FoundState { identity_is_lost: true, ..found() });
    }
}
