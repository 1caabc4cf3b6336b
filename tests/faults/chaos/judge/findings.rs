//! The findings of a check: their number, and the text of the first few.

use std::fmt;

/// The number of findings whose text is kept.
const TEXTS_MAX: usize = 5;

#[derive(Debug)]
pub(crate) struct CheckFindings {
    invariant: &'static str,
    count: u64,
    first: Vec<String>,
}

impl CheckFindings {
    pub(super) fn of(invariant: &'static str) -> CheckFindings {
        CheckFindings {
            invariant,
            count: 0,
            first: Vec::new(),
        }
    }

    /// Adds a finding; the text is only created if it is kept.
    pub(super) fn add(&mut self, text: impl FnOnce() -> String) {
        self.count += 1;
        if self.first.len() < TEXTS_MAX {
            self.first.push(text());
        }
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }
}

impl fmt::Display for CheckFindings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.count)?;
        for text in &self.first {
            write!(f, "\n  {text}")?;
        }
        Ok(())
    }
}
