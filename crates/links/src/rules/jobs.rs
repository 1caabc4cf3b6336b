//! The configs of the copy of a job. No broker gives out secrets, so each cluster has to be given them.

use std::collections::BTreeSet;

use ottla_metadata::image::Configs;
use ottla_protocol::extensions::function_state::state_target;
use ottla_protocol::extensions::job_definition::{
    FIXED_CONFIGS, FLUSH, PUSH_CLIENT_SECRET, PUSH_HEADERS, PUSH_PREVIOUS_SECRET, PUSH_SECRET,
    PUSH_TOKEN_URL, PUSH_URL, RESTART, job_source,
};
use ottla_protocol::extensions::jobs::PAUSED;

use super::ownership::Relation;

/// A capture's table belongs to one cluster, and so do the commands about it.
const LOCAL_CONFIGS: [&str; 2] = [FLUSH, RESTART];

/// A group as the source describes it.
#[derive(Clone, Debug, Default)]
pub(crate) struct SourceGroup {
    /// Those that are set, including those that the source's brokers have chosen for a job.
    pub(crate) configs: Configs,
    /// The names of the secrets that are set.
    pub(crate) secrets: BTreeSet<String>,
    pub(crate) secret_fingerprint: Option<String>,
}

#[derive(Debug, Eq, PartialEq)]
pub(crate) struct JobCopy {
    pub(crate) configs: Configs,
    /// The secrets that have to be set here.
    pub(crate) missing_secrets: Vec<&'static str>,
}

/// `here` are the configs that the job has in this cluster, and `fingerprint` is that of its signing secret.
pub(crate) fn copy_of_job(
    source: &SourceGroup,
    here: &Configs,
    fingerprint: Option<&str>,
    relation: Relation,
) -> JobCopy {
    let mut configs = source.configs.clone();
    configs.retain(|name, _| !LOCAL_CONFIGS.contains(&name.as_str()));
    // Whoever can change the job in the source must not be able to have this cluster's credentials sent elsewhere.
    let is_same = |name: &str| here.get(name) == source.configs.get(name);
    let secrets = [
        (PUSH_SECRET, true),
        (PUSH_HEADERS, is_same(PUSH_URL)),
        (
            PUSH_CLIENT_SECRET,
            is_same(PUSH_URL) && is_same(PUSH_TOKEN_URL),
        ),
    ];
    let needed = secrets.iter().filter(|it| source.secrets.contains(it.0));
    let kept = needed.clone().filter(|it| it.1).map(|it| it.0);
    let previous = source
        .secrets
        .contains(PUSH_PREVIOUS_SECRET)
        .then_some(PUSH_PREVIOUS_SECRET);
    for name in kept.chain(previous).chain(LOCAL_CONFIGS) {
        configs.extend(here.get(name).map(|it| (name.to_owned(), it.clone())));
    }
    let is_missing = |name: &&str| {
        !configs.contains_key(*name)
            || (*name == PUSH_SECRET && fingerprint != source.secret_fingerprint.as_deref())
    };
    let missing_secrets = Vec::from_iter(needed.map(|it| it.0).filter(is_missing));
    // The job of an independent source goes on running after a promotion, so only the operator may start its copy.
    let paused = match relation {
        Relation::Primary if missing_secrets.is_empty() => source.configs.get(PAUSED).cloned(),
        Relation::Independent if !here.is_empty() => here.get(PAUSED).cloned(),
        Relation::Primary | Relation::Independent => Some("true".to_owned()),
    };
    configs.remove(PAUSED);
    configs.extend(paused.map(|it| (PAUSED.to_owned(), it)));
    JobCopy {
        configs,
        missing_secrets,
    }
}

/// Whether the source's job was deleted and created again with configs that cannot be changed.
pub(crate) fn is_another_job(wanted: &Configs, here: &Configs) -> bool {
    job_source(here).is_some()
        && (FIXED_CONFIGS
            .iter()
            .any(|it| wanted.get(*it) != here.get(*it))
            || state_target(wanted) != state_target(here))
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::job_definition::PUSH_TOPIC;

    use super::*;

    fn configs(pairs: &[(&str, &str)]) -> Configs {
        pairs
            .iter()
            .map(|it| (it.0.to_owned(), it.1.to_owned()))
            .collect()
    }

    fn source(url: &str) -> SourceGroup {
        SourceGroup {
            configs: configs(&[(PUSH_URL, url), (FLUSH, "1")]),
            secrets: [PUSH_SECRET, PUSH_HEADERS].map(str::to_owned).into(),
            secret_fingerprint: Some("f".to_owned()),
        }
    }

    #[test]
    fn a_copy_keeps_its_own_secrets_and_is_paused_without_them() {
        let here = configs(&[(PUSH_URL, "a"), (PUSH_SECRET, "s"), (PUSH_HEADERS, "h")]);
        let copy = |url, fingerprint| {
            copy_of_job(&source(url), &here, Some(fingerprint), Relation::Primary)
        };
        assert_eq!(
            copy("a", "f"),
            JobCopy {
                configs: here.clone(),
                missing_secrets: vec![]
            }
        );
        assert_eq!(copy("a", "rotated").missing_secrets, [PUSH_SECRET]);
        let moved = configs(&[(PUSH_URL, "b"), (PUSH_SECRET, "s"), (PAUSED, "true")]);
        assert_eq!(
            copy("b", "f"),
            JobCopy {
                configs: moved,
                missing_secrets: vec![PUSH_HEADERS]
            }
        );
    }

    #[test]
    fn only_the_copy_on_a_standby_follows_a_pause() {
        let running = SourceGroup {
            configs: configs(&[(PUSH_URL, "a")]),
            ..SourceGroup::default()
        };
        let paused = SourceGroup {
            configs: configs(&[(PUSH_URL, "a"), (PAUSED, "true")]),
            ..SourceGroup::default()
        };
        let is_paused = |source, here: &Configs, relation| {
            copy_of_job(source, here, None, relation)
                .configs
                .contains_key(PAUSED)
        };
        assert!(!is_paused(&running, &paused.configs, Relation::Primary));
        assert!(is_paused(&paused, &running.configs, Relation::Primary));
        assert!(is_paused(&running, &Configs::new(), Relation::Independent));
        assert!(!is_paused(&paused, &running.configs, Relation::Independent));
    }

    #[test]
    fn a_job_with_another_topic_is_another_job() {
        let [one, other] = ["a", "b"].map(|it| configs(&[(PUSH_TOPIC, it)]));
        assert!(
            is_another_job(&one, &other)
                && !is_another_job(&one, &one)
                && !is_another_job(&one, &Configs::new())
        );
    }
}
