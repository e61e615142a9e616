//! The address of a database that keeps the log.

use mysql_async::{Opts, OptsBuilder, UrlError};
use veil_env::network::loopback::is_loopback;

/// The settings of a connection, whatever those of the server are: bytes are not converted, times are UTC, waits for
/// locks are short, and each statement is a transaction that sees a consistent state of committed data.
const SETTINGS: [&str; 3] = [
    "SET NAMES binary",
    "SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES', innodb_lock_wait_timeout = 1, autocommit = 1",
    "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
];
/// The variable with the password, if the address has none. The clients of MySQL read the same one.
const PASSWORD: &str = "MYSQL_PWD";
/// Maximum size of a packet to or from the server, bytes. This is the server's default.
const MAX_PACKET: usize = 16 << 20;
/// How long the server keeps an idle connection, seconds. This is also its default.
const IDLE: usize = 28_800;

/// Why an address is not that of a database for a cluster.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// It is malformed, or has unknown parameters.
    #[error(transparent)]
    Url(#[from] UrlError),
    /// The name is missing, or would have to be quoted.
    #[error("the name of the database is missing, or has other characters than letters, digits and _")]
    Name,
    /// The connection is not encrypted.
    #[error("{host} is not on loopback, and the connection is not encrypted: use a tunnel")]
    NotLoopback {
        /// The host in the address.
        host: String,
    },
}

/// How to connect to each server in `mysql://USER:PASSWORD@HOST:PORT,HOST:PORT/NAME`, and the name of the database.
///
/// # Errors
/// If the address is not like this, or a host is not on loopback.
pub fn servers(url: &str) -> Result<(Vec<Opts>, String), DatabaseError> {
    let all = one_by_one(url).iter().map(|url| options(url)).collect::<Result<Vec<_>, _>>()?;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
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

/// How to connect to one server.
fn options(url: &str) -> Result<Opts, DatabaseError> {
    let given = Opts::from_url(url)?;
    let host = given.ip_or_hostname().to_owned();
    if !is_loopback(&format!("{host}:{}", given.tcp_port())) {
        return Err(DatabaseError::NotLoopback { host });
    }
    let password = given.pass().map(str::to_owned).or_else(|| std::env::var(PASSWORD).ok());
    let options = OptsBuilder::from_opts(given)
        .pass(password)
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
