//! The measured quantities, and their values.

use std::collections::BTreeMap;

use crate::contender::Contender;
use crate::scenario::VersusScenario;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Figure {
    /// The label in the table, with the unit.
    pub(crate) label: &'static str,
    pub(crate) better: Direction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Less,
    More,
}

/// A quantity where lower is better.
pub(crate) const fn lower_is_better(label: &'static str) -> Figure {
    Figure {
        label,
        better: Direction::Less,
    }
}

/// A quantity where higher is better.
pub(crate) const fn higher_is_better(label: &'static str) -> Figure {
    Figure {
        label,
        better: Direction::More,
    }
}

/// The value of a latency when the brokers could not keep up with the load.
pub(crate) const FELL_BEHIND: f64 = f64::INFINITY;

/// The values of one measurement, in the order of the table.
pub(crate) type MeasuredFigures = Vec<(Figure, f64)>;

/// The values of all measurements.
#[derive(Debug, Default)]
pub(crate) struct VersusResults(BTreeMap<VersusScenario, Vec<FigureRow>>);

/// The values of a quantity.
#[derive(Debug)]
pub(crate) struct FigureRow {
    pub(crate) figure: Figure,
    /// In the order of the measurements.
    values: BTreeMap<Contender, Vec<f64>>,
}

impl VersusResults {
    /// Adds the values of a measurement.
    pub(crate) fn add(
        &mut self,
        scenario: VersusScenario,
        contender: Contender,
        turn: MeasuredFigures,
    ) {
        let rows = self.0.entry(scenario).or_default();
        for (figure, value) in turn {
            let place = rows.iter().position(|row| row.figure == figure);
            let place = place.unwrap_or_else(|| {
                rows.push(FigureRow::new(figure));
                rows.len() - 1
            });
            let values = rows[place].values.entry(contender).or_default();
            values.push(value);
        }
    }

    /// The scenarios with their rows, in the order of the table.
    pub(crate) fn scenarios(&self) -> impl Iterator<Item = (VersusScenario, &[FigureRow])> {
        let scenarios = self.0.iter();
        scenarios.map(|(scenario, rows)| (*scenario, rows.as_slice()))
    }
}

impl FigureRow {
    fn new(figure: Figure) -> FigureRow {
        FigureRow {
            figure,
            values: BTreeMap::new(),
        }
    }

    /// All values, in the order of the measurements.
    pub(crate) fn values(&self, contender: Contender) -> &[f64] {
        self.values.get(&contender).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn has_fallen_behind(&self, contender: Contender) -> bool {
        self.values(contender).contains(&FELL_BEHIND)
    }

    /// The median, unless the contender has fallen behind in any round. For an even number of values, it is the mean of the
    /// middle two.
    pub(crate) fn median(&self, contender: Contender) -> Option<f64> {
        if self.has_fallen_behind(contender) {
            return None;
        }
        let mut values = self.values(contender).to_vec();
        values.sort_by(f64::total_cmp);
        let (low, high) = (values.len().checked_sub(1)? / 2, values.len() / 2);
        Some((values[low] + values[high]) / 2.0)
    }

    /// The largest deviation from the median, in percent of it; `None` for a single value.
    pub(crate) fn spread_percent(&self, contender: Contender) -> Option<f64> {
        let values = self.values(contender);
        let median = self
            .median(contender)
            .filter(|it| *it > 0.0 && values.len() > 1)?;
        let off = values.iter().map(|value| (value - median).abs());
        Some(100.0 * off.fold(0.0, f64::max) / median)
    }

    /// The ratio of the medians, by which the contender is better than the other one; `None`
    /// without a meaningful ratio.
    pub(crate) fn times_better(&self, contender: Contender, than: Contender) -> Option<f64> {
        self.ratio(self.median(contender)?, self.median(than)?)
    }

    /// The lowest and the highest such ratio within a round; `None` for a single round.
    pub(crate) fn times_better_range(
        &self,
        contender: Contender,
        than: Contender,
    ) -> Option<(f64, f64)> {
        let rounds = self.values(contender).iter().zip(self.values(than));
        let mut ratios: Vec<f64> = rounds
            .filter_map(|(ours, theirs)| self.ratio(*ours, *theirs))
            .collect();
        ratios.sort_by(f64::total_cmp);
        match ratios[..] {
            [lowest, .., highest] => Some((lowest, highest)),
            _ => None,
        }
    }

    fn ratio(&self, ours: f64, theirs: f64) -> Option<f64> {
        let (better, worse) = match self.figure.better {
            Direction::Less => (theirs, ours),
            Direction::More => (ours, theirs),
        };
        (worse > 0.0).then(|| better / worse)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(figure: Figure, ours: &[f64], theirs: &[f64]) -> FigureRow {
        let mut row = FigureRow::new(figure);
        row.values.insert(Contender::OttlaFsync, ours.to_vec());
        row.values.insert(Contender::Kafka, theirs.to_vec());
        row
    }

    #[test]
    fn the_spread_is_the_largest_deviation_from_the_median() {
        let row = row(lower_is_better("s"), &[5.0, 1.0, 3.0], &[4.0, 2.0]);
        assert_eq!(row.median(Contender::OttlaFsync), Some(3.0));
        assert_eq!(row.median(Contender::Kafka), Some(3.0));
        assert_eq!(row.median(Contender::OttlaAsync), None);
        let spread = row.spread_percent(Contender::OttlaFsync);
        assert_eq!(spread.map(f64::round), Some(67.0));
    }

    #[test]
    fn better_is_less_time_and_more_throughput() {
        let better = |figure| {
            row(figure, &[1.0], &[4.0]).times_better(Contender::OttlaFsync, Contender::Kafka)
        };
        assert_eq!(better(lower_is_better("s")), Some(4.0));
        assert_eq!(better(higher_is_better("MiB/s")), Some(0.25));
    }

    #[test]
    fn figures_keep_the_order_of_the_first_measurement() {
        let mut results = VersusResults::default();
        for value in [1.0, 2.0] {
            let turn = vec![(lower_is_better("b"), value), (lower_is_better("a"), value)];
            results.add(VersusScenario::Start, Contender::Kafka, turn);
        }
        let (_, rows) = results.scenarios().next().unwrap();
        let labels: Vec<_> = rows.iter().map(|row| row.figure.label).collect();
        assert_eq!(labels, ["b", "a"]);
        assert_eq!(rows[1].values(Contender::Kafka), [1.0, 2.0]);
    }
}
