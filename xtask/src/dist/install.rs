//! Installs the packages, and what `cargo install` builds from the repository, each on a root file
//! system without any trace of Ottla. There it starts a broker, and runs the first example of the README.
//!
//! The root file system for the archive has nothing else but a source of randomness. The others are
//! Debian's smallest.

use std::path::{Path, PathBuf};

use crate::shell::{self, CommandResult};

/// Starts a broker, produces and consumes with the program at `$1`, in the root file system in
/// which this runs.
const SMOKE_TEST: &str = r#"
set -e
"$1" serve --listen 127.0.0.1:19592 --peer-listen 127.0.0.1:0 --http none --data /tmp/ottla-$$ 2>/tmp/ottla.log &
broker=$!
trap 'kill $broker; wait' EXIT
export OTTLA_BOOTSTRAP_SERVERS=127.0.0.1:19592
until "$1" health >/dev/null 2>&1; do kill -0 $broker; done
echo hello | "$1" produce greetings
test "$("$1" consume greetings --from earliest --exit-at-end)" = hello
"$1" --version
"#;

pub(super) fn test_installations(
    directory: &Path,
    archive: &Path,
    package: &Path,
) -> CommandResult {
    install_archive(&directory.join("root-archive"), archive)?;
    let debian = directory.join("root-debian");
    shell::run(
        shell::command("debootstrap")
            .args(["--variant=minbase", "stable"])
            .arg(&debian),
    )?;
    let cargo = install_with_cargo(&debian)?;
    println!("installed by cargo: {}", cargo.display());
    let inside = debian.join("tmp/ottla.deb");
    std::fs::copy(package, &inside).map_err(|error| error.to_string())?;
    run_in_chroot(&debian, &["dpkg", "--install", "/tmp/ottla.deb"])?;
    run_in_chroot(&debian, &["sh", "-c", SMOKE_TEST, "sh", "/usr/bin/ottla"])?;
    run_in_chroot(
        &debian,
        &[
            "su",
            "-s",
            "/bin/sh",
            "ottla",
            "-c",
            "ottla serve --config /etc/ottla/server.properties --print-config | grep log.dirs",
        ],
    )?;
    println!("installed by dpkg");
    Ok(())
}

/// Installs the wheel for this machine from `dist` into a new virtual environment.
pub(super) fn test_wheel(directory: &Path, dist: &Path) -> CommandResult {
    let environment = directory.join("venv");
    shell::run(
        shell::command("python3")
            .args(["-m", "venv"])
            .arg(&environment),
    )?;
    let mut install = shell::command(environment.join("bin/pip"));
    install.args(["install", "--no-index", "ottla", "--find-links"]);
    shell::run(install.arg(dist))?;
    let mut test = shell::command("sh");
    test.args(["-c", SMOKE_TEST, "sh"]).current_dir(directory);
    shell::run(test.arg(environment.join("bin/ottla")))?;
    println!("installed from the wheel");
    Ok(())
}

/// Installs the npm package into a new project.
pub(super) fn test_npm_package(directory: &Path, package: &Path) -> CommandResult {
    let project = directory.join("npm");
    shell::clear_directory(&project)?;
    let mut install = shell::command("npm");
    install.args([
        "install",
        "--offline",
        "--no-audit",
        "--no-fund",
        "--prefix",
    ]);
    shell::run(install.arg(&project).arg(package))?;
    let mut test = shell::command("sh");
    test.args(["-c", SMOKE_TEST, "sh", "node_modules/.bin/ottla"]);
    shell::run(test.current_dir(project))?;
    println!("installed from the npm package");
    Ok(())
}

/// Runs the programs that were installed from the archive and from the wheel with other C libraries.
pub(super) fn test_name_lookups(directory: &Path) -> CommandResult {
    let programs = ["root-archive", "venv"].map(|it| directory.join(it).join("bin/ottla"));
    shell::run(shell::command(shell::root().join("xtask/package/name-lookups.sh")).args(programs))
}

/// Runs the program for aarch64 in an emulator, as the broker and as its client.
pub(super) fn test_emulated(directory: &Path, archive: &Path) -> CommandResult {
    const EMULATOR: &str = "qemu-aarch64-static";
    shell::find_program(EMULATOR).ok_or_else(|| {
        format!("{EMULATOR} is missing. On Debian, run: apt-get install qemu-user-static")
    })?;
    let root = directory.join("root-aarch64");
    shell::clear_directory(&root)?;
    unpack(archive, &root)?;
    let script = SMOKE_TEST
        .replace("\"$1\"", &format!("{EMULATOR} \"$1\""))
        .replace("/tmp/", "./");
    shell::run(
        shell::command("sh")
            .args(["-c", &script, "sh", "bin/ottla"])
            .current_dir(&root),
    )?;
    println!("installed from the archive for aarch64, and run in an emulator");
    Ok(())
}

fn unpack(archive: &Path, root: &Path) -> CommandResult {
    shell::run(
        shell::command("tar")
            .arg("-xzf")
            .arg(archive)
            .arg("--strip-components=1")
            .arg("-C")
            .arg(root),
    )
}

/// There is no shell in this root file system: the broker runs inside, and its clients outside.
fn install_archive(root: &Path, archive: &Path) -> CommandResult {
    for directory in ["tmp", "dev"] {
        std::fs::create_dir_all(root.join(directory)).map_err(|error| error.to_string())?;
    }
    // Every system has these, containers too.
    for (name, minor) in [("random", "8"), ("urandom", "9")] {
        let mut make = shell::command("mknod");
        make.args(["-m", "444"]).arg(root.join("dev").join(name));
        shell::run(make.args(["c", "1", minor]))?;
    }
    unpack(archive, root)?;
    let script = SMOKE_TEST.replacen("\"$1\" serve", "chroot \"$2\" /bin/ottla serve", 1);
    let program = root.join("bin/ottla");
    shell::run(
        shell::command("sh")
            .args(["-c", &script, "sh"])
            .arg(&program)
            .arg(root),
    )?;
    println!("installed from the archive");
    Ok(())
}

fn install_with_cargo(debian: &Path) -> CommandResult<PathBuf> {
    let repository = format!("file://{}", shell::root().display());
    let target = debian.join("usr/local");
    let mut install = shell::cargo();
    install.args(["install", "--locked", "--git", &repository, "--root"]);
    install.arg(&target).arg("ottla-cli");
    // In a persistent target directory, cargo may take the program of another commit for that of this
    // one.
    shell::run(install.env_remove("CARGO_TARGET_DIR"))?;
    run_in_chroot(
        debian,
        &["sh", "-c", SMOKE_TEST, "sh", "/usr/local/bin/ottla"],
    )?;
    Ok(target.join("bin/ottla"))
}

fn run_in_chroot(root: &Path, command_line: &[&str]) -> CommandResult {
    shell::run(shell::command("chroot").arg(root).args(command_line))
}
