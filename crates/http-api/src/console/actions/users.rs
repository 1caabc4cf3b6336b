//! Creating and deleting a user, and changing a password. The password is only in the body of the confirmation.

use std::num::NonZeroU32;

use maud::{Html, html};
use ottla_broker_state::authorizer::Operation;
use ottla_client::admin::{PasswordChange, ScramAlteration, ScramUser};
use ottla_security::sasl::{ITERATIONS_DEFAULT, ScramMechanism};
use ottla_security::secret::Secret;

use super::preview::Preview;
use super::steps::{ConsoleAction, at_this_broker, named, text_field};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::shell_command::ShellCommand;
use crate::console::text::shown;
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;
use crate::console::{paths, session};

pub(super) struct CreateUserAction(String);

pub(super) struct ChangePasswordAction(String);

pub(super) struct DeleteUserAction(String);

impl CreateUserAction {
    /// Brokers would take it for a new password.
    async fn check_is_new(&self, visit: &PageRequest) -> Result<(), PageError> {
        match visit.client().admin().describe_scram_user(&self.0).await? {
            Some(_) => Err(PageError::invalid(format!(
                "The user {} already exists.",
                shown(&self.0)
            ))),
            None => Ok(()),
        }
    }
}

impl ConsoleAction for CreateUserAction {
    const TITLE: &str = "Create user";
    const SECTION: ConsoleSection = ConsoleSection::Users;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        Ok(text_field(
            visit,
            "name",
            "Name",
            "You will enter the password in the next step.",
        ))
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        match visit.query.get("name").trim() {
            name if name.is_empty() || name.starts_with("User:") => Err(PageError::invalid(
                "Enter a user name without the \"User:\" prefix.",
            )),
            name => Ok(CreateUserAction(name.to_owned())),
        }
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        self.check_is_new(visit).await?;
        Ok(Preview::of(
            html! { p { "The user " (named(&self.0)) " will be created. Any existing ACLs for \
            this user name will apply." } },
        ))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla user create")
                .name(&self.0)
                .flag("--password-file -"),
        )
    }

    fn secret_fields(&self, _: &PageRequest) -> Html {
        html! { label { span { "Password" } input type="password" name="password" required autofocus autocomplete="new-password"; } }
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let password = new_password(visit)?;
        self.check_is_new(visit).await?;
        alter(visit, &self.0, ScramMechanism::ALL.to_vec(), password).await
    }

    fn origin(_: &PageRequest) -> String {
        paths::USERS.to_owned()
    }
}

impl ConsoleAction for ChangePasswordAction {
    const TITLE: &str = "Change password";
    const SECTION: ConsoleSection = ConsoleSection::None;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(ChangePasswordAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        existing(visit, &self.0).await?;
        Ok(Preview::of(html! { p {
            "The user " (named(&self.0)) " will get a new password, which ends all sessions of that user in the console. \
             Clients that are connected need the new password when they connect again."
        } }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla user password")
                .name(&self.0)
                .flag("--password-file -"),
        )
    }

    fn secret_fields(&self, visit: &PageRequest) -> Html {
        html! {
            @if visit.is_user(&self.0) {
                label { span { "Current password" } input type="password" name="current-password" required autocomplete="current-password"; }
            }
            label { span { "New password" } input type="password" name="password" required autocomplete="new-password"; }
        }
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let (user, password) = (existing(visit, &self.0).await?, new_password(visit)?);
        // Otherwise a browser that was left open would be enough to take over the user.
        if visit.is_user(&self.0) {
            let (services, connection) = (&visit.admission.services, &visit.admission.connection);
            session::begin(
                services,
                connection,
                (&self.0, visit.form.get("current-password")),
            )
            .await?;
        }
        visit
            .client()
            .admin()
            .change_password(&user, &password)
            .await?;
        Ok(if visit.is_user(&self.0) {
            session::SIGN_IN.to_owned()
        } else {
            Self::origin(visit)
        })
    }

    fn origin(visit: &PageRequest) -> String {
        if visit.may_administer(Operation::Describe) {
            paths::USERS
        } else {
            paths::CLUSTER
        }
        .to_owned()
    }
}

impl ConsoleAction for DeleteUserAction {
    const TITLE: &str = "Delete user";
    const SECTION: ConsoleSection = ConsoleSection::Users;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(DeleteUserAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        existing(visit, &self.0).await?;
        Ok(Preview::of(html! {
            p { "The user " (named(&self.0)) " will no longer be able to authenticate. The \
                 user's ACLs are kept, and will apply to any new user with the same name." }
            @if visit.is_user(&self.0) { (warning("You are signed in as this user.")) }
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla user delete")
                .name(&self.0)
                .flag("--yes"),
        )
    }

    fn destroys(&self) -> Option<&str> {
        Some(&self.0)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let mechanisms = existing(visit, &self.0)
            .await?
            .mechanisms
            .into_keys()
            .collect();
        alter(visit, &self.0, mechanisms, PasswordChange::Delete).await
    }

    fn origin(_: &PageRequest) -> String {
        paths::USERS.to_owned()
    }
}

async fn existing(visit: &PageRequest, name: &str) -> Result<ScramUser, PageError> {
    let user = visit.client().admin().describe_scram_user(name).await?;
    user.ok_or_else(|| PageError::not_found("user", name))
}

fn new_password(visit: &PageRequest) -> Result<PasswordChange, PageError> {
    if !visit.form.has("password") {
        return Err(PageError::invalid("Enter a password."));
    }
    Ok(PasswordChange::Set {
        password: Secret::new(visit.form.get("password")),
        iterations: NonZeroU32::new(ITERATIONS_DEFAULT).expect("it is not 0"),
    })
}

async fn alter(
    visit: &PageRequest,
    user: &str,
    mechanisms: Vec<ScramMechanism>,
    password: PasswordChange,
) -> Result<String, PageError> {
    let alteration = |mechanism| ScramAlteration {
        user: user.to_owned(),
        mechanism,
        password: password.clone(),
    };
    let alterations: Vec<_> = mechanisms.into_iter().map(alteration).collect();
    let outcomes = visit
        .client()
        .admin()
        .alter_scram_users(&alterations)
        .await?;
    outcomes.into_values().collect::<Result<(), _>>()?;
    Ok(paths::USERS.to_owned())
}
