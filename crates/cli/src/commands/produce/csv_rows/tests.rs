use ottla_platform::seed::mix;

use super::*;

/// The line, the key and the value of each record.
fn records(input: impl AsRef<[u8]>, args: &CsvArgs) -> Result<Vec<String>, String> {
    let mut rows = CsvRows::open(input.as_ref(), args).map_err(|it| it.to_string())?;
    let batch = rows
        .next_batch(99)
        .map_err(|it| it.to_string())?
        .unwrap_or_default();
    let records = batch.lines().zip(&batch.keys).zip(&batch.numbers);
    let shown = records.map(|((value, key), line)| {
        format!(
            "{line} {} {}",
            key.as_deref().unwrap_or("-"),
            String::from_utf8_lossy(value)
        )
    });
    Ok(shown.collect())
}

fn args(key: &str, json: &[&str]) -> CsvArgs {
    CsvArgs {
        key_column: Some(key.to_owned()),
        json_columns: json.iter().map(ToString::to_string).collect(),
        ..CsvArgs::default()
    }
}

#[test]
fn cells_are_strings_unless_their_column_is_named() {
    let input =
        "Name, zip,total,paid,\n\"Smith, Ann\",01234,1.50,TRUE,\n\n,,,,\n,\"a\n\"\"b\"\"\",,false";
    let expected = [
        r#"2 Smith, Ann {"Name":"Smith, Ann","zip":"01234","total":1.50,"paid":true}"#,
        r#"5 - {"Name":"","zip":"a\n\"b\"","total":null,"paid":false}"#,
    ];
    assert_eq!(
        records(input, &args("name", &["total", "paid"])).unwrap(),
        expected
    );
    assert_eq!(records("", &CsvArgs::default()), Ok(Vec::new()));
    assert_eq!(
        records("sep=|\na,b|c\n1|2", &args("c", &[])).unwrap(),
        [r#"3 2 {"a,b":"1","c":"2"}"#]
    );
    let with_null = CsvArgs {
        null: Some(String::new()),
        ..args("id", &[])
    };
    assert_eq!(
        records("id,due\n1,", &with_null).unwrap(),
        [r#"2 1 {"id":"1","due":null}"#]
    );
    let omitting = CsvArgs {
        omit_empty: true,
        ..args("id", &["age"])
    };
    assert_eq!(
        records("id,email,age\n1,,", &omitting).unwrap(),
        [r#"2 1 {"id":"1"}"#]
    );
    let export = format!("{CSV_HEADING}t,0,0,now,k,'=1+1,\r\n");
    assert!(records(&export, &CsvArgs::default()).is_err());
    let named = CsvArgs {
        key_column: Some("key".to_owned()),
        value_column: Some("value".to_owned()),
        ..CsvArgs::default()
    };
    assert_eq!(records(export, &named).unwrap(), ["2 k =1+1"]);
}

#[test]
fn an_error_names_its_cause() {
    for (input, cause) in [
        (&b"a;b, c\n1;2"[..], "--delimiter"),
        (b"a\0,\0b\0", "UTF-16"),
        (b"a,b\r\n1,2\r\n3,M\xfcller", "line 3 is not valid UTF-8"),
        (b"a,b\n1,\"x\n2,y\n", "row on line 2 is never closed"),
        (b"a,b,a\n", "\"a\" twice"),
        (b"a,c\n", "no column \"b\""),
        (b"a,b\n1,2,3", "line 2 has 3 cells"),
        (b"a,b\n1", "line 2 has 1 cells"),
        (b"a,,b\n1,2,3", "column 2"),
        (b"a;b\n1;2,5", "decimal point"),
    ] {
        let error = records(input, &args("a", &["b"])).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn each_way_to_save_a_table_gives_the_same_records() {
    const PIECES: [&str; 9] = ["x", "ü", "😀", ",", ";", "\t", "\"", "\n", " "];
    for seed in 0..500_u64 {
        let mut state = seed << 32;
        let mut below = |count: usize| {
            state += 1;
            mix(state) as usize % count
        };
        let mut cell = || {
            String::from_iter(
                ["x"]
                    .into_iter()
                    .chain((0..below(4)).map(|_| PIECES[below(PIECES.len())])),
            )
        };
        let rows: [[String; 2]; 3] = std::array::from_fn(|_| [cell(), cell()]);
        let mut writer = csv::WriterBuilder::new()
            .delimiter(DELIMITERS[below(3)])
            .from_writer(Vec::new());
        writer.write_record(["a", "b"]).unwrap();
        for row in &rows {
            (0..below(2)).for_each(|_| writer.write_record(["", ""]).unwrap());
            writer.write_record(row).unwrap();
        }
        let text = String::from_utf8(writer.into_inner().unwrap())
            .unwrap()
            .replace('\n', ["\n", "\r\n", "\r"][below(3)]);
        let bytes = match below(3) {
            0 => text.into_bytes(),
            1 => format!("\u{feff}{text}").into_bytes(),
            _ => format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect(),
        };
        let read = records(bytes, &args("a", &[])).unwrap();
        let expected = rows.map(|[a, b]| format!("{a} {}", serde_json::json!({"a": a, "b": b})));
        assert_eq!(
            Vec::from_iter(read.iter().map(|it| it.split_once(' ').unwrap().1)),
            expected,
            "seed {seed}"
        );
    }
}
