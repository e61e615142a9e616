//! The effects of single requests, and how they are judged.

use super::Site;
use crate::{Effect, Expectation, Judgement, Tracker, client::Client};

const SCHEMA: &str = "
CREATE TABLE orders (id INTEGER PRIMARY KEY, status TEXT, seat INT, attempts INT, last_error TEXT, invoice INT, at DATETIME, password TEXT);
CREATE TABLE items (id INTEGER PRIMARY KEY, stock INT);
CREATE TABLE ledger (order_id INT, amount INT);
CREATE TABLE sessions (data TEXT);
CREATE TABLE sent_mails (order_id INT);
INSERT INTO items VALUES (1, 1000);";
/// The statements of an order. `N` is its number.
const ORDER: [&str; 7] = [
    "INSERT INTO orders VALUES (N, 'pending', 1, 1, NULL, NULL, '2027-01-01 00:00:N', 'hunter-two')",
    "UPDATE items SET stock = stock - 1",
    "INSERT INTO ledger VALUES (N, 5)",
    "UPDATE orders SET status = 'paid' WHERE id = N",
    "UPDATE orders SET invoice = N WHERE id = N",
    "INSERT INTO sessions VALUES ('N')",
    "INSERT INTO sent_mails VALUES (N)",
];

async fn effect(site: &Site, tracker: &Tracker, statements: &str) -> Effect {
    let before = tracker.read(site).await.unwrap();
    site.execute(statements).await;
    tracker.effect(&before, &tracker.read(site).await.unwrap())
}

#[tokio::test]
async fn an_effect_is_everything_nothing_or_a_deviation() {
    use Judgement::{DoneTwice, HalfDone, Lost, Review};
    let site = Site::sqlite();
    site.execute(SCHEMA).await;
    let tracker = Tracker::begin(&site, std::slice::from_ref(&site.database), true).await.unwrap();
    let mut number = 10;
    let mut order = async |steps: &[usize], more: &str| {
        number += 1;
        let statements = Vec::from_iter(steps.iter().map(|step| ORDER[*step]).chain([more])).join(";");
        let numbered = [("(N", "("), ("= N", "= "), (":N", ":"), ("'N", "'")]
            .iter()
            .fold(statements, |text, (old, new)| text.replace(old, &format!("{new}{number}")));
        effect(&site, &tracker, &numbered).await
    };
    let (mut expectation, whole) = (Expectation::default(), &[0, 1, 2, 3, 4, 5, 6][..]);
    for _ in 0..3 {
        expectation.add_sample(order(whole, "").await);
    }
    expectation.add_passing(&order(&[0], "").await);
    let cancel = "UPDATE orders SET status = 'cancelled' WHERE id = N";
    // What has run, and the judgements after a success and after a failure.
    for (steps, more, expected) in [
        (whole, "", [None, None]),
        (&[], "", [Some(Lost), None]),
        (&[5], "", [Some(Lost), None]),
        (&[0, 1], "", [Some(HalfDone); 2]),
        (&[0, 1, 2, 3, 5, 6], "", [Some(HalfDone); 2]),
        (&[0, 1, 2, 3, 4, 5], "", [Some(HalfDone); 2]),
        (whole, ORDER[1], [Some(DoneTwice); 2]),
        (whole, ORDER[2], [Some(DoneTwice); 2]),
        (&[0], cancel, [Some(Lost), Some(Review)]),
        (&[2], "INSERT INTO ledger VALUES (N, -5)", [Some(Lost), Some(Review)]),
        (whole, "UPDATE orders SET attempts = 2, seat = 7 WHERE id = N", [Some(Review); 2]),
        (whole, "UPDATE orders SET last_error = 'reset' WHERE id = N", [Some(Review); 2]),
        (&[0, 1, 2, 3, 4, 6], "", [Some(Review); 2]),
        (whole, ORDER[6], [Some(Review); 2]),
    ] {
        let effect = order(steps, more).await;
        let judged = [true, false]
            .map(|is_acknowledged| expectation.judge(&effect, is_acknowledged).map(|one| one.judgement));
        assert_eq!(judged, expected, "{steps:?} {more}");
    }
    let effect = order(&[0, 1, 4, 5, 6], "UPDATE orders SET password = 'hunter-three' WHERE id = N").await;
    assert_eq!(
        expectation.judge(&effect, true).unwrap().differences,
        [
            ["new rows of ledger", "1", "0"],
            ["password in new rows of orders", "[redacted]", "[redacted]"],
            ["status in new rows of orders", "paid", "pending"]
        ]
    );
}

/// Needs a server.
pub(super) async fn a_journal_shows_the_changes_of_a_large_table(site: &Site) {
    let rows = Vec::from_iter((0..5000).map(|id| format!("({id}, 9, 'a')"))).join(", ");
    site.execute(&format!(r#"CREATE TABLE "l'arge" (id int PRIMARY KEY, stock int, name text); INSERT INTO "l'arge" VALUES {rows}"#)).await;
    let mut tracker = Tracker::default();
    tracker.add(Client { access: site, database: &site.database }, true).await.unwrap();
    assert_eq!(tracker.notes, [""; 0]);
    let mut expectation = Expectation::default();
    let sell = |id| format!(r#"UPDATE "l'arge" SET stock = stock - 1 WHERE id = {id};"#);
    for id in [7, 7, 8] {
        let undone = format!("BEGIN; {} ROLLBACK;", sell(id));
        expectation.add_sample(effect(site, &tracker, &format!(r#"{undone} {} INSERT INTO "l'arge" VALUES (-1, 0, NULL); DELETE FROM "l'arge" WHERE id = -1"#, sell(id))).await);
    }
    let twice = expectation.judge(&effect(site, &tracker, &sell(9).repeat(2)).await, true).unwrap();
    assert_eq!(twice.differences, [["change of stock in updated rows of l'arge", "-1", "-2"]]);
    assert!(format!("{:?}", tracker.read(site).await.unwrap()).len() < 100_000);
}

#[tokio::test]
async fn a_reference_to_the_row_with_the_id_0_is_set() {
    let site = Site::sqlite();
    let schema = "CREATE TABLE items (id INTEGER PRIMARY KEY); INSERT INTO items VALUES (0), (1), (2);
                  CREATE TABLE orders (id INTEGER PRIMARY KEY, item INT REFERENCES items)";
    site.execute(schema).await;
    let tracker = Tracker::begin(&site, std::slice::from_ref(&site.database), true).await.unwrap();
    let order =
        async |item| effect(&site, &tracker, &format!("INSERT INTO orders (item) VALUES ({item})")).await;
    let mut expectation = Expectation::default();
    for item in ["1", "2"] {
        expectation.add_sample(order(item).await);
    }
    assert_eq!(expectation.judge(&order("0").await, true), None);
    assert!(expectation.judge(&order("NULL").await, true).is_some());
}
