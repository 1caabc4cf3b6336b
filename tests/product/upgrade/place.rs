//! The archives of data directories, and the settings of brokers that use them.

use std::path::{Path, PathBuf};
use std::process::Command;

use ottla_tests::broker::LaunchOptions;
use ottla_tests::{BrokerSettings, Tool};

/// The directory of the archives.
pub(crate) fn archive_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("product/upgrade/data")
}

pub(crate) fn archives() -> Vec<PathBuf> {
    let files = std::fs::read_dir(archive_directory()).expect("the folder is part of the tree");
    let files = files.map(|file| file.expect("it can be read").path());
    let mut archives: Vec<PathBuf> = files
        .filter(|path| path.extension().is_some_and(|it| it == "gz"))
        .collect();
    archives.sort();
    archives
}

/// The subdirectories that the recipe has written, one for each program.
pub(crate) fn releases() -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir(archive_directory()).expect("the directory is part of the tree");
    let paths = entries.map(|entry| entry.expect("it can be read").path());
    let mut releases: Vec<PathBuf> = paths.filter(|path| path.is_dir()).collect();
    releases.sort();
    assert!(!releases.is_empty());
    releases
}

/// The archive of a broker that was shut down, with its object store.
pub(crate) const STOPPED: &str = "stopped.tar.gz";
/// The archive of a broker that was killed, with its object store.
pub(crate) const KILLED: &str = "killed.tar.gz";
/// The archive of a backup and of the exported schemas.
pub(crate) const BACKUP: &str = "backup.tar.gz";
/// The archive of a killed broker with jobs, and of its backup.
pub(crate) const JOBS: &str = "jobs.tar.gz";
/// The archive of a killed broker with a link.
pub(crate) const LINKS: &str = "links.tar.gz";
/// The archive of a killed broker with a stateful function, and of its store with two rounds of backups.
pub(crate) const ROUNDS: &str = "rounds.tar.gz";
/// The archive of a killed broker with a tenant and its jobs, with its backup and the table of a capture.
pub(crate) const TENANT: &str = "tenant.tar.gz";

/// The log directories in an archive that has several.
pub(crate) const DIRECTORIES: [&str; 2] = ["first", "second"];

/// The object store in an archive that has one.
pub(crate) const STORE: &str = "store";

/// The log directories: the directory itself, or those in it.
pub(crate) fn log_dirs(directory: &Path) -> Vec<PathBuf> {
    if directory.join(DIRECTORIES[0]).exists() {
        DIRECTORIES.map(|name| directory.join(name)).to_vec()
    } else {
        vec![directory.to_path_buf()]
    }
}

/// Settings for a broker with this data directory, where no data expires.
pub(crate) fn settings(directory: &Path) -> BrokerSettings {
    let paths: Vec<String> = log_dirs(directory)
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
    if directory.join(STORE).exists() {
        settings = settings.with_store(&format!("file://{}/{STORE}", directory.display()));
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

/// Panics if a file contains the path of the directory, since the archive is unpacked elsewhere.
pub(crate) fn pack(directory: &Path, archive: &Path) {
    let found = Tool::program("grep")
        .args(["--recursive", "--files-with-matches", "--fixed-strings"])
        .args([directory, directory])
        .run();
    assert_eq!(found.code, Some(1), "{found}");
    tar("--create", archive, directory);
}

pub(crate) fn unpack(archive: &Path, directory: &Path) {
    tar("--extract", archive, directory);
}

fn tar(what: &str, archive: &Path, directory: &Path) {
    let mut command = Command::new("tar");
    command
        .args([what, "--owner=0", "--group=0", "--numeric-owner"])
        .args(["--gzip", "--sparse", "--file"])
        .arg(archive)
        .arg("--directory")
        .arg(directory)
        .arg(".");
    let status = command.status().expect("tar can be run");
    assert!(status.success(), "{command:?}");
}
