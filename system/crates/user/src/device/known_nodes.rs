//! Remembers which cluster each node belongs to, in a text file that users can read and edit. Each line is
//! `address fingerprint`.

use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder},
    io::ErrorKind,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use veil_crypto::identity::Fingerprint;
use veil_env::{
    files::{check_folder_version, folder_of, secret, text},
    os_error::{plain, with_causes},
};
use veil_types::{shown, text::normal};
use veil_wire::tls::{KnownNodes, Untrusted};

use crate::{HOME_FORMAT, OnProgress, Progress};

/// Maximum size of the file, bytes.
const LIMIT: u64 = 1 << 20;

/// The file with known nodes.
#[derive(Debug)]
pub struct KnownFile {
    path: PathBuf,
    /// The cluster that this program talks to, once it has met one of its nodes. A new node that belongs to
    /// another cluster is refused.
    cluster: Mutex<Option<Fingerprint>>,
    /// Refused nodes that were already reported.
    refused: Mutex<BTreeSet<String>>,
    on_progress: OnProgress,
}

/// The number of a line, and its content.
type Line = (usize, String, Fingerprint);

impl KnownFile {
    /// Uses this file, which is created when needed. New nodes are reported to `on_progress`.
    pub fn at(path: PathBuf, on_progress: OnProgress) -> Self {
        Self { path, cluster: Mutex::default(), refused: Mutex::default(), on_progress }
    }

    /// The authority of the first of these nodes that was met.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn authority_of(&self, nodes: &[String]) -> Result<Option<Fingerprint>, Untrusted> {
        let lines = self.lines()?;
        Ok(lines
            .into_iter()
            .find(|(_, known, _)| nodes.iter().any(|node| node.eq_ignore_ascii_case(known)))
            .map(|(_, _, authority)| authority))
    }

    fn lines(&self) -> Result<Vec<Line>, Untrusted> {
        let checked = check_folder_version(folder_of(&self.path), HOME_FORMAT);
        checked.map_err(|error| Untrusted::Changed(with_causes(&error)))?;
        let text = match text::read_lines(&self.path, LIMIT) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(self.unusable(&error)),
            read => read.unwrap_or_default(),
        };
        let meant = text
            .lines()
            .enumerate()
            .map(|(at, line)| (at + 1, normal(line.split('#').next().unwrap_or_default())));
        meant
            .filter(|(_, line)| !line.is_empty())
            .map(|(number, line)| match line.split_once(char::is_whitespace) {
                Some((address, fingerprint)) => match fingerprint.trim().parse() {
                    Ok(fingerprint) => Ok((number, address.to_owned(), fingerprint)),
                    Err(error) => Err(self.wrong(number, &error)),
                },
                None => Err(self.wrong(number, &"expected an address and a fingerprint")),
            })
            .collect()
    }

    fn wrong(&self, number: usize, what: &dyn std::fmt::Display) -> Untrusted {
        Untrusted::Changed(format!("{}, line {number}: {what}", shown(&self.path)))
    }

    fn unusable(&self, error: &std::io::Error) -> Untrusted {
        Untrusted::Changed(format!("{}: {error}", shown(&self.path)))
    }

    fn append(&self, address: &str, authority: Fingerprint) -> std::io::Result<()> {
        let folder = self.path.parent().unwrap_or(Path::new("."));
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        text::append_line(&self.path, &format!("{address} {authority}"), secret::PRIVATE, LIMIT)
    }

    /// Whether the file contains this address. Fails if it has another fingerprint there.
    fn known(&self, address: &str, authority: Fingerprint) -> Result<bool, Untrusted> {
        match self.lines()?.into_iter().find(|(_, known, _)| known.eq_ignore_ascii_case(address)) {
            None => Ok(false),
            Some((_, _, known)) if known == authority => Ok(true),
            Some((number, _, known)) => Err(Untrusted::Changed(format!(
                "this is not the cluster that was at {address} before: its CA has the fingerprint {authority}, \
                 but {}, line {number} says {known}. Somebody may be intercepting the connection. If the cluster was \
                 set up again, remove that line",
                shown(&self.path)
            ))),
        }
    }

    fn judge(&self, address: &str, authority: Fingerprint) -> Result<(), Untrusted> {
        let known = self.known(address, authority)?;
        match *self.cluster.lock() {
            Some(cluster) if !known && cluster != authority => Err(Untrusted::Changed(format!(
                "{address} is new, and not of the cluster that the other nodes belong to: the fingerprint is \
                 {authority}, not {cluster}"
            ))),
            _ => Ok(()),
        }
    }
}

impl KnownNodes for KnownFile {
    fn check(&self, address: &str, authority: Fingerprint) -> Result<(), Untrusted> {
        let judged = self.judge(address, authority);
        if let Err(untrusted) = &judged
            && self.refused.lock().insert(address.to_owned())
        {
            // Report this at once. The client may try other nodes for a while, and fail for another reason.
            self.on_progress.call(Progress::Untrusted { reason: plain(&untrusted.to_string()).into_owned() });
        }
        judged
    }

    fn remember(&self, address: &str, authority: Fingerprint) -> Result<(), Untrusted> {
        // Hold the lock, so that each line is written once.
        let mut cluster = self.cluster.lock();
        if !self.known(address, authority)? {
            if let Some(cluster) = cluster.filter(|cluster| *cluster != authority) {
                let reason = format!("{address} belongs to another cluster: {authority}, not {cluster}");
                return Err(Untrusted::Changed(reason));
            }
            self.append(address, authority).map_err(|error| self.unusable(&error))?;
            let file = shown(&fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone()));
            self.on_progress.call(Progress::NewNode { address: address.to_owned(), authority, file });
        }
        *cluster = Some(authority);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::CertificateDer;

    use super::*;

    fn silent() -> OnProgress {
        OnProgress::new(drop)
    }

    fn fingerprint(of: &[u8]) -> Fingerprint {
        Fingerprint::of(&CertificateDer::from(of.to_vec()))
    }

    #[test]
    fn a_first_use_is_remembered_and_another_authority_is_refused_with_file_and_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("home/known_nodes");
        let (ours, other) = (fingerprint(b"ours"), fingerprint(b"other"));
        let known = KnownFile::at(path.clone(), silent());
        for address in ["n1:7101", "n2:7101"] {
            known.check(address, ours).unwrap();
            // Two connections may both do this.
            known.remember(address, ours).unwrap();
            known.remember(address, ours).unwrap();
        }
        assert_eq!(fs::read_to_string(&path).unwrap(), format!("n1:7101 {ours}\nn2:7101 {ours}\n"));
        assert_eq!(test_support::mode(&path), 0o600);

        // Another program.
        let known = KnownFile::at(path.clone(), silent());
        known.check("n2:7101", ours).unwrap();
        let authority_of = |node: &str| known.authority_of(&[node.to_owned()]).unwrap();
        assert_eq!((authority_of("n2:7101"), authority_of("n3:7101")), (Some(ours), None));
        let refused = known.check("n2:7101", other).unwrap_err().to_string();
        for part in [&format!("{}, line 2 says {ours}", path.display()), &other.to_string()] {
            assert!(refused.contains(part), "{refused}");
        }
        assert!(known.remember("n2:7101", other).is_err());
        // A new node has to belong to the cluster in use.
        known.remember("n2:7101", ours).unwrap();
        assert!(known.check("n3:7101", other).unwrap_err().to_string().contains("n3:7101 is new"));
        known.check("n3:7101", ours).unwrap();
    }

    #[test]
    fn people_may_edit_the_file_and_are_told_what_they_got_wrong() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("known_nodes");
        let ours = fingerprint(b"ours");
        fs::write(&path, format!("# mine\n\n  n1:7101   {}  \n", ours.to_string().to_uppercase())).unwrap();
        KnownFile::at(path.clone(), silent()).check("n1:7101", ours).unwrap();
        fs::write(&path, "n1:7101\n").unwrap();
        let wrong = KnownFile::at(path.clone(), silent()).check("n1:7101", ours).unwrap_err().to_string();
        assert!(wrong.ends_with("known_nodes, line 1: expected an address and a fingerprint"), "{wrong}");
        fs::write(&path, "n1:7101 abcd\n").unwrap();
        let wrong = KnownFile::at(path, silent()).check("n1:7101", ours).unwrap_err().to_string();
        assert!(wrong.contains("line 1: not a fingerprint"), "{wrong}");
    }

    #[test]
    fn a_file_that_an_editor_has_saved_is_read_and_continued() {
        let folder = tempfile::tempdir().unwrap();
        let (path, authority) = (folder.path().join("known_nodes"), Fingerprint::from_bytes([1; 32]));
        let saved = format!("\u{feff}# Home\r\nN1.example:7101\u{a0}{authority} # the first");
        fs::write(&path, saved.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
        let known = KnownFile::at(path, OnProgress::new(drop));
        assert!(known.check("n1.example:7101", Fingerprint::from_bytes([2; 32])).is_err());
        known.remember("n2.example:7101", authority).unwrap();
        let addresses: Vec<_> = known.lines().unwrap().into_iter().map(|(_, address, _)| address).collect();
        assert_eq!(addresses, ["N1.example:7101", "n2.example:7101"]);
    }
}
