//! Keytabs, and the messages of Kerberos clients. The first byte chooses which.
//!
//! Random bytes are never decrypted, so the target also encrypts them as a KDC and a client would. Two bytes 255 separate
//! the content of the ticket, the authenticator, and the client's last message.

#![no_main]

#[allow(dead_code, reason = "only the encoder is used")]
#[path = "../../crates/security/src/tls/der_parts.rs"]
mod der_parts;

use std::sync::LazyLock;
use std::time::Duration;

use der_parts::{INTEGER, OCTET_STRING, SEQUENCE, encode, field};
use libfuzzer_sys::fuzz_target;
use ottla_security::kerberos::{
    GssapiServer, GssapiStep, Keytab, ReplayCache, ServicePrincipal, VerifiedTicket,
};
use ottla_security::name_mapping::KerberosMapping;
use picky_krb::crypto::CipherSuite;

/// The key of the broker, and the session key in the seeds.
const KEY: [u8; 16] = [7; 16];
const NOW: Duration = Duration::from_secs(1_800_000_000);
const ANY: ServicePrincipal = ServicePrincipal::Any { service: None };

static KEYTAB: LazyLock<Keytab> = LazyLock::new(|| {
    let entry = |kind| {
        [
            &b"\0\0\0\x25\0\x01\0\x01R\0\x01k\0\0\0\x01\0\0\0\0\x01\0"[..],
            &[kind, 0, 16],
            &KEY,
        ]
        .concat()
    };
    Keytab::read(&[vec![5, 2], entry(17), entry(19)].concat(), &ANY).expect("it is a keytab")
});

static MAPPING: LazyLock<KerberosMapping> = LazyLock::new(|| {
    let rules = ["RULE:[2:$1@$0](.*@R)s/@.*//L", "DEFAULT"].map(str::to_owned);
    KerberosMapping::parse(&rules).expect("the rules are valid")
});

fn sequence(fields: &[(u8, &[u8])]) -> Vec<u8> {
    let fields: Vec<_> = fields
        .iter()
        .map(|(number, value)| encode(field(*number), &[value]))
        .collect();
    encode(SEQUENCE, &[&fields.concat()])
}

fn encrypted(usage: i32, plain: &[u8]) -> Vec<u8> {
    let cipher = CipherSuite::Aes128CtsHmacSha196
        .cipher()
        .encrypt(&KEY, usage, plain);
    sequence(&[
        (0, &[INTEGER, 1, 17]),
        (
            2,
            &encode(OCTET_STRING, &[&cipher.expect("the key is valid")]),
        ),
    ])
}

fn request(options: u8, ticket: &[u8], authenticator: &[u8]) -> Vec<u8> {
    let version: &[u8] = &[INTEGER, 1, 5];
    let service = sequence(&[(0, version), (1, &encode(SEQUENCE, &[b"\x1b\x01k"]))]);
    let ticket = sequence(&[
        (0, version),
        (1, b"\x1b\x01R"),
        (2, &service),
        (3, &encrypted(2, ticket)),
    ]);
    let request = sequence(&[
        (0, version),
        (1, &[INTEGER, 1, 14]),
        (2, &[3, 5, 0, options, 0, 0, 0]),
        (3, &encode(0x61, &[&ticket])),
        (4, &encrypted(11, authenticator)),
    ]);
    encode(
        0x60,
        &[
            b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01\0",
            &encode(0x6e, &[&request]),
        ],
    )
}

fn verify(token: &[u8]) -> Option<VerifiedTicket> {
    VerifiedTicket::verify(token, &KEYTAB, NOW, Duration::from_secs(300)).ok()
}

fn exchange(options: u8, input: &[u8]) -> Option<()> {
    let split = |bytes: &'_ [u8]| bytes.windows(2).position(|it| it == [255, 255]);
    let (ticket, rest) = input.split_at(split(input)?);
    let (authenticator, last) = rest[2..].split_at(split(&rest[2..])?);
    let ticket = verify(&request(options, ticket, authenticator))?;
    if let Ok(user) = MAPPING.map(&ticket.client, "R") {
        assert!(!user.is_empty() && !user.contains(['/', '@']));
    }
    let mut cache = ReplayCache::default();
    assert!(cache.admit(&ticket, NOW).is_ok() && cache.admit(&ticket, NOW).is_err());
    let (mut server, _) = GssapiServer::start(ticket, &[1; 32]);
    if options & 0x20 != 0 {
        let Ok(GssapiStep::Continue(next, _)) = server.step(&[]) else {
            panic!("the offer follows the reply");
        };
        server = next;
    }
    // The fuzzer cannot compute a checksum.
    assert!(server.step(&last[2..]).is_err());
    Some(())
}

fuzz_target!(|input: &[u8]| {
    let Some((choice, rest)) = input.split_first() else {
        return;
    };
    match choice & 3 {
        0 => drop(Keytab::read(rest, &ANY)),
        1 => assert!(verify(rest).is_none()),
        // The fuzzer changes a valid request at one place.
        2 => {
            let mut token = request(0, b"ticket", b"authenticator");
            if let Some((position, bytes)) = rest.split_first() {
                token
                    .iter_mut()
                    .skip(usize::from(*position))
                    .zip(bytes)
                    .for_each(|(old, new)| *old = *new);
            }
            assert!(verify(&token).is_none());
        }
        _ => drop(exchange(*choice, rest)),
    }
});
