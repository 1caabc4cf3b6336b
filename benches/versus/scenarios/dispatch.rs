//! Chooses the measurement of each scenario.

use std::time::Duration;

use super::{
    bulk, cleaning, cold, default_producer, failover, group, handshakes, idle, leader_faults,
    paced, partitions, queue, replicated, tiering, transactions, validation, volume,
};
use crate::brokers::ContenderBrokers;
use crate::figures::MeasuredFigures;
use crate::scenario::VersusScenario;

/// Runs the scenario with new brokers.
pub(crate) async fn measure(
    scenario: VersusScenario,
    brokers: &mut ContenderBrokers,
) -> Result<MeasuredFigures, String> {
    match scenario {
        VersusScenario::Start => idle::start(brokers).await,
        VersusScenario::Bulk => bulk::beside_floor(brokers).await,
        VersusScenario::Default1 | VersusScenario::ClusterDefault1 => {
            default_producer::measure(brokers, 1).await
        }
        VersusScenario::Default12 | VersusScenario::ClusterDefault12 => {
            default_producer::measure(brokers, 12).await
        }
        VersusScenario::Volume1 | VersusScenario::ClusterVolume1 => {
            volume::one_partition(brokers).await
        }
        VersusScenario::Volume12 | VersusScenario::ClusterVolume12 => {
            volume::full_speed(brokers, 12, 16 << 10).await
        }
        VersusScenario::Volume100 => volume::full_speed(brokers, 100, 16 << 10).await,
        VersusScenario::VolumeBulk => volume::full_speed(brokers, 6, 64 << 10).await,
        VersusScenario::VolumeKeyed => volume::keyed(brokers).await,
        VersusScenario::VolumeRoll => volume::across_roll(brokers).await,
        VersusScenario::SlowPaced => volume::paced(brokers).await,
        VersusScenario::SlowCommits => volume::commits(brokers).await,
        VersusScenario::Rates => replicated::rates(brokers).await,
        VersusScenario::Tls => bulk::kibibytes(brokers).await,
        VersusScenario::Handshakes => handshakes::measure(brokers).await,
        VersusScenario::Tiny => bulk::tiny(brokers).await,
        VersusScenario::Lz4 => bulk::packed(brokers, bulk::LZ4).await,
        VersusScenario::Zstd => bulk::packed(brokers, bulk::ZSTD).await,
        VersusScenario::Validation => validation::measure(brokers).await,
        VersusScenario::Single => paced::single(brokers).await,
        VersusScenario::Paced => paced::paced(brokers, 5_000).await,
        VersusScenario::Paced1 => partitions::paced(brokers, 1).await,
        VersusScenario::Paced100 => partitions::paced(brokers, 100).await,
        VersusScenario::Paced1000 => partitions::paced(brokers, 1_000).await,
        VersusScenario::Small1 => partitions::small_batches(brokers, 1).await,
        VersusScenario::Small100 => partitions::small_batches(brokers, 100).await,
        VersusScenario::Small1000 => partitions::small_batches(brokers, 1_000).await,
        VersusScenario::EndToEnd | VersusScenario::ClusterEndToEnd => {
            paced::end_to_end(brokers).await
        }
        VersusScenario::FanOut => paced::fan_out(brokers).await,
        VersusScenario::Parallel => paced::parallel(brokers).await,
        VersusScenario::Transactions => transactions::measure(brokers, None).await,
        VersusScenario::TransactionsPaced => {
            transactions::measure(brokers, Some(Duration::from_millis(25))).await
        }
        VersusScenario::Topics => idle::topics(brokers).await,
        VersusScenario::Connections => idle::connections(brokers).await,
        VersusScenario::Group => group::measure(brokers).await,
        VersusScenario::Queue => queue::measure(brokers).await,
        VersusScenario::OldReads => bulk::after_restart(brokers).await,
        VersusScenario::ColdReads => cold::measure(brokers).await,
        VersusScenario::Cleaning => cleaning::measure(brokers).await,
        VersusScenario::Tiering => tiering::measure(brokers).await,
        VersusScenario::Rolls => bulk::rolls(brokers).await,
        VersusScenario::ClusterBulk => bulk::replicated(brokers).await,
        VersusScenario::ClusterPaced => paced::paced(brokers, 3_000).await,
        VersusScenario::ClusterPartitions => bulk::many_partitions(brokers).await,
        VersusScenario::Keyed100 => replicated::keyed(brokers, 100).await,
        VersusScenario::Keyed1000 => replicated::keyed(brokers, 1_000).await,
        VersusScenario::KeyedJava => replicated::keyed_with_java(brokers).await,
        VersusScenario::KeyedDown => replicated::keyed_without_one(brokers).await,
        VersusScenario::Full1000 => replicated::full(brokers).await,
        VersusScenario::ClusterDeaths => leader_faults::measure(brokers).await,
        VersusScenario::Failover1000 => failover::measure(brokers, 1_000).await,
        VersusScenario::Failover5000 => failover::measure(brokers, 5_000).await,
        VersusScenario::Failover20000 => failover::measure(brokers, 20_000).await,
        VersusScenario::IdleReplicas => failover::idle_memory(brokers).await,
    }
}
