//! The address of a database that keeps the log.

use std::path::Path;

use mysql_async::{Opts, OptsBuilder, SslOpts, UrlError};
use veil_env::{
    files::{resolve, text::read_pem},
    network::loopback::is_loopback,
};

/// The settings of a connection, whatever those of the server are: bytes are not converted, times are UTC, waits for
/// locks are short, and each statement is a transaction that sees a consistent state of committed data.
const SETTINGS: [&str; 4] = [
    "SET wait_timeout = 28800",
    "SET NAMES binary",
    "SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES', innodb_lock_wait_timeout = 1, autocommit = 1",
    "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
];
/// The variable with the password, if the address has none. The clients of MySQL read the same one.
const PASSWORD: &str = "MYSQL_PWD";
/// The parameter with the file of the authority that has signed the server's certificate.
const AUTHORITY: &str = "ssl_ca=";
/// The parameter with the name in the server's certificate, if that is not its host.
const NAME: &str = "ssl_host=";
/// Maximum size of a packet to or from the server, bytes. This is the server's default.
const MAX_PACKET: usize = 16 << 20;
/// How long the server keeps an idle connection, seconds, as [`SETTINGS`] tell it.
const IDLE: usize = 28_800;

/// Why an address is not that of a database for a cluster.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// It is malformed, or has unknown parameters.
    #[error(transparent)]
    Url(#[from] UrlError),
    /// The name is missing, or has unusual characters.
    #[error("the name of the database is missing, or has other characters than letters, digits, _ and -")]
    Name,
    /// The connection is not encrypted, or the server is not verified.
    #[error(
        "{host} is not on loopback, and not verified by TLS: add ?require_ssl=true or ?ssl_ca=FILE to the address"
    )]
    NotLoopback {
        /// The host in the address.
        host: String,
    },
}

/// How to connect to each server in `mysql://USER:PASSWORD@HOST:PORT,HOST:PORT/NAME`, and the name of the database.
///
/// # Errors
/// If the address is not like this, or a host is neither on loopback nor verified by TLS.
pub fn servers(url: &str) -> Result<(Vec<Opts>, String), DatabaseError> {
    let (address, parameters) = url.split_once('?').unwrap_or((url, ""));
    let own = |prefix: &str| parameters.rsplit('&').find_map(|it| it.strip_prefix(prefix));
    let (authority, certified) = (own(AUTHORITY).map(read_authority).transpose()?, own(NAME));
    let others: Vec<_> =
        parameters.split('&').filter(|it| !it.starts_with(AUTHORITY) && !it.starts_with(NAME)).collect();
    let url = format!(
        "{address}?{}{}",
        others.join("&"),
        if authority.is_some() || certified.is_some() { "&require_ssl=true" } else { "" }
    );
    let all = one_by_one(&url)
        .iter()
        .map(|url| options(url, authority.as_deref(), certified))
        .collect::<Result<Vec<_>, _>>()?;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    let name = all.first().and_then(Opts::db_name);
    let name = name.filter(|name| !name.is_empty() && name.chars().all(is_plain));
    let name = name.ok_or(DatabaseError::Name)?.to_owned();
    Ok((all, name))
}

/// An address for each server in `url`.
fn one_by_one(url: &str) -> Vec<String> {
    let authority = url.find("://").map_or(0, |at| at + 3);
    let end = url[authority..].find(['/', '?']).map_or(url.len(), |at| authority + at);
    let hosts = url[authority..end].rfind('@').map_or(authority, |at| authority + at + 1);
    url[hosts..end].split(',').map(|host| format!("{}{host}{}", &url[..hosts], &url[end..])).collect()
}

/// The certificates in the file of an authority.
fn read_authority(file: &str) -> Result<String, UrlError> {
    let read = resolve(Path::new(""), file.as_ref()).and_then(|path| read_pem(&path, 1 << 20));
    let reason = match read {
        Ok(pem) if pem.contains("-----BEGIN CERTIFICATE-----") => return Ok(pem),
        Ok(_) => "it has no certificate in PEM".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(UrlError::InvalidParamValue { param: "ssl_ca".to_owned(), value: format!("{file} ({reason})") })
}

/// How to connect to one server. With an `authority`, no other one is trusted.
fn options(url: &str, authority: Option<&str>, certified: Option<&str>) -> Result<Opts, DatabaseError> {
    let given = Opts::from_url(url)?;
    let host = given.ip_or_hostname().to_owned();
    let tls = given
        .ssl_opts()
        .cloned()
        .map(|tls| tls.with_danger_tls_hostname_override(certified.map(str::to_owned)));
    let tls = tls.map(|tls| match authority {
        Some(pem) => {
            tls.with_root_certs(vec![pem.as_bytes().to_vec().into()]).with_disable_built_in_roots(true)
        }
        None => tls,
    });
    let verifies = |tls: &SslOpts| !tls.accept_invalid_certs() && !tls.skip_domain_validation();
    if !tls.as_ref().is_some_and(verifies) && !is_loopback(&format!("{host}:{}", given.tcp_port())) {
        return Err(DatabaseError::NotLoopback { host });
    }
    let password = given.pass().map(str::to_owned).or_else(|| std::env::var(PASSWORD).ok());
    let options = OptsBuilder::from_opts(given)
        .pass(password)
        .ssl_opts(tls)
        // IPv6 addresses have brackets in URLs, but not here.
        .ip_or_hostname(host.trim_matches(['[', ']']))
        .prefer_socket(false)
        // Count the rows that meet the conditions, even if they are not changed.
        .client_found_rows(true)
        .init(SETTINGS.to_vec())
        // Otherwise, every new connection would ask the server for these values.
        .max_allowed_packet(Some(MAX_PACKET))
        .wait_timeout(Some(IDLE));
    Ok(options.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_machine_has_to_be_verified_by_tls() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----").unwrap();
        let own = format!("ssl_host=database.invalid&ssl_ca={}", file.path().display());
        let with = |parameters: &str| servers(&format!("mysql://veil@a.invalid,b.invalid/2026?{parameters}"));
        for (parameters, authorities) in [("require_ssl=true", 0), (own.as_str(), 1)] {
            let (all, name) = with(parameters).unwrap();
            let tls = all[1].ssl_opts().unwrap();
            assert_eq!(
                (tls.root_certs().len(), tls.disable_built_in_roots()),
                (authorities, authorities > 0)
            );
            assert_eq!(name, "2026");
        }
        for parameters in ["", "require_ssl=true&verify_ca=false", "require_ssl=true&verify_identity=false"] {
            assert!(matches!(with(parameters), Err(DatabaseError::NotLoopback { .. })), "{parameters}");
        }
        assert!(
            with("ssl_ca=/nonexistent.pem")
                .unwrap_err()
                .to_string()
                .contains("/nonexistent.pem (No such file")
        );
    }
}
