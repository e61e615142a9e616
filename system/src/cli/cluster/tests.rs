use std::fs;

use veil_config::NodeConfig;
use veil_wire::tls::{AuthorityCertificate, Certificate};

use super::*;

fn day() -> Validity {
    Validity { from: SystemTime::now(), length: Duration::from_secs(24 * 3600) }
}

fn three() -> Vec<NodeAddresses> {
    (1..=3).map(|id| NodeAddresses::on_loopback(id).unwrap()).collect()
}

fn config(folder: &Path, id: NodeId) -> NodeConfig {
    NodeConfig::load(&folder.join(format!("n{id}/node.toml"))).unwrap()
}

fn made_args() -> MadeArgs {
    MadeArgs { days: 1, json: true }
}

#[test]
fn every_node_finds_in_its_folder_what_it_needs() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().join("new/cluster");
    let Made { fingerprint, public } = make(&folder, &three(), day()).unwrap();
    for id in 1..=3 {
        let config = config(&folder, id);
        assert_eq!((config.id, config.bootstrap, config.members.len()), (id, id == 1, 3));
        assert_eq!(config.listen.client, format!("127.0.0.1:710{id}"));
        assert_eq!(config.members[id as usize - 1].cluster, format!("127.0.0.1:720{id}"));
        assert_eq!(config.cluster_keys().unwrap().public(), public);
        let tls = config.tls.unwrap();
        assert_eq!(tls.load().unwrap().authority().fingerprint(), fingerprint);
        for (path, mode) in [(&tls.key, 0o600), (&config.cluster_key, 0o600), (&tls.certificate, 0o644)] {
            assert_eq!(test_support::mode(path), mode, "{}", path.display());
        }
    }
    assert_eq!(test_support::mode(&folder.join("ca.key")), 0o600);
    assert_eq!(test_support::mode(&folder.join("operator/operator.key")), 0o600);
    assert_eq!(test_support::mode(&folder), 0o700);
    let at = |name: &str| fs::read(folder.join(name)).unwrap();
    assert!(!at("n1/node.pem").is_empty() && at("ca.pem") == at("operator/ca.pem"));
    let authority = AuthorityCertificate::from_pem(&at("ca.pem")).unwrap();
    let operator = Certificate::from_pem(&at("operator/operator.pem"), &at("operator/operator.key")).unwrap();
    assert!(operator.check_node(&authority, SystemTime::now()).is_err(), "an operator is no node");
}

#[test]
fn nothing_that_is_there_is_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    make(folder, &three(), day()).unwrap();
    let before = fs::read(folder.join("n1/cluster.key")).unwrap();
    let again = make(folder, &three(), day()).err().unwrap().to_string();
    assert!(again.contains("already exists"), "{again}");
    assert_eq!(fs::read(folder.join("n1/cluster.key")).unwrap(), before);

    // A single existing file is enough to refuse everything. An empty folder is no obstacle.
    let other = tempfile::tempdir().unwrap();
    fs::create_dir_all(other.path().join("n2")).unwrap();
    fs::write(other.path().join("n2/cluster.key"), "a key").unwrap();
    assert!(make(other.path(), &three(), day()).is_err());
    assert!(!other.path().join("ca.key").exists());
    fs::remove_file(other.path().join("n2/cluster.key")).unwrap();
    make(other.path(), &three(), day()).unwrap();
}

#[test]
fn certificates_are_renewed_and_everything_else_is_left() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    make(folder, &three(), day()).unwrap();
    let files = ["n1/node.pem", "n3/node.key", "operator/operator.pem", "n2/cluster.key", "ca.pem", "ca.key"];
    let read = || files.map(|file| fs::read(folder.join(file)).unwrap());
    let before = read();
    renew(&RenewArgs { folder: folder.to_owned(), made: made_args() }).unwrap();
    let changed: Vec<_> = read().iter().zip(&before).map(|(now, then)| now != then).collect();
    assert_eq!(changed, [true, true, true, false, false, false]);
    for id in 1..=3 {
        config(folder, id).tls.unwrap().load().unwrap();
    }
    assert_eq!(test_support::mode(&folder.join("n1/node.key")), 0o600);
}

#[test]
fn one_more_node_gets_a_folder_and_no_founding_members() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let Made { public, .. } = make(folder, &three(), day()).unwrap();
    let add = |id, host: Option<&str>| {
        let host = host.map(str::to_owned);
        add_node(&AddNodeArgs { folder: folder.to_owned(), id, host, made: made_args() })
    };
    let founded = || [1, 2, 3, 4].map(|id| folder.join(format!("n{id}/cluster.founded")).exists());
    assert_eq!(founded(), [false; 4]);
    add(4, Some("n4.example")).unwrap();
    assert_eq!(founded(), [true, false, false, false]);
    let config = config(folder, 4);
    assert!(!config.bootstrap && config.members.is_empty());
    assert_eq!(config.listen.cluster, "0.0.0.0:7201");
    assert_eq!(config.cluster_keys().unwrap().public(), public);
    config.tls.unwrap().load().unwrap();
    let taken = add(4, None).unwrap_err().to_string();
    assert!(taken.contains("n4/node.toml already exists"), "{taken}");
}

#[test]
fn hosts_are_names_or_addresses_without_ports() {
    let node = |host| NodeAddresses::on(2, host).map(|node| (node.member.client, node.listen));
    assert_eq!(node("10.0.0.1").unwrap(), ("10.0.0.1:7101".to_owned(), "0.0.0.0"));
    assert_eq!(node("fe80::1").unwrap(), ("[fe80::1]:7101".to_owned(), "[::]"));
    for same in ["::1", "[::1]", " ::1 "] {
        assert_eq!(node(same).unwrap(), ("[::1]:7101".to_owned(), "[::]"), "{same}");
    }
    for host in ["n1:7101", "", "a b", "\"quoted\"", "0.0.0.0", "::", "[::]", "[::1]:7101"] {
        assert!(node(host).is_err(), "{host}");
    }
}

#[test]
fn keys_are_added_to_every_node_and_none_is_dropped_without_the_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let public = make(folder, &three(), day()).unwrap().public;
    let numbers = || {
        let held = (1..=3).map(|id| config(folder, id).cluster_keys().unwrap());
        let held: Vec<_> =
            held.map(|keys| (keys.public(), keys.ring().numbers().collect::<Vec<_>>())).collect();
        assert!(held.iter().all(|one| *one == held[0] && one.0 == public), "{held:?}");
        held[0].1.clone()
    };
    rotate::add_key(&rotate::AddKeyArgs::of(folder)).unwrap();
    assert_eq!(numbers(), [1, 2]);
    assert_eq!(test_support::mode(&folder.join("n2/cluster.key")), 0o600);
    let newest = rotate::drop_key(&rotate::DropKeyArgs::of(folder, 2)).unwrap_err().to_string();
    assert!(newest.contains("key 2 is the newest"), "{newest}");
    let unknown = rotate::drop_key(&rotate::DropKeyArgs::of(folder, 1)).unwrap_err();
    assert!(format!("{unknown:#}").contains("cannot tell"), "{unknown:#}");
    assert_eq!(numbers(), [1, 2]);
    // A node that is added later has the same keys.
    let added = AddNodeArgs { folder: folder.to_owned(), id: 4, host: None, made: made_args() };
    add_node(&added).unwrap();
    let keys = config(folder, 4).cluster_keys().unwrap();
    assert_eq!(keys.ring().numbers().collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn renewed_files_keep_their_access_and_their_links() {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    make(folder.path(), &three(), day()).unwrap();
    for name in ["node.key", "cluster.key"] {
        fs::rename(at("n1").join(name), at(name)).unwrap();
        fs::set_permissions(at(name), fs::Permissions::from_mode(0o640)).unwrap();
        symlink(at(name), at("n1").join(name)).unwrap();
    }
    let renew = || renew(&RenewArgs { folder: folder.path().to_owned(), made: made_args() });
    renew().unwrap();
    rotate::add_key(&rotate::AddKeyArgs::of(folder.path())).unwrap();
    for name in ["node.key", "cluster.key"] {
        assert_eq!(
            (at("n1").join(name).is_symlink(), test_support::mode(&at(name))),
            (true, 0o640),
            "{name}"
        );
    }
    config(folder.path(), 1).tls.unwrap().load().unwrap();
    assert_eq!(config(folder.path(), 1).cluster_keys().unwrap().ring().numbers().count(), 2);

    fs::write(at("node.key"), "something else").unwrap();
    assert!(renew().unwrap_err().to_string().contains("a link is only followed to a valid pair"));
    assert_eq!(fs::read(at("node.key")).unwrap(), b"something else");

    // The authority is a valid pair too.
    for (link, target) in [("node.pem", "ca.pem"), ("node.key", "ca.key")] {
        fs::remove_file(at("n1").join(link)).unwrap();
        symlink(at(target), at("n1").join(link)).unwrap();
    }
    let before = fs::read(at("ca.key")).unwrap();
    assert!(renew().unwrap_err().to_string().contains("not those of the CA"));
    assert_eq!(fs::read(at("ca.key")).unwrap(), before);
}

#[test]
fn files_of_another_cluster_are_noticed_before_anything_is_changed() {
    let [ours, theirs] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    for folder in [&ours, &theirs] {
        make(folder.path(), &three(), day()).unwrap();
    }
    for file in ["ca.pem", "ca.key", "n3/cluster.key"] {
        fs::copy(theirs.path().join(file), ours.path().join(file)).unwrap();
    }
    let read = || ["n1/node.pem", "n3/cluster.key"].map(|file| fs::read(ours.path().join(file)).unwrap());
    let before = read();
    let refused = renew(&RenewArgs { folder: ours.path().to_owned(), made: made_args() }).unwrap_err();
    assert!(refused.to_string().contains("n1/ca.pem is from a different CA"), "{refused}");
    let refused = rotate::add_key(&rotate::AddKeyArgs::of(ours.path())).unwrap_err();
    assert!(refused.to_string().contains("n3/cluster.key differ"), "{refused}");
    assert_eq!(read(), before);
}

#[test]
fn the_files_of_a_node_may_come_from_any_editor() {
    let folder = tempfile::tempdir().unwrap();
    let Made { fingerprint, public } = make(folder.path(), &three(), day()).unwrap();
    let clean = config(folder.path(), 1);
    for name in ["node.toml", "node.pem", "node.key", "ca.pem", "cluster.key"] {
        let path = folder.path().join("n1").join(name);
        let text = fs::read_to_string(&path).unwrap().replace('\n', "\r\n");
        let saved = format!("\u{feff}{}", text.trim_end());
        fs::write(path, saved.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    }
    assert_eq!(config(folder.path(), 1), clean);
    assert_eq!(clean.cluster_keys().unwrap().public(), public);
    assert_eq!(clean.tls.unwrap().load().unwrap().authority().fingerprint(), fingerprint);
    renew(&RenewArgs { folder: folder.path().to_owned(), made: made_args() }).unwrap();
}
