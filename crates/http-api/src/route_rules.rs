//! Every route needs a permission rule in `tests/product/registry/routes.txt`, from which the suite `registry` makes its test.

use std::collections::BTreeSet;

use axum::routing::MethodFilter;

use crate::{console, gateway, registry};

const RULES: &str = include_str!("../../../tests/product/registry/routes.txt");
const ACTIONS: &str = "/ui/actions/";
const METHODS: [(&str, MethodFilter); 5] = [
    ("GET", MethodFilter::GET),
    ("POST", MethodFilter::POST),
    ("PUT", MethodFilter::PUT),
    ("PATCH", MethodFilter::PATCH),
    ("DELETE", MethodFilter::DELETE),
];

#[test]
fn every_route_has_a_permission_rule() {
    let lines = RULES.lines().filter(|it| !it.starts_with('#'));
    let with_rule = lines.filter_map(|line| {
        let mut parts = line.split(' ');
        let (method, path) = (parts.next()?, parts.next()?);
        // The name that follows an action is not part of the table of actions.
        let is_named_action = path.starts_with(ACTIONS) && path.ends_with('}');
        let path = path
            .rsplit_once('/')
            .filter(|_| is_named_action)
            .map_or(path, |it| it.0);
        Some(format!("{method} {path}"))
    });
    let with_rule = BTreeSet::from_iter(with_rule);
    let mut routes = BTreeSet::from(["GET /metrics".to_owned()]);
    for (methods, path) in registry::routes()
        .chain(gateway::routes())
        .chain(crate::iceberg::routes())
        .chain(console::routes())
    {
        for (name, _) in METHODS.iter().filter(|it| methods.or(it.1) == methods) {
            if path.starts_with(ACTIONS) {
                routes.extend(
                    console::action_names().map(|action| format!("{name} {ACTIONS}{action}")),
                );
            } else {
                routes.insert(format!("{name} {path}"));
            }
        }
    }
    let different = Vec::from_iter(routes.symmetric_difference(&with_rule));
    assert!(
        different.is_empty(),
        "add or remove these in tests/product/registry/routes.txt: {different:?}"
    );
}
