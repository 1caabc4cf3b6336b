//! Creating and deleting a user. The password is only in the body of the confirmation.

use std::num::NonZeroU32;

use maud::{Markup, html};
use ottla_client::admin::{PasswordChange, ScramAlteration, ScramUser};
use ottla_security::sasl::{ITERATIONS_DEFAULT, ScramMechanism};
use ottla_security::secret::Secret;

use super::steps::{ConsoleAction, at_this_broker, named, text_field};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::shown;
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;

pub(super) struct CreateUserAction(String);

pub(super) struct DeleteUserAction(String);

impl CreateUserAction {
    /// Brokers would take it for a new password.
    async fn check_is_new(&self, visit: &PageRequest) -> Result<(), PageError> {
        match find(visit, &self.0).await? {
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

    async fn fields(visit: &PageRequest) -> Result<Markup, PageError> {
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

    async fn review(&self, visit: &PageRequest) -> Result<Markup, PageError> {
        self.check_is_new(visit).await?;
        Ok(
            html! { p { "The user " (named(&self.0)) " will be created. Any existing ACLs for \
            this user name will apply." } },
        )
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla user create")
                .name(&self.0)
                .flag("--password-file -"),
        )
    }

    fn secret_fields(&self) -> Markup {
        html! { label { span { "Password" } input type="password" name="password" required autofocus autocomplete="new-password"; } }
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        if !visit.form.has("password") {
            return Err(PageError::invalid("Enter a password."));
        }
        self.check_is_new(visit).await?;
        let password = PasswordChange::Set {
            password: Secret::new(visit.form.get("password")),
            iterations: NonZeroU32::new(ITERATIONS_DEFAULT).expect("it is not 0"),
        };
        alter(visit, &self.0, ScramMechanism::ALL.to_vec(), password).await
    }

    fn origin(_: &PageRequest) -> String {
        paths::USERS.to_owned()
    }
}

impl DeleteUserAction {
    async fn user(&self, visit: &PageRequest) -> Result<ScramUser, PageError> {
        find(visit, &self.0)
            .await?
            .ok_or_else(|| PageError::not_found("user", &self.0))
    }
}

impl ConsoleAction for DeleteUserAction {
    const TITLE: &str = "Delete user";
    const SECTION: ConsoleSection = ConsoleSection::Users;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(DeleteUserAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Markup, PageError> {
        self.user(visit).await?;
        Ok(html! {
            p { "The user " (named(&self.0)) " will no longer be able to authenticate. The \
                 user's ACLs are kept, and will apply to any new user with the same name." }
            @if visit.admission.caller.peer.principal.name == self.0 { (warning("You are signed in as this user.")) }
        })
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
        let mechanisms = self.user(visit).await?.mechanisms.into_keys().collect();
        alter(visit, &self.0, mechanisms, PasswordChange::Delete).await
    }

    fn origin(_: &PageRequest) -> String {
        paths::USERS.to_owned()
    }
}

async fn find(visit: &PageRequest, name: &str) -> Result<Option<ScramUser>, PageError> {
    let users = visit.client().admin().describe_scram_users().await?;
    Ok(users.into_iter().find(|it| it.name == name))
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
