//! Seeded choices, with the numbers and strings at which conversions go wrong.

use ottla_schema::{ExactOptions, JsonStyle, Schema};

pub(super) const BYTES_MAX: usize = 1 << 20;

/// SplitMix64.
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(super) fn below(&mut self, count: usize) -> usize {
        (self.bits() % count as u64) as usize
    }

    pub(super) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    pub(super) fn long(&mut self) -> i64 {
        let any = self.bits().cast_signed() >> self.below(64);
        self.pick(&[any, any, any, 0, 5, -1, (1 << 53) + 1, i64::MIN, i64::MAX])
    }

    pub(super) fn int(&mut self) -> i32 {
        let any = self.bits() as i32 >> self.below(32);
        self.pick(&[any, any, any, 0, 5, i32::MIN, i32::MAX])
    }

    /// The only NaN is the usual one.
    pub(super) fn double(&mut self) -> f64 {
        let any = Some(f64::from_bits(self.bits()))
            .filter(|it| !it.is_nan())
            .unwrap_or(f64::NAN);
        self.pick(&[
            any,
            any,
            any,
            0.0,
            -0.0,
            0.1,
            5.0,
            5e-324,
            f64::MAX,
            f64::NAN,
            f64::INFINITY,
            f64::NEG_INFINITY,
        ])
    }

    pub(super) fn float(&mut self) -> f32 {
        let any = Some(f32::from_bits(self.bits() as u32))
            .filter(|it| !it.is_nan())
            .unwrap_or(f32::NAN);
        // The digits of the last number give another float if they are read as a double first.
        self.pick(&[
            any,
            any,
            any,
            0.0,
            -0.0,
            0.1,
            5.0,
            1e-45,
            f32::MAX,
            f32::NAN,
            f32::NEG_INFINITY,
            7.038_531e-26,
        ])
    }

    /// Most of them look like values of other types, or like the names of types.
    pub(super) fn text(&mut self) -> &'static str {
        self.pick(&[
            "",
            "A",
            "YWJj",
            "NaN",
            "12.50",
            "2026-12-28",
            "12:30:00.250",
            "string",
            "null",
            "map",
            "long",
            "a",
            "@type",
            "123e4567-e89b-12d3-a456-426614174000",
            "Müller \"😀\"\\\n\0{",
            "xOttla0Alias1_",
        ])
    }

    pub(super) fn bytes(&mut self, count: usize) -> Vec<u8> {
        (0..count).map(|_| self.bits() as u8).collect()
    }
}

pub(super) fn varint(to: &mut Vec<u8>, bits: u64) {
    prost::encoding::encode_varint(bits, to);
}

pub(super) fn zigzag(to: &mut Vec<u8>, number: i64) {
    varint(to, ((number << 1) ^ (number >> 63)).cast_unsigned());
}

/// Converts a payload to JSON, and encodes that with another schema or the same. No number may be rounded.
pub(super) fn convert(
    source: &Schema,
    target: &Schema,
    payload: &[u8],
) -> Result<(String, Vec<u8>), String> {
    let json = source
        .render_as(JsonStyle::Exact, payload, BYTES_MAX)
        .map_err(|why| why.0)?;
    assert_eq!(
        ottla_schema::compact_json(json.as_bytes()).as_ref(),
        Ok(&json)
    );
    let options = ExactOptions {
        is_copied_number: None,
        resolves_fields: false,
        message: source
            .message_name(payload)
            .filter(|_| target.schema_type() == source.schema_type()),
        is_key: false,
        source: Some(source),
        source_message: source.message_name(payload),
        is_source_text: Some(&|_, kind| kind.is_none()),
        is_source_number: Some(&|_| true),
        events: None,
    };
    let encoded = target
        .encode_exact(&options, &json, BYTES_MAX)
        .map_err(|why| format!("{why} in {json}"))?;
    Ok((json, encoded))
}
