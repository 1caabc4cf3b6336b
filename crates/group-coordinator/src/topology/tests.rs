//! Each rule of a topology's configuration, and topologies that contradict themselves.

use ottla_protocol::types::TopicId;
use proptest::collection::vec;
use proptest::prelude::*;
use uuid::Uuid;

use super::*;
use crate::common::topics::{TopicCatalog, TopicFacts};

/// A word for each part of a subtopology: `a` a source, `<r` a repartition source, `<r=3` one with
/// a fixed count, `>r` a sink, `+c` a changelog, `&` a copartition group of all inputs so far.
fn topology(subtopologies: &[impl AsRef<str>]) -> Topology {
    let mut topology = Topology::default();
    for (id, words) in subtopologies.iter().enumerate() {
        let mut it = Subtopology {
            id: id.to_string().into(),
            ..Subtopology::default()
        };
        for word in words.as_ref().split_whitespace() {
            match word.split_at(1) {
                ("<", topic) => it.repartition_source_topics.push(internal(topic)),
                (">", topic) => it.repartition_sink_topics.push(topic.into()),
                ("+", topic) => it.state_changelog_topics.push(internal(topic)),
                ("&", _) => it.copartition_groups.push(CopartitionGroup {
                    source_topics: (0..).take(it.source_topics.len()).collect(),
                    source_topic_regex: Vec::new(),
                    repartition_source_topics: (0..)
                        .take(it.repartition_source_topics.len())
                        .collect(),
                }),
                _ => it.source_topics.push(word.into()),
            }
        }
        topology.subtopologies.push(it);
    }
    topology
}

fn internal(word: &str) -> InternalTopic {
    let (name, count) = word.split_once('=').unwrap_or((word, "0"));
    InternalTopic {
        name: name.into(),
        partitions: count.parse().unwrap(),
        ..InternalTopic::default()
    }
}

/// `a` has 2 partitions, `b` 3 and `c` 5.
fn catalog(more: &[InternalTopic]) -> TopicCatalog {
    let mut catalog = TopicCatalog::default();
    for (id, topic) in (0..).zip(["a=2", "b=3", "c=5"].map(internal).iter().chain(more)) {
        let id = TopicId(Uuid::from_u128(id));
        catalog.insert(TopicFacts::new(
            id,
            topic.name.as_str().into(),
            topic.partitions,
        ));
    }
    catalog
}

fn configure(subtopologies: &[impl AsRef<str>]) -> Result<ConfiguredTopology, InvalidTopology> {
    topology(subtopologies).configure(&catalog(&[]))
}

#[track_caller]
fn check(subtopologies: &[&str], task_counts: &[i32], to_create: &str) {
    let configured = configure(subtopologies).unwrap();
    let found = configured.subtopologies.unwrap().into_iter();
    assert_eq!(
        found.map(|it| it.task_count).collect::<Vec<_>>(),
        task_counts
    );
    let to_create: Vec<_> = to_create.split_whitespace().map(internal).collect();
    assert_eq!(configured.topics_to_create, to_create);
    assert_eq!(
        configured.problem.map(|it| it.status),
        to_create.first().map(|_| 3)
    );
}

#[track_caller]
fn check_problem(subtopologies: &[&str], status: i8, detail: &str) {
    let detail = detail.to_owned();
    let expected = ConfiguredTopology {
        problem: Some(TopologyProblem { status, detail }),
        ..ConfiguredTopology::default()
    };
    assert_eq!(configure(subtopologies), Ok(expected));
}

#[test]
fn the_largest_input_decides_tasks_changelogs_and_repartition_topics() {
    check(&[], &[], "");
    check(&["a b", "c"], &[3, 5], "");
    check(&["a b >r +x", "a <r +y"], &[3, 3], "r=3 x=3 y=3");
    check(&["<s", "<r >s", "c >r"], &[5, 5, 5], "r=5 s=5");
}

#[test]
fn a_fixed_count_stays_and_needs_no_writer() {
    check(
        &["a >r", "<r=7 >s", "<s", "<t=1"],
        &[2, 7, 7, 1],
        "r=7 s=7 t=1",
    );
}

#[test]
fn the_first_writer_decides_with_the_inputs_known_by_then() {
    check(&["a >r", "c >r", "<r"], &[2, 5, 2], "r=2");
    check(&["a <r >s", "c >r", "<s"], &[5, 5, 2], "r=5 s=2");
    check(&["a <r >r"], &[2], "r=2");
}

#[test]
fn copartitioned_topics_follow_a_source_or_a_fixed_topic_or_the_largest() {
    check(&["c >r", "a <r & +x"], &[5, 2], "r=2 x=2");
    check(&["a >r", "c >s", "<r <s=3 &"], &[2, 5, 3], "r=3 s=3");
    check(&["a >r", "c >s", "& <r <s &"], &[2, 5, 5], "r=5 s=5");
}

#[test]
fn as_in_kafka_a_fixed_topic_outside_a_copartition_group_counts() {
    check(&["a >r >s", "<r <s &", "<t=7"], &[2, 7, 7], "r=7 s=7 t=7");
}

#[test]
fn missing_sources_are_reported_first() {
    check_problem(&["z a b &", "y z"], 1, "Source topics y, z are missing.");
    let detail = "Source topics v, w, x and 2 additional topics are missing.";
    check_problem(&["z y x w v"], 1, detail);
    let long = configure(&["x".to_owned() + &"é".repeat(20_000)]).unwrap();
    assert!(long.problem.unwrap().detail.len() <= 4_096);
}

#[test]
fn counts_that_disagree_are_reported() {
    let unequal = "Following topics do not have the same number of partitions:";
    check_problem(&["b a &"], 2, &format!("{unequal} [{{a=2, b=3}}]"));
    check_problem(&["<r=1 <s=4 &"], 2, &format!("{unequal} [{{r=1, s=4}}]"));
    let detail = "Number of partitions [4] of repartition topic [r] doesn't match number of \
                  partitions [2] of the source topic.";
    check_problem(&["a <r=4 &"], 2, detail);
    let detail = "Existing topic c has different number of partitions: expected 2, found 5";
    check_problem(&["a +c"], 2, detail);
    check_problem(&["a >c", "<c"], 2, detail);
}

#[test]
fn a_topology_is_ready_once_its_internal_topics_are_created() {
    let mut topology = topology(&["b a a +y +x >r", "<r +z", "c +c"]);
    let changelog = &mut topology.subtopologies[1].state_changelog_topics[0];
    changelog.replication_factor = 3;
    changelog.configs = vec![("cleanup.policy".into(), "compact".into())];
    let expected = InternalTopic {
        partitions: 3,
        ..changelog.clone()
    };
    let first = topology.configure(&catalog(&[])).unwrap();
    let detail = "Internal topics are missing: r, x, y and 1 additional topics";
    assert_eq!(first.problem.unwrap().detail, detail);
    assert_eq!(first.topics_to_create[3], expected);

    let second = topology
        .configure(&catalog(&first.topics_to_create))
        .unwrap();
    assert_eq!((second.problem, second.topics_to_create), (None, vec![]));
    assert_eq!(second.subtopologies, first.subtopologies);
    let subtopology = &second.subtopologies.unwrap()[0];
    assert_eq!(subtopology.source_topics, ["a", "b"]);
    assert_eq!(
        subtopology.state_changelog_topics,
        ["x=3", "y=3"].map(internal)
    );
}

#[test]
fn topologies_that_contradict_themselves_are_invalid() {
    let cases: &[(&[&str], &str)] = &[
        (&["<r >s", "<s >r"], "topics. There may be loops"),
        (&["a <r"], "never used as a sink topic."),
        (&["a", "+x"], "No source topics found for subtopology 1"),
        (
            &["a +x=2"],
            "must have an undefined partition count, but it is set to 2.",
        ),
        (&["a +x +x"], "defines topic x twice"),
        (&["a +x/y"], "Topic name is invalid"),
        (&["<..=1"], "Topic name is invalid"),
        (&["<r=-1"], "at least 1"),
        (&["<r=2147483647", "<r"], "4294967294 tasks"),
    ];
    for (subtopologies, expected) in cases {
        let message = configure(subtopologies).unwrap_err().0;
        assert!(message.contains(expected), "{message}");
    }
    let damages: [fn(&mut Topology); 5] = [
        |it| it.epoch = -1,
        |it| it.subtopologies[1].id = "0".into(),
        |it| it.subtopologies[0].copartition_groups[0].source_topics = vec![-1],
        |it| it.subtopologies[0].copartition_groups[0].repartition_source_topics = vec![0],
        |it| it.subtopologies[0].state_changelog_topics[0].configs = vec![Default::default(); 2],
    ];
    for damage in damages {
        let mut topology = topology(&["missing & +x", "b"]);
        damage(&mut topology);
        assert!(topology.configure(&catalog(&[])).is_err());
    }
}

#[test]
fn a_long_chain_in_the_worst_order_is_configured() {
    let mut chain: Vec<_> = (0..20_000)
        .map(|at| format!("<r{} >r{at} &", at + 1))
        .collect();
    chain.push("b >r20000".into());
    let subtopologies = configure(&chain).unwrap().subtopologies.unwrap();
    assert!(subtopologies.iter().all(|it| it.task_count == 3));
    assert!(subtopologies.is_sorted_by_key(|it| &it.id));
}

#[test]
fn only_the_order_of_subtopologies_makes_no_difference() {
    let stored = topology(&["a b", "c"]);
    let mut sent = stored.clone();
    sent.subtopologies.reverse();
    assert!(sent.is_same_as(&stored));
    sent.epoch += 1;
    assert!(!sent.is_same_as(&stored));
    assert!(!topology(&["b a", "c"]).is_same_as(&stored));
}

#[test]
fn sinks_are_required_only_if_they_are_read() {
    let topology = topology(&["a >r >s +x", "<r"]);
    assert_eq!(topology.required_topics(), ["a", "r", "x"].into());
}

proptest! {
    #[test]
    fn all_counts_of_any_topology_are_positive(
        words in vec("[abc]? (([abc&]|[<>+][rsa]|<[rs]=[23]) ){0,5}", 0..4),
    ) {
        let subtopologies = configure(&words).ok().and_then(|it| it.subtopologies);
        for it in subtopologies.into_iter().flatten() {
            let mut topics = it.repartition_source_topics.iter().chain(&it.state_changelog_topics);
            prop_assert!(it.task_count > 0 && topics.all(|topic| topic.partitions > 0));
        }
    }
}
