//! What a manifest says about the columns of a data file, so that readers can skip the file.

use ottla_schema::DataType;
use parquet::file::metadata::ColumnChunkMetaData;

use crate::levels::{Leaf, LeafValues};

/// The bounds of text and bytes are shortened to this length.
pub(crate) const BOUND_BYTES_MAX: usize = 32;

#[derive(Clone, Copy, Default)]
pub(crate) struct ColumnSummary {
    pub(crate) nulls: usize,
    pub(crate) nans: usize,
    whole: Option<(i128, i128)>,
    real: Option<(f64, f64)>,
}

impl ColumnSummary {
    pub(crate) fn add(&mut self, leaf: &Leaf) {
        let LeafValues {
            definitions,
            integers,
            reals,
            decimals,
            ..
        } = &leaf.values;
        self.nulls += definitions.len() - integers.len() - reals.len() - decimals.len();
        self.nans += reals.iter().filter(|it| it.is_nan()).count();
        let wholes = integers
            .iter()
            .map(|it| i128::from(*it))
            .chain(decimals.iter().copied());
        self.whole = wholes
            .map(|it| (it, it))
            .chain(self.whole)
            .reduce(|all, it| (all.0.min(it.0), all.1.max(it.1)));
        let reals = reals
            .iter()
            .filter(|it| !it.is_nan())
            .map(|it| (*it, *it))
            .chain(self.real);
        self.real = reals.reduce(|all, it| {
            (
                std::cmp::min_by(all.0, it.0, f64::total_cmp),
                std::cmp::max_by(all.1, it.1, f64::total_cmp),
            )
        });
    }

    /// The lowest and the highest value, as appendix D of Iceberg's specification encodes them.
    pub(crate) fn bounds(&self, data_type: &DataType) -> Option<[Vec<u8>; 2]> {
        let (whole, real) = (
            self.whole.map(<[i128; 2]>::from),
            self.real.map(<[f64; 2]>::from),
        );
        Some(match data_type {
            DataType::Boolean => whole?.map(|it| vec![it as u8]),
            DataType::Int | DataType::Date => whole?.map(|it| (it as i32).to_le_bytes().into()),
            DataType::Long | DataType::Time | DataType::Timestamp { .. } => {
                whole?.map(|it| (it as i64).to_le_bytes().into())
            }
            DataType::Float => real?.map(|it| (it as f32).to_le_bytes().into()),
            DataType::Double => real?.map(|it| it.to_le_bytes().into()),
            DataType::Decimal { .. } => whole?.map(|it| {
                let sign_bits = if it < 0 {
                    it.leading_ones()
                } else {
                    it.leading_zeros()
                };
                it.to_be_bytes()[(sign_bits as usize - 1) / 8..].into()
            }),
            _ => return None,
        })
    }
}

/// The bounds of text or bytes. The Parquet library has found and shortened those of each row group.
pub(crate) fn byte_bounds<'a>(
    chunks: impl Iterator<Item = &'a ColumnChunkMetaData>,
) -> Option<[Vec<u8>; 2]> {
    let mut all: Option<[&[u8]; 2]> = None;
    for chunk in chunks {
        let statistics = chunk.statistics()?;
        if statistics.null_count_opt() != Some(chunk.num_values() as u64) {
            let (lower, upper) = (statistics.min_bytes_opt()?, statistics.max_bytes_opt()?);
            all = Some(all.map_or([lower, upper], |it| [it[0].min(lower), it[1].max(upper)]));
        }
    }
    // An upper bound cannot be shortened if it begins with the highest bytes.
    let bounds = all.filter(|it| it.iter().all(|bound| bound.len() <= BOUND_BYTES_MAX))?;
    Some(bounds.map(<[u8]>::to_vec))
}
