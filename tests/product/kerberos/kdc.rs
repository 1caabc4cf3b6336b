//! A KDC of MIT Kerberos with a realm of its own, in a temporary directory.

use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::ports::free_port;
use ottla_tests::process::ChildProcess;
use ottla_tests::{Tool, wait};

pub(super) const REALM: &str = "OTTLA.TEST";

pub(super) struct Kdc {
    _process: ChildProcess,
    directory: tempfile::TempDir,
}

impl Kdc {
    /// All keys, including session keys, have this encryption type.
    pub(super) fn start(encryption_type: &str) -> Kdc {
        let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
        let (folder, file) = (
            directory.path().display(),
            directory.path().join("krb5.conf"),
        );
        let config = format!(
            "[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\n\
             rdns = false\nqualify_shortname = \"\"\nudp_preference_limit = 1\npermitted_enctypes = {encryption_type}\n\
             default_tkt_enctypes = {encryption_type}\ndefault_tgs_enctypes = {encryption_type}\n\
             [realms]\n{REALM} = {{\nkdc = 127.0.0.1:{port}\nkdc_listen = 127.0.0.1:{port}\n\
             kdc_tcp_listen = 127.0.0.1:{port}\ndatabase_name = {folder}/db\nkey_stash_file = {folder}/stash\n\
             master_key_type = {encryption_type}\nsupported_enctypes = {encryption_type}:normal\n}}\n"
        );
        fs::write(&file, config).unwrap();
        let tool = |name| {
            Tool::program(name)
                .env("KRB5_CONFIG", &file)
                .env("KRB5_KDC_PROFILE", &file)
        };
        tool("kdb5_util")
            .args(["create", "-s", "-P", "master"])
            .succeed();
        let process = tool("krb5kdc")
            .arg("-n")
            .spawn(&directory.path().join("kdc.log"))
            .unwrap();
        wait::until("the KDC listens", Duration::from_secs(60), || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
        Kdc {
            _process: process,
            directory,
        }
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn keytab(&self, principal: &str) -> String {
        let name = format!("{}.keytab", principal.replace('/', "-"));
        self.file(&name).display().to_string()
    }

    /// Creates a principal with a keytab.
    pub(super) fn add(&self, principal: &str) {
        self.administer(&["addprinc", "-randkey", principal]);
        self.export_new_key(principal, &self.keytab(principal));
    }

    pub(super) fn export_new_key(&self, principal: &str, keytab: &str) {
        self.administer(&["ktadd", "-k", keytab, principal]);
    }

    /// The option that makes a JVM use this KDC.
    pub(super) fn java_option(&self) -> String {
        format!(
            "-Djava.security.krb5.conf={}",
            self.file("krb5.conf").display()
        )
    }

    /// The JAAS text with which Java logs in as this principal.
    pub(super) fn login_module(&self, principal: &str) -> String {
        format!(
            "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=\"{}\" \
             principal=\"{principal}@{REALM}\";",
            self.keytab(principal)
        )
    }

    fn administer(&self, command: &[&str]) {
        let file = self.file("krb5.conf");
        Tool::program("kadmin.local")
            .env("KRB5_CONFIG", &file)
            .env("KRB5_KDC_PROFILE", &file)
            .args(command)
            .succeed();
    }
}
