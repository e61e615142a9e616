//! Logging, with targets that begin with the public path of a crate: `veil::peer::library`, not `veil_peer::library`.
//! Filters such as `RUST_LOG=veil::peer=debug` therefore use the names of the facade.

pub use tracing;

/// `path` with `::` for its first `_`. `N` is its length plus 1.
pub const fn public_path<const N: usize>(path: &str) -> [u8; N] {
    let (path, mut public) = (path.as_bytes(), [b':'; N]);
    let (mut read, mut written) = (0, 0);
    while read < path.len() {
        if path[read] == b'_' && read == written {
            written += 1;
        } else {
            public[written] = path[read];
        }
        (read, written) = (read + 1, written + 1);
    }
    public
}

/// Logs at a level. It is for the crates behind a facade, whose names begin with that of the facade and `_`.
#[doc(hidden)]
#[macro_export]
macro_rules! event {
    ($level:ident, $($event:tt)*) => {{
        const PATH: [u8; module_path!().len() + 1] = $crate::log::public_path(module_path!());
        const TARGET: &str = match str::from_utf8(&PATH) {
            Ok(target) => target,
            Err(_) => module_path!(),
        };
        $crate::log::tracing::event!(target: TARGET, $crate::log::tracing::Level::$level, $($event)*)
    }};
}

/// Like `tracing::error!`.
#[doc(hidden)]
#[macro_export]
macro_rules! error {
    ($($event:tt)*) => { $crate::event!(ERROR, $($event)*) };
}

/// Like `tracing::warn!`.
#[doc(hidden)]
#[macro_export]
macro_rules! warn {
    ($($event:tt)*) => { $crate::event!(WARN, $($event)*) };
}

/// Like `tracing::info!`.
#[doc(hidden)]
#[macro_export]
macro_rules! info {
    ($($event:tt)*) => { $crate::event!(INFO, $($event)*) };
}

/// Like `tracing::debug!`.
#[doc(hidden)]
#[macro_export]
macro_rules! debug {
    ($($event:tt)*) => { $crate::event!(DEBUG, $($event)*) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_underscore_is_a_separator() {
        assert_eq!(&public_path::<22>("veil_peer::hash_cache"), b"veil::peer::hash_cache");
    }
}
