//! What the program says about itself.

use crate::broker::Broker;
use crate::command::Ottla;

#[test]
fn the_program_tells_its_version() {
    let version = Ottla::new("--version").succeed().stdout;
    assert!(version.contains(env!("CARGO_PKG_VERSION")), "{version}");
}

/// `OTTLA_BIN` can name a program of either kind, which then has to warn in both places or in neither.
#[test]
fn only_an_unoptimized_program_warns_that_it_is_one() {
    let warnings = |text: &str| text.matches("is not optimized").count();
    let broker = Broker::start();
    let perf = broker.ottla("perf produce --topic load -n 10").succeed();
    let in_log = warnings(&broker.log());
    assert_eq!(warnings(&perf.stderr), in_log);
    if std::env::var_os("OTTLA_BIN").is_none() {
        assert_eq!(in_log, usize::from(env!("BUILD_OPT_LEVEL") == "0"));
    }
}
