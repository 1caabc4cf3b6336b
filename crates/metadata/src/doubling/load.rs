//! When the load of a topic calls for more partitions.
//!
//! The median partition decides, because more partitions do not help a single hot key.

use crate::config::GrowthConfig;

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum TopicLoad {
    #[default]
    Normal,
    /// This partition is above the target, but the median is not.
    Uneven(i32),
    /// The median is above the target.
    Busy,
    /// It has been for the whole window.
    Overloaded,
}

/// The measurements of a topic since its number of partitions last changed.
#[derive(Clone, Debug, Default)]
pub struct LoadTrend {
    /// Of the last measurement, by partition.
    pub bytes_per_second: Vec<u64>,
    busy_ms: i64,
}

impl LoadTrend {
    /// Adds the rates of the partitions during the last `duration_ms`.
    pub fn add(&mut self, bytes_per_second: Vec<u64>, duration_ms: i64, config: &GrowthConfig) {
        let mut sorted = bytes_per_second.clone();
        sorted.sort_unstable();
        // Of two in the middle the lower one counts, so that one of two partitions is not enough.
        let median = sorted.get(sorted.len().saturating_sub(1) / 2);
        self.busy_ms = match median {
            Some(median) if *median > config.target_bytes_per_second => {
                self.busy_ms.saturating_add(duration_ms)
            }
            _ => 0,
        };
        self.bytes_per_second = bytes_per_second;
    }

    pub fn load(&self, config: &GrowthConfig) -> TopicLoad {
        let busiest = self.bytes_per_second.iter().zip(0..).max();
        match busiest {
            _ if config.partitions_max.is_none() => TopicLoad::Normal,
            _ if self.busy_ms >= config.window_ms => TopicLoad::Overloaded,
            _ if self.busy_ms > 0 => TopicLoad::Busy,
            Some((rate, partition)) if *rate > config.target_bytes_per_second => {
                TopicLoad::Uneven(partition)
            }
            _ => TopicLoad::Normal,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::Configs;

    #[test]
    fn the_median_must_be_above_the_target_for_the_whole_window() {
        let config = GrowthConfig {
            partitions_max: Some(8),
            target_bytes_per_second: 100,
            window_ms: 3_000,
            ..GrowthConfig::of(&Configs::new())
        };
        let mut trend = LoadTrend::default();
        for (rates, expected) in [
            ([100, 100], TopicLoad::Normal),
            ([5, 9_000], TopicLoad::Uneven(1)),
            ([101, 200], TopicLoad::Busy),
            ([101, 200], TopicLoad::Busy),
            ([0, 0], TopicLoad::Normal),
            ([101, 200], TopicLoad::Busy),
            ([101, 200], TopicLoad::Busy),
            ([101, 200], TopicLoad::Overloaded),
        ] {
            trend.add(rates.to_vec(), 1_000, &config);
            assert_eq!(trend.load(&config), expected, "{rates:?}");
        }
        let without_maximum = GrowthConfig {
            partitions_max: None,
            ..config
        };
        assert_eq!(trend.load(&without_maximum), TopicLoad::Normal);
    }
}
