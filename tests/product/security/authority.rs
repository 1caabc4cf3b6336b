//! A certificate authority for tests: it issues certificates that are valid, expired or revoked.

use std::path::Path;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType,
    IsCa, KeyIdMethod, KeyPair, KeyUsagePurpose, RevokedCertParams, SerialNumber, date_time_ymd,
};

pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(crate) fn new(name: &str) -> Authority {
        Authority::with(name, IsCa::Ca(BasicConstraints::Unconstrained))
    }

    /// A certificate that is signed by its own key and may not sign others.
    pub(crate) fn of_one_client(name: &str) -> Authority {
        Authority::with(name, IsCa::NoCa)
    }

    fn with(name: &str, is_ca: IsCa) -> Authority {
        let mut params = params(name, 2099);
        if is_ca != IsCa::NoCa {
            params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        }
        params.is_ca = is_ca;
        let key = KeyPair::generate().expect("a key");
        Authority(CertifiedIssuer::self_signed(params, key).expect("a certificate"))
    }

    pub(crate) fn certificate(&self) -> String {
        self.0.pem()
    }

    /// Its own private key with the certificate.
    pub(crate) fn own_key(&self) -> String {
        format!("{}{}", self.0.key().serialize_pem(), self.0.pem())
    }

    /// A private key with its certificate, for localhost.
    pub(crate) fn issue(&self, name: &str, serial: u64, last_year: i32) -> String {
        let mut params = params(name, last_year);
        params.serial_number = Some(SerialNumber::from(serial));
        let key = KeyPair::generate().expect("a key");
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        format!("{}{}", key.serialize_pem(), certificate.pem())
    }

    /// Writes a revocation list with this certificate.
    pub(crate) fn revoke(&self, serial: u64, file: &Path) {
        let revoked = RevokedCertParams {
            serial_number: SerialNumber::from(serial),
            revocation_time: date_time_ymd(2020, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2020, 1, 1),
            next_update: date_time_ymd(2099, 1, 1),
            crl_number: SerialNumber::from(1),
            issuing_distribution_point: None,
            revoked_certs: vec![revoked],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&self.0).expect("a revocation list");
        let text = list.pem().expect("a revocation list is PEM");
        std::fs::write(file, text).expect("the file can be written");
    }
}

fn params(name: &str, last_year: i32) -> CertificateParams {
    let hosts = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
    let mut params = CertificateParams::new(hosts).expect("the names are valid");
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = date_time_ymd(2020, 1, 1);
    params.not_after = date_time_ymd(last_year, 1, 1);
    params
}
