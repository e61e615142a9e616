//! Tells which requests belong to logging in.

use crate::recording::{
    exchange::{Exchange, header},
    fields::{Place, Sent},
    words::{identifier, is_among, is_number, is_token, mentions},
};

/// The routes of the steps that follow a password have one of these words.
const ROUTES: &str = "auth oauth oauth2 authorize authenticate authentication login signin sign session sessions token callback \
    consent saml sso oidc otp totp 2fa mfa factor step verify verification confirm challenge";
/// The words in the route of a sign-up.
const SIGN_UPS: &str = "register registration signup";
/// A login is complete within so many requests after its password.
const MAX_FURTHER: usize = 12;

/// Whether a value is a code that the user has typed, or that an identity provider has issued, for one login.
pub(crate) fn is_one_time_code(Sent { name, value, place }: &Sent, exchange: &Exchange) -> bool {
    let digits = value.replace([' ', '-'], "");
    let is_typed = (4..=8).contains(&digits.len()) && is_number(&digits);
    let words = identifier(name);
    let is_named = words.split('_').any(|word| is_among("otp totp mfa", word))
        || mentions(name, "2fa onetime one_time one-time samlresponse")
        || words
            .strip_suffix("_code")
            .is_some_and(|kind| is_among("verification auth sms login recovery backup", kind));
    let is_code =
        (is_typed && is_among("code token", &words)) || (is_token(value) && is_among("code ticket", &words));
    let is_issued = words == "code" && *place == Place::Query && is_token(value) && value.len() >= 20;
    matches!(place, Place::Body | Place::Query)
        && ((is_named && (is_typed || value.len() >= 8))
            || is_issued
            || (is_code && is_login_route(exchange)))
}

fn is_login_route(exchange: &Exchange) -> bool {
    let route = exchange.route();
    route
        .split(['/', ' '])
        .any(|part| is_among(ROUTES, part) || identifier(part).split('_').any(|word| is_among(ROUTES, word)))
}

/// The number of exchanges up to the end of the login whose password is in the exchange at `start`: up to the last that uses a
/// one-time code, or gets the first token.
pub(crate) fn end(exchanges: &[Exchange], sent: &[Vec<Sent>], start: usize) -> usize {
    let bearer =
        |one: &'_ Exchange| Some(header(&one.headers, "authorization")?.strip_prefix("Bearer ")?.to_owned());
    let token = exchanges[start + 1..].iter().find_map(bearer);
    let hands_out = |one: &Exchange| token.as_ref().is_some_and(|token| one.response.text.contains(token));
    let (mut last, mut has_token) = (start, hands_out(&exchanges[start]));
    for (index, one) in exchanges.iter().enumerate().skip(start + 1).take(MAX_FURTHER) {
        if sent[index].iter().any(|value| is_one_time_code(value, one)) || (!has_token && hands_out(one)) {
            (last, has_token) = (index, has_token || hands_out(one));
        } else if one.is_write() && !is_login_route(one) {
            break;
        }
    }
    last + 1
}

/// Whether a request asks for a new token.
pub(crate) fn is_renewal(exchange: &Exchange, sent: &[Sent]) -> bool {
    mentions(&exchange.route(), "refresh renew")
        || sent.iter().any(|one| mentions(&one.name, "refresh") && is_token(&one.value))
}

pub(crate) fn is_logout(exchange: &Exchange) -> bool {
    mentions(&exchange.route().replace(['-', '_'], ""), "logout signout")
}

/// Whether a request with a password creates an account, rather than entering one.
pub(crate) fn is_sign_up(exchange: &Exchange) -> bool {
    let is_created = exchange.response.status == 201 && !is_login_route(exchange);
    let route = exchange.route().replace(['-', '_'], "");
    // The last word counts, as in `/registration/login` and `/login/signup.php`.
    let telling = route.rsplit('/').find(|part| mentions(part, SIGN_UPS) || mentions(part, "login signin"));
    telling.is_some_and(|part| mentions(part, SIGN_UPS)) || (is_created && mentions(&route, "user account"))
}
