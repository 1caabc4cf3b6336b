//! Operations as options name them, and to which resources they apply.

use ottla_metadata::acl::{Operation, ResourceType};

use super::text::type_word;

/// Parses the name of an operation, in upper or lower case: `describe-configs`, `DESCRIBE_CONFIGS`, `DescribeConfigs`.
pub(in crate::commands) fn parse_operation(text: &str) -> Result<Operation, String> {
    let letters = |text: &str| text.replace(['-', '_'], "").to_ascii_lowercase();
    let mut all = Operation::ALL.iter();
    let found = all.find(|operation| letters(operation.name()) == letters(text));
    found.copied().ok_or_else(|| {
        let names = Operation::ALL.iter().map(|it| word(*it));
        format!(
            "valid operations are {}",
            names.collect::<Vec<String>>().join(", ")
        )
    })
}

/// For example `describe-configs`.
pub(in crate::commands) fn word(operation: Operation) -> String {
    operation.name().to_ascii_lowercase().replace('_', "-")
}

/// Rejects an operation that brokers never ask about for such a resource: its ACL would do nothing.
pub(in crate::commands) fn check_operation(
    operation: Operation,
    resource_type: ResourceType,
) -> Result<(), String> {
    let known = resource_type.operations();
    if operation == Operation::All || known.contains(&operation) {
        return Ok(());
    }
    let words: Vec<String> = known.iter().map(|it| word(*it)).collect();
    Err(format!(
        "{} is not a valid operation on a {}: use all, {}",
        word(operation),
        type_word(resource_type),
        words.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_read_in_every_spelling() {
        for text in ["describe-configs", "DESCRIBE_CONFIGS", "DescribeConfigs"] {
            assert_eq!(parse_operation(text), Ok(Operation::DescribeConfigs));
        }
        for operation in Operation::ALL {
            assert_eq!(parse_operation(&word(*operation)), Ok(*operation));
        }
        let unknown = parse_operation("reed").unwrap_err();
        assert!(unknown.contains("read"), "{unknown}");
    }

    #[test]
    fn an_operation_that_has_no_effect_is_refused() {
        assert_eq!(check_operation(Operation::All, ResourceType::User), Ok(()));
        assert_eq!(
            check_operation(Operation::Read, ResourceType::Group),
            Ok(())
        );
        let rejected = check_operation(Operation::Write, ResourceType::Group);
        let text = "write is not a valid operation on a group: \
                    use all, read, describe, delete, describe-configs, alter-configs";
        assert_eq!(rejected, Err(text.to_owned()));
    }
}
