//! The backup of a cluster: a tar archive of everything that its users depend on.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
};

use anyhow::Context;
use serde_json::{Value, json};
use veil_crypto::identity::{AuthorityPem, ClusterKeys};
use veil_directory::Backup;
use veil_env::files::text::take;
use veil_types::{Member, NodeId, StoredFormat};

use super::handout::{AUTHORITY, AUTHORITY_KEY, CLUSTER_KEY, CONFIG};
use crate::cli::operator::directory::DUMP_LIMIT;

/// In version 2, the dump may have `extensions`.
const FORMAT: StoredFormat = StoredFormat { name: "backup", oldest: 1, written: 2 };
/// The entry with the version and the members.
const INDEX: &str = "backup.json";
/// The entry with the dump.
pub(super) const DUMP: &str = "directory.json";
/// Maximum size of all other entries, bytes.
const LIMIT: u64 = 1 << 20;
/// Maximum number of entries.
const MAX_ENTRIES: usize = 256;

/// The content of a backup.
pub(super) struct Archive {
    /// Devices know a cluster by its authority.
    pub(super) authority: AuthorityPem,
    pub(super) keys: ClusterKeys,
    /// The voters.
    pub(super) members: Vec<Member>,
    /// The `node.toml` of those members that have one in the operator's folder.
    pub(super) configs: BTreeMap<NodeId, String>,
    /// The dump of the directory.
    pub(super) dump: Vec<u8>,
}

impl Archive {
    /// The directory. Fails unless it can be loaded, and the keys open all of its images.
    pub(super) fn directory(&self) -> anyhow::Result<Backup> {
        let backup = Backup::parse(&self.dump).context(DUMP)?;
        let ring = self.keys.ring();
        let opens = backup
            .images
            .iter()
            .all(|line| line.image.key().is_none_or(|key| ring.unwrap(line.image.image, &key).is_ok()));
        anyhow::ensure!(
            opens && ring.numbers().any(|number| number == backup.settings.wrapping_key),
            "{CLUSTER_KEY} lacks a key that the cluster uses: copy the file from a running node"
        );
        Ok(backup)
    }

    pub(super) fn write(&self, to: impl Write) -> std::io::Result<()> {
        let mut archive = tar::Builder::new(to);
        let mut add = |name: &str, bytes: &[u8]| {
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(veil_env::system_clock()() / 1_000);
            archive.append_data(&mut header, name, bytes)
        };
        add(INDEX, json!({ "version": FORMAT.written, "members": self.members }).to_string().as_bytes())?;
        add(AUTHORITY, self.authority.certificate.as_bytes())?;
        add(AUTHORITY_KEY, self.authority.key.as_bytes())?;
        add(CLUSTER_KEY, self.keys.to_text().as_bytes())?;
        for (id, config) in &self.configs {
            add(&format!("n{id}/{CONFIG}"), config.as_bytes())?;
        }
        add(DUMP, &self.dump)?;
        archive.finish()
    }

    /// Reads an archive into memory. The names of its entries are never used as paths.
    pub(super) fn read(from: impl Read) -> anyhow::Result<Self> {
        const OTHER: &str = "not a complete archive of `veil cluster backup`";
        let mut files = BTreeMap::new();
        for entry in tar::Archive::new(from).entries()?.take(MAX_ENTRIES) {
            let entry = entry.ok().context(OTHER)?;
            let name = String::from_utf8_lossy(&entry.path_bytes()).trim_start_matches("./").to_owned();
            let (size, limit) = (entry.size(), if name == DUMP { DUMP_LIMIT } else { LIMIT });
            let bytes = take(entry, limit).with_context(|| name.clone())?;
            anyhow::ensure!(bytes.len() as u64 == size, OTHER);
            files.insert(name, bytes);
        }
        let dump = files.remove(DUMP);
        let text = |name: &str| {
            files.get(name).map(|bytes| veil_types::text::decode_lines(bytes).context(name.to_owned()))
        };
        let need = |name: &str| text(name).with_context(|| format!("{OTHER}: it has no {name}"))?;
        let mut index: Value = serde_json::from_str(&need(INDEX)?).context(INDEX)?;
        let mut field = |name| index.get_mut(name).map(Value::take).unwrap_or_default();
        FORMAT.check(serde_json::from_value(field("version")).context(INDEX)?)?;
        let members: Vec<Member> = serde_json::from_value(field("members")).context(INDEX)?;
        anyhow::ensure!(!members.is_empty(), "{INDEX} has no members");
        let configs = members
            .iter()
            .filter_map(|Member { id, .. }| Some(text(&format!("n{id}/{CONFIG}"))?.map(|text| (*id, text))));
        Ok(Self {
            authority: AuthorityPem { certificate: need(AUTHORITY)?, key: need(AUTHORITY_KEY)? },
            keys: ClusterKeys::from_text(&need(CLUSTER_KEY)?).context(CLUSTER_KEY)?,
            configs: configs.collect::<anyhow::Result<_>>()?,
            members,
            dump: dump.with_context(|| format!("{OTHER}: it has no {DUMP}"))?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_held_still_and_a_part_or_a_newer_version_is_refused() {
        let archive = Archive {
            authority: AuthorityPem { certificate: "certificate".to_owned(), key: "key".to_owned() },
            keys: ClusterKeys::from_secret([7; 32]),
            members: vec![Member { id: 2, client: "a:1".to_owned(), cluster: "a:2".to_owned() }],
            configs: BTreeMap::from([(2, "id = 2".to_owned())]),
            dump: b"{ }".to_vec(),
        };
        let mut bytes = Vec::new();
        archive.write(&mut bytes).unwrap();
        let mut entries = tar::Archive::new(&bytes[..]);
        let names =
            entries.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().display().to_string());
        assert_eq!(
            names.collect::<Vec<_>>().join(" "),
            "backup.json ca.pem ca.key cluster.key n2/node.toml directory.json"
        );
        let text = String::from_utf8(bytes).unwrap();
        let index: Value = serde_json::from_str(text[512..1024].trim_end_matches('\0')).unwrap();
        assert_eq!(
            index,
            json!({ "version": 2, "members": [{ "id": 2, "client": "a:1", "cluster": "a:2" }] })
        );

        let read = Archive::read(text.as_bytes()).unwrap();
        assert_eq!((read.members, read.configs, read.dump), (archive.members, archive.configs, archive.dump));
        let message = |text: &str| Archive::read(text.as_bytes()).err().unwrap().to_string();
        assert!(message(&text[..=text.find("{ }").unwrap()]).starts_with("not a complete archive"));
        assert!(message(&text.replace("\"version\":2", "\"version\":3")).contains("is 3"));
    }
}
