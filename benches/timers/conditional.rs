//! Sixteen writers with their own connections each append one record at a time, to keys of their own.

use std::time::{Duration, Instant};

use futures::future::join_all;
use ottla_client::{Client, TopicPartition};
use ottla_platform::seed::Random;
use ottla_protocol::Offset;
use ottla_protocol::records::commands::EXPECTED_KEY_OFFSET;

use crate::{append, create};

const WRITERS: u64 = 16;
/// Of each writer. Most keys are not among the recent ones, which the leader has in memory.
const KEYS: u64 = 10_000;
const ROUND: Duration = Duration::from_secs(10);

struct Writer {
    client: Client,
    number: u64,
    random: Random,
    newest: Vec<Offset>,
}

impl Writer {
    async fn run(&mut self, partition: &TopicPartition, is_conditional: bool) -> u64 {
        let (begun, mut count) = (Instant::now(), 0);
        while begun.elapsed() < ROUND {
            let index = self.random.below(KEYS) as usize;
            let (key, expected) = (
                format!("{}-{index}", self.number),
                self.newest[index].to_string(),
            );
            let headers = Vec::from_iter(
                is_conditional.then_some((EXPECTED_KEY_OFFSET, Some(expected.as_bytes()))),
            );
            let offset = append(&self.client, partition, |it| {
                it.push(-1, Some(key.as_bytes()), Some(&[b'v'; 100]), &headers)
            })
            .await;
            if is_conditional {
                self.newest[index] = offset;
            }
            count += 1;
        }
        count
    }
}

pub(crate) async fn measure(client: &Client) {
    let plain = create(client, "plain", &[]).await;
    let events = create(client, "events", &[("ottla.expected.offsets", "strict")]).await;
    let mut writers = Vec::new();
    for number in 0..WRITERS {
        let client = Client::connect(client.config().clone())
            .await
            .expect("the cluster responds");
        writers.push(Writer {
            client,
            number,
            random: Random::new(number),
            newest: vec![Offset::NONE; KEYS as usize],
        });
    }
    for round in ["warm-up", "round 1", "round 2", "round 3"] {
        let mut rates = Vec::new();
        for partition in [&plain, &events] {
            let counts = join_all(
                writers
                    .iter_mut()
                    .map(|it| it.run(partition, *partition == events)),
            )
            .await;
            rates.push(counts.iter().sum::<u64>() as f64 / ROUND.as_secs_f64());
        }
        println!(
            "{round}: {:.0} plain and {:.0} conditional appends/s, {:.2} times",
            rates[0],
            rates[1],
            rates[1] / rates[0]
        );
    }
}
