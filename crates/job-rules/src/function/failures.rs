//! What happens to a record that fails. None of its results is written.

/// After this many dead letters in a row, the fault is more likely in the program than in the records.
pub const DEAD_LETTERS_IN_A_ROW_MAX: u32 = 100;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FailureAction {
    Skip,
    DeadLetter,
    /// The partition waits at the record.
    Wait,
    /// The same, although the function has a dead-letter topic.
    WaitAfterStreak,
}

/// The number of dead letters since the last record that has succeeded.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct FailureStreak(u32);

impl FailureStreak {
    pub fn end(&mut self) {
        self.0 = 0;
    }

    /// `is_skipped` says that a user has asked to drop this record.
    pub fn fail(&mut self, is_skipped: bool, can_be_dead_letter: bool) -> FailureAction {
        if is_skipped {
            FailureAction::Skip
        } else if !can_be_dead_letter {
            FailureAction::Wait
        } else if self.0 >= DEAD_LETTERS_IN_A_ROW_MAX {
            FailureAction::WaitAfterStreak
        } else {
            self.0 += 1;
            FailureAction::DeadLetter
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_dropped_only_on_request() {
        let mut streak = FailureStreak::default();
        assert_eq!(streak.fail(false, false), FailureAction::Wait);
        assert_eq!(streak.fail(true, true), FailureAction::Skip);
        assert_eq!(streak, FailureStreak::default());
    }

    #[test]
    fn a_wrong_program_does_not_turn_its_topic_into_dead_letters() {
        let mut streak = FailureStreak::default();
        for _ in 0..DEAD_LETTERS_IN_A_ROW_MAX {
            assert_eq!(streak.fail(false, true), FailureAction::DeadLetter);
        }
        assert_eq!(streak.fail(false, true), FailureAction::WaitAfterStreak);
        streak.end();
        assert_eq!(streak.fail(false, true), FailureAction::DeadLetter);
    }
}
