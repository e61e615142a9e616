//! Every version that is written has a fixture, and newer versions are refused.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use redb::{ReadableDatabase as _, TableHandle as _};
use veil_consensus::{LOG_FORMAT, SNAPSHOT_FORMAT, SQL_FORMAT};
use veil_crypto::{
    ContentKey,
    seal::{SEALED_IMAGE_FORMAT, SealedFile},
};
use veil_directory::DUMP_FORMAT;
use veil_node::CONFIG_FORMAT;
use veil_peer::{INDEX_FORMAT, LEDGER_FORMAT, LIBRARY_FORMAT, Library, PARTIAL_FORMAT, set_damaged_aside};
use veil_types::StoredFormat;
use veil_user::{CLUSTERS_FORMAT, HOME_FORMAT, INVITATION_FORMAT, QUEUE_FORMAT, RULES_FORMAT};

use super::{Release, TIMEOUT, edit, files, releases};

const LATEST: &str = "4e641b35";
const LIBRARY: &str = "home/library/anna";
const LOG: &str = "three/n1/data/log/0000000001.log";
const SNAPSHOT: &str = "three/n1/data/snapshot";
const QUEUE: &str = "home/queue/anna/changes";

/// Finds the version in a file or folder of an archive.
type Version = fn(&Path) -> u32;

/// All formats but that of the SQL store, each with an example.
const FORMATS: &[(StoredFormat, &str, Version)] = &[
    (CONFIG_FORMAT, "three/n1/node.toml", |file| match fs::read_to_string(file).unwrap() {
        text if text.contains("version =") => in_toml(file),
        text if text.contains("peer =") => 1,
        _ => 2,
    }),
    (LOG_FORMAT, LOG, |file| byte_after(file, b"VEILLOG")),
    (SNAPSHOT_FORMAT, SNAPSHOT, |file| byte_after(file, b"VEILSNAP")),
    (DUMP_FORMAT, "three/dump.json", |file| {
        let dump: serde_json::Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
        dump["version"].as_u64().unwrap() as u32
    }),
    (SEALED_IMAGE_FORMAT, "lake.sealed.png", |file| byte_after(file, b"veIl")),
    (HOME_FORMAT, "home", of_folder),
    (QUEUE_FORMAT, QUEUE, |file| fs::read(file).unwrap()[0].into()),
    (CLUSTERS_FORMAT, "joined/clusters.toml", in_toml),
    (RULES_FORMAT, "home/users/anna.answers.toml", in_toml),
    (INVITATION_FORMAT, "invitation", |file| {
        // Each character after `veil1` has five bits.
        let bits =
            |at| b"qpzry9x8gf2tvdw0s3jn54khce6mua7l".iter().position(|c| *c == fs::read(file).unwrap()[at]);
        (bits(5).unwrap() << 3 | bits(6).unwrap() >> 2) as u32
    }),
    (LIBRARY_FORMAT, "home/library/anna/.veil", of_folder),
    (INDEX_FORMAT, "home/library/anna/.veil/index.redb", of_tables),
    (LEDGER_FORMAT, "home/library/anna/.veil/watched.redb", of_tables),
    (PARTIAL_FORMAT, "fetched.png.part.info", |file| byte_after(file, b"VEILPART")),
];

fn after(bytes: &[u8], mark: &[u8]) -> usize {
    bytes.windows(mark.len()).position(|found| found == mark).unwrap() + mark.len()
}

fn byte_after(file: &Path, mark: &[u8]) -> u32 {
    let bytes = fs::read(file).unwrap();
    bytes[after(&bytes, mark)].into()
}

fn in_toml(file: &Path) -> u32 {
    let table: toml::Table = fs::read_to_string(file).unwrap().parse().unwrap();
    table["version"].as_integer().unwrap() as u32
}

fn of_folder(folder: &Path) -> u32 {
    fs::read_to_string(folder.join("format-version")).map_or(1, |text| text.trim().parse().unwrap())
}

fn of_tables(file: &Path) -> u32 {
    let database = redb::Database::open(file).unwrap();
    let read = database.begin_read().unwrap();
    let versions =
        read.list_tables().unwrap().map(|table| table.name().rsplit(' ').next().unwrap().parse().unwrap());
    versions.max().unwrap()
}

/// Version 4 is only written for photos that are neither PNG nor JPEG.
fn sealed_gif() -> PathBuf {
    test_support::stored::folder().join("sealed-image-4.png")
}

#[test]
fn a_sealed_image_of_version_4_opens() {
    let key =
        blake3::Hash::from_hex("a17ef66850be73693fc3a3c516beef99469451c435efc3728519b86aea23ac7e").unwrap();
    let file = SealedFile::read(&fs::read(sealed_gif()).unwrap()).unwrap();
    assert_eq!(
        file.open(&ContentKey::from_bytes(*key.as_bytes())).unwrap(),
        b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;"
    );
}

#[test]
fn every_written_version_has_a_fixture_and_every_released_one_is_read() {
    let releases: Vec<_> = releases().iter().map(|name| Release::unpack(name)).collect();
    for (format, example, version) in FORMATS {
        let examples = releases.iter().map(|release| release.at(example)).filter(|path| path.exists());
        let examples = examples.chain((*example == "lake.sealed.png").then(sealed_gif));
        let released: BTreeSet<_> = examples.map(|path| version(&path)).collect();
        let StoredFormat { name, written, .. } = format;
        assert!(
            released.contains(written),
            "{name} {written} has no fixture: see docs/internals/extending.md"
        );
        released.into_iter().for_each(|found| format.check(found).expect(name));
    }
    // A test of `veil-consensus` compares the tables with this file.
    let tables = test_support::stored::folder().join(format!("sql-store-{}.sql", SQL_FORMAT.written));
    assert!(tables.exists() && SQL_FORMAT.oldest == 1, "{} is missing", tables.display());
}

#[test]
fn every_format_is_in_the_table() {
    let sources = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("crates")).into_keys();
    let sources = sources.filter(|path| path.extension().is_some_and(|ending| ending == "rs"));
    let defined: usize =
        sources.map(|path| fs::read_to_string(path).unwrap().matches("StoredFormat =").count()).sum();
    assert_eq!(defined, FORMATS.len() + 1);
}

fn refusal(file: &str, format: StoredFormat) -> String {
    format!(
        "{file}: version is {}, this program reads {}: upgrade the program",
        format.written + 1,
        format.readable()
    )
}

#[test_support::simulated]
async fn a_newer_log_or_snapshot_is_refused_by_name_and_left_as_it_is() {
    for (format, file, at) in [(LOG_FORMAT, LOG, 7), (SNAPSHOT_FORMAT, SNAPSHOT, 8)] {
        for name in releases() {
            let release = Release::revive(&name);
            let mut cluster = release.cluster("three");
            edit(&release.at(file), |bytes| bytes[at] = format.written as u8 + 1);
            let before = files(&cluster.data(1));
            let error = cluster.try_start(1).await.unwrap_err().to_string();
            assert!(error.contains(&refusal(file.split_once("data/").unwrap().1, format)), "{error}");
            assert_eq!(files(&cluster.data(1)), before);
        }
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn other_newer_files_are_refused_by_name_and_left_as_they_are() {
    let release = Release::unpack(LATEST);
    // The content, with a place for the version.
    let (toml, json, number, byte) = ("version = @\nnew = 1\n", r#"{"version":@,"new":1}"#, "@\n", "#new");
    for (format, file, content, command) in [
        (CONFIG_FORMAT, "three/n1/node.toml", toml, "node --config three/n1/node.toml"),
        (DUMP_FORMAT, "three/dump.json", json, "directory load three/dump.json"),
        (CLUSTERS_FORMAT, "joined/clusters.toml", toml, "cluster use friends --home joined"),
        (RULES_FORMAT, "home/users/anna.answers.toml", toml, "rules --for ben=1"),
        (QUEUE_FORMAT, QUEUE, byte, "queue"),
        (QUEUE_FORMAT, QUEUE, byte, "grant 00000000000000000000000000000009 ben 1"),
        (LIBRARY_FORMAT, "home/library/anna/.veil/format-version", number, "library"),
        (LIBRARY_FORMAT, "home/library/anna/.veil/format-version", number, "peer"),
        (HOME_FORMAT, "home/format-version", number, "view lake.sealed.png -o opened.png"),
        (HOME_FORMAT, "home/format-version", number, "register zoe --no-password"),
        (HOME_FORMAT, "home/format-version", number, "login anna"),
    ] {
        let (newer, original) = (format.written + 1, fs::read(release.at(file)));
        let content =
            content.replace('@', &newer.to_string()).replace('#', &char::from(newer as u8).to_string());
        fs::write(release.at(file), content).unwrap();
        let folder = release.at(file).parent().unwrap().to_owned();
        let before = files(&folder);
        let mut veil = Command::new(env!("CARGO_BIN_EXE_veil"));
        // No command gets as far as a node. If one did, the port would be closed.
        let nodes = format!("127.0.0.1:{}", test_support::ports::reserve());
        veil.env_clear().envs([("VEIL_HOME", "home"), ("VEIL_USER", "anna"), ("VEIL_CA", "three/ca.pem")]);
        let output = veil
            .env("VEIL_NODES", nodes)
            .args(command.split(' '))
            .current_dir(release.at(""))
            .output()
            .unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(1) && printed.contains(&refusal(file, format)),
            "{command}: {printed}"
        );
        assert_eq!(files(&folder), before, "{command}");
        original
            .map_or_else(|_| fs::remove_file(release.at(file)), |bytes| fs::write(release.at(file), bytes))
            .unwrap();
    }
}

#[test]
fn a_newer_sealed_image_is_not_set_aside_as_damaged() {
    let release = Release::unpack(LATEST);
    let library = Library::at(release.at(LIBRARY));
    // A picture with the mark of a later version, whose header is elsewhere.
    let (plain, mark) =
        (release.read("lake.png"), [&b"veIl"[..], &[SEALED_IMAGE_FORMAT.written as u8 + 1]].concat());
    let newer =
        [&plain[..33], &[0, 0, 0, 1], &mark, &crc32fast::hash(&mark).to_be_bytes(), &plain[33..]].concat();
    library.put(veil_types::ImageId(9), "newer", &newer).unwrap();
    let before = files(library.folder());
    assert_eq!(set_damaged_aside(&library, TIMEOUT).unwrap(), []);
    assert_eq!(files(library.folder()), before);
}
