//! Checks that each link between pages leads to a file that exists, and to a heading that exists.

use std::path::Path;

use ottla_tests::{Suite, folders, standalone_cases};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        every_link_leads_to_a_file_and_a_heading,
        the_index_links_to_every_page,
        every_alert_links_to_its_runbook,
        links_and_headings_in_code_blocks_do_not_count,
    );
}

fn every_link_leads_to_a_file_and_a_heading() {
    let mut broken = Vec::new();
    for page in super::pages().expect("the manual can be read") {
        let path = folders::workspace().join(&page.name);
        let targets = local_targets(&page.text).filter(|target| !exists(&path, target));
        broken.extend(targets.map(|target| format!("{}: {target}", page.name)));
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

fn the_index_links_to_every_page() {
    let pages = super::pages().expect("the manual can be read");
    let index = pages.iter().find(|page| page.name == "docs/README.md");
    let linked: Vec<&str> = local_targets(&index.expect("there is an index").text).collect();
    let names = pages
        .iter()
        .filter_map(|page| page.name.strip_prefix("docs/"));
    let missing: Vec<&str> = names
        .filter(|name| *name != "README.md" && !linked.contains(name))
        .collect();
    assert!(missing.is_empty(), "docs/README.md lacks {missing:?}");
}

fn every_alert_links_to_its_runbook() {
    let rules = folders::workspace().join("docker/monitoring/alerts.yml");
    let rules = std::fs::read_to_string(rules).expect("the rules can be read");
    let runbooks: Vec<&str> = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("runbook: "))
        .collect();
    assert_eq!(runbooks.len(), rules.matches("- alert: ").count());
    let readme = folders::workspace().join("README.md");
    for runbook in runbooks {
        assert!(exists(&readme, runbook), "there is no {runbook}");
    }
}

fn links_and_headings_in_code_blocks_do_not_count() {
    let page = "## The `acks` setting (0, 1)\n[a](a.md#x), ![b](b.png), [c](https://example.com)\n\
                ```sh\n# comment [d](d.md)\n```\n";
    assert_eq!(local_targets(page).collect::<Vec<_>>(), ["a.md#x", "b.png"]);
    assert_eq!(anchors(page).collect::<Vec<_>>(), ["the-acks-setting-0-1"]);
}

fn exists(page: &Path, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = match file {
        "" => page.to_owned(),
        file => page.with_file_name(file),
    };
    if anchor.is_empty() {
        return path.exists();
    }
    std::fs::read_to_string(path).is_ok_and(|text| anchors(&text).any(|found| found == anchor))
}

/// The targets of all links and pictures, except those with a scheme such as `https:`.
fn local_targets(page: &str) -> impl Iterator<Item = &str> {
    prose(page)
        .flat_map(|line| line.split("](").skip(1))
        .filter_map(|rest| Some(rest.split_once(')')?.0))
        .filter(|target| !target.contains(':'))
}

/// The anchors that GitHub gives to the headings.
fn anchors(page: &str) -> impl Iterator<Item = String> {
    let headings = prose(page).filter(|line| line.starts_with('#'));
    headings.map(|heading| {
        let mut text = heading.trim_start_matches('#').trim().to_lowercase();
        text.retain(|character| character.is_alphanumeric() || " -_".contains(character));
        text.replace(' ', "-")
    })
}

/// The lines outside code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}
