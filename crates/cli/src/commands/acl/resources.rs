//! Resources as options name them: `--topic orders`, `--topic 'orders-*'`, `--cluster`.

use clap::Args;
use ottla_metadata::acl::{ANY_NAME, CLUSTER_NAME, PatternType, ResourceType};

use crate::failure::CommandError;
use crate::principals::parse_principal;

#[derive(Args, Debug, Default)]
#[command(next_help_heading = "Resources")]
pub(in crate::commands) struct ResourceArgs {
    /// A topic name, a prefix such as 'orders-*', or '*' for all topics; may be repeated, as may the other
    /// options that name a resource
    #[arg(short, long, value_name = "TOPIC")]
    pub(in crate::commands) topic: Vec<String>,

    /// A consumer group
    #[arg(short, long, value_name = "GROUP")]
    pub(in crate::commands) group: Vec<String>,

    /// The transactional ID of a producer
    #[arg(long, value_name = "ID")]
    pub(in crate::commands) transactional_id: Vec<String>,

    /// The cluster resource, which covers users, ACLs, quotas, brokers and their settings, and topic creation
    #[arg(long)]
    pub(in crate::commands) cluster: bool,

    /// A user resource, which controls who can create or describe that user's delegation tokens
    #[arg(long, value_name = "PRINCIPAL")]
    pub(in crate::commands) user: Vec<String>,

    /// The ID of a delegation token
    #[arg(long, value_name = "ID")]
    pub(in crate::commands) delegation_token: Vec<String>,

    /// Treat the resource names as prefixes, as if they ended with *
    #[arg(long)]
    pub(in crate::commands) prefixed: bool,

    /// Treat a trailing * as part of the resource name instead of as a prefix wildcard
    #[arg(long, conflicts_with = "prefixed")]
    pub(in crate::commands) literal: bool,
}

/// The resources of a type that an ACL is for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(in crate::commands) struct ResourcePattern {
    pub(in crate::commands) resource_type: ResourceType,
    pub(in crate::commands) pattern_type: PatternType,
    pub(in crate::commands) name: String,
}

impl ResourceArgs {
    /// All that are named.
    pub(in crate::commands) fn patterns(&self) -> Result<Vec<ResourcePattern>, CommandError> {
        let mut patterns = Vec::new();
        for (resource_type, names) in [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
        ] {
            for name in names {
                patterns.push(self.pattern(resource_type, name)?);
            }
        }
        for name in &self.user {
            let name = match name.as_str() {
                ANY_NAME => ANY_NAME.to_owned(),
                name => parse_principal(name)
                    .map_err(CommandError::Usage)?
                    .to_string(),
            };
            patterns.push(self.pattern(ResourceType::User, &name)?);
        }
        if self.cluster {
            patterns.push(ResourcePattern {
                resource_type: ResourceType::Cluster,
                pattern_type: PatternType::Literal,
                name: CLUSTER_NAME.to_owned(),
            });
        }
        Ok(patterns)
    }

    fn pattern(
        &self,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<ResourcePattern, CommandError> {
        let beginning = name.strip_suffix(ANY_NAME);
        let (pattern_type, name) = match beginning {
            _ if self.literal => (PatternType::Literal, name),
            Some(_) if self.prefixed => {
                return Err(CommandError::Usage(format!(
                    "\"{name}\" ends with *, so it is already a prefix: omit --prefixed"
                )));
            }
            None if self.prefixed => (PatternType::Prefixed, name),
            None | Some("") => (PatternType::Literal, name),
            Some(prefix) => (PatternType::Prefixed, prefix),
        };
        if name.is_empty() {
            return Err(CommandError::Usage(
                "a resource name cannot be empty".to_owned(),
            ));
        }
        Ok(ResourcePattern {
            resource_type,
            pattern_type,
            name: name.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct ResourceLine {
        #[command(flatten)]
        resources: ResourceArgs,
    }

    fn patterns(line: &str) -> Option<Vec<(ResourceType, PatternType, String)>> {
        let line = format!("acl {line}");
        let line = ResourceLine::try_parse_from(line.split_whitespace()).ok()?;
        let patterns = line.resources.patterns().ok()?.into_iter();
        Some(
            patterns
                .map(|it| (it.resource_type, it.pattern_type, it.name))
                .collect(),
        )
    }

    #[test]
    fn a_star_at_the_end_makes_a_prefix() {
        use PatternType::{Literal, Prefixed};
        use ResourceType::{Cluster, Group, Topic, User};
        for (line, expected) in [
            ("--topic a", (Topic, Literal, "a")),
            ("--topic a-*", (Topic, Prefixed, "a-")),
            ("--topic a- --prefixed", (Topic, Prefixed, "a-")),
            ("--topic *", (Topic, Literal, "*")),
            ("--group a* --literal", (Group, Literal, "a*")),
            ("--user ann", (User, Literal, "User:ann")),
            ("--user Role:x", (User, Literal, "Role:x")),
            ("--user *", (User, Literal, "*")),
            ("--cluster", (Cluster, Literal, "kafka-cluster")),
        ] {
            let (resource_type, pattern_type, name) = expected;
            let expected = vec![(resource_type, pattern_type, name.to_owned())];
            assert_eq!(patterns(line), Some(expected), "{line}");
        }
        for wrong in ["--topic a* --prefixed", "--topic * --prefixed", "--topic="] {
            assert_eq!(patterns(wrong), None, "{wrong}");
        }
    }
}
