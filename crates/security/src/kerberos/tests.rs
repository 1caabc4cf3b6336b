//! Exchanges with tickets that the tests make themselves. The suite `kerberos` has those of a real KDC and real clients.

use std::time::Duration;

use der::asn1::{Any, BitString, GeneralizedTime, OctetString};
use der::{Decode as _, Tag};

use super::key::{Key, KeyUsage};
use super::messages::{
    ApReply, ApRequest, Authenticator, EncryptedData, MessageTag, PrincipalName, REPLY_TOKEN,
    REQUEST_TOKEN, ReplyContent, Ticket, TicketContent, TypedBytes, VERSION, token, token_content,
};
use super::wrap_token::{ContextKey, Sender};
use super::{
    GssapiServer, GssapiStep, KerberosError, KerberosName, Keytab, KeytabError, ReplayCache,
    ServicePrincipal, VerifiedTicket,
};

const NOW: u64 = 1_800_000_000;
const SKEW: Duration = Duration::from_secs(300);
const BROKER: &str = "kafka/broker@HOME";
const TYPES: [i32; 4] = [17, 18, 19, 20];

fn key(encryption_type: i32, byte: u8) -> Key {
    let length = if encryption_type % 2 == 0 { 32 } else { 16 };
    Key::new(encryption_type, &vec![byte; length]).unwrap()
}

fn keytab_entry(principal: &str, version: u8, encryption_type: i32, key: &[u8]) -> Vec<u8> {
    let string = |bytes: &[u8]| [&(bytes.len() as u16).to_be_bytes(), bytes].concat();
    let name = KerberosName::parse(principal);
    let mut entry = (name.components.len() as u16).to_be_bytes().to_vec();
    for text in [&name.realm].into_iter().chain(&name.components) {
        entry.extend(string(text.as_bytes()));
    }
    entry.extend([0, 0, 0, 1, 0, 0, 0, 0, version, 0, encryption_type as u8]);
    entry.extend(string(key));
    [&(entry.len() as i32).to_be_bytes(), &*entry].concat()
}

/// The broker has the keys 1 and 2 of each type, and another service has the key 3.
fn keytab_file() -> Vec<u8> {
    let mut file = vec![5, 2];
    for (principal, byte) in [(BROKER, 1), (BROKER, 2), ("HTTP/broker@HOME", 3)] {
        for kind in TYPES {
            file.extend(keytab_entry(
                principal,
                byte,
                kind,
                key(kind, byte).expose(),
            ));
        }
        // A deleted entry.
        file.extend([0xff, 0xff, 0xff, 0xfe, 7, 7]);
    }
    file
}

fn named(principal: &str) -> ServicePrincipal {
    ServicePrincipal::Named(KerberosName::parse(principal))
}

fn time(seconds: u64) -> GeneralizedTime {
    GeneralizedTime::from_unix_duration(Duration::from_secs(seconds)).unwrap()
}

fn flags(set: &[u32]) -> BitString {
    let bits: u32 = set.iter().map(|number| 1 << (31 - number)).sum();
    BitString::from_bytes(&bits.to_be_bytes()).unwrap()
}

fn principal(text: &str) -> (PrincipalName, Any) {
    let string = |text: &String| Any::new(Tag::GeneralString, text.as_bytes()).unwrap();
    let name = KerberosName::parse(text);
    let components = name.components.iter().map(string).collect();
    (
        PrincipalName {
            name_type: 1,
            components,
        },
        string(&name.realm),
    )
}

/// What a KDC and a client put into a request.
struct Request {
    service: &'static str,
    service_key: Key,
    session_key: Key,
    options: BitString,
    ticket: TicketContent,
    authenticator: Authenticator,
}

impl Request {
    fn new(client: &str, encryption_type: i32) -> Request {
        let ((client, realm), session_key) = (principal(client), key(encryption_type, 9));
        Request {
            service: BROKER,
            service_key: key(encryption_type, 2),
            options: flags(&[]),
            ticket: TicketContent {
                flags: flags(&[]),
                session_key: TypedBytes::of_key(&session_key),
                realm: realm.clone(),
                client: client.clone(),
                transited_realms: TypedBytes {
                    kind: 1,
                    bytes: OctetString::new([]).unwrap(),
                },
                authenticated_at: time(NOW - 3600),
                starts_at: None,
                ends_at: time(NOW + 3600),
                renewable_until: None,
                addresses: None,
                authorization_data: None,
            },
            authenticator: Authenticator {
                version: VERSION,
                realm,
                client,
                checksum: None,
                microseconds: 77,
                time: time(NOW),
                subkey: None,
                sequence_number: Some(-2),
                authorization_data: None,
            },
            session_key,
        }
    }

    fn token(&self) -> Vec<u8> {
        let (service, realm) = principal(self.service);
        let content = MessageTag::TicketContent.encode(&self.ticket);
        let content = EncryptedData::new(&self.service_key, KeyUsage::Ticket, &content);
        let ticket = MessageTag::Ticket.encode(&Ticket {
            version: VERSION,
            realm,
            service,
            content,
        });
        let authenticator = MessageTag::Authenticator.encode(&self.authenticator);
        let request = ApRequest {
            version: VERSION,
            message_type: MessageTag::ApRequest as i32,
            options: self.options.clone(),
            ticket: Any::from_der(&ticket).unwrap(),
            authenticator: EncryptedData::new(
                &self.session_key,
                KeyUsage::Authenticator,
                &authenticator,
            ),
        };
        token(REQUEST_TOKEN, &MessageTag::ApRequest.encode(&request))
    }
}

fn verify(token: &[u8]) -> Result<VerifiedTicket, KerberosError> {
    let keytab = Keytab::read(&keytab_file(), &named(BROKER)).unwrap();
    VerifiedTicket::verify(token, &keytab, Duration::from_secs(NOW), SKEW).map_err(|it| it.why)
}

fn check(change: impl FnOnce(&mut Request), expected: Result<(), KerberosError>) {
    let mut request = Request::new("ann@HOME", 18);
    change(&mut request);
    assert_eq!(verify(&request.token()).map(drop), expected);
}

#[test]
fn a_ticket_has_to_be_for_the_broker_and_for_the_client() {
    check(|_| {}, Ok(()));
    check(|it| it.service_key = key(18, 1), Ok(()));
    check(|it| it.service = "kafka/alias@HOME", Ok(()));
    let no_key = KerberosError::NoKey {
        encryption_type: 18,
        version: 0,
    };
    check(|it| it.service_key = key(18, 3), Err(no_key));
    check(
        |it| (it.service, it.service_key) = ("HTTP/broker@HOME", key(18, 3)),
        Err(KerberosError::OtherService("HTTP/broker@HOME".to_owned())),
    );
    check(
        |it| it.session_key = key(18, 8),
        Err(KerberosError::Integrity),
    );
    check(
        |it| it.authenticator.client = principal("admin@HOME").0,
        Err(KerberosError::OtherClient),
    );
    check(
        |it| it.authenticator.realm = principal("ann@AWAY").1,
        Err(KerberosError::OtherClient),
    );
    check(
        |it| it.ticket.session_key.kind = 23,
        Err(KerberosError::EncryptionType(23)),
    );
    check(
        |it| *it = Request::new("WELLKNOWN/ANONYMOUS@HOME", 18),
        Err(KerberosError::Anonymous),
    );
    let client = verify(&Request::new("jürgen/a@HOME", 17).token())
        .unwrap()
        .client;
    assert_eq!(client.to_string(), "jürgen/a@HOME");
}

#[test]
fn times_may_differ_by_the_clock_skew_and_no_more() {
    check(|it| it.ticket.ends_at = time(NOW - 300), Ok(()));
    check(
        |it| it.ticket.ends_at = time(NOW - 301),
        Err(KerberosError::Expired),
    );
    check(|it| it.ticket.starts_at = Some(time(NOW + 300)), Ok(()));
    check(
        |it| it.ticket.starts_at = Some(time(NOW + 301)),
        Err(KerberosError::NotYetValid),
    );
    check(
        |it| it.ticket.flags = flags(&[7]),
        Err(KerberosError::NotYetValid),
    );
    for (within, beyond) in [(NOW - 300, NOW - 301), (NOW + 300, NOW + 301)] {
        check(|it| it.authenticator.time = time(within), Ok(()));
        check(
            |it| it.authenticator.time = time(beyond),
            Err(KerberosError::ClockSkew { seconds: 301 }),
        );
    }
}

#[test]
fn a_path_through_other_realms_needs_the_approval_of_the_kdc() {
    let transit =
        |it: &mut Request| it.ticket.transited_realms.bytes = OctetString::new(*b"MIDDLE").unwrap();
    check(transit, Err(KerberosError::UncheckedPath));
    let approved = |it: &mut Request| {
        transit(it);
        it.ticket.flags = flags(&[12]);
    };
    check(approved, Ok(()));
}

#[test]
fn a_changed_request_is_rejected_or_is_a_replay() {
    for kind in [18, 19] {
        let token = Request::new("ann@HOME", kind).token();
        let (mut cache, now) = (ReplayCache::default(), Duration::from_secs(NOW));
        cache.admit(&verify(&token).unwrap(), now).unwrap();
        for position in 0..token.len() {
            assert!(verify(&token[..position]).is_err());
            let mut changed = token.clone();
            changed[position] ^= 1;
            // The options and the name of the service are not encrypted.
            let admitted = verify(&changed).and_then(|ticket| cache.admit(&ticket, now));
            assert!(admitted.is_err(), "byte {position}");
        }
    }
    assert_eq!(
        verify(&[0; 65_537]).err(),
        Some(KerberosError::TooLong(65_536))
    );
}

#[test]
fn the_replay_cache_keeps_room_for_others_and_forgets_only_what_is_too_old() {
    let mut cache = ReplayCache::with_capacity(8);
    let new = |client| verify(&Request::new(client, 17).token()).unwrap();
    let (first, now) = (new("ann@HOME"), Duration::from_secs(NOW));
    assert_eq!(cache.admit(&first, now), Ok(()));
    assert_eq!(cache.admit(&first, now + SKEW), Err(KerberosError::Replay));
    let mut admitted = |client| {
        (0..9)
            .take_while(|_| cache.admit(&new(client), now).is_ok())
            .count()
    };
    assert_eq!(
        (
            admitted("ann@HOME"),
            admitted("bob@HOME"),
            admitted("eve@HOME")
        ),
        (3, 2, 1)
    );
    assert_eq!(
        cache.admit(&new("ann@HOME"), now),
        Err(KerberosError::ReplayCacheFull)
    );
    let later = now + SKEW + Duration::from_millis(1);
    assert_eq!((cache.count(now + SKEW), cache.count(later)), (7, 0));
    assert_eq!(cache.admit(&first, later), Err(KerberosError::Replay));
}

/// Runs an exchange up to the offer of security layers, and returns the client's key.
fn until_offer(request: &Request, is_mutual: bool) -> (GssapiServer, ContextKey, Vec<u8>) {
    let (server, response) = GssapiServer::start(verify(&request.token()).unwrap(), &[5; 32]);
    if !is_mutual {
        let key = request
            .authenticator
            .subkey
            .as_ref()
            .map(|it| it.to_key().unwrap());
        let key = key.unwrap_or(request.session_key.clone());
        return (
            server,
            ContextKey {
                key,
                is_of_broker: false,
            },
            response,
        );
    }
    let reply: ApReply = MessageTag::ApReply
        .decode(token_content(&response, REPLY_TOKEN).unwrap())
        .unwrap();
    let plain = reply
        .content
        .decrypt(&request.session_key, KeyUsage::Reply)
        .unwrap();
    let content: ReplyContent = MessageTag::ReplyContent.decode(&plain).unwrap();
    assert_eq!((content.time, content.microseconds), (time(NOW), 77));
    let Ok(GssapiStep::Continue(server, offer)) = server.step(&[]) else {
        panic!("the offer follows the reply");
    };
    let key = content.subkey.to_key().unwrap();
    (
        server,
        ContextKey {
            key,
            is_of_broker: true,
        },
        offer,
    )
}

#[test]
fn the_exchange_ends_when_the_client_chooses_no_security_layer() {
    for (kind, is_mutual) in TYPES
        .into_iter()
        .flat_map(|kind| [(kind, false), (kind, true)])
    {
        let mut request = Request::new("ann@HOME", kind);
        request.options = flags(if is_mutual { &[2] } else { &[] });
        request.authenticator.subkey = (kind < 19).then(|| TypedBytes::of_key(&key(kind, 4)));
        let finish = |last: &dyn Fn(&ContextKey, Vec<u8>) -> Vec<u8>| {
            let (server, key, offer) = until_offer(&request, is_mutual);
            assert_eq!(key.unwrap(Sender::Broker, &offer), Ok(vec![1, 0, 0, 0]));
            let step = server.step(&last(&key, offer));
            step.map(|step| matches!(step, GssapiStep::Authenticated))
        };
        let choice = |key: &ContextKey, bytes: &[u8]| key.wrap(Sender::Client, 0, bytes);
        assert_eq!(finish(&|key, _| choice(key, b"\x01\0\0\0admin")), Ok(true));
        assert_eq!(
            finish(&|key, _| choice(key, &[4, 0, 0, 0])),
            Err(KerberosError::SecurityLayer)
        );
        assert_eq!(
            finish(&|key, _| choice(key, &[1])),
            Err(KerberosError::Malformed)
        );
        assert_eq!(finish(&|_, offer| offer), Err(KerberosError::Integrity));
        let stranger = ContextKey {
            key: key(kind, 8),
            is_of_broker: is_mutual,
        };
        assert_eq!(
            finish(&|_, _| choice(&stranger, &[1, 0, 0, 0])),
            Err(KerberosError::Integrity)
        );
    }
}

#[test]
fn rotated_and_encrypted_tokens_are_read() {
    let key = ContextKey {
        key: key(18, 4),
        is_of_broker: false,
    };
    // Windows moves the checksum to the front.
    let mut rotated = key.wrap(Sender::Client, 3, b"hello");
    rotated[7] = 12;
    rotated[16..].rotate_right(12);
    assert_eq!(key.unwrap(Sender::Client, &rotated), Ok(b"hello".to_vec()));
    let header = [5, 4, 2, 0xff, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 3];
    let body = key.key.encrypt(
        KeyUsage::WrappedByClient,
        &[b"hello..", &header[..]].concat(),
    );
    let encrypted = [&header[..], &body].concat();
    assert_eq!(
        key.unwrap(Sender::Client, &encrypted),
        Ok(b"hello".to_vec())
    );
    for length in 0..encrypted.len() {
        assert!(key.unwrap(Sender::Client, &encrypted[..length]).is_err());
    }
}

#[test]
fn a_keytab_gives_the_keys_of_the_wanted_principals_or_says_what_it_has() {
    let read =
        |file: &[u8], wanted| Keytab::read(file, &wanted).map(|it| Vec::from_iter(it.principals()));
    let (file, own) = (keytab_file(), Ok(vec![BROKER.to_owned()]));
    assert_eq!(read(&file, named("kafka/BROKER")), own);
    assert_eq!(
        read(
            &file,
            ServicePrincipal::Any {
                service: Some("kafka".to_owned())
            }
        ),
        own
    );
    assert_eq!(
        read(&file, ServicePrincipal::Any { service: None })
            .unwrap()
            .len(),
        2
    );
    assert_eq!(
        read(&file, named("kafka/broker@AWAY"))
            .unwrap_err()
            .to_string(),
        "the keytab has no key for kafka/broker@AWAY; it has keys for [\"HTTP/broker@HOME\", \"kafka/broker@HOME\"]"
    );
    let rc4 = [vec![5, 2], keytab_entry(BROKER, 1, 23, &[1; 16])].concat();
    assert_eq!(
        read(&rc4, named(BROKER)),
        Err(KeytabError::NoAesKey(BROKER.to_owned()))
    );
    assert_eq!(read(&file[..20], named(BROKER)), Err(KeytabError::Corrupt));
    assert_eq!(read(b"BQIAAABH", named(BROKER)), Err(KeytabError::NoKeytab));
}
