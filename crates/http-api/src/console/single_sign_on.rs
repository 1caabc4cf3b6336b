//! The pages of a sign-in through an OpenID Connect provider. `ottla_security::oauth::open_id` has the decisions.

use std::collections::BTreeSet;

use axum::body::Body;
use hyper::header::{HeaderValue, REFRESH, SET_COOKIE};
use hyper::http::request::Parts;
use hyper::{Response, StatusCode};
use maud::html;
use ottla_metadata::image::MetadataImage;
use ottla_network::http_port::{HttpConnection, OPEN_ID_METHOD, http_peer};
use ottla_network::server::SignIn;
use ottla_platform::seed::secret_bytes;
use ottla_security::oauth::open_id::{
    CALLBACK_PATH, OpenIdSettings, PENDING_MS_MAX, PendingSignIn,
};
use ottla_security::principal::Principal;
use ottla_security::secret::Secret;

use super::cookies::ConsoleCookie;
use super::layout::{brand, document, html_response, redirect};
use super::provider::SingleSignOnError;
use super::session::{SIGN_IN, page_after_sign_in};
use super::visit::FormFields;
use super::{paths, widgets};
use crate::routes::HttpServices;

pub(super) const START: &str = "/ui/oidc/start";
pub(super) const SIGN_OUT: &str = "/ui/oidc/sign-out";
pub(super) const PATHS: [&str; 3] = [START, CALLBACK_PATH, SIGN_OUT];
/// Browsers drop a cookie that has more than 4,096 bytes with its name.
const TOKEN_BYTES_MAX: usize = 3900;
/// For the cookies and the link of one response. By default, nginx fails if all headers together have more than 4,096 bytes.
const RESPONSE_BYTES_MAX: usize = 3200;
const NEXT_BYTES_MAX: usize = 1000;
const REASON_CHARACTERS_MAX: usize = 300;

struct SignInStep<'a> {
    services: &'a HttpServices,
    settings: &'a OpenIdSettings,
    head: &'a Parts,
    connection: &'a HttpConnection,
    query: FormFields,
}

struct SignedIn {
    user: String,
    /// Of the session.
    token: String,
    /// It is `None` if there is no room for it.
    id_token: Option<Secret>,
    /// The page that the user wanted.
    next: String,
}

/// For a GET request to one of the [`PATHS`].
pub(super) async fn respond(
    services: &HttpServices,
    head: &Parts,
    connection: &HttpConnection,
) -> Response<Body> {
    let settings = services.broker.config.http.open_id.as_ref();
    // The sign-in page says what is wrong with a connection.
    let Some(settings) = settings.filter(|_| services.sign_in.check_connection(connection).is_ok())
    else {
        return redirect(SIGN_IN);
    };
    let query = FormFields::parse(head.uri.query().unwrap_or_default().as_bytes());
    let step = SignInStep {
        services,
        settings,
        head,
        connection,
        query,
    };
    let done = match head.uri.path() {
        START => step.start().await,
        SIGN_OUT => {
            let what = "You are signed out of the console, but not of the identity provider";
            let mut response = step
                .sign_out()
                .await
                .unwrap_or_else(|it| failure_page(what, &it));
            let removal = ConsoleCookie::IdToken.header(services, connection, ("", 0));
            response.headers_mut().insert(SET_COOKIE, removal);
            return response;
        }
        _ => step.finish().await,
    };
    done.unwrap_or_else(|error| failure_page("Single sign-on has failed", &error))
}

impl SignInStep<'_> {
    async fn start(&self) -> Result<Response<Body>, SingleSignOnError> {
        let (broker, settings) = (&self.services.broker, self.settings);
        let endpoints = self.services.provider.endpoints(settings).await?;
        let image = broker.metadata_cache.current();
        let secret = image
            .cluster_secret()
            .ok_or(SingleSignOnError::Initializing)?;
        let next = Some(page_after_sign_in(&self.query)).filter(|it| it.len() <= NEXT_BYTES_MAX);
        let pending = PendingSignIn::new(
            secret_bytes(),
            next.unwrap_or(paths::CLUSTER),
            broker.clock.now_ms(),
        );
        let mut response = redirect(&with_parameters(
            &endpoints.metadata.authorization_endpoint,
            pending
                .request(settings)
                .map(|it| (it.0.to_owned(), it.1))
                .into_iter()
                .chain(form_urlencoded::parse(settings.parameters.as_bytes()).into_owned()),
        ));
        let cookie = ConsoleCookie::PendingSignIn.header(
            self.services,
            self.connection,
            (&pending.seal(&secret.0, settings), PENDING_MS_MAX),
        );
        response.headers_mut().insert(SET_COOKIE, cookie);
        Ok(response)
    }

    async fn finish(&self) -> Result<Response<Body>, SingleSignOnError> {
        let (services, connection) = (self.services, self.connection);
        let finished = self.session_token().await;
        let user = finished.as_ref().map_or("", |it| &it.user);
        let principal = if finished.is_ok() {
            Principal::user(user)
        } else {
            Principal::anonymous()
        };
        let rejection = finished.as_ref().err().map(ToString::to_string);
        let sign_in = SignIn {
            user,
            method: OPEN_ID_METHOD,
            rejection: rejection.as_deref(),
        };
        services
            .broker
            .security
            .audit
            .sign_in(&http_peer(connection.address, principal), &sign_in);
        let SignedIn {
            token,
            id_token,
            next,
            ..
        } = finished?;
        let mut response = leading_to(&next);
        let headers = response.headers_mut();
        headers.append(
            SET_COOKIE,
            ConsoleCookie::Session.header(services, connection, (&token, self.settings.session_ms)),
        );
        // Without one, the cookie of an earlier sign-in is removed.
        let hint = id_token
            .as_ref()
            .map_or(("", 0), |it| (it.expose(), self.settings.session_ms));
        headers.append(
            SET_COOKIE,
            ConsoleCookie::IdToken.header(services, connection, hint),
        );
        headers.append(
            SET_COOKIE,
            ConsoleCookie::PendingSignIn.header(services, connection, ("", 0)),
        );
        Ok(response)
    }

    async fn session_token(&self) -> Result<SignedIn, SingleSignOnError> {
        let (services, settings, query) = (self.services, self.settings, &self.query);
        let (image, clock) = (
            services.broker.metadata_cache.current(),
            &services.broker.clock,
        );
        let secret = &image
            .cluster_secret()
            .ok_or(SingleSignOnError::Initializing)?
            .0;
        let cookie =
            ConsoleCookie::PendingSignIn.read(services, &self.head.headers, self.connection);
        let pending = PendingSignIn::resume(
            (cookie.unwrap_or_default(), query.get("state")),
            secret,
            settings,
            clock.now_ms(),
        )?;
        let endpoints = services.provider.endpoints(settings).await?;
        endpoints
            .metadata
            .check_response_issuer(query.has("iss").then(|| query.get("iss")))?;
        if query.has("error") {
            let reason = format!("{} {}", query.get("error"), query.get("error_description"));
            return Err(SingleSignOnError::Refused(
                reason.trim().chars().take(REASON_CHARACTERS_MAX).collect(),
            ));
        }
        let tokens = services
            .provider
            .exchange((settings, &endpoints), &pending, query.get("code"))
            .await?;
        let mut claims = services
            .sign_in
            .claims_of_tokens((&pending, &tokens), settings, clock.now_ms())
            .await?;
        let room = RESPONSE_BYTES_MAX - pending.next.len();
        let id_token =
            Some(tokens.id_token).filter(|it| it.expose().bytes().all(|it| it.is_ascii_graphic()));
        let id_bytes = id_token.as_ref().map_or(0, |it| it.expose().len());
        let mut token = claims.seal(secret, &settings.credentials());
        if token.len() + id_bytes > room {
            claims.keep_groups(&named_groups(&image));
            token = claims.seal(secret, &settings.credentials());
        }
        if token.len() > TOKEN_BYTES_MAX {
            return Err(SingleSignOnError::TooManyGroups);
        }
        Ok(SignedIn {
            user: claims.user,
            id_token: id_token.filter(|_| token.len() + id_bytes <= room),
            token,
            next: pending.next,
        })
    }

    /// Follows OpenID Connect RP-Initiated Logout 1.0. The session of the console has ended already.
    async fn sign_out(&self) -> Result<Response<Body>, SingleSignOnError> {
        let settings = self.settings;
        let endpoints = self.services.provider.endpoints(settings).await?;
        let parameters = [
            ("client_id", settings.client_id.clone()),
            (
                "post_logout_redirect_uri",
                format!("{}{SIGN_IN}", settings.console_url),
            ),
        ];
        let hint = ConsoleCookie::IdToken.read(self.services, &self.head.headers, self.connection);
        let parameters = parameters
            .into_iter()
            .chain(hint.map(|it| ("id_token_hint", it.to_owned())));
        let link = endpoints
            .metadata
            .end_session_endpoint
            .as_ref()
            .map(|it| with_parameters(it, parameters));
        Ok(redirect(link.as_deref().unwrap_or(SIGN_IN)))
    }
}

/// The groups that make a difference at present.
pub(super) fn named_groups(image: &MetadataImage) -> BTreeSet<&str> {
    let of_tenants = image
        .tenants()
        .iter()
        .flat_map(|it| it.admins.iter().chain(&it.members));
    let principals = image.acls().map(|it| &it.1.principal).chain(of_tenants);
    BTreeSet::from_iter(
        principals
            .map(String::as_str)
            .filter(|it| it.starts_with("Group:")),
    )
}

/// An endpoint can have a query of its own.
fn with_parameters(
    url: &str,
    parameters: impl IntoIterator<Item = (impl AsRef<str>, String)>,
) -> String {
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(parameters)
        .finish();
    format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' })
}

/// A page that goes on to another at once. After a redirect that began at the provider, the browser would not send the cookie of
/// the session, and a form must not be redirected to another site.
pub(super) fn leading_to(link: &str) -> Response<Body> {
    let body = html! { main.sign-in #content { (brand()) a href=(link) { "Continue" } } };
    let mut response = html_response(document("Continue", &[], body));
    response.headers_mut().extend(
        HeaderValue::try_from(format!("0; url={link}"))
            .ok()
            .map(|it| (REFRESH, it)),
    );
    response
}

fn failure_page(what: &str, error: &SingleSignOnError) -> Response<Body> {
    let body = html! {
        main.sign-in #content {
            (brand())
            .card.padded {
                h1 { "Sign in" }
                (widgets::problem(&format!("{what}, because {error}.")))
                a.button href=(SIGN_IN) { "Go to the sign-in page" }
            }
        }
    };
    let mut response = html_response(document("Sign in", &[], body));
    *response.status_mut() = match error {
        SingleSignOnError::Discovery(_) | SingleSignOnError::Initializing => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        _ => StatusCode::FORBIDDEN,
    };
    response
}
