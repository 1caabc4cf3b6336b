//! The archive and the Debian package.
//!
//! Both contain the static program, which has no dependencies, manual pages, completions, a systemd unit, and a server.properties
//! with every setting in a comment.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::VERSION;
use crate::shell::{self, CommandResult};

/// The first lines of the installed server.properties, with the service's data directory.
const SETTINGS_HEAD: &str = "\
# Settings of Ottla, by Kafka's names. `ottla serve --config FILE --print-config` tells what holds.
log.dirs=/var/lib/ottla
";

/// It has the paths of the Debian package.
const UNIT: &str = "ottla.service";

/// The package's maintainer scripts.
const SCRIPTS: [&str; 2] = ["postinst", "prerm"];

/// What the packages of all architectures have in common.
pub(super) struct PackageSources<'a> {
    /// A program that runs on this machine, and prints the manual pages and other texts.
    pub(super) native_program: &'a Path,
    /// The file with the licences of the dependencies.
    pub(super) licences: &'a Path,
    /// The directory for intermediate files.
    pub(super) work: &'a Path,
}

pub(super) struct BuiltPackages {
    pub(super) archive: PathBuf,
    pub(super) debian: PathBuf,
}

/// Writes both packages of the program to the directory.
pub(super) fn build(
    sources: &PackageSources<'_>,
    (architecture, program): (&str, &Path),
    directory: &Path,
) -> CommandResult<BuiltPackages> {
    let name = format!("ottla-{VERSION}-{architecture}-linux");
    let tree = sources.work.join(&name);
    fill(&tree, sources, program)?;
    let archive = directory.join(format!("{name}.tar.gz"));
    let mut pack = shell::command("tar");
    pack.args(["--owner=0", "--group=0", "--numeric-owner", "-czf"]);
    shell::run(pack.arg(&archive).arg("-C").arg(sources.work).arg(&name))?;
    Ok(BuiltPackages {
        archive,
        debian: debian(directory, &tree, architecture)?,
    })
}

/// Writes the files of the archive. The program prints all texts except those in xtask/package.
fn fill(tree: &Path, sources: &PackageSources<'_>, program: &Path) -> CommandResult {
    let output_of_program = |arguments: &[&str]| {
        shell::output_of(shell::command(sources.native_program).args(arguments))
    };
    let completions = |shell| output_of_program(&["completions", shell]);
    let manual = tree.join("share/man/man1");
    let settings = format!(
        "{SETTINGS_HEAD}\n{}",
        output_of_program(&["serve", "--print-template"])?
    );
    let read = |file: PathBuf| {
        fs::read_to_string(&file).map_err(|error| format!("{}: {error}", file.display()))
    };
    // The archive is unpacked into /usr/local.
    let unit = read(package_directory().join(UNIT))?;
    let unit = unit
        .replace("=/usr/bin/", "=/usr/local/bin/")
        .replace(" /etc/", " /usr/local/etc/");
    let texts = [
        (
            "share/bash-completion/completions/ottla",
            completions("bash")?,
        ),
        ("share/zsh/site-functions/_ottla", completions("zsh")?),
        (
            "share/fish/vendor_completions.d/ottla.fish",
            completions("fish")?,
        ),
        ("lib/systemd/system/ottla.service", unit),
        (
            "lib/sysusers.d/ottla.conf",
            read(package_directory().join("ottla.sysusers"))?,
        ),
        ("etc/ottla/server.properties", settings),
        (
            "share/doc/ottla/README.md",
            read(shell::root().join("README.md"))?,
        ),
        (
            "share/doc/ottla/DEPENDENCIES.txt",
            read(sources.licences.to_owned())?,
        ),
        (
            "share/doc/ottla/copyright",
            read(shell::root().join("LICENSE"))?,
        ),
    ];
    let write = || -> io::Result<()> {
        for (name, text) in &texts {
            put(&tree.join(name), text.as_bytes(), 0o644)?;
        }
        fs::create_dir_all(&manual)?;
        put(&tree.join("bin/ottla"), &fs::read(program)?, 0o755)
    };
    write().map_err(|error| format!("cannot fill {}: {error}", tree.display()))?;
    output_of_program(&["man", &manual.display().to_string()]).map(drop)
}

fn package_directory() -> PathBuf {
    shell::root().join("xtask/package")
}

fn put(file: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    fs::create_dir_all(file.parent().expect("it is a file's"))?;
    fs::write(file, bytes)?;
    fs::set_permissions(file, PermissionsExt::from_mode(mode))
}

/// Builds the Debian package: the same files where Debian expects them, with the control files.
fn debian(directory: &Path, tree: &Path, architecture: &str) -> CommandResult<PathBuf> {
    let architecture = match architecture {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let root = tree.with_file_name(format!("debian-{architecture}"));
    let write_tree = || -> io::Result<()> {
        for (from, to) in [
            ("bin", "usr/bin"),
            ("share", "usr/share"),
            ("lib", "usr/lib"),
            ("etc", "etc"),
        ] {
            copy(&tree.join(from), &root.join(to))?;
        }
        let unit = fs::read(package_directory().join(UNIT))?;
        put(
            &root.join("usr/lib/systemd/system").join(UNIT),
            &unit,
            0o644,
        )?;
        let control = format!(
            "Package: ottla\nVersion: {VERSION}\nArchitecture: {architecture}\nSection: net\nPriority: optional\n\
             Maintainer: The Ottla project <ottla@localhost>\nDepends: passwd\n\
             Description: log broker that speaks the Kafka protocol\n \
             One static program: a broker that any Kafka client can use, a cluster of\n \
             them without any other service, and the command line for both.\n"
        );
        put(&root.join("DEBIAN/control"), control.as_bytes(), 0o644)?;
        let conffiles = b"/etc/ottla/server.properties\n";
        put(&root.join("DEBIAN/conffiles"), conffiles, 0o644)?;
        for script in SCRIPTS {
            let text = fs::read(package_directory().join(script))?;
            put(&root.join("DEBIAN").join(script), &text, 0o755)?;
        }
        Ok(())
    };
    write_tree().map_err(|error| format!("cannot fill {}: {error}", root.display()))?;
    let package = directory.join(format!("ottla_{VERSION}_{architecture}.deb"));
    let mut build = shell::command("dpkg-deb");
    build.args(["--root-owner-group", "--build"]);
    shell::run(build.arg(&root).arg(&package))?;
    Ok(package)
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))?;
        }
        return Ok(());
    }
    fs::copy(from, to).map(drop)
}
