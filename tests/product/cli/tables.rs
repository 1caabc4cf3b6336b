//! `ottla produce --input csv`.

use std::fs;

use ottla_tests::{BrokerKind, Suite, standalone_cases};

use crate::product::common::run::{ottla_line, own_broker};

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite; a_spreadsheet_is_sent_whole_or_not_at_all,);
}

fn a_spreadsheet_is_sent_whole_or_not_at_all() {
    let (broker, folder) = (own_broker(BrokerKind::Ottla), tempfile::tempdir().unwrap());
    let (file, tool) = (folder.path().join("orders.csv"), |line: &str| {
        ottla_line(&broker, line)
    });
    let produce = |text: &str| {
        fs::write(&file, text).unwrap();
        tool("produce t --input csv --key-column name --json-columns total").arg(&file)
    };
    let table = "\u{feff}Name;total\r\n\"Smith; Ann\";1.5\r\n;\r\n\"two\r\nlines\";\r\n\r\n";
    produce(&format!("{table}Bob;1,5\r\n"))
        .fail()
        .expect_error_text("line 7 has \"1,5\"")
        .expect_error_text("nothing was sent");
    produce(table).succeed();
    let read = |topic: &str, options: &str| {
        tool(&format!("consume {topic} -f earliest -e {options}"))
            .succeed()
            .stdout
    };
    let expected = "Smith; Ann={\"Name\":\"Smith; Ann\",\"total\":1.5}two\nlines={\"Name\":\"two\\nlines\",\"total\":null}";
    assert_eq!(read("t", "--format %k=%s"), expected);
    tool("produce copy --input csv")
        .stdin(read("t", "--csv"))
        .fail()
        .expect_error_text("use `consume --json`");
    tool("produce copy --input csv --key-column key --value-column value")
        .stdin(read("t", "--csv"))
        .succeed();
    assert_eq!(read("copy", "--format %k=%s"), expected);
    tool("produce lines")
        .arg(&file)
        .succeed()
        .expect_error_text("add --input csv");
}
