use std::fs;

use super::*;

fn invitation(node: &str, authority: u8) -> Invitation {
    let authority = Fingerprint::from_bytes([authority; 32]);
    Invitation { nodes: vec![node.to_owned()], authority, token: None }
}

fn name(text: &str) -> ClusterName {
    text.parse().unwrap()
}

#[test]
fn clusters_are_remembered_side_by_side_and_one_is_current() {
    let folder = tempfile::tempdir().unwrap();
    let clusters = Home::new(folder.path().join("home")).clusters();
    assert_eq!((clusters.list().unwrap(), clusters.find(None).unwrap()), ((vec![], None), None));
    let first = clusters.propose(&invitation("n1.example.org:7101", 1), None).unwrap();
    clusters.remember(&first).unwrap();
    let second = clusters.propose(&invitation("N1.example.org:7101", 2), None).unwrap();
    clusters.remember(&second).unwrap();
    assert_eq!((first.name.as_str(), second.name.as_str()), ("n1.example.org", "n1.example.org-2"));
    assert_eq!(clusters.find(None).unwrap(), Some(second.clone()));
    clusters.make_current(&first.name).unwrap();
    assert_eq!(clusters.find(None).unwrap(), Some(first.clone()));
    assert_eq!(clusters.find(Some(&second.name)).unwrap(), Some(second));
    assert!(matches!(clusters.find(Some(&name("work"))), Err(ClustersError::Unknown { .. })));
    assert!(matches!(clusters.make_current(&name("work")), Err(ClustersError::Unknown { .. })));
    assert_eq!(test_support::mode(&clusters.path), 0o600);

    // If it is joined again at another address, it keeps its name.
    let moved = clusters.propose(&invitation("10.0.0.1:7101", 1), None).unwrap();
    assert_eq!(moved.name, first.name);
    clusters.remember(&moved).unwrap();
    assert_eq!(clusters.list().unwrap().0.len(), 2);
    assert_eq!(clusters.find(None).unwrap().unwrap().nodes, ["10.0.0.1:7101"]);
    let renamed = clusters.propose(&invitation("10.0.0.1:7101", 1), Some(name("work"))).unwrap_err();
    assert!(matches!(renamed, ClustersError::JoinedAs { .. }), "{renamed}");
    let taken = clusters.propose(&invitation("10.0.0.1:7101", 3), Some(first.name)).unwrap_err();
    assert!(matches!(taken, ClustersError::NameTaken { .. }), "{taken}");
}

#[test]
fn the_file_is_held_still_and_people_are_told_what_they_got_wrong() {
    let folder = tempfile::tempdir().unwrap();
    let clusters = Home::new(folder.path()).clusters();
    let joined = clusters.propose(&invitation("[::1]:7101", 0xab), None).unwrap();
    clusters.remember(&joined).unwrap();
    let text = fs::read_to_string(&clusters.path).unwrap();
    let fingerprint = "ab".repeat(32);
    let expected = format!(
        "version = 1\ncurrent = \"cluster\"\n\n[[cluster]]\nname = \"cluster\"\nnodes = [\"[::1]:7101\"]\n\
         fingerprint = \"{fingerprint}\"\n"
    );
    assert_eq!(text.strip_prefix(HEADER), Some(expected.as_str()));
    for (from, to, message) in [
        ("version = 1", "version = 2", "clusters.toml: version is 2, this program reads 1"),
        ("[::1]:7101", "::1", "cluster cluster: \"::1\" is not an address"),
        ("fingerprint", "finger", "line 9: unknown field `finger`"),
        ("[\"[::1]:7101\"]", "[]", "cluster cluster has no nodes"),
        ("= \"cluster\"\nnodes", "= \"../up\"\nnodes", "cluster name \"../up\" refused"),
    ] {
        fs::write(&clusters.path, text.replace(from, to)).unwrap();
        let wrong = clusters.find(None).unwrap_err().to_string();
        assert!(wrong.contains(message), "{message:?} is not in {wrong:?}");
        // Nor is it replaced.
        assert!(clusters.remember(&joined).is_err());
    }
}

#[test]
fn every_cluster_has_its_own_keys_and_sessions() {
    let folder = tempfile::tempdir().unwrap();
    let home = Home::new(folder.path());
    let (family, work) = (home.of_cluster(&name("family")), home.of_cluster(&name("work")));
    let anna = "anna".parse().unwrap();
    let key = family.key_or_new(&anna).unwrap();
    assert_eq!(key.path, folder.path().join("clusters/family/users/anna.key"));
    assert!(work.key(&anna).unwrap().is_none() && home.key(&anna).unwrap().is_none());
}

#[test]
fn clusters_that_are_joined_at_the_same_time_get_different_homes() {
    let folder = tempfile::tempdir().unwrap();
    let clusters = Home::new(folder.path()).clusters();
    let names = [1, 2, 1].map(|authority| {
        clusters.propose(&invitation("n1.example.org:7101", authority), None).unwrap().name.to_string()
    });
    // After an interruption, joining continues in the same home.
    assert_eq!(names, ["n1.example.org", "n1.example.org-2", "n1.example.org"]);
    let taken = clusters.propose(&invitation("n2.example.org:7101", 3), Some(name("n1.example.org")));
    assert!(matches!(taken, Err(ClustersError::NameTaken { .. })), "{taken:?}");
}
