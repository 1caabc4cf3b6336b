//! Settings of listeners with encryption or authentication.
//!
//! The typed settings are in `ottla_security`: `tls::TlsSettings` and `sasl_settings::SaslSettings`.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

/// Kafka loads classes that make keys, users or answers to clients. Its own ones do what is done here.
const SSL_ENGINE_FACTORY: SettingValidator = SettingValidator::Class {
    known: &["org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"],
    instead: "remove this setting, and set ssl.keystore.location and ssl.truststore.location",
};
const PRINCIPAL_BUILDER: SettingValidator = SettingValidator::Class {
    known: &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
    instead: "remove this setting, and map certificates to user names with ssl.principal.mapping.rules",
};
const SERVER_CALLBACK_HANDLER: SettingValidator = SettingValidator::Class {
    known: &[
        "org.apache.kafka.common.security.authenticator.SaslServerCallbackHandler",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
        // Its name before Kafka 4.
        "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
        "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
        "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler",
        "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler",
    ],
    instead: "remove this setting, and use the built-in SCRAM-SHA-512 or OAUTHBEARER mechanism",
};
const JWT_VALIDATOR: SettingValidator = SettingValidator::Class {
    known: &[
        "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
        "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    ],
    instead: "remove this setting, and use the sasl.oauthbearer.* settings",
};

/// A setting that each listener can have as well.
const fn of_listeners(
    name: &'static str,
    kind: SettingType,
    default: Option<&'static str>,
    check: SettingValidator,
    doc: &'static str,
) -> SettingDefinition {
    SettingDefinition::new(name, kind, default, check, doc).for_listeners()
}

/// A setting that each listener and each of its SASL mechanisms can have as well.
const fn of_mechanisms(
    name: &'static str,
    kind: SettingType,
    default: Option<&'static str>,
    check: SettingValidator,
    doc: &'static str,
) -> SettingDefinition {
    SettingDefinition::new(name, kind, default, check, doc).for_mechanisms()
}

const AUTHORIZER: SettingValidator = SettingValidator::Class {
    known: &[
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        // Its names before Kafka 4.
        "kafka.security.authorizer.AclAuthorizer",
        "kafka.security.auth.SimpleAclAuthorizer",
    ],
    instead: "use org.apache.kafka.metadata.authorizer.StandardAuthorizer",
};

pub(super) static KEYS: &[SettingDefinition] = &[
    of_listeners(
        "ssl.keystore.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The file that contains the private key and certificate chain of an SSL or SASL_SSL listener, in PEM, PKCS12 \
         or JKS format.",
    ),
    of_listeners(
        "ssl.keystore.type",
        SettingType::String,
        Some("JKS"),
        SettingValidator::Any,
        "The format of the keystore: PEM, PKCS12 or JKS. You can omit this setting, because the broker detects the \
         format from the file.",
    ),
    of_listeners(
        "ssl.keystore.password",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The password of the keystore, if it is in PKCS12 or JKS format.",
    ),
    of_listeners(
        "ssl.keystore.key",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The private key as PEM text. This is an alternative to ssl.keystore.location.",
    ),
    of_listeners(
        "ssl.keystore.certificate.chain",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The certificate chain for ssl.keystore.key as PEM text, starting with the listener's own certificate.",
    ),
    of_listeners(
        "ssl.key.password",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The password of the private key. The default is the keystore password.",
    ),
    of_listeners(
        "ssl.truststore.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The file that contains the CA certificates for verifying client certificates, in PEM, PKCS12 or JKS format. \
         By default, the broker trusts the CAs that the operating system trusts.",
    ),
    of_listeners(
        "ssl.truststore.type",
        SettingType::String,
        Some("JKS"),
        SettingValidator::Any,
        "The format of the truststore: PEM, PKCS12 or JKS. You can omit this setting, because the broker detects the \
         format from the file.",
    ),
    of_listeners(
        "ssl.truststore.password",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The password of the truststore, if it is in PKCS12 or JKS format.",
    ),
    of_listeners(
        "ssl.truststore.certificates",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The trusted CA certificates as PEM text. This is an alternative to ssl.truststore.location.",
    ),
    of_listeners(
        "ssl.client.auth",
        SettingType::String,
        Some("none"),
        SettingValidator::OneOfAnyCase(&["required", "requested", "none"]),
        "Whether clients must present a certificate (mutual TLS): required, requested or none. With requested, a \
         certificate is optional, but is verified if the client presents one. For a SASL_SSL listener, this \
         setting takes effect only in the form listener.name.LISTENER.ssl.client.auth.",
    ),
    of_listeners(
        "ssl.enabled.protocols",
        SettingType::List,
        Some("TLSv1.2,TLSv1.3"),
        SettingValidator::Any,
        "The TLS versions that clients can use. Versions older than TLSv1.2 are ignored.",
    ),
    of_listeners(
        "ssl.cipher.suites",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The cipher suites that clients can use, given by their Java names. Unsupported suites are ignored. By \
         default, all supported suites are enabled.",
    ),
    of_listeners(
        "ssl.principal.mapping.rules",
        SettingType::String,
        Some("DEFAULT"),
        SettingValidator::Any,
        "The rules that map the distinguished name in a client certificate to a user name.",
    ),
    of_listeners(
        "ssl.allow.dn.changes",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether a running broker accepts a replacement certificate that has a different distinguished name.",
    ),
    of_listeners(
        "ssl.allow.san.changes",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether a running broker accepts a replacement certificate that lacks some of the subject alternative names \
         of the current one.",
    ),
    of_listeners(
        "ottla.ssl.certificate.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A PEM file with the certificate chain, if ssl.keystore.location is a PEM file with only the private key. \
         Kubernetes and cert-manager store them separately.",
    ),
    of_listeners(
        "ottla.ssl.crl.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A PEM file that contains certificate revocation lists (CRLs) for client certificates.",
    ),
    SettingDefinition::new(
        "ottla.ssl.reload.interval.ms",
        SettingType::Long,
        Some("10000"),
        SettingValidator::AtLeast(1),
        "How often the broker checks its key and certificate files for changes.",
    ),
    of_listeners(
        "ssl.engine.factory.class",
        SettingType::Class,
        None,
        SSL_ENGINE_FACTORY,
        "This setting must be empty or name Kafka's built-in class. Ottla cannot load custom Java classes.",
    ),
    of_listeners(
        "principal.builder.class",
        SettingType::Class,
        Some("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
        PRINCIPAL_BUILDER,
        "This setting must be empty or name Kafka's built-in class. Ottla cannot load custom Java classes.",
    ),
    of_listeners(
        "sasl.enabled.mechanisms",
        SettingType::List,
        Some("GSSAPI"),
        SettingValidator::Any,
        "The SASL mechanisms that clients can use: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and GSSAPI \
         (Kerberos).",
    ),
    of_mechanisms(
        "sasl.jaas.config",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The JAAS configuration of one mechanism on one listener. It takes effect only in the form \
         listener.name.LISTENER.MECHANISM.sasl.jaas.config. For PLAIN, it lists the users, each as an option user_NAME \
         whose value is the password. For OAUTHBEARER, the option ssl.truststore.location names the CA of the \
         authorization server. For GSSAPI, the options keyTab and principal name the broker's keys.",
    ),
    SettingDefinition::new(
        "ottla.sasl.jaas.file",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A JAAS file whose section LISTENER.KafkaServer or KafkaServer has the users of PLAIN, or the \
         Krb5LoginModule for GSSAPI. By default, \
         this is the file that -Djava.security.auth.login.config names in the KAFKA_OPTS environment variable.",
    ),
    of_mechanisms(
        "sasl.kerberos.service.name",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The first part of the broker's Kerberos principal, such as kafka. If the JAAS option principal is *, the \
         broker uses only the keys of this service.",
    ),
    of_listeners(
        "sasl.kerberos.principal.to.local.rules",
        SettingType::List,
        Some("DEFAULT"),
        SettingValidator::Any,
        "The rules that map a Kerberos principal to a user name. The first rule that applies is used. The rule DEFAULT \
         gives the first part of a principal in the default realm.",
    ),
    of_listeners(
        "ottla.sasl.kerberos.default.realm",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The realm to which the rule DEFAULT applies. By default, this is the realm of the broker's principal.",
    ),
    SettingDefinition::new(
        "ottla.sasl.kerberos.clock.skew.seconds",
        SettingType::Int,
        Some("300"),
        SettingValidator::AtLeast(1),
        "The maximum allowed difference between the clock of the broker and those of Kerberos clients and the KDC.",
    ),
    of_mechanisms(
        "sasl.server.callback.handler.class",
        SettingType::Class,
        None,
        SERVER_CALLBACK_HANDLER,
        "This setting must be empty or name one of Kafka's built-in classes. Ottla cannot load custom Java classes.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.jwt.validator.class",
        SettingType::Class,
        Some("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"),
        JWT_VALIDATOR,
        "This setting must be empty or name one of Kafka's built-in classes. Ottla cannot load custom Java classes.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.jwks.endpoint.url",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The URL of the authorization server's public keys (JWKS) for OAUTHBEARER. The scheme can be https, http or \
         file.",
    ),
    of_mechanisms(
        "ottla.sasl.oauthbearer.jwks.endpoint.token.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A file with a bearer token that the broker sends when it fetches the JWKS, as the Kubernetes API server \
         requires. The file is read for each request.",
    ),
    of_mechanisms(
        "ottla.sasl.oauthbearer.allow.unsigned",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether OAUTHBEARER accepts unsigned tokens instead of signed ones. Anyone can then authenticate as any \
         user, so use this only for tests.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        SettingType::Long,
        Some("3600000"),
        SettingValidator::AtLeast(1),
        "How often the broker reloads the JWKS. A token signed with an unknown key also triggers a reload.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        SettingType::Long,
        Some("100"),
        SettingValidator::AtLeast(1),
        "How long the broker waits before it retries after failing to load the JWKS. The delay doubles after each \
         failure.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        SettingType::Long,
        Some("10000"),
        SettingValidator::AtLeast(1),
        "The maximum delay between attempts to load the JWKS.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.expected.audience",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The accepted audiences. The audience claim (aud) of an access token must contain one of them.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.expected.issuer",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The expected issuer. The issuer claim (iss) of an access token must equal this value.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.allow.unverified.audience",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether tokens for any audience are accepted when sasl.oauthbearer.expected.audience is not set.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.allow.unverified.issuer",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether tokens from any issuer are accepted when sasl.oauthbearer.expected.issuer is not set.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.sub.claim.name",
        SettingType::String,
        Some("sub"),
        SettingValidator::NotEmpty,
        "The access token claim that contains the user name.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.scope.claim.name",
        SettingType::String,
        Some("scope"),
        SettingValidator::NotEmpty,
        "The access token claim that contains the scopes. A token with an empty scope is rejected.",
    ),
    of_mechanisms(
        "ottla.sasl.oauthbearer.groups.claim.name",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The access token claim that contains the user's groups. For a nested claim, give its path, such as \
         realm_access.roles. ACLs can refer to these groups as Group:NAME.",
    ),
    of_mechanisms(
        "sasl.oauthbearer.clock.skew.seconds",
        SettingType::Int,
        Some("30"),
        SettingValidator::AtLeast(0),
        "The maximum allowed difference between the clocks of the broker and the authorization server.",
    ),
    of_listeners(
        "sasl.server.max.receive.size",
        SettingType::Int,
        Some("524288"),
        SettingValidator::Any,
        "The maximum size of a request from a client that has not yet authenticated. A negative value means that \
         socket.request.max.bytes applies.",
    ),
    of_mechanisms(
        "connections.max.reauth.ms",
        SettingType::Long,
        Some("0"),
        SettingValidator::Any,
        "The time after which a SASL client must authenticate again. If this is 0 or less, a client must do so only \
         when its credential expires.",
    ),
    SettingDefinition::new(
        "connection.failed.authentication.delay.ms",
        SettingType::Int,
        Some("100"),
        SettingValidator::AtLeast(0),
        "How long the broker delays its response to a failed authentication. It must be less than \
         connections.max.idle.ms.",
    ),
    SettingDefinition::new(
        "ottla.authentication.timeout.ms",
        SettingType::Long,
        Some("10000"),
        SettingValidator::AtLeast(1),
        "How long a client has to authenticate after it connects, including the TLS handshake.",
    ),
    SettingDefinition::new(
        "ottla.local.administrator",
        SettingType::Boolean,
        Some("true"),
        SettingValidator::Any,
        "Whether the broker writes administrator credentials to admin.properties in its log directory. Anyone who can \
         read that file has all permissions on this broker. The credentials work on a listener that uses SCRAM, or \
         that uses PLAIN with the users stored in the cluster.",
    ),
    SettingDefinition::new(
        "ottla.founding.user",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The name of the first user, which is created when a new cluster is formed. This user can authenticate with \
         SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN. The setting has no effect on an existing cluster.",
    ),
    SettingDefinition::new(
        "ottla.founding.password",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The password of ottla.founding.user. Remove this setting and ottla.founding.user after the cluster has \
         been formed.",
    ),
    SettingDefinition::new(
        "delegation.token.secret.key",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The secret from which the passwords of delegation tokens are derived. It must be the same on all brokers. If \
         it is not set, delegation tokens are disabled.",
    ),
    SettingDefinition::new(
        "delegation.token.max.lifetime.ms",
        SettingType::Long,
        Some("604800000"),
        SettingValidator::AtLeast(1),
        "The maximum lifetime of a delegation token. A token cannot be renewed beyond it.",
    ),
    SettingDefinition::new(
        "delegation.token.expiry.time.ms",
        SettingType::Long,
        Some("86400000"),
        SettingValidator::AtLeast(1),
        "The time after which a delegation token expires unless it is renewed.",
    ),
    SettingDefinition::new(
        "authorizer.class.name",
        SettingType::String,
        Some(""),
        AUTHORIZER,
        "Set this to org.apache.kafka.metadata.authorizer.StandardAuthorizer to enforce ACLs. If it is empty, every \
         client has all permissions.",
    ),
    SettingDefinition::new(
        "ottla.authorizer.mode",
        SettingType::String,
        Some("enforce"),
        SettingValidator::OneOfAnyCase(&["enforce", "log"]),
        "Whether ACLs are enforced (enforce) or only tested (log). In log mode, no request is denied, and the \
         audit log shows which requests the ACLs would have denied.",
    ),
    SettingDefinition::new(
        "ottla.audit",
        SettingType::String,
        Some("auto"),
        SettingValidator::OneOfAnyCase(&["auto", "log", "off"]),
        "Whether the broker logs a JSON audit event for each authentication, denied request and change made by a \
         client. The value log enables the audit log, off disables it, and auto enables it if an authorizer is \
         configured.",
    ),
    SettingDefinition::new(
        "super.users",
        SettingType::String,
        Some(""),
        SettingValidator::Any,
        "The principals that have all permissions regardless of ACLs, separated by semicolons. An example is \
         User:admin;User:CN=operator.",
    ),
    SettingDefinition::new(
        "allow.everyone.if.no.acl.found",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether everyone can access a resource that has no ACLs.",
    ),
    SettingDefinition::new(
        "config.providers",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The names of the config providers that replace ${NAME:PATH:KEY} placeholders in values. Set \
         config.providers.NAME.class for each one to Kafka's FileConfigProvider, DirectoryConfigProvider or \
         EnvVarConfigProvider.",
    ),
];
