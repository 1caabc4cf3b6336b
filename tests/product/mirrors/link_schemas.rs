//! What a link does with schemas by default.

use ottla_tests::metrics_page::http_address;
use ottla_tests::{BrokerProcess, Suite, Tool, standalone_cases};

use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::user_site::UserSite;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        a_record_keeps_its_schema_through_a_switchover,
        a_mirror_is_not_decoded_with_an_id_that_is_taken,
        a_link_copies_schemas_beside_those_of_its_own_cluster,
        a_link_that_may_not_read_all_subjects_is_not_promoted,
    );
}

struct RegistrySite {
    site: Site,
    url: String,
}

impl RegistrySite {
    fn start() -> (BrokerProcess, RegistrySite) {
        let (broker, _) = start(settings());
        let site = RegistrySite::of(&broker);
        (broker, site)
    }

    fn of(broker: &BrokerProcess) -> RegistrySite {
        RegistrySite {
            site: Site(broker.bootstrap()),
            url: format!("http://{}", http_address(broker).expect("the log names it")),
        }
    }

    fn tool(&self, line: &str) -> Tool {
        self.site.tool(&format!("{line} --registry {}", self.url))
    }

    /// An Avro record with one field.
    fn register(&self, topic: &str, field: &str) -> Tool {
        let schema = format!(
            r#"{{"type":"record","name":"R","fields":[{{"name":"{field}","type":"int"}}]}}"#
        );
        self.tool(&format!("schema register {topic}-value - --type avro"))
            .stdin(schema)
    }

    fn write_order(&self) {
        self.register("orders", "total").succeed();
        self.tool(r#"produce orders --value-format schema --value {"total":150}"#)
            .succeed();
    }

    fn decode(&self, topic: &str) -> Tool {
        self.tool(&format!(
            "consume {topic} -f earliest -e --value-format schema"
        ))
    }
}

fn a_record_keeps_its_schema_through_a_switchover() {
    let ((_one, east), (_other, west)) = (RegistrySite::start(), RegistrySite::start());
    east.write_order();
    west.site.link_to(&east.site, "");
    east.site.link_to(&west.site, "--primary");
    west.site.run("link switchover dr");
    west.register("refunds", "refund").succeed();
    west.decode("orders")
        .succeed()
        .expect_text(r#"{"total":150}"#);
    east.register("own", "own")
        .fail()
        .expect_error_text("read-only while link dr");
    east.site.run("link switchover dr");
    east.tool("schema get refunds-value")
        .succeed()
        .expect_text("refund");
}

fn a_mirror_is_not_decoded_with_an_id_that_is_taken() {
    let ((_one, east), (_other, west)) = (RegistrySite::start(), RegistrySite::start());
    east.write_order();
    west.register("refunds", "refund").succeed();
    west.site.link_to(&east.site, "");
    west.site.expect_records_of(&east.site, "orders");
    let expect_no_refund = || {
        let printed = west.decode("orders").run().stdout;
        assert!(!printed.contains("refund"), "{printed}");
    };
    expect_no_refund();
    for command in ["link promote dr --idle 100ms", "link failover dr --yes"] {
        west.site
            .expect_error(command, "ID 1 stands for another schema here");
    }
    west.site.run("link failover dr --yes --accept-differences");
    expect_no_refund();
    west.tool("schema get --id 1")
        .succeed()
        .expect_text("refund");
}

fn a_link_copies_schemas_beside_those_of_its_own_cluster() {
    let ((_one, east), (_other, west)) = (RegistrySite::start(), RegistrySite::start());
    west.site.link_to(&east.site, "");
    west.register("refunds", "refund").succeed();
    east.write_order();
    west.site.expect_records_of(&east.site, "orders");
    west.site.run("link verify dr");
    west.decode("orders")
        .succeed()
        .expect_text(r#"{"total":150}"#);
    west.tool("schema delete orders-value --yes")
        .fail()
        .expect_error_text("read-only while link dr");
    west.site.run("link promote dr --idle 100ms");
    west.tool("schema get refunds-value")
        .succeed()
        .expect_text("refund");
}

fn a_link_that_may_not_read_all_subjects_is_not_promoted() {
    let (east, (_other, west)) = (UserSite::start(&["linker", "owner"]), RegistrySite::start());
    east.allow_all("owner");
    east.root
        .run("acl create --allow User:linker --operation all --topic orders");
    east.root.run("produce orders --value one");
    let address = http_address(&east.broker.broker).expect("the log names it");
    let register = format!("schema register secret-value - --type avro --registry {address}");
    east.tool("owner", &register).stdin("\"int\"").succeed();
    let config = east.broker.file(
        "source.properties",
        UserSite::client_settings("linker").as_bytes(),
    );
    west.site.run(&format!(
        "link create dr --topic orders --source {} --source-config {}",
        east.broker.broker.bootstrap_with("SASL_PLAINTEXT"),
        config.display()
    ));
    west.site.expect_error(
        "link promote dr --idle 100ms",
        "the link may not read all subjects",
    );
    assert!(!west.tool("schema list").succeed().stdout.contains("secret"));
    west.site.run("link alter dr --no-schemas");
    west.site.run("link promote dr --idle 100ms");
}
