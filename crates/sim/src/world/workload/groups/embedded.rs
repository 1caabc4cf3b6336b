//! What classic consumers put into JoinGroup and SyncGroup, in version 1, and how their leader
//! assigns.

use bytes::Bytes;
use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};
use ottla_protocol::messages::join_group_response::JoinGroupResponseMember;
use ottla_protocol::messages::sync_group_request::SyncGroupRequestAssignment;

use super::group::{TOPICS, Unit, Units, by_topic};

const VERSION: i16 = 1;
const NO_USER_DATA: i32 = -1;

/// The subscription to all topics of a member that still has these partitions.
pub(super) fn subscription(owned: &Units) -> Bytes {
    let mut to = FieldWriter::with_capacity(64);
    to.i16(VERSION);
    to.old_array(&TOPICS, |to, (name, _)| to.old_string(name));
    to.i32(NO_USER_DATA);
    write_partitions(&mut to, owned);
    to.into_bytes().into()
}

/// Deals the partitions out in turn. One that another member still has goes to nobody: that member
/// revokes it and joins again (KIP-429).
pub(super) fn assign(members: &[JoinGroupResponseMember]) -> Vec<SyncGroupRequestAssignment> {
    let mut members = Vec::from_iter(members);
    members.sort_by_key(|it| it.member_id.as_str());
    let owned = members.iter().map(|it| read_owned(&it.metadata));
    let owned: Vec<Units> = owned.map(|it| it.expect("a member wrote it")).collect();
    let topics = TOPICS.iter().enumerate();
    let all =
        topics.flat_map(|(topic, (_, count))| (0..*count).map(move |it| Unit::active(topic, it)));
    let assignments = members.iter().enumerate().map(|(position, member)| {
        let is_free = |unit: &Unit| {
            let mut owners = owned.iter().enumerate();
            owners.all(|(owner, units)| owner == position || !units.contains(unit))
        };
        let share = all.clone().skip(position).step_by(members.len());
        let mut to = FieldWriter::with_capacity(64);
        to.i16(VERSION);
        write_partitions(&mut to, &share.filter(is_free).collect());
        to.i32(NO_USER_DATA);
        SyncGroupRequestAssignment::default()
            .with_member_id(member.member_id.clone())
            .with_assignment(to.into_bytes().into())
    });
    assignments.collect()
}

pub(super) fn read_assignment(assignment: &[u8]) -> Result<Units, FieldError> {
    if assignment.is_empty() {
        return Ok(Units::new());
    }
    let mut from = FieldReader::new(assignment);
    from.i16()?;
    read_partitions(&mut from)
}

fn read_owned(subscription: &[u8]) -> Result<Units, FieldError> {
    let mut from = FieldReader::new(subscription);
    from.i16()?;
    from.old_array(2, FieldReader::old_string)?;
    from.old_nullable_bytes()?;
    read_partitions(&mut from)
}

fn write_partitions(to: &mut FieldWriter, units: &Units) {
    to.old_array(&by_topic(units, false), |to, (topic, numbers)| {
        to.old_string(TOPICS[*topic].0);
        to.old_array(numbers, |to, number| to.i32(*number));
    });
}

fn read_partitions(from: &mut FieldReader<'_>) -> Result<Units, FieldError> {
    let topics = from.old_array(6, |from| {
        let name = from.old_string()?;
        let topic = TOPICS.iter().position(|(known, _)| *known == name);
        let topic = topic.expect("only topics of the subscription are assigned");
        from.old_array(4, |from| Ok(Unit::active(topic, from.i32()?)))
    })?;
    Ok(topics.into_iter().flatten().collect())
}
