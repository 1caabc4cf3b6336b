//! Reports the results of an operation on several items, which fails if one of them failed.

use ottla_client::ClientError;

use crate::escape::escaped;
use crate::failure::CommandError;

/// Prints the errors on standard error; `print` reports the successes.
pub(crate) fn report_each<T>(
    outcomes: impl IntoIterator<Item = Result<T, ClientError>>,
    mut print: impl FnMut(T) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let mut has_failed = false;
    for outcome in outcomes {
        match outcome {
            Ok(value) => print(value)?,
            Err(error) => {
                message!("ottla: {}", escaped(&error.to_string()));
                has_failed = true;
            }
        }
    }
    if has_failed {
        Err(CommandError::PartlyFailed)
    } else {
        Ok(())
    }
}
