//! Rejects the changes of a switchover that a later command has taken over.
//!
//! A promotion without a claim, such as a failover, is the operator's own decision. It ends the cluster's part in a switchover,
//! so that no later command completes or undoes that one.

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{
    CLAIM, Claim, LinkSettings, MIRROR, MIRROR_CLAIM, PART, SwitchoverStatus, SwitchoverStep,
};

use super::{ConfigAlteration, MetadataError};
use crate::config::{MIRROR_HISTORY, MirrorConfig, REOPENED};
use crate::image::{Configs, MetadataImage, ResourceType};
use crate::record::{ConfigRecord, MetadataRecord};

fn check_claim(
    image: &MetadataImage,
    link: &str,
    claim: Option<&String>,
) -> Result<SwitchoverStatus, MetadataError> {
    let claim = claim.and_then(|it| Claim::decode(it));
    let status = image.switchover_status(link);
    status.filter(|it| claim >= Some(it.claim)).ok_or_else(|| {
        let text = format!("a later command has taken over the switchover of link {link}");
        MetadataError::new(ErrorCode::InvalidUpdateVersion, text)
    })
}

/// Checks the claim in a change of a link.
pub(super) fn settle_link_claim(
    image: &MetadataImage,
    name: &str,
    change: &ConfigAlteration,
    (current, next): (&Configs, &mut Configs),
) -> Result<(), MetadataError> {
    let is_primary = |configs: &Configs| LinkSettings::parse(configs).is_ok_and(|it| it.is_primary);
    if matches!(change, ConfigAlteration::Update(it) if it.contains_key(CLAIM)) {
        let before = check_claim(image, name, next.get(CLAIM))?.part;
        // A request that the client has sent twice can arrive after the next one.
        if let (Some(before), Some(after)) = (before, SwitchoverStatus::of(next).part)
            && (before.id, before.step) == (after.id, SwitchoverStep::Promoting)
        {
            next.insert(PART.to_owned(), before.encode());
        }
    } else if is_primary(next) && !is_primary(current) {
        next.remove(PART);
    }
    Ok(())
}

/// Checks and removes the claim in the next configs of a topic. Returns whether they had one.
pub(super) fn settle_mirror_claim(
    image: &MetadataImage,
    current: &Configs,
    next: &mut Configs,
) -> Result<bool, MetadataError> {
    let (Some(claim), Some(mirror)) = (next.remove(MIRROR_CLAIM), MirrorConfig::of(next)) else {
        return Ok(false);
    };
    let status = check_claim(image, &mirror.link, Some(&claim))?;
    if current.contains_key(MIRROR) && !mirror.is_mirror && status.closing().is_some() {
        let history = format!("{} {}{REOPENED}", mirror.generation, mirror.link);
        next.insert(MIRROR_HISTORY.to_owned(), history);
    }
    Ok(true)
}

/// The record that ends a link's part in a switchover, if it has one.
pub(super) fn leave_switchover(image: &MetadataImage, link: &str) -> Option<MetadataRecord> {
    image.link_note(link, PART)?;
    Some(MetadataRecord::Config(ConfigRecord {
        resource_type: ResourceType::Link.code(),
        resource_name: link.to_owned(),
        name: PART.to_owned(),
        value: None,
    }))
}
