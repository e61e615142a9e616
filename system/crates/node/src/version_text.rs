//! What `--version` prints.

use std::fmt::Write as _;

use veil_config::CONFIG_FORMAT;
use veil_consensus::{LOG_FORMAT, SNAPSHOT_FORMAT, SQL_FORMAT};
use veil_crypto::seal::SEALED_IMAGE_FORMAT;
use veil_directory::{CLUSTER_VERSIONS, DUMP_FORMAT};
use veil_types::StoredFormat;
use veil_wire::frame::Link;

/// The release, and the versions of all protocols and formats of a program that can be a node and also has these formats.
pub fn version_text(further: impl IntoIterator<Item = StoredFormat>) -> String {
    let mut text = format!("{}\n\n", env!("CARGO_PKG_VERSION"));
    // Writing to a string cannot fail.
    for (name, link) in [("client", Link::Client), ("cluster", Link::Cluster), ("peer", Link::Peer)] {
        let _ = writeln!(text, "{:24}speaks {}", format!("{name} protocol"), link.protocols());
    }
    let _ = write!(text, "{:24}supports {CLUSTER_VERSIONS}", "cluster version");
    let of_nodes = [CONFIG_FORMAT, LOG_FORMAT, SNAPSHOT_FORMAT, SQL_FORMAT, DUMP_FORMAT, SEALED_IMAGE_FORMAT];
    for format in of_nodes.into_iter().chain(further) {
        let _ = write!(text, "\n{:24}reads {}, writes {}", format.name, format.readable(), format.written);
    }
    text
}
