//! Compares the first page of the console with `ottla cluster health`, in the states that the suites produce.

use std::collections::BTreeSet;

use ottla_tests::BrokerProcess;
use ottla_tests::metrics_page::{http_address, http_get};
use ottla_tests::wait::poll;

use crate::product::common::run::{SETTLED_WITHIN, json_lines, ottla_line};

/// Waits until both give the same verdict, for the same reasons.
pub(crate) fn expect_console_to_agree(broker: &BrokerProcess) {
    let (address, mut last) = (http_address(broker).expect("the log names it"), None);
    let agreed = poll(SETTLED_WITHIN, || {
        let page = http_get(&address, "/ui/").ok()?;
        let checking = ottla_line(broker, "cluster health --json --timeout 3s");
        let report = json_lines(&checking.run()).pop()?;
        let (verdict, findings) = (report["verdict"].as_str()?, report["findings"].as_array()?);
        let problems = findings.iter().filter(|it| it["severity"] != "note");
        let found = BTreeSet::from_iter(problems.filter_map(|it| it["check"].as_str()));
        let notices = ["bad", "warning"].map(|it| format!("\"notice {it}\" data-check=\""));
        let shown = notices.iter().flat_map(|it| page.split(it).skip(1));
        let shown = BTreeSet::from_iter(shown.filter_map(|it| it.split('"').next()));
        let has_verdict = page.to_lowercase().contains(&format!(">{verdict}</span>"));
        last = Some(format!("{report}\n{page}"));
        (has_verdict && shown == found).then_some(())
    });
    assert!(agreed.is_some(), "{}", last.unwrap_or_default());
}
