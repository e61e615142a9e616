//! The files in the folder made by `veil cluster init`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use anyhow::Context;
use veil_config::NodeConfig;
use veil_crypto::identity::{AuthorityPem, ClusterKeys, Issued};
use veil_env::files::{
    secret,
    text::{read_pem, read_toml},
};
use veil_types::{Member, NodeId, text};
use veil_wire::tls::Certificate;

use crate::cli::{read_file, terminal::escape::shown};

pub(super) const AUTHORITY: &str = "ca.pem";
pub(super) const AUTHORITY_KEY: &str = "ca.key";
pub(super) const OPERATOR: &str = "operator";
pub(super) const CONFIG: &str = "node.toml";
const CERTIFICATE: &str = "node.pem";
const KEY: &str = "node.key";
pub(super) const CLUSTER_KEY: &str = "cluster.key";
const OPERATOR_CERTIFICATE: &str = "operator.pem";
const OPERATOR_KEY: &str = "operator.key";

/// Maximum size of each file, bytes.
const LIMIT: u64 = 64 << 10;

/// The content of a node's configuration file.
pub(super) struct Config {
    pub(super) id: NodeId,
    pub(super) bootstrap: bool,
    pub(super) client: String,
    pub(super) cluster: String,
    pub(super) founders: Vec<Member>,
}

impl Config {
    pub(super) fn text(&self) -> String {
        let Self { id, bootstrap, client, cluster, founders } = self;
        let mut text = format!(
            "id = {id}\ndata = \"data\"\ncluster_key = \"{CLUSTER_KEY}\"\nbootstrap = {bootstrap}\n\
             listen = {{ client = \"{client}\", cluster = \"{cluster}\" }}\n\
             \n[tls]\ncertificate = \"{CERTIFICATE}\"\nkey = \"{KEY}\"\nauthority = \"{AUTHORITY}\"\n"
        );
        for Member { id, client, cluster } in founders {
            // Writing to a string cannot fail.
            let _ = write!(text, "\n[[member]]\nid = {id}\nclient = \"{client}\"\ncluster = \"{cluster}\"\n");
        }
        text
    }
}

/// The folder in which the files of a cluster are handed out.
pub(super) struct Handout<'a>(&'a Path);

impl<'a> Handout<'a> {
    pub(super) fn at(folder: &'a Path) -> Self {
        Self(folder)
    }

    pub(super) fn node(&self, id: NodeId) -> PathBuf {
        self.0.join(format!("n{id}"))
    }

    fn operator(&self) -> PathBuf {
        self.0.join(OPERATOR)
    }

    /// Fails if one of the files to be created exists.
    pub(super) fn ensure_free(
        &self,
        nodes: impl IntoIterator<Item = NodeId>,
        and_the_cluster: bool,
    ) -> anyhow::Result<()> {
        let of_node = |id| {
            let folder = self.node(id);
            [CONFIG, CERTIFICATE, KEY, AUTHORITY, CLUSTER_KEY].map(|file| folder.join(file))
        };
        let mut files: Vec<_> = nodes.into_iter().flat_map(of_node).collect();
        if and_the_cluster {
            let operator = self.operator();
            files.extend([self.0.join(AUTHORITY_KEY), self.0.join(AUTHORITY)]);
            files.extend([operator.join(OPERATOR_KEY), operator.join(OPERATOR_CERTIFICATE)]);
        }
        match files.into_iter().find(|file| fs::symlink_metadata(file).is_ok()) {
            Some(there) => Err(taken(&there)),
            None => Ok(()),
        }
    }

    pub(super) fn make_authority(&self, pem: &AuthorityPem) -> anyhow::Result<()> {
        make_folder(self.0)?;
        make_secret(&self.0.join(AUTHORITY_KEY), &pem.key)?;
        make(&self.0.join(AUTHORITY), &pem.certificate)
    }

    pub(super) fn authority(&self) -> anyhow::Result<AuthorityPem> {
        let [key, certificate] = [AUTHORITY_KEY, AUTHORITY]
            .map(|file| self.0.join(file))
            .map(|path| read_pem(&path, LIMIT).with_context(|| shown(&path)));
        Ok(AuthorityPem { certificate: certificate?, key: key? })
    }

    pub(super) fn make_node(
        &self,
        (id, config): (NodeId, &str),
        issued: &Issued,
        authority: &str,
        cluster_key: &str,
    ) -> anyhow::Result<PathBuf> {
        let folder = self.node(id);
        make_folder(&folder)?;
        make_secret(&folder.join(CLUSTER_KEY), cluster_key)?;
        make_secret(&folder.join(KEY), &issued.key)?;
        make(&folder.join(CERTIFICATE), &issued.certificate)?;
        make(&folder.join(AUTHORITY), authority)?;
        make(&folder.join(CONFIG), config)?;
        Ok(folder)
    }

    pub(super) fn make_operator(&self, issued: &Issued, authority: &str) -> anyhow::Result<()> {
        let folder = self.operator();
        make_folder(&folder)?;
        make_secret(&folder.join(OPERATOR_KEY), &issued.key)?;
        make(&folder.join(OPERATOR_CERTIFICATE), &issued.certificate)?;
        make(&folder.join(AUTHORITY), authority)
    }

    /// The numbers of all nodes that have a certificate in this folder.
    pub(super) fn nodes(&self) -> anyhow::Result<Vec<NodeId>> {
        let mut nodes = Vec::new();
        for entry in fs::read_dir(self.0).with_context(|| shown(self.0))? {
            let name = entry.with_context(|| shown(self.0))?.file_name();
            let id = name.to_str().and_then(|name| name.strip_prefix('n')).and_then(|id| id.parse().ok());
            nodes.extend(id.filter(|id| self.node(*id).join(CERTIFICATE).exists()));
        }
        nodes.sort_unstable();
        Ok(nodes)
    }

    /// The text of each node's configuration.
    pub(super) fn configs(&self) -> anyhow::Result<BTreeMap<NodeId, String>> {
        let paths = self.nodes()?.into_iter().map(|id| (id, self.node(id).join(CONFIG)));
        let paths = paths.filter(|(_, path)| path.exists());
        paths.map(|(id, path)| Ok((id, read_toml(&path, u64::MAX).with_context(|| shown(&path))?))).collect()
    }

    /// Keeps a new copy of the founder's folder, if that is here, from founding a second cluster.
    pub(super) fn record_founding(&self) -> anyhow::Result<()> {
        for folder in self.nodes()?.into_iter().map(|id| self.node(id)) {
            if NodeConfig::load(&folder.join(CONFIG)).is_ok_and(|config| config.bootstrap) {
                veil_node::record_founding_beside(&folder.join(CLUSTER_KEY))?;
            }
        }
        Ok(())
    }

    pub(super) fn has_operator(&self) -> bool {
        self.operator().join(OPERATOR_CERTIFICATE).exists()
    }

    /// Fails unless every node and the operator trust this authority, because they would reject its certificates.
    pub(super) fn ensure_trusted(&self, authority: &str) -> anyhow::Result<()> {
        let unwrapped = |pem: &str| String::from_iter(pem.split_whitespace());
        let nodes = self.nodes()?.into_iter().map(|id| (self.node(id), CERTIFICATE));
        for (folder, certificate) in nodes.chain([(self.operator(), OPERATOR_CERTIFICATE)]) {
            // A certificate is followed by that of its authority.
            let Some(path) =
                [AUTHORITY, certificate].iter().map(|file| folder.join(file)).find(|path| path.exists())
            else {
                continue;
            };
            anyhow::ensure!(
                unwrapped(&read(&path)?).contains(&unwrapped(authority)),
                "{} is from a different CA than {}, whose certificates would be rejected: nothing was changed. Restore this \
                 cluster's {AUTHORITY} and {AUTHORITY_KEY}",
                shown(&path),
                shown(&self.0.join(AUTHORITY))
            );
        }
        Ok(())
    }

    /// Fails if a certificate or key is a symbolic link to something else. The account of a node could otherwise have root
    /// overwrite any file.
    pub(super) fn ensure_links_are_pairs(&self) -> anyhow::Result<()> {
        let nodes =
            self.nodes()?.into_iter().map(|id| [CERTIFICATE, KEY].map(|file| self.node(id).join(file)));
        let operator = [OPERATOR_CERTIFICATE, OPERATOR_KEY].map(|file| self.operator().join(file));
        for [certificate, key] in
            nodes.chain([operator]).filter(|pair| pair.iter().any(|path| path.is_symlink()))
        {
            // Renewing would replace the key in one, or the authority.
            let files = [&certificate, &key, &self.0.join(AUTHORITY), &self.0.join(AUTHORITY_KEY)];
            let targets: Vec<_> = files.iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
            anyhow::ensure!(
                BTreeSet::from_iter(&targets).len() == targets.len(),
                "{} and {} must be two files, and not those of the CA: nothing was changed",
                shown(&certificate),
                shown(&key)
            );
            let pair = Certificate::from_pem(read(&certificate)?.as_bytes(), read(&key)?.as_bytes());
            pair.with_context(|| {
                format!(
                    "{} and {}: a link is only followed to a valid pair",
                    shown(&certificate),
                    shown(&key)
                )
            })?;
        }
        Ok(())
    }

    /// The cluster's keys. Fails unless all nodes have the same, so that none is lost when they are replaced.
    pub(super) fn cluster_keys(&self) -> anyhow::Result<ClusterKeys> {
        let paths = self.nodes()?.into_iter().map(|id| self.node(id).join(CLUSTER_KEY));
        let mut paths = paths.filter(|path| path.exists());
        let keys_in = |path: &Path| ClusterKeys::from_text(&read(path)?).with_context(|| shown(path));
        let first = paths
            .next()
            .with_context(|| format!("{}: not the folder of a node with {CLUSTER_KEY}", shown(self.0)))?;
        let keys = keys_in(&first)?;
        for other in paths {
            anyhow::ensure!(
                keys_in(&other)?.to_text() == keys.to_text(),
                "{} and {} differ: copy the current one to every node's folder",
                shown(&first),
                shown(&other)
            );
        }
        Ok(keys)
    }

    /// Replaces the cluster's keys of every node.
    pub(super) fn replace_cluster_key(&self, text: &str) -> anyhow::Result<Vec<PathBuf>> {
        let replace = |id| {
            let path = self.node(id).join(CLUSTER_KEY);
            secret::update(&path, text, secret::PRIVATE)?;
            Ok(path)
        };
        self.nodes()?.into_iter().map(replace).collect()
    }

    pub(super) fn replace_node(&self, id: NodeId, issued: &Issued) -> anyhow::Result<PathBuf> {
        let folder = self.node(id);
        replace(&folder.join(KEY), &folder.join(CERTIFICATE), issued)
    }

    pub(super) fn replace_operator(&self, issued: &Issued) -> anyhow::Result<PathBuf> {
        let folder = self.operator();
        replace(&folder.join(OPERATOR_KEY), &folder.join(OPERATOR_CERTIFICATE), issued)
    }
}

/// A node that reads the files in between finds that they do not match, keeps its current ones, and tries
/// again later.
fn replace(key: &Path, certificate: &Path, issued: &Issued) -> anyhow::Result<PathBuf> {
    secret::update(key, issued.key.trim_end(), secret::PRIVATE)?;
    secret::update(certificate, issued.certificate.trim_end(), secret::PUBLIC)?;
    Ok(certificate.to_owned())
}

fn make_folder(folder: &Path) -> anyhow::Result<()> {
    // An existing folder keeps its mode.
    let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    made.with_context(|| shown(folder))
}

fn make_secret(path: &Path, text: &str) -> anyhow::Result<()> {
    secret::create(path, text.trim_end())?.map(drop).ok_or_else(|| taken(path))
}

fn make(path: &Path, text: &str) -> anyhow::Result<()> {
    let made = secret::create_with(path, text.trim_end(), secret::PUBLIC)?;
    made.map(drop).ok_or_else(|| taken(path))
}

fn taken(path: &Path) -> anyhow::Error {
    anyhow::anyhow!("{} already exists: a cluster may need it, so it is not replaced", shown(path))
}

fn read(path: &Path) -> anyhow::Result<String> {
    text::decode_lines(&read_file(path, LIMIT)?).with_context(|| shown(path))
}
