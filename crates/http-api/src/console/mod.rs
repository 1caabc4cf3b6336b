//! The web console, under `/ui/`: HTML from the server. All but refreshing and copying works without JavaScript.
//!
//! Lists come from this broker's image, filtered by the visitor's rights. All else is asked, and every change is made,
//! by the requests of a client of that user.
//!
//! - [`router`]: the way of a request, and the paths; [`session`]: who sends it; [`visit`]: what a page gets;
//! - [`single_sign_on`], [`provider`]: the sign-in through an identity provider; [`cookies`]: what the browser keeps;
//! - [`pages`]: what can be read, with [`figures`] and [`group_lag`] from the leaders; [`actions`]: what can be done, with its
//!   [`shell_command`];
//! - [`messages`], [`dead_letters`]: records, on pages that [`stream`] sends piece by piece; [`charts`];
//! - [`layout`], [`listing`], [`widgets`], [`error`]: the frame and parts of pages; [`assets`]: style and script;
//! - [`text`], [`paths`]: names that others have chosen, in text and in links.

mod actions;
mod assets;
mod charts;
mod cookies;
mod dead_letters;
mod error;
mod figures;
mod group_lag;
mod layout;
mod listing;
mod messages;
mod pages;
mod paths;
mod provider;
mod router;
mod session;
mod shell_command;
mod single_sign_on;
mod stream;
mod text;
mod visit;
mod widgets;

pub(crate) use provider::IdentityProvider;
pub(crate) use router::{respond, serves};
pub(crate) use stream::StreamedPages;
#[cfg(test)]
pub(crate) use {actions::action_names, router::routes};
