//! Scenarios as people type and save them.

use super::*;

const CLEAN: &str = r#"version = 1
[load]
clients = 2000
timeout = "1500ms"
stages = [{ for = "10s", rate = 1000 }]
[[fault]]
at = "1s"
do = "link"
target = "leader"
loss = 0.05
rate = "1MB/s"
[[fault]]
at = "2s"
do = "power_cut"
target = "n2"
"#;

#[test]
fn everyday_spellings_mean_the_same() {
    for (clean, typed) in [
        ("2000", "\"2k\""),
        ("1000", "\"1,000\""),
        ("1500ms", "1,5 S"),
        ("0.05", "\"5 %\""),
        ("1MB/s", "8Mbit/s"),
        ("power_cut", "Power-Cut"),
        ("leader", "Leader"),
        ("n2", "N2"),
    ] {
        assert_eq!(parse(&CLEAN.replace(clean, typed)), parse(CLEAN), "{typed}");
    }
}

#[test]
fn a_refusal_has_the_spelling_that_works() {
    for (clean, typed, works) in [
        ("2000", "2k", "2000 instead of 2k"),
        ("2000", "2,000", "2000 instead of 2,000"),
        ("1000", "1,000", "1000 instead of 1,000"),
        ("0.05", "5%", "0.05 instead of 5%"),
        ("\"10s\"", "10s", "\"10s\""),
        ("1MB/s", "8Mb/s", "8Mbit/s or 8MB/s"),
        ("version", "```toml\nversion", "no lines with ```"),
        ("clients", "CLIENTS", "perhaps clients was meant"),
    ] {
        let refused = Scenario::parse(&CLEAN.replace(clean, typed), "a.toml").unwrap_err().to_string();
        assert!(refused.contains(works), "{refused}");
    }
}

#[test]
fn limits_are_read_as_other_tools_write_them() {
    let meaning = |text| {
        let limit = Limit::parse(text, 1, Default::default()).unwrap();
        (limit.metric, limit.comparison, limit.value, limit.window, limit.excludes_stalls)
    };
    for (typed, clean) in [
        ("p99.9 < 1s", "p999 < 1s"),
        ("View.P(99)\u{a0}\u{2264} 1,5 s @ Steady, Unstalled", "view.p99 <= 1500ms @ steady, unstalled"),
        ("fault[*].elect.p(99.9)<1s", "fault[*].elect.p999 < 1s"),
        ("median < 1s", "p50 < 1s"),
        ("ok_ratio >= 99%", "success_rate >= 0.99"),
        ("ok-ratio \u{2265} 99,9 %", "success_rate >= 0.999"),
        ("ok > 1.5k", "ok > 1500"),
    ] {
        assert_eq!(meaning(typed), meaning(clean), "{typed}");
    }
}

#[test]
fn a_file_may_come_from_any_editor_and_name_the_home_folder() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.toml");
    let saved = format!("\u{feff}{}", CLEAN.replace('\n', "\r\n"));
    fs::write(&path, saved.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    assert_eq!(Scenario::load(&path).unwrap(), parse(CLEAN));
    fs::write(&path, "version = 1\nname = \u{201c}a\u{201d}").unwrap();
    let refused = veil_env::os_error::with_causes(&Scenario::load(&path).unwrap_err());
    assert!(
        refused.contains("a.toml: cannot be read: line 2, column 8: the typographic character"),
        "{refused}"
    );
    fs::write(&path, format!("{LEAST}images = \"~/photos\"")).unwrap();
    let photos = std::env::home_dir().unwrap().join("photos");
    assert_eq!(Scenario::load(&path).unwrap().load.images, Images::Folder(photos));
}
