//! Finds the servers of other systems.

use std::path::PathBuf;

use crate::SystemError;

/// The folder of servers on Debian, which is not in every user's `PATH`.
const SERVERS: &str = "/usr/sbin";

/// The path of a program. `package` is the Debian package that contains it.
pub(crate) fn find(program: &'static str, package: &'static str) -> Result<PathBuf, SystemError> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut places = std::env::split_paths(&path).chain([PathBuf::from(SERVERS)]);
    let found = places.find_map(|folder| Some(folder.join(program)).filter(|file| file.is_file()));
    found.ok_or(SystemError::Missing { program, package })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_server_is_told_with_its_package() {
        assert!(find("sh", "dash").unwrap().is_absolute());
        let missing = find("no-such-server", "some-package").unwrap_err().to_string();
        assert_eq!(missing, "no-such-server is not installed: on Debian, it is in the package some-package");
    }
}
