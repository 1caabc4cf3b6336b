//! A broker in restricted environments: volumes with other directories, few file descriptors, little
//! address space, and directories where it may only access its own. It either works there or
//! reports what is missing.

use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use ottla_tests::broker::{LaunchOptions, ottla_program};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Requirement, Suite, Tool, wait};
use tempfile::TempDir;

/// The user id of a broker that does not run as root.
const UNPRIVILEGED_USER: u32 = 65534;
const DEADLINE: Duration = Duration::from_secs(30);

pub(crate) fn suite() -> Suite {
    use Requirement::{Program, Root};
    let switches_users = [Root, Program("setpriv")];
    let mounts = [Root, Program("unshare"), Program("mount")];
    let mut suite = Suite::new(&[]);
    suite
        .standalone(
            "a_volume_with_other_folders_can_be_the_data_directory",
            volume,
        )
        .standalone(
            "other_users_can_read_neither_new_nor_existing_data",
            permissions,
        )
        .standalone("man_pages_are_for_all_users", man_pages)
        .standalone(
            "connections_cannot_take_the_descriptors_of_the_log",
            descriptors,
        )
        .standalone(
            "more_partitions_than_descriptors_are_written_and_read",
            partitions,
        )
        .standalone(
            "little_address_space_is_enough_for_long_segments",
            address_space,
        )
        .standalone_needing(
            &switches_users,
            "a_directory_below_an_unreadable_one_can_be_used",
            below_an_unreadable_one,
        )
        .standalone_needing(
            &switches_users,
            "a_missing_permission_is_reported",
            missing_permission,
        )
        .standalone_needing(&mounts, "a_file_system_without_a_size_is_not_full", ramfs);
    suite
}

/// A command prefix that runs a shell script before the broker.
fn running_first(script: &str) -> Vec<String> {
    ["sh", "-c", &format!("{script}; exec \"$0\" \"$@\"")]
        .map(str::to_owned)
        .into()
}

fn start(place: LaunchOptions) -> BrokerProcess {
    let settings = BrokerSettings {
        launch: place,
        ..BrokerSettings::default()
    };
    BrokerProcess::start(BrokerKind::Ottla, settings).unwrap_or_else(|error| panic!("{error}"))
}

fn ottla(broker: &BrokerProcess, arguments: &[&str]) -> Tool {
    let program = ottla_program().expect("the program can be built");
    Tool::program(program)
        .args(arguments)
        .args(["-b", &broker.bootstrap()])
}

/// Checks that the broker stores a record and returns it, also after a restart.
fn check_records(broker: &mut BrokerProcess) {
    let consume = ["consume", "things", "--from", "earliest", "--exit-at-end"];
    ottla(broker, &["produce", "things"])
        .stdin("one\n")
        .succeed();
    assert_eq!(ottla(broker, &consume).succeed().lines(), ["one"]);
    broker.restart().unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(ottla(broker, &consume).succeed().lines(), ["one"]);
}

fn volume() {
    let volume = TempDir::new().expect("there is room for a folder");
    let other_directories = [
        "lost+found",
        ".snapshot",
        ".Trash-1000",
        "System Volume Information",
        "to-delete",
    ];
    for name in other_directories {
        let directory = volume.path().join(name);
        std::fs::create_dir(&directory).expect("the folder is empty");
        std::fs::write(directory.join("file"), "theirs").expect("it was made just now");
    }
    let mut broker = start(LaunchOptions {
        data: Some(volume.path().to_owned()),
        ..LaunchOptions::default()
    });
    check_records(&mut broker);
    for name in other_directories {
        let file = volume.path().join(name).join("file");
        assert_eq!(
            std::fs::read_to_string(file).ok().as_deref(),
            Some("theirs"),
            "{name}"
        );
    }
}

fn permissions() {
    let root = TempDir::new().expect("there is room for a folder");
    let path = |name: &str| root.path().join(name);
    for name in ["data", "data/theirs", "store", "tables"] {
        std::fs::create_dir(path(name)).expect("the folder is empty");
        set_mode(&path(name), 0o755);
    }
    let url = |name| format!("file://{}", path(name).display());
    let mut settings = BrokerSettings::quick()
        .with("ottla.remote.url", &url("store"))
        .with("ottla.capture.url", &url("tables"));
    settings.launch.data = Some(path("data"));
    settings.launch.command_prefix = running_first("umask 022");
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    ottla(&broker, &["produce", "things"])
        .stdin("one\n")
        .succeed();
    ottla(
        &broker,
        &["capture", "create", "things", "--topic", "things"],
    )
    .succeed();
    wait::until("the store and the table exist", DEADLINE, || {
        (path("store/v1/owners").exists() && path("tables/things/metadata").exists()).then_some(())
    });
    let open_to_others = |depth: &str| {
        let find = Tool::program("find").arg(root.path());
        let find = find.args([
            "-mindepth",
            "1",
            "-maxdepth",
            depth,
            "-perm",
            "/o=rwx",
            "-printf",
            "%P\n",
        ]);
        let mut found = Vec::from_iter(find.succeed().stdout.lines().map(str::to_owned));
        found.sort();
        found
    };
    let not_ours = ["data/theirs", "store", "tables"];
    broker.kill();
    assert_eq!(open_to_others("99"), not_ours);

    Tool::program("chmod")
        .args(["-R", "o+rX"])
        .arg(root.path())
        .succeed();
    broker.start_again().expect("it starts again");
    broker.kill();
    assert_eq!(open_to_others("2"), not_ours);
}

fn man_pages() {
    let directory = TempDir::new().expect("there is room for a folder");
    Tool::program("sh")
        .args(["-c", "umask 022; exec \"$0\" man \"$1\""])
        .arg(ottla_program().expect("the program can be built"))
        .arg(directory.path())
        .succeed();
    let page = directory.path().join("ottla.1").metadata();
    assert_eq!(page.expect("it exists").permissions().mode() & 0o777, 0o644);
}

fn descriptors() {
    const LIMIT: usize = 150;
    let mut broker = start(LaunchOptions {
        command_prefix: running_first(&format!("ulimit -n {LIMIT}")),
        ..LaunchOptions::default()
    });
    let connect = || TcpStream::connect_timeout(&broker.address(), Duration::from_millis(100));
    let mut connections: Vec<TcpStream> = (0..2 * LIMIT).filter_map(|_| connect().ok()).collect();
    let log_contains = |text: &str| broker.log().contains(text).then_some(());
    wait::until("connections are refused", DEADLINE, || {
        log_contains("connections are refused")
    });
    let files = broker.open_resources().expect("it runs").files;
    assert!(files < LIMIT, "{files} of {LIMIT} are open");
    connections.clear();
    // New connections are accepted again, and new partitions get files.
    check_records(&mut broker);
    assert_eq!(broker.ended(), None);
}

fn partitions() {
    let mut broker = start(LaunchOptions {
        command_prefix: running_first("ulimit -n 128"),
        ..LaunchOptions::default()
    });
    ottla(&broker, &["topic", "create", "many", "--partitions", "100"]).succeed();
    let lines: Vec<String> = (0..5_000).map(|number| number.to_string()).collect();
    for _ in 0..2 {
        let produce = ottla(&broker, &["produce", "many"]);
        produce.stdin(lines.join("\n")).succeed();
    }
    let consume = ["consume", "many", "--from", "earliest", "--exit-at-end"];
    let mut read: Vec<u32> = (ottla(&broker, &consume).succeed().lines().iter())
        .map(|line| line.parse().expect("only numbers were sent"))
        .collect();
    read.sort_unstable();
    let twice: Vec<u32> = (0..5_000).flat_map(|number| [number, number]).collect();
    assert_eq!(read, twice);
    assert_eq!(broker.ended(), None);
}

fn address_space() {
    let mut broker = start(LaunchOptions {
        command_prefix: running_first("ulimit -v 3000000"),
        ..LaunchOptions::default()
    });
    // If a gibibyte of address space were mapped for each segment, three segments would exceed the
    // limit.
    ottla(&broker, &["topic", "create", "many", "--partitions", "50"]).succeed();
    let line = "x".repeat(100_000);
    let produce = ottla(&broker, &["produce", "many"]);
    produce.stdin(vec![line.as_str(); 500].join("\n")).succeed();
    let consume = ["consume", "many", "--from", "earliest", "--exit-at-end"];
    assert_eq!(ottla(&broker, &consume).succeed().lines().len(), 500);
    check_records(&mut broker);
}

/// A directory that others can enter but not read, with a data directory of the broker in it.
fn unreadable_with_own() -> (TempDir, LaunchOptions) {
    let unreadable = TempDir::new().expect("there is room for a folder");
    let data = unreadable.path().join("data");
    std::fs::create_dir(&data).expect("the folder is empty");
    std::os::unix::fs::chown(&data, Some(UNPRIVILEGED_USER), Some(UNPRIVILEGED_USER))
        .expect("root may");
    let place = LaunchOptions {
        data: Some(data),
        command_prefix: [
            "setpriv",
            "--reuid=65534",
            "--regid=65534",
            "--clear-groups",
        ]
        .map(str::to_owned)
        .into(),
        ..LaunchOptions::default()
    };
    (unreadable, place)
}

fn set_mode(directory: &Path, mode: u32) {
    std::fs::set_permissions(directory, PermissionsExt::from_mode(mode)).expect("it is ours");
}

fn below_an_unreadable_one() {
    let (unreadable, place) = unreadable_with_own();
    set_mode(unreadable.path(), 0o711);
    check_records(&mut start(place));
}

fn missing_permission() {
    let (unreadable, place) = unreadable_with_own();
    set_mode(unreadable.path(), 0o700);
    let settings = BrokerSettings {
        launch: place,
        ..BrokerSettings::default()
    };
    let Err(error) = BrokerProcess::start(BrokerKind::Ottla, settings) else {
        panic!("it cannot have entered {}", unreadable.path().display())
    };
    let expected = format!(
        "user {UNPRIVILEGED_USER} cannot access or write to {}",
        unreadable.path().display()
    );
    assert!(error.contains(&expected), "no {expected:?} in {error}");
}

fn ramfs() {
    let directory = TempDir::new().expect("there is room for a folder");
    let at = directory.path().display();
    let mount = running_first(&format!("mount -t ramfs ramfs '{at}'"));
    let unshare = ["unshare", "--mount", "--"].map(str::to_owned).into_iter();
    let broker = start(LaunchOptions {
        data: Some(directory.path().to_owned()),
        command_prefix: unshare.chain(mount).collect(),
        ..LaunchOptions::default()
    });
    ottla(&broker, &["produce", "things"])
        .stdin("one\n")
        .succeed();
}
