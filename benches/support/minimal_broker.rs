//! The floor for a real producer: a server that speaks just enough of Kafka's protocol to make one topic's batches durable.
//!
//! It verifies the checksums, appends each partition's batches to a file, syncs, and responds. It has no index, no state of
//! producers and no consumers.

use std::fs::File;
use std::io::{self, BufReader, IoSlice, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::api::SERVED;
use ottla_protocol::messages::api_versions_response::{self, ApiVersion};
use ottla_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use ottla_protocol::messages::{
    BrokerId, InitProducerIdResponse, MetadataResponse, ProduceRequest, ProduceResponse, TopicName,
};
use ottla_protocol::request::{Request, decode_request};
use ottla_protocol::response::{Response, encode_response};
use rustix::fs::{FallocateFlags, OFlags, fallocate, syncfs};

/// Like a segment, a file has more than 512 MiB. On ext4 it then needs a block for its extents, which each sync has to write.
const FILE_BYTES: u64 = 640 << 20;
const WAL_BYTES: usize = 32 << 20;
const PAGE: usize = 4_096;
/// Kafka's limit for an idempotent producer.
const IN_FLIGHT: usize = 5;
/// The longest wait for another request of the same window.
const GATHERING: Duration = Duration::from_millis(3);

/// How batches become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FloorSync {
    /// The files are synced when the producer's whole window has arrived.
    Gathered,
    /// A copy of whatever has arrived overwrites a part of another file, and only that is synced.
    Wal,
}

/// It serves until it is dropped.
pub struct MinimalBroker {
    pub address: SocketAddr,
    rounds: Sender<Option<Append>>,
}

/// One request.
struct Append {
    batches: Vec<(usize, Bytes)>,
    response: Bytes,
    socket: Arc<TcpStream>,
}

impl MinimalBroker {
    /// Each sync is delayed by `sync_delay`.
    ///
    /// # Errors
    /// The files or the socket cannot be created.
    pub fn start(
        directory: &Path,
        (topic, partitions): (&'static str, i32),
        (way, sync_delay): (FloorSync, Duration),
    ) -> io::Result<MinimalBroker> {
        let mut files = FloorFiles::create(directory, partitions, way)?;
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let (address, (rounds, appends)) = (listener.local_addr()?, channel());
        std::thread::spawn(move || {
            let served = files.serve(&appends, way, sync_delay);
            served.expect("the floor's files can be written");
        });
        let (sender, metadata) = (rounds.clone(), metadata(address, topic, partitions));
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let (sender, metadata) = (sender.clone(), metadata.clone());
                // A connection ends with an error when the producer closes it.
                std::thread::spawn(move || receive(socket, &metadata, &sender));
            }
        });
        Ok(MinimalBroker { address, rounds })
    }
}

impl Drop for MinimalBroker {
    fn drop(&mut self) {
        // The thread has already ended if it has failed.
        let _ = self.rounds.send(None);
    }
}

fn metadata(address: SocketAddr, topic: &'static str, partitions: i32) -> MetadataResponse {
    let broker = MetadataResponseBroker::default()
        .with_host(address.ip().to_string().into())
        .with_port(address.port().into());
    let partition = |index| {
        MetadataResponsePartition::default()
            .with_partition_index(index)
            .with_leader_epoch(0)
            .with_replica_nodes(vec![BrokerId(0)])
            .with_isr_nodes(vec![BrokerId(0)])
    };
    let topic = MetadataResponseTopic::default()
        .with_name(Some(TopicName(topic.into())))
        .with_topic_id(uuid::Uuid::from_u128(7))
        .with_partitions((0..partitions).map(partition).collect());
    MetadataResponse::default()
        .with_cluster_id(Some("floor".into()))
        .with_brokers(vec![broker])
        .with_topics(vec![topic])
}

fn receive(
    socket: TcpStream,
    metadata: &MetadataResponse,
    rounds: &Sender<Option<Append>>,
) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let socket = Arc::new(socket);
    let mut reader = BufReader::with_capacity(128 << 10, &*socket);
    loop {
        let mut size = [0; 4];
        reader.read_exact(&mut size)?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        reader.read_exact(&mut frame)?;
        let (header, request) = decode_request(frame.into()).map_err(io::Error::other)?;
        let mut batches = Vec::new();
        let response = match request {
            Request::ApiVersions(_) => versions(),
            Request::Metadata(_) => Response::Metadata(metadata.clone()),
            Request::InitProducerId(_) => Response::InitProducerId(
                InitProducerIdResponse::default().with_producer_id(1.into()),
            ),
            Request::Produce(request) => accept(request, &mut batches),
            other => return Err(io::Error::other(format!("{:?} is not served", other.api()))),
        };
        let append = Append {
            batches,
            response: (encode_response(&header, response).map_err(io::Error::other)?).to_bytes(),
            socket: Arc::clone(&socket),
        };
        rounds.send(Some(append)).map_err(io::Error::other)?;
    }
}

fn versions() -> Response {
    let is_needed = |name| ["ApiVersions", "Metadata", "InitProducerId", "Produce"].contains(&name);
    let keys = SERVED.iter().filter(|it| is_needed(it.name)).map(|it| {
        ApiVersion::default()
            .with_api_key(it.key.code())
            .with_min_version(it.min)
            .with_max_version(it.max)
    });
    let response = api_versions_response::ApiVersionsResponse::default();
    Response::ApiVersions(response.with_api_keys(keys.collect()).into())
}

fn accept(request: ProduceRequest, batches: &mut Vec<(usize, Bytes)>) -> Response {
    let topics = request.topic_data.into_iter().map(|topic| {
        let partitions = topic.partition_data.into_iter().map(|it| {
            let batch = it.records.unwrap_or_default();
            std::hint::black_box(crc32c::crc32c(&batch));
            batches.push((it.index.unsigned_abs() as usize, batch));
            PartitionProduceResponse::default().with_index(it.index)
        });
        TopicProduceResponse::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partition_responses(partitions.collect())
    });
    Response::Produce(ProduceResponse::default().with_responses(topics.collect()))
}

struct FloorFiles {
    partitions: Vec<File>,
    /// With the position of its next round.
    wal: Option<(File, usize)>,
    /// A part of this is aligned for direct writes.
    buffer: Vec<u8>,
    _place: tempfile::TempDir,
}

impl FloorFiles {
    fn create(directory: &Path, partitions: i32, way: FloorSync) -> io::Result<FloorFiles> {
        let place = tempfile::tempdir_in(directory)?;
        let create = |number: i32| {
            let own = place.path().join(number.to_string());
            std::fs::create_dir(&own)?;
            let file = File::create(own.join("segment"))?;
            fallocate(&file, FallocateFlags::KEEP_SIZE, 0, FILE_BYTES)?;
            Ok(file)
        };
        let partitions = (0..partitions)
            .map(create)
            .collect::<io::Result<Vec<_>>>()?;
        let (mut wal, buffer) = (None, vec![7; WAL_BYTES]);
        if way == FloorSync::Wal {
            let (path, direct) = (
                place.path().join("wal"),
                OFlags::DIRECT.bits().cast_signed(),
            );
            std::fs::write(&path, &buffer)?;
            wal = Some((
                File::options()
                    .write(true)
                    .custom_flags(direct)
                    .open(path)?,
                0,
            ));
        }
        syncfs(&partitions[0])?;
        Ok(FloorFiles {
            partitions,
            wal,
            buffer,
            _place: place,
        })
    }

    fn serve(
        &mut self,
        appends: &Receiver<Option<Append>>,
        way: FloorSync,
        sync_delay: Duration,
    ) -> io::Result<()> {
        while let Ok(Some(first)) = appends.recv() {
            let mut round = vec![first];
            let is_gathered = way == FloorSync::Gathered;
            let wait = GATHERING * u32::from(is_gathered);
            while round.len() < IN_FLIGHT
                && let Ok(next) = appends.recv_timeout(wait)
            {
                let Some(next) = next else { return Ok(()) };
                round.push(next);
            }
            if way == FloorSync::Wal {
                self.log(&round, sync_delay)?;
                respond(&round);
                self.append(&round)?;
            } else {
                self.append(&round)?;
                std::thread::sleep(sync_delay);
                syncfs(&self.partitions[0])?;
                respond(&round);
            }
        }
        Ok(())
    }

    fn append(&self, round: &[Append]) -> io::Result<()> {
        for (number, mut file) in self.partitions.iter().enumerate() {
            let own = round.iter().flat_map(|it| &it.batches);
            let own = Vec::from_iter(
                own.filter(|it| it.0 == number)
                    .map(|it| IoSlice::new(&it.1)),
            );
            if !own.is_empty() && file.write_vectored(&own)? < own.iter().map(|it| it.len()).sum() {
                return Err(io::ErrorKind::WriteZero.into());
            }
        }
        Ok(())
    }

    fn log(&mut self, round: &[Append], sync_delay: Duration) -> io::Result<()> {
        let (file, position) = self.wal.as_mut().ok_or(io::ErrorKind::NotFound)?;
        let aligned = self.buffer.as_ptr().align_offset(PAGE);
        let (buffer, mut len) = (&mut self.buffer[aligned..], 0);
        for (_, batch) in round.iter().flat_map(|it| &it.batches) {
            buffer[len..][..batch.len()].copy_from_slice(batch);
            len += batch.len();
        }
        let pages = &buffer[..len.next_multiple_of(PAGE)];
        if *position + pages.len() > WAL_BYTES {
            *position = 0;
        }
        file.write_all_at(pages, *position as u64)?;
        *position += pages.len();
        std::thread::sleep(sync_delay);
        file.sync_data()
    }
}

/// A round's responses are sent together while they go to the same producer.
fn respond(round: &[Append]) {
    for own in round.chunk_by(|a, b| Arc::ptr_eq(&a.socket, &b.socket)) {
        let responses = Vec::from_iter(own.iter().map(|it| &it.response[..])).concat();
        // The producer may have closed the connection.
        let _ = (&*own[0].socket).write_all(&responses);
    }
}
