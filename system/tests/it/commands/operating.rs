//! With default settings, no command of an operator loses a photo or shows it to the wrong user.

use super::backups::with_a_cluster;

#[test]
fn a_key_is_dropped_only_when_the_cluster_says_that_nothing_needs_it() {
    let ended = with_a_cluster(
        r#"rewrap() { until as_operator cluster cluster rewrap --operator cluster/operator; do sleep 0.5; done; }
        keys() { cut -d' ' -f1 cluster/n3/cluster.key | grep -x '[0-9]*' | tr -d '\n'; }
        veil cluster add-key cluster; veil cluster add-key cluster; test $(keys) = 12
        veil cluster drop-key cluster 1 --force && exit 1
        stop; veil cluster drop-key cluster 1 --force --timeout 1s && exit 1
        start cluster; rewrap
        veil cluster drop-key cluster 1; veil cluster drop-key cluster 1; test $(keys) = 2
        kill -9 $(jobs -p); wait; start cluster
        as_operator cluster view photo.sealed.png -o seen.png
        cy delete photo.sealed.png
        veil cluster add-key cluster; stop; start cluster; rewrap
        veil cluster drop-key cluster 2 && exit 1
        veil cluster drop-key cluster 2 --force; test $(keys) = 3"#,
    );
    for reason in ["key 1 is still the one in use", "cannot tell", "may need it to be undeleted"] {
        assert!(ended.err.contains(reason), "{reason}: {ended:?}");
    }
}

#[test]
fn nodes_that_have_all_lost_their_disks_found_no_second_cluster() {
    let ended = with_a_cluster(
        r#"has_no_leader() { ! veil leader --nodes $nodes --ca cluster/ca.pem --timeout 3s; }
        veil cluster backup cluster -o backup.tar
        stop; rm -r cluster/n?/data; start cluster; has_no_leader
        stop; veil cluster restore backup.tar new; rm -r new/n?/data; start new; has_no_leader"#,
    );
    assert_eq!(ended.err.matches("the cluster was founded before").count(), 2, "{ended:?}");
}

#[test]
fn first_members_that_are_set_up_anew_leave_a_grown_cluster_alone() {
    let ended = with_a_cluster(
        r#"veil cluster add-node cluster --id 4
        client=127.0.0.2:${nodes#*:}; other=127.0.0.3:${nodes#*:}
        sed -i "s/127.0.0.1:7104/$client/; s/127.0.0.1:7204/$other/" cluster/n4/node.toml
        first=$(jobs -p); veil node --config cluster/n4/node.toml &
        as_operator cluster member add 4 --client $client --cluster $other --operator cluster/operator
        kill -9 $first; wait $first || true
        rm -r cluster/n[123]/data cluster/n1/cluster.founded; start cluster
        ! veil leader --nodes $nodes --ca cluster/ca.pem --timeout 3s"#,
    );
    assert!(ended.err.contains("a running cluster knows this node"), "{ended:?}");
}

#[test]
fn only_a_new_cluster_beyond_loopback_admits_by_invitation() {
    with_a_cluster(
        r#"expose() { sed -i '/^listen/s/127.0.0.1/0.0.0.0/g' $1/n?/node.toml; }
        as_operator cluster cluster registration closed --operator cluster/operator
        as_operator cluster directory dump -o dump.json --operator cluster/operator
        stop; init old; start old; as_operator old directory dump --operator old/operator
        stop; expose old; start old
        as_operator old register eve --no-password
        stop; init new; expose new; cp cluster/n1/cluster.key new/n1; cp -a new loaded; rm loaded/n[23]/cluster.key
        for folder in new/n2 new/n3 loaded/n2 loaded/n3; do cp new/n1/cluster.key $folder; done; start new
        as_operator new register fay --no-password && exit 1
        as_operator new register fay --no-password --operator new/operator
        veil join "$(invitation new)" gus --no-password --home gus
        stop; start loaded
        as_operator loaded directory load dump.json --operator loaded/operator
        as_operator loaded cluster registration --operator loaded/operator | grep ^closed"#,
    );
}

#[test]
fn after_a_restore_photos_stay_closed_until_each_device_of_their_owner_has_caught_up() {
    let ended = with_a_cluster(
        r#"on() { veil "${@:2}" --home "$1" --timeout 60s; }
        opens() { as_operator new view $1.sealed.png -o - > /dev/null; }
        for name in lake sea; do { cat photo.png; echo $name; } > $name.png; cy seal $name.png --for dora=2; done
        on laptop join "$(cy pair)"
        veil cluster backup cluster -o backup.tar
        on laptop revoke lake.sealed.png dora; cy grant lake.sealed.png dora 1; on laptop revoke lake.sealed.png dora
        stop; veil revoke sea.sealed.png dora --home laptop --timeout 1s || test $? = 75
        veil cluster restore backup.tar new; start new
        as_operator new login dora; opens photo && exit 1
        cy login cy; opens photo && exit 1; opens lake && exit 1
        on tablet join "$(cy pair)"; on tablet view photo.sealed.png -o own.png; opens photo && exit 1
        on laptop login cy; opens photo; opens lake && exit 1
        ! opens sea"#,
    );
    for said in ["stays closed until cy has logged in", "stay closed until you have also logged in on"] {
        assert!(ended.err.contains(said), "{said}: {ended:?}");
    }
}

#[test]
fn the_owner_can_reopen_photos_that_wait_for_a_lost_device() {
    let ended = with_a_cluster(
        r#"veil join "$(cy pair)" --home lost
        veil cluster backup cluster -o backup.tar
        stop; veil cluster restore backup.tar new; start new
        as_operator new login dora; cy login cy
        as_operator new view photo.sealed.png -o seen.png && exit 1
        cy reopen; cy reopen
        as_operator new view photo.sealed.png -o seen.png"#,
    );
    assert!(ended.out.contains("dora can still open 1 photo"), "{ended:?}");
}

#[test]
fn every_kind_of_restore_holds_views_unless_the_operator_keeps_them() {
    with_a_cluster(
        r#"opens() { as_operator $1 login dora; as_operator $1 view photo.sealed.png -o - > /dev/null; }
        restore() { veil cluster restore backup.tar "$@"; start $1; }
        recover() { cp -a cluster $1; veil cluster recover --config $1/n1/node.toml --yes "${@:2}"; veil node --config $1/n1/node.toml & }
        load() {
            init $1; for n in 1 2 3; do cp cluster/n1/cluster.key $1/n$n/; done; start $1
            as_operator $1 directory load dump.json --operator $1/operator "${@:2}"
        }
        veil cluster backup cluster -o backup.tar; as_operator cluster directory dump -o dump.json --operator cluster/operator
        for way in restore recover load; do
            stop; $way $way-held; as_operator $way-held login dora; opens $way-held && exit 1
            stop; $way $way-kept --keep-views; opens $way-kept
        done
        as_operator load-kept directory load dump.json --operator load-kept/operator --resume | grep '^0 of'
        opens load-kept"#,
    );
}

#[test]
fn revoking_or_blocking_a_user_ends_their_views_through_a_group() {
    let ended = with_a_cluster(
        r#"opens() { as_operator cluster view $1 -o - > /dev/null; }
        cy group create family; as_operator cluster group ask family; cy group accept family dora
        for name in lake sea hill; do
            { cat photo.png; echo $name; } | cy seal - -o $name.png --album $name --for-group family=9; opens $name.png
        done
        cy revoke lake.png dora; cy album revoke sea dora; cy grant sea.png family 5 --group
        opens lake.png && exit 1; opens sea.png && exit 1
        cy block dora; opens hill.png && exit 1; opens photo.sealed.png && exit 1
        cy unblock dora; opens hill.png"#,
    );
    assert!(!ended.out.contains("dora can still open"), "{ended:?}");
    for said in [
        "\"sea\" is taken back from dora",
        "are not for dora",
        "dora can now open 1 photo through group family",
    ] {
        assert!(ended.out.contains(said), "{said}: {ended:?}");
    }
}

#[test]
fn a_group_gets_what_was_taken_back_from_everybody_even_after_a_restore() {
    with_a_cluster(
        r#"opens() { as_operator $1 view $2.png -o - > /dev/null; }
        cy group create family; as_operator cluster group ask family; cy group accept family dora
        for name in lake sea hill; do
            { cat photo.png; echo $name; } | cy seal - -o $name.png --album ${name/hill/sea} --for dora=9
        done
        veil cluster backup cluster -o backup.tar
        cy album revoke lake; cy album revoke sea
        for folder in cluster new; do
            for name in lake sea; do
                opens $folder $name && exit 1
                cy grant $name.png family 5 --group; opens $folder $name
            done
            test $folder = new && break
            stop; veil cluster restore backup.tar new; start new; as_operator new login dora; cy login cy
        done"#,
    );
}

#[test]
fn photos_wait_for_a_device_that_is_newer_than_the_backup() {
    let ended = with_a_cluster(
        r#"opens() { as_operator $1 view $2.sealed.png -o - > /dev/null; }
        restore() { stop; veil cluster restore backup.tar $1; start $1; as_operator $1 login dora; cy login cy; }
        { cat photo.png; echo lake; } > lake.png; cy seal lake.png --for dora=2
        veil cluster backup cluster -o backup.tar
        veil join "$(cy pair)" --home laptop; veil revoke lake.sealed.png dora --home laptop
        journal=cy/clusters/127.0.0.1/journal; cp -a $journal unseen; cy devices
        restore seen; opens seen lake && exit 1
        rm -r $journal; mv unseen $journal
        restore new; cy login cy; opens new lake && exit 1
        veil login cy --home laptop --timeout 60s; cy reopen
        opens new photo; ! opens new lake"#,
    );
    assert_eq!(ended.err.matches("the backup lacks what you may have taken back on").count(), 3, "{ended:?}");
    assert_eq!(ended.err.matches("the device that got your pairing code").count(), 2, "{ended:?}");
}
