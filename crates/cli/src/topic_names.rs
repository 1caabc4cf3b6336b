//! Topic names on the command line: patterns with `*`, and suggestions for names that are mistyped.

use ottla_client::{Client, ClientError};
use ottla_config::nearest::most_similar;
use ottla_protocol::ErrorCode;

use crate::escape::escaped;
use crate::failure::CommandError;
pub(crate) use ottla_protocol::extensions::links::fits;

/// Replaces each pattern with the topics that fit it. Internal topics fit only a pattern that begins with `_`.
pub(crate) async fn expand(client: &Client, names: &[String]) -> Result<Vec<String>, CommandError> {
    if !names.iter().any(|it| it.contains('*')) {
        return Ok(names.to_vec());
    }
    let (topics, mut expanded) = (client.admin().list_topics().await?, Vec::new());
    for name in names {
        let before = expanded.len();
        if name.contains('*') {
            let found = topics
                .iter()
                .filter(|it| fits(name, &it.name) && (!it.is_internal || name.starts_with('_')));
            expanded.extend(found.map(|it| it.name.to_string()));
        } else {
            expanded.push(name.clone());
        }
        if expanded.len() == before {
            return Err(CommandError::Failed(format!(
                "no topic matches {}",
                escaped(name)
            )));
        }
    }
    Ok(expanded)
}

/// For example `; did you mean orders?`. It is empty if no topic has a similar name.
pub(crate) async fn suggestion(client: &Client, name: &str) -> String {
    let topics = client.admin().list_topics().await.unwrap_or_default();
    let others = topics.iter().map(|it| &*it.name).filter(|it| *it != name);
    most_similar(name, others).map_or_else(String::new, |it| format!("; did you mean {it}?"))
}

/// Rewords the error if it says that the topic does not exist.
pub(crate) async fn explained(client: &Client, name: &str, error: ClientError) -> ClientError {
    let code = ErrorCode::UnknownTopicOrPartition;
    if error.code() != Some(code) {
        return error;
    }
    let detail = format!("the topic does not exist{}", suggestion(client, name).await);
    ClientError::rejected(format!("topic {name}"), code, Some(&detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text() {
        for pattern in ["orders", "*", "ord*", "*ers", "o*d*s", "orders*", "**"] {
            assert!(fits(pattern, "orders"), "{pattern}");
        }
        for pattern in ["ord", "ord*x", "orde*ders", "*d*d*", ""] {
            assert!(!fits(pattern, "orders"), "{pattern}");
        }
    }
}
