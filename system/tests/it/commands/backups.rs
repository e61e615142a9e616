//! The procedures of docs/operating/operations.md for backups, as they are written there.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use super::scene::{Ended, VEIL};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operating/operations.md");

/// The commands under a heading of the page.
fn documented(heading: &str) -> String {
    let page = fs::read_to_string(PAGE).unwrap();
    let section = page.split("\n## ").find(|section| section.starts_with(&format!("{heading}\n"))).unwrap();
    section.split("```sh\n").skip(1).map(|block| block.split("```").next().unwrap()).collect()
}

/// Runs a script beside a cluster in the folder `cluster`. Cy has joined it, has nothing but a key, and has shared a photo
/// with dora. `stop` ends the nodes, and `init DIR` makes another cluster at their addresses.
pub(super) fn with_a_cluster(script: &str) -> Ended {
    let port: u16 = test_support::ports::reserve().parse().unwrap();
    let moved = (0..3).map(|n| format!("s/:710{0}/:{1}/; s/:720{0}/:{2}/;", n + 1, port + n, port + 100 + n));
    let moved: String = moved.collect();
    let script = format!(
        r#"set -eu
        nodes=127.0.0.1:{port}
        stop() {{ kill $(jobs -p); wait; }}
        trap 'test -z "$(jobs -p)" || stop' EXIT
        init() {{ veil cluster init "$1" && sed -i '{moved}' "$1"/n?/node.toml; }}
        start() {{ for n in 1 2 3; do veil node --config "$1/n$n/node.toml" & done; }}
        as_operator() {{ veil "${{@:2}}" --nodes 127.0.0.1:{port} --ca "$1/ca.pem" --home operator --timeout 60s; }}
        invitation() {{ as_operator "$1" invite --json | grep -o 'veil1[a-z0-9]*'; }}
        cy() {{ veil "$@" --home cy --timeout 60s; }}
        init cluster
        printf '[sealing]\nthreads = 1\n' >> cluster/n2/node.toml
        start cluster
        as_operator cluster register dora --no-password
        cy join "$(invitation cluster)" cy --no-password
        cy seal photo.png --for dora=2
        {script}"#
    );
    let folder = tempfile::tempdir().unwrap();
    image::RgbImage::new(64, 48).save(folder.path().join("photo.png")).unwrap();
    let path = format!("{}:{}", Path::new(VEIL).parent().unwrap().display(), std::env::var("PATH").unwrap());
    let mut bash = Command::new("bash");
    bash.args(["-c", &script]).env_clear().env("PATH", path).current_dir(&folder).stdin(Stdio::null());
    let ended = Ended::of(bash.output().unwrap());
    assert_eq!(ended.code, Some(0), "{ended:?}");
    ended
}

#[test]
fn after_a_restore_users_log_in_with_their_keys_and_open_their_images() {
    let ended = with_a_cluster(&format!(
        "{}{}{}stop; rm -r cluster\n{}
        cy login cy
        as_operator cluster login dora
        as_operator cluster view photo.sealed.png -o opened.png
        cmp photo.png opened.png
        grep -q 'threads = 1' cluster/n2/node.toml
        mkdir empty; cd empty; veil cluster restore ../backup.tar .; test -f n1/node.toml; cd ..
        veil cluster restore backup.tar cluster || echo refused",
        documented("Renew certificates"),
        "veil cluster add-key cluster\n",
        documented("Back up a cluster"),
        documented("Restore a cluster"),
    ));
    assert!(ended.out.contains("2 users and 1 images are in cluster"), "{ended:?}");
    assert!(ended.out.ends_with("refused\n") && ended.err.contains("cluster already exists"), "{ended:?}");
}

#[test]
fn a_device_repeats_what_the_backup_lacks_and_says_what_it_cannot() {
    let ended = with_a_cluster(
        r#"for name in gone newer newest; do { cat photo.png; echo $name; } > $name.png; done
        cy seal gone.png --for dora=2
        veil cluster backup cluster -o backup.tar 2> log
        cy revoke photo.sealed.png dora; cy delete gone.sealed.png; cy seal newer.png --for dora=1
        cy revoke newer.sealed.png dora
        for n in 1 2; do { cat photo.png; echo $n; } | cy seal - -o trip$n.png --album Trip --for dora=1; done
        stop; veil cluster add-key cluster; start cluster
        as_operator cluster cluster rewrap --operator cluster/operator
        cy seal newest.png
        stop; veil cluster restore backup.tar new 2>> log; start new
        grep -E 'WARN|ERROR' log && exit 1
        cy login cy; as_operator new login dora
        mkdir again; cp newer.png again; cy seal again --for dora=1
        for name in photo gone newer; do as_operator new view $name.sealed.png -o seen.png && exit 1; done
        cy grant newer.sealed.png dora 1
        as_operator new view newer.sealed.png -o seen.png; cmp seen.png newer.png
        cy view newest.sealed.png -o own.png; cmp own.png newest.png
        stop; for n in 1 2 3; do cp cluster/n1/cluster.key new/n$n/; done; start new
        cy login cy"#,
    );
    for line in [
        "taken back from dora again: photo.png",
        "deleted again: gone.png",
        "Trip",
        "album \"Trip\": registered again, and private until you share again: 2 photos; dora lost the views that you gave: 2 photos",
        "lost the views",
        "private until you share again: newer.png",
        "so keep your files and tell the operator: newest.png",
        "private until you share again: newest.png",
    ] {
        assert_eq!(ended.err.matches(line).count(), 1, "{line}: {ended:?}");
    }
}

#[test]
fn a_login_repeats_the_changes_of_key_that_a_restore_has_undone() {
    let ended = with_a_cluster(
        r#"on() { veil "${@:2}" --home "$1" --timeout 60s; }
        on lost join "$(cy pair)"
        on kept join "$(cy pair)"
        echo 'known to the lost one' > password
        cy passwd --key --new-password-file password
        veil cluster backup cluster -o backup.tar
        as_operator cluster rekey
        on lost login cy
        cy devices lock-out "$(on lost devices | grep 'this one' | cut -c-8)"
        stop; veil cluster restore backup.tar new; start new
        as_operator new login dora
        on lost login cy
        cy login cy
        on lost list && exit 1
        on lost login cy && exit 1
        on lost login cy --password-file password && exit 1
        on kept login cy"#,
    );
    assert!(ended.err.contains("an earlier key of dora"), "{ended:?}");
    assert!(ended.err.contains("Lost devices are locked out again"), "{ended:?}");
}

#[test]
fn a_logout_needs_no_cluster_and_the_next_login_ends_its_session() {
    let ended = with_a_cluster(
        r#"stop
        veil logout --all --home cy --timeout 1s && exit 1
        veil logout --home cy --timeout 1s
        start cluster
        cy list && exit 1
        cy login cy
        cy sessions --json"#,
    );
    assert!(ended.out.contains("cy is logged out on this device"), "{ended:?}");
    assert_eq!(ended.out.matches("this_device").count(), 1, "{ended:?}");
}

#[test]
fn users_follow_a_cluster_to_a_new_authority_only_if_they_say_so() {
    let ended = with_a_cluster(
        r#"as_operator cluster directory dump -o dump.json --operator cluster/operator
        stop; init new
        for n in 1 2 3; do cp cluster/n1/cluster.key new/n$n/; done
        start new
        as_operator new directory load dump.json --operator new/operator
        as_operator new login dora
        veil login cy --home cy --timeout 2s && exit 1
        cy join "$(invitation new)" cy --no-password && exit 1
        cy join "$(invitation new)" cy --replace
        cy list"#,
    );
    assert!(ended.err.contains("`veil join INVITATION NAME --replace`"), "{ended:?}");
    assert!(ended.err.contains("`veil join INVITATION cy --replace` keeps your account"), "{ended:?}");
    assert!(ended.out.lines().last().unwrap().contains("photo.png"), "{ended:?}");
}

#[test]
fn invitations_and_codes_work_after_the_cluster_has_moved() {
    let ended = with_a_cluster(
        r#"code() { grep -o '[a-z:]*@veil1[a-z0-9]*' | tail -1; }
        at() { veil "${@:2}" --home "$1" --timeout 60s; }
        as_operator cluster cluster registration invited --operator cluster/operator
        first=$(invitation cluster); second=$(invitation cluster); recovery=$(cy recovery-code | code)
        new=127.0.9.1:7101
        veil cluster backup cluster -o backup.tar
        stop; veil cluster restore backup.tar new --host 127.0.9.1,127.0.9.2,127.0.9.3
        for n in 1 2 3; do sed -i -E "s/0\.0\.0\.0|\[::\]/127.0.9.$n/" new/n$n/node.toml; done; start new
        veil join "$recovery" --home laptop --timeout 300ms && exit 1
        veil login cy --home cy --timeout 300ms && exit 1
        veil cluster use 127.0.0.1 --nodes $new --home cy; cy login cy
        VEIL_NODES=$new at emil join $first emil --no-password
        at emil join $second fay --no-password
        at laptop join "$recovery" --nodes $new
        at laptop view photo.sealed.png -o own.png
        veil cluster list --home emil"#,
    );
    for option in ["(--nodes, VEIL_NODES)", "`veil cluster use 127.0.0.1 --nodes HOST:PORT`"] {
        assert!(ended.err.contains(option), "{ended:?}");
    }
    let listed = ended.out.lines().last().unwrap();
    assert!(listed.matches("127.0.9.").count() == 3 && !listed.contains("127.0.0.1:"), "{listed}");
}

#[test]
fn the_operator_can_keep_revoked_views_from_returning_without_the_owners_device() {
    with_a_cluster(
        r#"veil cluster backup cluster -o backup.tar
        is_revoked_until_granted() {
            as_operator new login dora
            as_operator new view photo.sealed.png -o seen.png && exit 1
            cy login cy; cy grant photo.sealed.png dora 5
            as_operator new view photo.sealed.png -o $1; cmp photo.png $1
        }
        stop; veil cluster restore backup.tar new --revoke-views; start new
        is_revoked_until_granted restored.png
        stop; veil cluster recover --config new/n1/node.toml --yes --revoke-views
        veil node --config new/n1/node.toml &
        is_revoked_until_granted recovered.png"#,
    );
}

#[test]
fn sealing_a_folder_again_right_after_a_rollback_undoes_no_revocation() {
    let ended = with_a_cluster(
        r#"mkdir trip; { cat photo.png; echo lake; } > trip/lake.png
        stop; cp -a cluster copy; start cluster
        cy seal trip --for dora=1 -o out; cy revoke out/*.png dora
        stop; start copy
        as_operator copy login dora
        cy seal trip --for dora=1 -o again"#,
    );
    assert!(ended.err.contains("dora gets no new views"), "{ended:?}");
}

#[test]
fn a_revocation_holds_for_a_viewer_who_has_to_register_again_after_a_restore() {
    let ended = with_a_cluster(
        r#"veil cluster backup cluster -o backup.tar
        as_operator cluster register eve --no-password
        cy grant photo.sealed.png eve 1; cy revoke photo.sealed.png eve
        stop; veil cluster restore backup.tar new; start new
        cy login cy; rm -r operator; as_operator new register eve --no-password
        mkdir again; cp photo.png again; cy seal again --for eve=1"#,
    );
    assert!(ended.err.contains("eve gets no new views"), "{ended:?}");
}

#[test]
fn a_grant_that_a_restore_has_lost_can_still_be_revoked() {
    let ended = with_a_cluster(
        r#"mkdir trip; { cat photo.png; echo lake; } > trip/lake.png
        cy seal trip --album Trip
        veil cluster backup cluster -o backup.tar
        cy grant trip/lake.sealed.png dora 1
        stop; veil cluster restore backup.tar new; start new
        cy login cy; cy album revoke Trip
        cy seal trip --album Trip --for dora=1"#,
    );
    assert!(ended.err.contains("dora gets no new views"), "{ended:?}");
}

#[test]
fn a_queued_revocation_finds_an_album_whose_new_name_a_restore_has_lost() {
    with_a_cluster(
        r#"{ cat photo.png; echo lake; } | cy seal - -o lake.png --album Trip --for dora=1
        veil cluster backup cluster -o backup.tar
        cy album rename Trip Private
        stop; veil album revoke Private dora --home cy --timeout 1s || test $? = 75
        veil cluster restore backup.tar new; start new
        cy login cy; cy list; as_operator new login dora
        as_operator new view photo.sealed.png -o other.png
        ! as_operator new view lake.png -o seen.png"#,
    );
}

#[test]
fn a_revocation_that_found_no_grant_after_a_restore_holds_when_a_newer_backup_is_restored() {
    let ended = with_a_cluster(
        r#"{ cat photo.png; echo lake; } | cy seal - -o lake.png --album Trip
        { cat photo.png; echo private; } | cy seal - -o private.png --album Trip
        veil cluster backup cluster -o older.tar
        cy grant lake.png dora 1
        veil cluster backup cluster -o newer.tar
        stop; veil album revoke Trip dora --home cy --timeout 1s || test $? = 75
        veil cluster restore older.tar first; start first
        cy login cy; cy list
        stop; veil cluster restore newer.tar second; start second
        cy login cy; as_operator second login dora
        as_operator second view photo.sealed.png -o other.png
        cy describe lake.png | grep dora
        cy describe private.png | grep dora && exit 1
        ! as_operator second view lake.png -o seen.png"#,
    );
    assert!(ended.err.contains("this misses what your other devices have moved"), "{ended:?}");
}

#[test]
fn a_queued_revocation_of_a_lost_grant_from_another_device_outlasts_a_cancelled_grant() {
    let ended = with_a_cluster(
        r#"laptop() { veil "$@" --home laptop --timeout 60s; }
        queue() { veil "$@" --home cy --timeout 1s || test $? = 75; }
        laptop join "$(cy pair)"; as_operator cluster register eve --no-password
        veil cluster backup cluster -o backup.tar
        laptop grant photo.sealed.png eve 1
        stop; queue revoke photo.sealed.png eve
        veil cluster restore backup.tar new; start new
        cy login cy; cy list
        stop; queue grant photo.sealed.png eve 1; cy queue --cancel 2; start new
        mkdir again; cp photo.png again; cy seal again --for eve=1"#,
    );
    assert!(ended.err.contains("eve gets no new views"), "{ended:?}");
}
