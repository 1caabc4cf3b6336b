//! The archives of data directories, and the settings of brokers that use them.

use std::path::{Path, PathBuf};
use std::process::Command;

use ottla_tests::BrokerSettings;
use ottla_tests::broker::LaunchOptions;

/// The folder of the archives.
pub(crate) fn archive_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("upgrade/data")
}

pub(crate) fn archives() -> Vec<PathBuf> {
    let files = std::fs::read_dir(archive_folder()).expect("the folder is part of the tree");
    let files = files.map(|file| file.expect("it can be read").path());
    let mut archives: Vec<PathBuf> = files
        .filter(|path| path.extension().is_some_and(|it| it == "gz"))
        .collect();
    archives.sort();
    archives
}

/// The log directories in an archive that has several.
pub(crate) const DIRECTORIES: [&str; 2] = ["first", "second"];

/// The object store in an archive that has one.
pub(crate) const STORE: &str = "store";

/// The log directories: the folder itself, or those in it.
pub(crate) fn log_dirs(folder: &Path) -> Vec<PathBuf> {
    match folder.join(DIRECTORIES[0]).exists() {
        true => DIRECTORIES.map(|name| folder.join(name)).to_vec(),
        false => vec![folder.to_path_buf()],
    }
}

/// Settings for a broker with this data folder, where no data expires.
pub(crate) fn settings(folder: &Path) -> BrokerSettings {
    let paths: Vec<String> = log_dirs(folder)
        .iter()
        .map(|it| it.display().to_string())
        .collect();
    let place = LaunchOptions {
        data: Some(paths.join(",").into()),
        ..LaunchOptions::default()
    };
    let mut settings = BrokerSettings {
        launch: place,
        ..BrokerSettings::default()
    };
    if folder.join(STORE).exists() {
        settings = settings.with_store(&format!("file://{}/{STORE}", folder.display()));
    }
    settings
        .with("offsets.topic.num.partitions", "1")
        .with("transaction.state.log.num.partitions", "1")
        .with("log.cleaner.backoff.ms", "100")
        .with("log.retention.ms", "-1")
        .with("offsets.retention.minutes", "2147483647")
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS")
}

pub(crate) fn pack(folder: &Path, archive: &Path) {
    tar("--create", archive, folder);
}

pub(crate) fn unpack(archive: &Path, folder: &Path) {
    tar("--extract", archive, folder);
}

fn tar(what: &str, archive: &Path, folder: &Path) {
    let mut command = Command::new("tar");
    command
        .args([what, "--gzip", "--sparse", "--file"])
        .arg(archive)
        .arg("--directory")
        .arg(folder)
        .arg(".");
    let status = command.status().expect("tar can be run");
    assert!(status.success(), "{command:?}");
}
