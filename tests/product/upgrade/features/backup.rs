//! A backup with records, and the export of the schemas that goes with it.

use std::path::Path;

use ottla_tests::metrics_page::http_address;
use ottla_tests::{BrokerProcess, Tool};

use crate::product::upgrade::features::accounts::{PASSWORD, USER};
use crate::product::upgrade::features::commands::ottla;

const BACKUP: &str = "cluster.backup";
const SCHEMAS: &str = "schemas.txt";

/// Writes both files into this directory.
pub(crate) fn write(broker: &BrokerProcess, directory: &Path) {
    // One transaction stays open.
    let backup = ottla(broker, "backup --data --accept-loss --timeout 1s");
    backup.arg(directory.join(BACKUP)).succeed();
    let schemas = schema(broker, "export").succeed().stdout;
    std::fs::write(directory.join(SCHEMAS), schemas).expect("the file can be written");
}

/// Restores both files to an empty broker.
pub(crate) fn restore(broker: &BrokerProcess, directory: &Path) {
    let import = schema(broker, "import");
    import.arg(directory.join(SCHEMAS)).succeed();
    let passwords = directory.join("passwords");
    std::fs::write(&passwords, format!("{USER}={PASSWORD}\n")).expect("the file can be written");
    ottla(broker, "restore")
        .arg("--passwords")
        .args([passwords, directory.join(BACKUP)])
        .succeed();
}

fn schema(broker: &BrokerProcess, action: &str) -> Tool {
    let address = http_address(broker).expect("the log names it");
    ottla(broker, &format!("schema {action} --registry {address}"))
}
