//! The settings of the authorizer, which decides by ACLs.

use std::collections::BTreeSet;

use ottla_security::principal::Principal;

use super::error::InvalidValueReason;
use super::report::ConfigReport;
use super::settings::MergedSettings;

const CLASS: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";
const MODE: &str = "ottla.authorizer.mode";
const OPEN_WITHOUT_ACL: &str = "allow.everyone.if.no.acl.found";

/// How ACLs are used; without these settings everybody may do everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthorizerSettings {
    /// `super.users`: who may do everything.
    pub super_users: BTreeSet<Principal>,
    /// `allow.everyone.if.no.acl.found`: whether resources without any ACL are open to everybody.
    pub allow_everyone_if_no_acl_found: bool,
    /// `ottla.authorizer.mode`: nothing is rejected, and the audit log tells what would be.
    pub is_trial: bool,
}

/// `super.users`.
pub(super) fn super_users(
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> BTreeSet<Principal> {
    let mut super_users = BTreeSet::new();
    let listed = settings.text(SUPER_USERS).unwrap_or_default();
    for user in listed
        .split(';')
        .map(str::trim)
        .filter(|user| !user.is_empty())
    {
        match user.split_once(':') {
            Some(("Group" | "Role", _)) => {
                let rule = "a list of users: for a group or a role, create ACLs that allow all operations instead";
                settings.reject(SUPER_USERS, InvalidValueReason::OutOfRange(rule), report);
            }
            Some((kind, name)) if !kind.is_empty() && !name.is_empty() => {
                super_users.insert(Principal {
                    kind: kind.to_owned(),
                    name: name.to_owned(),
                });
            }
            _ => settings.reject(
                SUPER_USERS,
                InvalidValueReason::Principal(user.to_owned()),
                report,
            ),
        }
    }
    super_users
}

pub(super) fn authorizer(
    settings: &MergedSettings,
    super_users: BTreeSet<Principal>,
    report: &mut ConfigReport,
) -> Option<AuthorizerSettings> {
    let is_enabled = settings.text(CLASS).is_some_and(|class| !class.is_empty());
    if !is_enabled && (!super_users.is_empty() || settings.boolean(OPEN_WITHOUT_ACL)) {
        report.warn(format!(
            "every client has full access: to enforce ACLs, set \
             {CLASS}=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        ));
    }
    let is_trial = settings.text(MODE).as_deref() == Some("log");
    if is_enabled && is_trial {
        report.warn(format!(
            "every client has full access: with {MODE}=log, ACL violations are logged but not denied"
        ));
    }
    is_enabled.then(|| AuthorizerSettings {
        is_trial,
        super_users,
        allow_everyone_if_no_acl_found: settings.boolean(OPEN_WITHOUT_ACL),
    })
}
