//! Requests of the Kafka protocol that exceed a limit.

use std::io::{Read, Write};
use std::net::TcpStream;

use bytes::Bytes;
use ottla_client::TopicPartition;
use ottla_protocol::messages::describe_configs_request::DescribeConfigsResource;
use ottla_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use ottla_protocol::messages::{
    ApiRequest, DescribeConfigsRequest, GroupId, JoinGroupRequest, StrBytes, SyncGroupRequest,
};
use ottla_protocol::records::{Batch, BatchBuilder, Compression, compress, write_varlong};
use ottla_protocol::{ErrorCode, NodeId};
use ottla_tests::wait::until;

use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::SETTLED_WITHIN;

const MIB: usize = 1 << 20;

fn expect_closed(broker: &JobBroker, size_bytes: usize, body: &[u8]) {
    let mut socket = TcpStream::connect(broker.0.address()).unwrap();
    socket
        .write_all(&[&(size_bytes as u32).to_be_bytes(), body].concat())
        .unwrap();
    assert_eq!(socket.read(&mut [0]).unwrap_or(0), 0);
}

pub(super) fn request_size(broker: &JobBroker) {
    expect_closed(broker, 100 * MIB + 1, &[]);
}

pub(super) fn request_elements(broker: &JobBroker) {
    // Metadata of version 1, without a client ID, for topics with empty names.
    let (header, count) = ([0, 3, 0, 1, 0, 0, 0, 1, 0, 0], MIB + 1);
    let body = [
        &header[..],
        &(count as u32).to_be_bytes(),
        &vec![0; 2 * count],
    ]
    .concat();
    expect_closed(broker, body.len(), &body);
}

fn expect_rejected(broker: &JobBroker, topic: &str, batch: &Batch, text: &str) {
    let (access, partition) = (
        RecordAccess::at(&broker.0.bootstrap()),
        TopicPartition::new(topic, 0),
    );
    let appended = access
        .runtime
        .block_on(access.client.admin().append_batch(&partition, batch));
    let error = format!("{:?}", appended.expect_err(text));
    assert!(error.contains(text), "{error}");
}

/// Records with so many MiB of zeros each. Equal zstd frames are repeated, so that nothing large has to be compressed.
fn zeros(count: i64, value_mib: usize) -> Batch {
    let frame = |bytes: &[u8]| compress(Compression::Zstd, None, bytes).unwrap();
    let (mut builder, mut payload, one_mib) = (
        BatchBuilder::new(Compression::Zstd),
        Vec::new(),
        frame(&vec![0; MIB]),
    );
    for number in 0..count {
        builder.push(0, None, None, &[]);
        let (mut fields, mut head) = (vec![0], Vec::new());
        for field in [0, number, 0, (value_mib * MIB) as i64] {
            write_varlong(&mut fields, field);
        }
        write_varlong(&mut head, (fields.len() + value_mib * MIB + 1) as i64);
        payload.extend(
            [
                &frame(&[head, fields].concat())[..],
                &one_mib.repeat(value_mib),
                &frame(&[0]),
            ]
            .concat(),
        );
    }
    let (header, payload) = (builder.build().unwrap().header, payload.into());
    Batch { header, payload }.with_length_and_crc()
}

pub(super) fn batch_size(broker: &JobBroker) {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(0, None, Some(&vec![0; MIB]), &[]);
    expect_rejected(broker, "in", &builder.build().unwrap(), "max.message.bytes");
}

pub(super) fn decompressed_batch(broker: &JobBroker) {
    expect_rejected(broker, "in", &zeros(3, 700), "limit of 2147483648 bytes");
}

pub(super) fn decompressed_record(broker: &JobBroker) {
    broker.run("topic create indexed -c ottla.key.index=latest");
    expect_rejected(broker, "indexed", &zeros(1, 260), "limit of 67108864 bytes");
}

pub(super) fn batch_with_commands(broker: &JobBroker) {
    broker.run("topic create later -c ottla.forward.to=out");
    expect_rejected(broker, "later", &zeros(70, 1), "at most 64 MiB");
    let mut builder = BatchBuilder::new(Compression::Zstd);
    builder.push(0, None, None, &[("h", None); 10_001]);
    expect_rejected(broker, "later", &builder.build().unwrap(), "headers");
}

pub(super) fn call<R: ApiRequest>(access: &RecordAccess, request: &R, version: i16) -> R::Response {
    access.runtime.block_on(async {
        let connection = access.client.connection(NodeId(1)).await.unwrap();
        connection
            .call_with_version(request, version)
            .await
            .unwrap()
    })
}

pub(super) fn group_metadata(broker: &JobBroker) {
    // It creates the topic of the coordinator.
    broker.run("group reset-offsets other --topic in --to earliest --execute");
    let (access, group) = (
        RecordAccess::at(&broker.0.bootstrap()),
        GroupId("large".into()),
    );
    let protocol = JoinGroupRequestProtocol::default()
        .with_name("range".into())
        .with_metadata(Bytes::from(vec![0; 9 * MIB]));
    let join = JoinGroupRequest::default()
        .with_group_id(group.clone())
        .with_session_timeout_ms(60_000)
        .with_rebalance_timeout_ms(60_000)
        .with_protocol_type("other".into())
        .with_protocols(vec![protocol]);
    let joined = until("the member joins", SETTLED_WITHIN, || {
        Some(call(&access, &join, 3)).filter(|it| it.error_code == 0)
    });
    let sync = SyncGroupRequest::default()
        .with_group_id(group)
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id);
    assert_eq!(
        call(&access, &sync, 3).error_code,
        ErrorCode::UnknownServerError.code()
    );
    until("the log names the group", SETTLED_WITHIN, || {
        let log = broker.0.log();
        (log.contains(r#"group="large" size_bytes=94"#) && log.contains("bytes_max=8388608"))
            .then_some(())
    });
}

pub(super) fn many_configs(broker: &JobBroker) {
    let topic = DescribeConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(StrBytes::from_static_str("in"))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default()
        .with_resources(vec![topic; 3000])
        .with_include_synonyms(true);
    let peak_bytes = || broker.0.usage().expect("it runs").peak_resident_bytes;
    let (access, before) = (RecordAccess::at(&broker.0.bootstrap()), peak_bytes());
    let results = call(&access, &request, 4).results;
    assert!(results.len() == 3000 && results.iter().all(|it| it.configs.len() > 30));
    // The response has 7 MB, and its structures would take 70 MiB.
    assert!(
        peak_bytes() - before < 40 << 20,
        "{} bytes",
        peak_bytes() - before
    );
}
