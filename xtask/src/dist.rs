//! `cargo xtask dist`: all files of a release.
//!
//! | file in the build directory's `dist` | contents |
//! |---|---|
//! | `ottla-VERSION-ARCH-linux.tar.gz` | `bin`, `etc`, `lib`, `share`: to be unpacked over /usr/local or anywhere |
//! | `ottla_VERSION_ARCH.deb` | the same for Debian and its derivatives, with a service |
//! | `ottla-VERSION-py3-none-….whl`, `ottla-VERSION-npm.tgz` | the program for test suites in Python and Node.js |
//! | `ottla-VERSION-image.tar.gz`, `ottla-VERSION-shell-image.tar.gz` | the images for this machine's architecture, for `docker load` |
//! | `ottla-VERSION.tgz` | the Helm chart |
//! | `DEPENDENCIES.txt` | the libraries in the program, with their licences |
//! | `SHA256SUMS` | the checksums of the other files |
//!
//! [`install`] tests the archives and the package, each on a root file system of its own, the wheel and the npm package.

mod install;
mod licences;
mod packages;

use clap::Args;
use packages::PackageSources;

use crate::docker::{self, BuildProfile, build_static, build_static_for_arm, has_arm_toolchain};
use crate::shell::{self, CommandResult};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// With where to get each. The packages for tests need only the first.
const NEEDED_PROGRAMS: [(&str, &str); 3] = [
    ("python3", "install Python 3.14 or newer"),
    ("dpkg-deb", "install Debian's package dpkg"),
    ("helm", "see https://helm.sh"),
];

#[derive(Args)]
pub(crate) struct DistArgs {
    /// Install each package on a clean root file system and have it serve there (needs root, debootstrap, and qemu-user-static for aarch64)
    #[arg(long)]
    prove: bool,
    /// Use an unoptimized program, which is built sooner
    #[arg(long)]
    quick: bool,
    /// Leave out the packages for aarch64, even if its toolchain is installed
    #[arg(long)]
    native_only: bool,
    /// Build only the Python wheel and the npm package, which need no other tool than Python 3.14
    #[arg(long, conflicts_with = "prove")]
    test_packages_only: bool,
}

pub(crate) fn run(arguments: &DistArgs) -> CommandResult {
    let needed = if arguments.test_packages_only {
        &NEEDED_PROGRAMS[..1]
    } else {
        &NEEDED_PROGRAMS
    };
    for (name, advice) in needed {
        shell::find_program(name).ok_or_else(|| format!("{name} is missing: {advice}"))?;
    }
    let profile = if arguments.quick {
        BuildProfile::Dev
    } else {
        BuildProfile::Release
    };
    let [directory, work] = &["dist", "dist-work"].map(|it| shell::build_directory().join(it));
    [directory, work]
        .into_iter()
        .try_for_each(|it| shell::clear_directory(it))?;
    let (program, licences) = (&build_static(profile)?, &directory.join("DEPENDENCIES.txt"));
    shell::write(licences, &licences::of_dependencies()?)?;
    let mut programs = vec![(std::env::consts::ARCH, program.clone())];
    if !arguments.native_only && std::env::consts::ARCH != "aarch64" {
        match has_arm_toolchain() {
            Ok(()) => programs.push(("aarch64", build_static_for_arm(profile)?)),
            Err(reason) => println!("There are no packages for aarch64, because {reason}"),
        }
    }
    let mut pack = shell::command("python3");
    pack.arg("packages/build.py")
        .args(programs.iter().map(|it| &it.1));
    shell::run(pack.arg(directory).arg("--dependencies").arg(licences))?;
    if arguments.test_packages_only {
        return Ok(());
    }
    let sources = PackageSources {
        native_program: program,
        licences,
        work,
    };
    let built = programs.iter().map(|(architecture, program)| {
        packages::build(&sources, (architecture, program), directory)
    });
    let built = built.collect::<CommandResult<Vec<_>>>()?;
    docker::save_images(program, VERSION, directory)?;
    let mut chart = shell::command("helm");
    chart.args([
        "package",
        "docker/chart",
        "--version",
        VERSION,
        "--app-version",
        VERSION,
        "--destination",
    ]);
    shell::run(chart.arg(directory))?;
    let sums = shell::output_of(
        shell::command("sh")
            .args(["-c", "sha256sum *"])
            .current_dir(directory),
    )?;
    shell::write(&directory.join("SHA256SUMS"), &sums)?;
    print!("The files are in {}:\n{sums}", directory.display());
    if arguments.prove {
        install::test_installations(work, &built[0].archive, &built[0].debian)?;
        install::test_wheel(work, directory)?;
        install::test_npm_package(work, &directory.join(format!("ottla-{VERSION}-npm.tgz")))?;
        install::test_name_lookups(work)?;
        built[1..]
            .iter()
            .try_for_each(|it| install::test_emulated(work, &it.archive))?;
    }
    Ok(())
}
