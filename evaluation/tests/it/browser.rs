//! The report in a real browser: it shows the numbers of `summary.json`, their values where the pointer is, and less of
//! them when it is zoomed. People who read it in other ways than most can read it, too.
#![cfg(target_os = "linux")]

use std::{process::Command, time::Duration};

use fantoccini::{
    Locator,
    actions::{InputSource, MOUSE_BUTTON_LEFT, MouseActions, PointerAction},
    elements::Element,
    wd::TimeoutConfiguration,
};
use loadgen_record::{Call, HistoryRecord, Outcome, Reply};
use serde_json::{Value, json};
use test_support::browser::{Driver, FIND, axe, text, until_true};

use crate::untrusted::small::Small;

/// Four hundred operations in two seconds, one in fifty of which fails.
fn run() -> Small {
    let small = Small::new();
    let records = (0..400).flat_map(|op| {
        let due_ns = op as i64 * 5_000_000;
        let call = match op % 4 {
            0 => Call::Register { user: format!("user{op}") },
            _ => Call::Discover { user: "anna".into() },
        };
        let outcome = match (op % 50, op % 4) {
            (49, _) => Outcome::Failed("no".into()),
            (_, 0) => Outcome::Ok(Reply::Registered),
            _ => Outcome::Ok(Reply::Listed { images: 0 }),
        };
        let invoke = HistoryRecord::Invoke { op, due_ns, at_ns: due_ns, call };
        [invoke, HistoryRecord::Complete { op, at_ns: due_ns + 2_000_000, outcome }]
    });
    small.history(&records.collect::<Vec<_>>());
    small
}

/// A run with its report, and where a browser finds that.
fn report() -> (Small, String) {
    let small = run();
    let made =
        Command::new(env!("CARGO_BIN_EXE_evaluation")).arg("report").arg(small.path()).output().unwrap();
    assert!(small.file("report.html").exists(), "{}", String::from_utf8_lossy(&made.stderr));
    let address = format!("file://{}", small.file("report.html").display());
    (small, address)
}

fn to(element: &Element, x: f64) -> PointerAction {
    PointerAction::MoveToElement { element: element.clone(), duration: None, x, y: 0.0 }
}

#[tokio::test]
async fn a_report_shows_its_numbers_and_can_be_explored() {
    let Some(driver) = Driver::start() else { return };
    let (small, page) = report();
    let summary: Value = serde_json::from_slice(&std::fs::read(small.file("summary.json")).unwrap()).unwrap();
    let browser = driver.browser(&[]).await;
    browser.goto(&page).await.unwrap();

    let count = |name: &str| format!("{} {name}", summary["operations"][name]);
    let all = ["offered", "ok", "failed", "unknown", "shed"].map(count).join(", ");
    assert!(all.starts_with("400 offered, 392 ok"), "{all}");
    let whole = text(&browser, "#explore-range", |text| text.ends_with(&all)).await;

    // The middle of a panel is right of the middle of the run, because the labels of its axis stand left of it.
    let panel = browser.find(Locator::Css(".panel canvas")).await.unwrap();
    let into_view =
        "document.querySelector('.panel canvas').scrollIntoView({ block: 'center', behavior: 'instant' })";
    browser.execute(into_view, Vec::new()).await.unwrap();
    let hover = MouseActions::new("mouse".to_owned()).then(to(&panel, 0.0));
    browser.perform_actions(hover).await.unwrap();
    text(&browser, "#explore-at", |text| text.starts_with("at 0.9")).await;
    text(&browser, ".panel li b", |text| text.ends_with("/s") && text != "0/s").await;

    let drag = MouseActions::new("mouse".to_owned())
        .then(to(&panel, -100.0))
        .then(PointerAction::Down { button: MOUSE_BUTTON_LEFT })
        .then(to(&panel, 200.0))
        .then(PointerAction::Up { button: MOUSE_BUTTON_LEFT });
    browser.perform_actions(drag).await.unwrap();
    let part = text(&browser, "#explore-range", |text| text != whole).await;
    let offered = part.split([':', ' ']).filter_map(|word| word.parse::<f64>().ok()).nth(2).unwrap();
    assert!((20.0..200.0).contains(&offered), "{part}");

    browser.find(Locator::Css("[data-action=all]")).await.unwrap().click().await.unwrap();
    text(&browser, "#explore-range", |text| text == whole).await;
    let registered = summary["operations"]["register"]["offered"].to_string();
    let choice = browser.find(Locator::Css("#explore-operation")).await.unwrap();
    choice.select_by_label("register").await.unwrap();
    text(&browser, "#explore-range", |text| text.contains(&format!(" {registered} offered"))).await;

    browser.find(Locator::Css("#explore-faults a")).await.unwrap().click().await.unwrap();
    until_true(&browser, "return location.hash === '#fault-0'").await;
    text(&browser, "#fault-0", |text| text.contains("kill of the leader")).await;
    browser.close().await.unwrap();
}

#[tokio::test]
async fn nothing_keeps_people_from_reading_a_report_bright_or_dark_wide_or_narrow() {
    let Some(axe) = axe() else { return };
    let Some(driver) = Driver::start() else { return };
    let (_small, page) = report();
    for (is_dark, arguments) in [(false, vec![]), (true, vec!["--force-dark-mode"])] {
        let browser = driver.browser(&arguments).await;
        // On a busy machine, axe-core can take longer than the 30 s that a script gets.
        let timeouts = TimeoutConfiguration::new(Some(Duration::from_secs(300)), None, None);
        browser.update_timeouts(timeouts).await.unwrap();
        for width in [1280, 390] {
            browser.set_window_size(width, 900).await.unwrap();
            browser.goto(&page).await.unwrap();
            let shown = "matchMedia('(prefers-color-scheme: dark)').matches";
            until_true(&browser, &format!("return innerWidth === {width} && {shown} === {is_dark}")).await;
            browser.execute(&axe, Vec::new()).await.unwrap();
            let found = browser.execute_async(FIND, Vec::new()).await.unwrap();
            assert_eq!(found, json!([]), "{width} pixels wide, dark: {is_dark}");
        }
        browser.close().await.unwrap();
    }
}
