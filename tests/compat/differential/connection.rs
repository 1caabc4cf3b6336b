//! A connection to one broker that sends requests or raw bytes, and reads responses.

use std::collections::{BTreeSet, VecDeque};
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use ottla_protocol::ErrorCode;
use ottla_protocol::api::ApiSpec;
use serde_json::Value;

use crate::compat::differential::codec;
use crate::compat::differential::schema;

/// Longer than any response takes.
const RESPONSE_MAX: Duration = Duration::from_secs(3);
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ExchangeOutcome {
    /// A response whose body matches its schema completely.
    Response(Value),
    Closed,
    /// No response within the time limit.
    NoResponse,
    /// Bytes that are not a valid response.
    InvalidResponse(String),
}

impl ExchangeOutcome {
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            ExchangeOutcome::Response(_) | ExchangeOutcome::InvalidResponse(_) => "an answer",
            ExchangeOutcome::Closed => "closes the connection",
            ExchangeOutcome::NoResponse => "never answers",
        }
    }

    /// The errors for missing rights in the response; empty if there are none.
    pub(crate) fn rejection(&self) -> String {
        let ExchangeOutcome::Response(body) = self else {
            return self.kind().to_owned();
        };
        let mut names = BTreeSet::new();
        add_rejections(body, &mut names);
        Vec::from_iter(names).join(", ")
    }
}

fn add_rejections(value: &Value, names: &mut BTreeSet<&'static str>) {
    match value {
        Value::Array(elements) => elements.iter().for_each(|one| add_rejections(one, names)),
        Value::Object(fields) => {
            for (field, value) in fields {
                let code = value.as_i64().filter(|_| field.ends_with("ErrorCode"));
                let code = code.and_then(|code| i16::try_from(code).ok());
                let name = code.map(|code| ErrorCode::from_code(code).name());
                names.extend(name.filter(|name| name.ends_with("AUTHORIZATION_FAILED")));
                add_rejections(value, names);
            }
        }
        _ => {}
    }
}

/// A request without a response so far.
struct RequestInFlight {
    api: &'static ApiSpec,
    read_version: i16,
    correlation_id: i32,
}

pub(crate) struct RawConnection {
    stream: TcpStream,
    waiting: VecDeque<RequestInFlight>,
    sent: i32,
    pub(crate) is_closed: bool,
}

impl RawConnection {
    pub(crate) fn open(port: u16) -> RawConnection {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("the broker listens");
        stream.set_nodelay(true).expect("sockets can");
        stream
            .set_read_timeout(Some(RESPONSE_MAX))
            .expect("sockets can");
        RawConnection {
            stream,
            waiting: VecDeque::new(),
            sent: 0,
            is_closed: false,
        }
    }

    /// Sends a request whose response will be decoded as version `read_version`; `None` if the
    /// request has no response.
    pub(crate) fn send(
        &mut self,
        api: &'static ApiSpec,
        version: i16,
        read_version: Option<i16>,
        body: &Value,
    ) {
        let message = schema::message_schema(&format!("{}Request", api.name));
        self.sent += 1;
        let mut frame = Vec::new();
        frame.extend(api.key.code().to_be_bytes());
        frame.extend(version.to_be_bytes());
        frame.extend(self.sent.to_be_bytes());
        frame.extend([0, 4]);
        frame.extend(b"twin");
        if api.request_header_version(version) > 1 {
            frame.push(0); // no tagged fields
        }
        frame.extend(codec::encode(message, version, body));
        if let Some(read_version) = read_version {
            self.waiting.push_back(RequestInFlight {
                api,
                read_version,
                correlation_id: self.sent,
            });
        }
        self.send_frame(&frame);
    }

    /// Sends bytes, prefixed by their length.
    pub(crate) fn send_frame(&mut self, frame: &[u8]) {
        let size = u32::try_from(frame.len()).expect("frames are short");
        self.send_bytes(&[&size.to_be_bytes(), frame].concat());
    }

    /// Sends bytes unchanged. If the broker has closed the connection, the next read fails.
    pub(crate) fn send_bytes(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).ok();
    }

    /// Reads the response to the oldest request in flight.
    pub(crate) fn receive(&mut self) -> ExchangeOutcome {
        let waiting = self.waiting.pop_front().expect("a request waits");
        let frame = match self.receive_frame() {
            Ok(frame) => frame,
            Err(outcome) => return outcome,
        };
        let header = 4 + usize::try_from(waiting.api.response_header_version(waiting.read_version))
            .expect("0 or 1");
        let garbage = || ExchangeOutcome::InvalidResponse(codec::hex(&frame));
        let Some((head, body)) = frame.split_at_checked(header) else {
            return garbage();
        };
        if head[..4] != waiting.correlation_id.to_be_bytes() || head[4..].iter().any(|tag| *tag > 0)
        {
            return garbage();
        }
        let message = schema::message_schema(&format!("{}Response", waiting.api.name));
        codec::decode(message, waiting.read_version, body)
            .map_or_else(garbage, ExchangeOutcome::Response)
    }

    /// Reads a frame without decoding it.
    pub(crate) fn receive_frame(&mut self) -> Result<Vec<u8>, ExchangeOutcome> {
        let mut size = [0; 4];
        self.read(&mut size)?;
        let size = u32::from_be_bytes(size) as usize;
        if size > RESPONSE_BYTES_MAX {
            return Err(ExchangeOutcome::InvalidResponse(format!(
                "a frame of {size} bytes"
            )));
        }
        let mut frame = vec![0; size];
        self.read(&mut frame)?;
        Ok(frame)
    }

    fn read(&mut self, into: &mut [u8]) -> Result<(), ExchangeOutcome> {
        self.stream
            .read_exact(into)
            .map_err(|error| match error.kind() {
                ErrorKind::WouldBlock | ErrorKind::TimedOut => {
                    self.is_closed = true; // a late response must not be taken for that of another request
                    ExchangeOutcome::NoResponse
                }
                _ => {
                    self.is_closed = true;
                    ExchangeOutcome::Closed
                }
            })
    }
}
