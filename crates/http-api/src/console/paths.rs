//! Links to pages. Any name fits into one segment of a path.

use ottla_protocol::Offset;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

pub(super) const CLUSTER: &str = "/ui/";
pub(super) const TOPICS: &str = "/ui/topics";
pub(super) const GROUPS: &str = "/ui/groups";
pub(super) const JOBS: &str = "/ui/jobs";
pub(super) const LINKS: &str = "/ui/links";
pub(super) const TENANTS: &str = "/ui/tenants";
pub(super) const DEAD_LETTERS: &str = "/ui/dead-letters";
pub(super) const CHARTS: &str = "/ui/charts";
pub(super) const SCHEMAS: &str = "/ui/schemas";
pub(super) const REGISTER_SCHEMA: &str = "/ui/register-schema";
pub(super) const USERS: &str = "/ui/users";
pub(super) const ACLS: &str = "/ui/acls";
pub(super) const QUOTAS: &str = "/ui/quotas";
pub(super) const ROLES: &str = "/ui/roles";
/// In the place of a link that would be too long.
pub(super) const TOO_LONG: &str = "/ui/too-long";
/// The parameter that names the action which has led to a page.
pub(super) const DONE: &str = "done";

/// Stands before names that browsers would take for steps in a path, also if they were encoded.
const MARK: char = '~';
/// The port rejects much longer requests, and a page of such links would be huge.
const LINK_BYTES_MAX: usize = 12 << 10;

pub(super) fn topic(name: &str) -> String {
    below(TOPICS, name)
}

/// The page of a single record.
pub(super) fn record(topic: &str, partition: i32, offset: Offset) -> String {
    format!(
        "{}/messages?record={partition}:{offset}",
        self::topic(topic)
    )
}

pub(super) fn group(id: &str) -> String {
    below(GROUPS, id)
}

pub(super) fn tenant(name: &str) -> String {
    below(TENANTS, name)
}

pub(super) fn link(name: &str) -> String {
    below(LINKS, name)
}

pub(super) fn job(name: &str) -> String {
    below(JOBS, name)
}

/// The list of jobs, filtered by the name of a topic, which needs no encoding.
pub(super) fn jobs_matching(topic: &str) -> String {
    format!("{JOBS}?q={topic}")
}

pub(super) fn dead_letters(group: &str) -> String {
    below(DEAD_LETTERS, group)
}

pub(super) fn subject(name: &str) -> String {
    below(SCHEMAS, name)
}

pub(super) fn broker(id: impl std::fmt::Display) -> String {
    format!("/ui/brokers/{id}")
}

pub(super) fn acls_of(principal: &str) -> String {
    with_query(ACLS, &[("principal", principal)])
}

pub(super) fn action(action: &str) -> String {
    format!("/ui/actions/{action}")
}

pub(super) fn action_on(action: &str, name: &str) -> String {
    below(&self::action(action), name)
}

pub(super) fn with_query(path: &str, query: &[(&str, &str)]) -> String {
    if query.is_empty() {
        return path.to_owned();
    }
    let mut encoder = form_urlencoded::Serializer::new(String::new());
    bounded(format!("{path}?{}", encoder.extend_pairs(query).finish()))
}

fn below(directory: &str, name: &str) -> String {
    bounded(match name {
        "" | "." | ".." => format!("{directory}/{MARK}{name}"),
        _ if name.starts_with(MARK) => format!("{directory}/{MARK}{}", encoded(name)),
        _ => format!("{directory}/{}", encoded(name)),
    })
}

fn bounded(link: String) -> String {
    if link.len() > LINK_BYTES_MAX {
        TOO_LONG.to_owned()
    } else {
        link
    }
}

/// From a segment that is decoded already.
pub(super) fn name_in(segment: &str) -> &str {
    segment.strip_prefix(MARK).unwrap_or(segment)
}

pub(super) fn encoded(name: &str) -> String {
    // The tilde is encoded too, because it is the `MARK`.
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(name, ENCODED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_one_segment() {
        let links = ["a/b?é", "..", "", "~x"].map(group);
        let expected = ["a%2Fb%3F%C3%A9", "~..", "~", "~%7Ex"];
        assert_eq!(links, expected.map(|it| format!("/ui/groups/{it}")));
        assert_eq!(["~..", "~", "~~x"].map(name_in), ["..", "", "~x"]);
    }
}
