//! Text that people and other clusters write: files, single values, and the configs of jobs and links. The first byte chooses the parser.

#![no_main]

use std::collections::BTreeMap;

use libfuzzer_sys::fuzz_target;
use ottla_config::text::{DecodeTextError, decode};
use ottla_job_rules::hold::MissedRecords;
use ottla_metadata::acl::{AclHost, NamedNetworks};
use ottla_protocol::CleanupPolicy;
use ottla_protocol::address::{Address, parse_named};
use ottla_protocol::extensions::function_state::{KEY_RULE, KeyRule};
use ottla_protocol::extensions::job_definition::JobDefinition;
use ottla_protocol::extensions::links::{CLAIM, LinkSettings, PART, SwitchoverStatus};
use ottla_protocol::extensions::partition_counts::EarlierCounts;
use ottla_protocol::principals::check_principal_type;
use ottla_protocol::types::TopicId;
use ottla_security::aws_signature::AwsRegion;
use ottla_security::oauth::parameters::are_further_parameters;

/// The standard library has to find the same text.
fn file(bytes: &[u8]) {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let (units, odd) = rest.as_chunks();
        let units = Vec::from_iter(units.iter().copied().map(unit));
        String::from_utf16(&units).ok().filter(|_| odd.is_empty())
    };
    let expected = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    };
    let decoded = decode(bytes);
    let expected = expected.filter(|it| !it.contains('\0'));
    assert_eq!(decoded.as_deref().ok(), expected.as_deref());
    if let Err(DecodeTextError::ZeroBytes { line } | DecodeTextError::Invalid { line }) = decoded {
        assert!((1..=bytes.len()).contains(&line));
    }
}

fn addresses(text: &str) {
    let mut found = Address::parse_list(text).unwrap_or_default();
    assert!(found.iter().all(|it| !it.host.is_empty() && it.port != 0));
    found.extend(parse_named(text).map(|it| it.1));
    for address in found {
        assert_eq!(Address::parse(&address.to_string()), Ok(address));
    }
    let (host, mut networks) = (AclHost::new(text), NamedNetworks::default());
    networks.add(&host);
    // A network contains the address with which it is written, and no client has an IPv4 address in the form of IPv6.
    if let Some(Ok(ip)) = text.split('/').next().map(str::parse::<std::net::IpAddr>)
        && ip == ip.to_canonical()
    {
        assert_eq!(networks.narrowest(ip).is_none(), host.is_bad_network());
    }
}

fn value(text: &str) {
    let _ = (CleanupPolicy::parse(text), check_principal_type(text));
    if let Ok(id) = text.parse::<TopicId>() {
        assert_eq!(id.to_string(), text);
    }
    if are_further_parameters(text) {
        assert!(!text.split('&').any(|it| it.starts_with("client_secret=")));
    }
    if let Some(region) = AwsRegion::of_host(text) {
        let endpoint = region.endpoint("glue");
        assert_eq!(endpoint.matches(['/', '@', ':', '?', '#']).count(), 4);
        assert_eq!(AwsRegion::of_host(&endpoint), Some(region));
    }
    let missed = MissedRecords::parse_list(text);
    let items = Vec::from_iter(missed.iter().map(ToString::to_string));
    assert_eq!(MissedRecords::parse_list(&items.join(",")), missed);
    let counts = EarlierCounts::of(Some(text), 48);
    assert!(counts.ancestors(47).all(|it| (0..47).contains(&it)));
}

/// Each line is `NAME=VALUE`.
fn configs(text: &str) {
    let lines = text.lines().filter_map(|it| it.split_once('='));
    let mut configs = BTreeMap::from_iter(lines.map(|it| (it.0.to_owned(), it.1.to_owned())));
    let _ = JobDefinition::parse(&configs);
    if let Ok(link) = LinkSettings::parse(&configs) {
        let _ = link.selects_topic("__a.b");
    }
    if let Some(rule) = KeyRule::of(&configs) {
        configs.insert(KEY_RULE.to_owned(), rule.items());
        assert_eq!(KeyRule::of(&configs), Some(rule));
    }
    let status = SwitchoverStatus::of(&configs);
    configs.insert(CLAIM.to_owned(), status.claim.encode());
    configs.extend(
        status
            .part
            .as_ref()
            .map(|it| (PART.to_owned(), it.encode())),
    );
    assert_eq!(SwitchoverStatus::of(&configs), status);
}

fuzz_target!(|input: &[u8]| {
    let Some((choice, rest)) = input.split_first() else {
        return;
    };
    match (choice % 4, str::from_utf8(rest)) {
        (1, Ok(text)) => addresses(text),
        (2, Ok(text)) => value(text),
        (3, Ok(text)) => configs(text),
        _ => file(rest),
    }
});
