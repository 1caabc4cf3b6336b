//! A broker with an authorizer, on which anonymous clients are super users, and other users have a password.

use ottla_tests::{BrokerKind, Tool, ToolOutput};

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::link_site::{Site, with_authorizer};
use crate::product::common::run::json_lines;
use crate::product::common::tiered_topic::eventually;

const PASSWORD: &str = "the same for all";

pub(crate) struct UserSite {
    pub(crate) broker: AuthorizedBroker,
    /// For the commands of a super user.
    pub(crate) root: Site,
}

impl UserSite {
    pub(crate) fn start(users: &[&str]) -> UserSite {
        let broker = AuthorizedBroker::start(BrokerKind::Ottla, with_authorizer());
        let root = Site(broker.broker.bootstrap());
        for user in users {
            root.tool(&format!("user create {user} --password-file -"))
                .stdin(PASSWORD)
                .succeed();
        }
        UserSite { broker, root }
    }

    pub(crate) fn client_settings(user: &str) -> String {
        format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username={user}\nsasl.password={PASSWORD}\n"
        )
    }

    pub(crate) fn tool(&self, user: &str, line: &str) -> Tool {
        self.broker
            .user(user, PASSWORD, &Vec::from_iter(line.split(' ')))
    }

    pub(crate) fn run(&self, user: &str, line: &str) -> ToolOutput {
        self.tool(user, line).succeed()
    }

    /// Lets the user do everything with topics and groups.
    pub(crate) fn allow_all(&self, user: &str) {
        for resource in ["--topic", "--group"] {
            self.root.run(&format!(
                "acl create --allow User:{user} --operation all {resource} *"
            ));
        }
    }

    /// Bob creates the function `copy` from `salaries` to `bob.out`, and the waiting topic `bob.later` for `salaries`. He then
    /// loses his permissions on `salaries`.
    pub(crate) fn create_jobs_of_bob(&self) {
        self.allow_all("bob");
        self.root.run("topic create salaries bob.out");
        self.run(
            "bob",
            "function create copy --topic salaries --to bob.out --jq .",
        );
        self.run("bob", "topic create bob.later -c ottla.forward.to=salaries");
        self.root
            .run("acl create --deny User:bob --operation all --topic salaries");
        self.expect_jobs_of_bob_to_wait();
        self.root.run("produce salaries --value 100");
        self.run("bob", "produce bob.later --value 999");
    }

    pub(crate) fn expect_jobs_of_bob_to_wait(&self) {
        self.root.wait_for(
            "job describe copy",
            "User:bob does not have the READ permission",
        );
        self.root.wait_for(
            "job describe forward.bob.later",
            "User:bob does not have the WRITE permission",
        );
    }

    pub(crate) fn expect_user(&self, job: &str, user: &str) {
        eventually(&format!("{job} runs as {user}"), || {
            json_lines(&self.root.run(&format!("job describe {job} --json")))[0]["principal"]
                == user
        });
    }
}
