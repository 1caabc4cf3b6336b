//! The kinds of jobs, and how the configs of a group show which kind it is.

use std::collections::BTreeMap;

use super::job_definition::{CAPTURE_TOPIC, FUNCTION_TOPIC, PUSH_TOPIC};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum JobKind {
    /// It forwards delayed records. The configs of its topic define it, and not those of its group.
    Forward,
    Function,
    Push,
    Capture,
}

impl JobKind {
    /// The kind of job that the configs of a group define, if any. It is never [`JobKind::Forward`].
    ///
    /// The config that names the source topic decides. The controller rejects a definition with more than one of them.
    pub fn of_group(configs: &BTreeMap<String, String>) -> Option<JobKind> {
        let sources = [
            (PUSH_TOPIC, JobKind::Push),
            (CAPTURE_TOPIC, JobKind::Capture),
            (FUNCTION_TOPIC, JobKind::Function),
        ];
        sources
            .into_iter()
            .find_map(|(source, kind)| configs.contains_key(source).then_some(kind))
    }

    pub fn name(self) -> &'static str {
        match self {
            JobKind::Forward => "forward",
            JobKind::Function => "function",
            JobKind::Push => "push",
            JobKind::Capture => "capture",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::extensions::job_definition::PUSH_URL;
    use crate::extensions::jobs::PAUSED;

    fn kind_of(names: &[&str]) -> Option<JobKind> {
        let configs = names.iter().map(|it| ((*it).to_owned(), "a".to_owned()));
        JobKind::of_group(&configs.collect())
    }

    #[test]
    fn the_config_that_names_the_source_decides_the_kind() {
        assert_eq!(kind_of(&[FUNCTION_TOPIC, PAUSED]), Some(JobKind::Function));
        assert_eq!(kind_of(&[PUSH_TOPIC]), Some(JobKind::Push));
        assert_eq!(kind_of(&[CAPTURE_TOPIC]), Some(JobKind::Capture));
        assert_eq!(kind_of(&[PUSH_URL, PAUSED]), None);
    }

    #[test]
    fn a_push_subscription_precedes_a_capture_which_precedes_a_function() {
        let all = [FUNCTION_TOPIC, CAPTURE_TOPIC, PUSH_TOPIC];
        assert_eq!(kind_of(&all), Some(JobKind::Push));
        assert_eq!(kind_of(&all[..2]), Some(JobKind::Capture));
    }
}
