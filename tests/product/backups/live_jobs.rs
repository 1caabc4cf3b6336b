//! A topic is restored while a job that reads it still exists.

use crate::product::common::link_site::{settings, start};

pub(super) fn run() {
    let ((_broker, site), folder) = (
        start(settings()),
        tempfile::tempdir().expect("there is room"),
    );
    site.run("topic create source target");
    site.run("produce source --value 1");
    site.run("function create copy --topic source --to target --jq . --from earliest");
    site.wait_for("consume target -f earliest -e", "1");
    let file = folder.path().join("all.backup");
    site.run(&format!("backup {} --data --skip schemas", file.display()));
    site.run("topic delete source --yes");
    site.run(&format!(
        "restore {} --topic source --skip schemas",
        file.display()
    ))
    .expect_error_text("so they are paused");
    site.run("job resume copy");
    site.run("produce source --value 2");
    site.wait_for("consume target -f earliest -e", "2");
    assert_eq!(site.values("target"), ["1", "2"]);
}
