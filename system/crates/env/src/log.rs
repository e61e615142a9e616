//! Logging, with targets that begin with the public path of a crate: `veil::peer::library`, not `veil_peer::library`.
//! Filters such as `RUST_LOG=veil::peer=debug` therefore use the names of the facade.

pub use tracing;

/// The modules whose public path is not that of their crate, with `::` for `_`.
const MOVED: [(&str, &str); 10] = [
    ("veil_wire::alarm", "veil::alarm"),
    ("veil_config", "veil::node"),
    ("loadgen_docker", "loadgen::cluster::docker"),
    ("loadgen_drivers", "loadgen::cluster"),
    ("loadgen_veil", "loadgen::cluster"),
    ("loadgen_client", "loadgen::systems::custom"),
    ("loadgen_photos", "loadgen::photos"),
    ("loadgen_run::injection", "loadgen::injection"),
    ("loadgen_run::live", "loadgen::live"),
    ("loadgen_workload::generator", "loadgen::generator"),
];

/// The public path of a module, in a buffer, and its length.
pub const fn public_path(module: &str) -> ([u8; 128], usize) {
    let (mut start, mut rest, mut row) = ("", module, 0);
    while row < MOVED.len() {
        if starts_with(module, MOVED[row].0) {
            (start, rest) = (MOVED[row].1, module.split_at(MOVED[row].0.len()).1);
        }
        row += 1;
    }
    let mut path = [b':'; 128];
    path.split_at_mut(start.len()).0.copy_from_slice(start.as_bytes());
    let (mut read, mut written) = (0, start.len());
    while read < rest.len() {
        // The positions are equal until the first `_` of a module that has not moved.
        if rest.as_bytes()[read] == b'_' && read == written {
            written += 1;
        } else {
            path[written] = rest.as_bytes()[read];
        }
        (read, written) = (read + 1, written + 1);
    }
    (path, written)
}

const fn starts_with(text: &str, start: &str) -> bool {
    let mut at = 0;
    while at < start.len() && at < text.len() && text.as_bytes()[at] == start.as_bytes()[at] {
        at += 1;
    }
    at == start.len()
}

/// Logs at a level. It is for the crates behind a facade, whose names begin with that of the facade and `_`.
#[macro_export]
macro_rules! event {
    ($level:ident, $($event:tt)*) => {{
        const PATH: &([u8; 128], usize) = &$crate::log::public_path(module_path!());
        const TARGET: &str = match str::from_utf8(PATH.0.split_at(PATH.1).0) {
            Ok(target) => target,
            Err(_) => module_path!(),
        };
        $crate::log::tracing::event!(target: TARGET, $crate::log::tracing::Level::$level, $($event)*)
    }};
}

/// Like `tracing::error!`.
#[macro_export]
macro_rules! error {
    ($($event:tt)*) => { $crate::event!(ERROR, $($event)*) };
}

/// Like `tracing::warn!`.
#[macro_export]
macro_rules! warn {
    ($($event:tt)*) => { $crate::event!(WARN, $($event)*) };
}

/// Like `tracing::info!`.
#[macro_export]
macro_rules! info {
    ($($event:tt)*) => { $crate::event!(INFO, $($event)*) };
}

/// Like `tracing::debug!`.
#[macro_export]
macro_rules! debug {
    ($($event:tt)*) => { $crate::event!(DEBUG, $($event)*) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_is_the_path_in_the_facade() {
        for (module, target) in [
            ("veil_peer::transfer::hash_cache", "veil::peer::transfer::hash_cache"),
            ("veil_wire::alarm", "veil::alarm"),
            ("loadgen_drivers::node_log", "loadgen::cluster::node_log"),
        ] {
            let (path, length) = public_path(module);
            assert_eq!(str::from_utf8(&path[..length]), Ok(target));
        }
    }
}
