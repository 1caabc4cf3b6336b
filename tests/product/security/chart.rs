//! What the Helm chart shows to the other users of a node.

use ottla_tests::{Requirement, Suite, Tool, folders};

pub(crate) fn add_to(suite: &mut Suite) {
    suite.standalone_needing(
        &[Requirement::Program("helm")],
        "the_chart_passes_no_password_as_an_argument",
        arguments,
    );
}

fn arguments() {
    let rendered = Tool::program("helm")
        .args(["template", "ottla", "--set"])
        .arg("auth.adminSecretName=admin,auth.userSecretNames={ann},tls.secretName=tls")
        .arg(folders::workspace().join("docker/chart"))
        .succeed();
    // Kubernetes replaces `$(NAME)` by the value of that variable.
    let references = rendered.stdout.split("$(").skip(1);
    let names = Vec::from_iter(references.filter_map(|it| Some(it.split_once(')')?.0)));
    assert!(names.contains(&"USERNAME"), "{names:?}");
    let is_secret = |name: &&str| name.contains("PASSWORD") || name.contains("SECRET");
    assert!(!names.iter().any(is_secret), "{names:?}");
    rendered.expect_text("sasl.password=${env:OTTLA_FOUNDING_PASSWORD}");
}
