//! Requests to the schema registry of a broker.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use serde_json::{Value, json};

use crate::broker::BrokerProcess;
use crate::metrics_page::http_address;

const READ_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub struct RegistryClient {
    pub address: String,
    headers: String,
    /// The address of this machine from which it connects, if that matters.
    source: Option<Ipv4Addr>,
}

#[derive(Debug)]
pub struct RegistryResponse {
    pub status: u16,
    pub head: String,
    pub body: String,
}

impl RegistryClient {
    pub fn of(broker: &BrokerProcess) -> RegistryClient {
        RegistryClient {
            address: http_address(broker).expect("the log names it"),
            headers: String::new(),
            source: None,
        }
    }

    /// The same with another header, as `Name: value`.
    #[must_use]
    pub fn with(&self, header: &str) -> RegistryClient {
        RegistryClient {
            headers: format!("{}{header}\r\n", self.headers),
            ..self.clone()
        }
    }

    /// The same client on the host 127.0.0.`number`.
    #[must_use]
    pub fn on_loopback_host(&self, number: u8) -> RegistryClient {
        RegistryClient {
            source: Some(Ipv4Addr::new(127, 0, 0, number)),
            ..self.clone()
        }
    }

    fn connect(&self) -> io::Result<TcpStream> {
        let Some(source) = self.source else {
            return TcpStream::connect(&self.address);
        };
        let address = self.address.parse().map_err(io::Error::other)?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .build()?;
        let stream = runtime.block_on(async {
            let socket = tokio::net::TcpSocket::new_v4()?;
            socket.bind((source, 0).into())?;
            socket.connect(address).await?.into_std()
        })?;
        stream.set_nonblocking(false)?;
        Ok(stream)
    }

    /// `line` is the method and the path.
    ///
    /// # Errors
    /// The broker does not answer.
    pub fn try_send(&self, line: &str, body: &[u8]) -> io::Result<RegistryResponse> {
        let mut stream = self.connect()?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let host = if self.headers.contains("Host:") {
            String::new()
        } else {
            format!("Host: {}\r\n", self.address)
        };
        let head = format!(
            "{line} HTTP/1.0\r\n{host}{}Content-Length: {}\r\n\r\n",
            self.headers,
            body.len()
        );
        stream.write_all(&[head.as_bytes(), body].concat())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let (head, body) = response
            .split_once("\r\n\r\n")
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        crate::wait::note_seen(format_args!("{line}: {response}"));
        let status = head.split(' ').nth(1).and_then(|it| it.parse().ok());
        Ok(RegistryResponse {
            status: status.ok_or(io::ErrorKind::InvalidData)?,
            head: head.to_owned(),
            body: body.to_owned(),
        })
    }

    /// Null is no body.
    pub fn send(&self, line: &str, body: &Value) -> RegistryResponse {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let response = self.try_send(line, body.as_bytes());
        response.unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    /// The body of a request that has to succeed.
    #[track_caller]
    pub fn succeed(&self, line: &str, body: &Value) -> Value {
        let response = self.send(line, body);
        assert_eq!(response.status, 200, "{line}: {}", response.body);
        response.json()
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.succeed(&format!("GET {path}"), &Value::Null)
    }

    /// Expects this `error_code`, and the status that it begins with. Returns the message.
    #[track_caller]
    pub fn fail(&self, line: &str, body: &Value, code: u32) -> String {
        let response = self.send(line, body);
        assert_eq!(
            response.json()["error_code"],
            code,
            "{line}: {}",
            response.body
        );
        assert!(
            code.to_string().starts_with(&response.status.to_string()),
            "{line}: {response:?}"
        );
        response.json()["message"]
            .as_str()
            .expect("each error has one")
            .to_owned()
    }

    /// Returns the id.
    #[track_caller]
    pub fn register(&self, subject: &str, body: &Value) -> i32 {
        let registered = self.succeed(&format!("POST /subjects/{subject}/versions"), body);
        serde_json::from_value(registered["id"].clone()).expect("it has an id")
    }
}

impl RegistryResponse {
    /// Null if the body is no JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }
}

/// The body that registers an Avro record of strings. A field's name that ends with `?` has a default.
pub fn avro_record(name: &str, fields: &[&str]) -> Value {
    let field = |name: &&str| match name.strip_suffix('?') {
        Some(name) => json!({"name": name, "type": "string", "default": ""}),
        None => json!({"name": name, "type": "string"}),
    };
    let fields: Vec<_> = fields.iter().map(field).collect();
    json!({"schema": json!({"type": "record", "name": name, "fields": fields}).to_string()})
}
