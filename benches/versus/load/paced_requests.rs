//! An open loop with one record in each request, for many partitions. Two threads send and receive on one blocking
//! socket, so that they take little CPU time from the broker and add little to its latency.

use std::io::{BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use ottla_client::Client;
use ottla_protocol::client_codec::{decode_response, encode_request};
use ottla_protocol::messages::ProduceRequest;
use ottla_protocol::records::ProducerStamp;

use super::paced::PacedLoad;
use super::small_batches::{PRODUCE_VERSION, SmallBatchProducer, batch_of, check, text};
use crate::latencies::Latencies;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct PacedRequests {
    socket: TcpStream,
    /// For one partition, which changes with each request.
    request: ProduceRequest,
    /// Has the sequence number of the first round over the partitions.
    stamp: ProducerStamp,
    sent: i32,
}

impl PacedRequests {
    /// Connects to the only broker. Returns when each partition has acknowledged a record.
    pub(crate) async fn start(
        client: &Client,
        topic: &str,
        partitions: i32,
    ) -> Result<Self, String> {
        let (mut request, stamp) = SmallBatchProducer::start(client, topic, partitions)
            .await?
            .into_parts();
        request.topic_data[0].partition_data.truncate(1);
        let view = client.view();
        let broker = view.brokers.values().next().ok_or("there is no broker")?;
        let socket = TcpStream::connect(broker.address.to_string()).map_err(text)?;
        socket.set_nodelay(true).map_err(text)?;
        socket
            .set_read_timeout(Some(RESPONSE_TIMEOUT))
            .map_err(text)?;
        Ok(PacedRequests {
            socket,
            request,
            stamp,
            sent: 0,
        })
    }

    /// Returns the latencies, each from the time at which its request was due. Blocks.
    pub(crate) fn send(&mut self, load: PacedLoad) -> Result<Latencies, String> {
        let begins = Instant::now() + Duration::from_millis(10);
        let due = move |number| begins + Duration::from_secs(number) / load.per_second;
        let schedule = move || (0..load.records()).map(due);
        let socket = self.socket.try_clone().map_err(text)?;
        let receiver = std::thread::spawn(move || receive(socket, schedule()));
        let value = vec![b'v'; load.record_bytes];
        for due in schedule() {
            let frame = self.next_request(load.partitions, &value)?;
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            self.socket.write_all(&frame).map_err(text)?;
        }
        receiver.join().expect("the receiver does not panic")
    }

    fn next_request(&mut self, partitions: i32, value: &[u8]) -> Result<bytes::Bytes, String> {
        let sent = self.sent;
        let stamp = ProducerStamp {
            base_sequence: self.stamp.base_sequence + sent / partitions,
            ..self.stamp
        };
        let partition = &mut self.request.topic_data[0].partition_data[0];
        (partition.index, partition.records) = (sent % partitions, Some(batch_of(stamp, value)));
        self.sent += 1;
        encode_request(PRODUCE_VERSION, sent, Some("paced"), &self.request).map_err(text)
    }
}

fn receive(
    socket: TcpStream,
    schedule: impl Iterator<Item = Instant>,
) -> Result<Latencies, String> {
    let (mut socket, mut latencies) = (BufReader::new(socket), Latencies::default());
    for due in schedule {
        let mut size = [0; 4];
        socket.read_exact(&mut size).map_err(text)?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        socket.read_exact(&mut frame).map_err(text)?;
        latencies.add(due.elapsed());
        let decoded = decode_response::<ProduceRequest>(PRODUCE_VERSION, frame.into());
        check(&decoded.map_err(text)?.1)?;
    }
    Ok(latencies)
}
