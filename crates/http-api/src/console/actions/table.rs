//! All actions, by their names in `/ui/actions/…`.

use futures::future::BoxFuture;

use super::steps::step;
use super::{acls, groups, growth, jobs, resend, schemas, settings, topics, trim, users};
use crate::console::error::{PageError, PageResult};
use crate::console::visit::PageRequest;

type ActionHandler = for<'a> fn(&'a PageRequest) -> BoxFuture<'a, PageResult>;

/// With what the next page says when it is done.
#[rustfmt::skip]
const ACTIONS: &[(&str, &str, ActionHandler)] = &[
    ("create-topic", "The topic was created.", step::<topics::CreateTopicAction>),
    ("grow-topic", "The partitions were doubled.", step::<growth::GrowTopicAction>),
    ("delete-records", "The records were deleted.", step::<trim::DeleteRecordsAction>),
    ("add-partitions", "The partitions were added.", step::<topics::AddPartitionsAction>),
    ("delete-topic", "The topic was deleted.", step::<topics::DeleteTopicAction>),
    ("resend-record", "The record was sent again.", step::<resend::ResendRecordAction>),
    ("change-setting", "The setting was changed.", step::<settings::ChangeSettingAction>),
    ("reset-offsets", "The offsets were reset.", step::<groups::ResetOffsetsAction>),
    ("delete-group", "The group was deleted.", step::<groups::DeleteGroupAction>),
    ("pause-job", "The job was paused.", step::<jobs::PauseJobAction<true>>),
    ("resume-job", "The job was resumed.", step::<jobs::PauseJobAction<false>>),
    ("skip-records", "The job has continued without the records.", step::<jobs::SkipRecordsAction>),
    ("create-user", "The user was created.", step::<users::CreateUserAction>),
    ("change-password", "The password was changed.", step::<users::ChangePasswordAction>),
    ("delete-user", "The user was deleted.", step::<users::DeleteUserAction>),
    ("add-acl", "The ACL was added.", step::<acls::AddAclAction>),
    ("remove-acl", "The ACL was removed.", step::<acls::RemoveAclAction>),
    ("set-compatibility", "The compatibility level was set.", step::<schemas::SetCompatibilityAction>),
    ("delete-subject", "The subject was deleted.", step::<schemas::DeleteSubjectAction>),
];

pub(in crate::console) async fn serve(visit: &PageRequest) -> PageResult {
    let name = visit.segment("action")?;
    let action = ACTIONS.iter().find(|it| it.0 == name);
    action.ok_or_else(PageError::no_such_page)?.2(visit).await
}

pub(in crate::console) fn done_message(action: &str) -> Option<&'static str> {
    // These two have pages of their own, because their forms are too large for a URL.
    match action {
        "produce" => Some("The record was produced."),
        "register-schema" => Some("The schema was registered."),
        _ => ACTIONS.iter().find(|it| it.0 == action).map(|it| it.1),
    }
}

#[cfg(test)]
pub(crate) fn action_names() -> impl Iterator<Item = &'static str> {
    ACTIONS.iter().map(|it| it.0)
}
