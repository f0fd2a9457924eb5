//! What history lacks, and what else the reader of a report should know.

use pintle_command::terminal::printable;
use pintle_reports::history::Gap;
use serde::{Deserialize, Serialize};

/// The sentences at the end of the output.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Notes {
    /// How far back history reaches. That is no longer true when a saved plan is read.
    #[serde(skip)]
    pub(crate) reach: Option<String>,
    pub(crate) sentences: Vec<String>,
    /// Whether one of them names a time or a resource that is missing.
    pub(crate) is_incomplete: bool,
    /// The missing times. A plan is only saved if none of them matters.
    #[serde(skip)]
    pub(crate) gaps: Vec<Gap>,
    /// Whether the user may not list every resource.
    #[serde(skip)]
    pub(crate) is_restricted: bool,
}

impl Notes {
    /// Adds a sentence, unless it is there already.
    pub(crate) fn add_remark(&mut self, sentence: impl Into<String>) {
        let sentence = sentence.into();
        if !self.sentences.contains(&sentence) {
            self.sentences.push(sentence);
        }
    }

    /// Adds a sentence that names something which is missing.
    pub(crate) fn add_omission(&mut self, sentence: impl Into<String>) {
        self.is_incomplete = true;
        self.add_remark(sentence);
    }

    pub(crate) fn add_gap(&mut self, gap: Gap) {
        self.add_omission(gap.text.clone());
        self.gaps.push(gap);
    }

    /// Adds the notes of a page, of which `is_incomplete` says whether any is an omission.
    pub(crate) fn add_page(&mut self, sentences: Vec<String>, is_incomplete: bool) {
        self.is_incomplete |= is_incomplete;
        for sentence in sentences {
            self.add_remark(sentence);
        }
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.reach.iter().chain(&self.sentences).map(|sentence| format!("note: {}", printable(sentence)))
    }
}
