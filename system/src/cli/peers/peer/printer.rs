//! Prints the events of a running peer.

use std::{io, thread, time::Duration};

use crossbeam_channel::{Receiver, Sender, bounded};
use serde_json::{Value, json};
use veil_peer::{Event, OnEvent, Returning, Subject, undelivered::Undelivered};
use veil_user::{Settled, SettledAs};

use crate::cli::{
    complain,
    peers::undelivered,
    terminal::{
        escape::in_json,
        print::{Form, Stream},
    },
};

/// Maximum number of events that wait to be printed. Further ones are dropped.
const EVENTS: usize = 1_024;
/// How long to wait for the last events when the peer ends.
const LAST_EVENTS: Duration = Duration::from_millis(200);

/// Prints events on a thread of its own. The peer does its work even if nobody reads what it says.
pub(super) struct Printer {
    /// Each as text and as JSON. `None` is the end.
    events: Sender<Option<(String, Value)>>,
    /// Disconnected when all is printed.
    printed: Receiver<()>,
}

impl Printer {
    pub(super) fn start(form: Form) -> io::Result<Self> {
        let (events, waiting) = bounded::<Option<(String, Value)>>(EVENTS);
        let (printing, printed) = bounded(0);
        thread::Builder::new().name("veil-events".to_owned()).spawn(move || {
            let _printing: Sender<()> = printing;
            for (text, json) in waiting.iter().map_while(|event| event) {
                if let Err(unsaid) = form.say_done(Stream::Output, text, &json) {
                    complain(unsaid);
                }
            }
        })?;
        Ok(Self { events, printed })
    }

    pub(super) fn on_event(&self) -> OnEvent {
        let events = self.events.clone();
        OnEvent::new(move |event| drop(events.try_send(Some((event.to_string(), as_json(&event))))))
    }

    pub(super) fn on_undelivered(&self) -> impl Fn(&Undelivered) + use<> {
        let events = self.events.clone();
        move |lacking| {
            let mut json = undelivered::as_json(lacking);
            json["event"] = "undelivered".into();
            drop(events.try_send(Some((lacking.to_string(), json))));
        }
    }

    pub(super) fn on_returning(&self) -> impl Fn(Returning) + use<> {
        let events = self.events.clone();
        move |progress| {
            let json = json!({ "event": "returning", "here": progress.here, "total": progress.total });
            drop(events.try_send(Some((progress.to_string(), json))));
        }
    }

    /// Waits a short time until all events are printed.
    pub(super) fn settle(self) {
        if self.events.send_timeout(None, LAST_EVENTS).is_ok() {
            let _ = self.printed.recv_timeout(LAST_EVENTS);
        }
    }
}

fn as_json(event: &Event) -> Value {
    let about = |name: &str, Subject { image, title, owner }: &Subject, more: Value| {
        let mut json =
            json!({ "event": name, "image": image.to_string(), "title": title, "owner": owner.as_str() });
        if let (Value::Object(json), Value::Object(more)) = (&mut json, more) {
            json.extend(more);
        }
        json
    };
    match event {
        Event::Online { user, address, listening, library, images } => json!({
            "event": "online",
            "user": user.as_str(),
            "address": address,
            "listening": listening,
            "library": in_json(library),
            "images": images,
        }),
        Event::NotHere { images, library } => {
            json!({ "event": "not_here", "images": images, "library": in_json(library) })
        }
        Event::NotAllAnnounced { images, limit } => {
            json!({ "event": "not_all_announced", "images": images, "limit": limit })
        }
        Event::Progress { subject, verified, total } => {
            about("progress", subject, json!({ "verified": verified, "total": total }))
        }
        Event::Arrived { subject, path, bytes, took, from } => {
            let addresses = Value::from_iter(from.iter().map(|(_, address)| address.as_str()));
            let from = Value::from_iter(from.iter().map(|(user, _)| user.as_str()));
            let took_ms = took.as_millis() as u64;
            about(
                "arrived",
                subject,
                json!({ "file": in_json(path), "bytes": bytes, "took_ms": took_ms, "from": from, "addresses": addresses }),
            )
        }
        Event::Waiting { subject } => about("waiting", subject, Value::Null),
        Event::Failing { subject, reason } => about("failing", subject, json!({ "reason": reason })),
        Event::Banned { user, address, reason, lasts } => json!({
            "event": "banned",
            "user": user.as_str(),
            "address": address,
            "reason": reason,
            "seconds": lasts.as_secs(),
        }),
        Event::NotAccepted { subject } => about("not_accepted", subject, Value::Null),
        Event::TooMuch { subject, limit } => about("too_much", subject, json!({ "limit": limit })),
        Event::Abandoned { subject, reason } => about("abandoned", subject, json!({ "reason": reason })),
        Event::ClusterAway { reason } => json!({ "event": "cluster_away", "reason": reason }),
        Event::ClusterBack => json!({ "event": "cluster_back" }),
        Event::Answered { subject, user, views } => {
            about("answered", subject, json!({ "user": user.as_str(), "views_left": views }))
        }
        Event::Settled(Settled { waiting, end }) => {
            let (end, reason) = match end {
                SettledAs::Done => ("done", None),
                SettledAs::Refused(refusal) => ("refused", Some(refusal.to_string())),
                SettledAs::Overruled => ("overruled", None),
                SettledAs::Unknown => ("unknown", None),
            };
            json!({ "event": "settled", "change": waiting.change.to_string(), "end": end, "reason": reason })
        }
        Event::Watching { folder, before } => {
            json!({ "event": "watching", "folder": in_json(folder), "before": before })
        }
        Event::Sealed { path, image, title } => json!({
            "event": "sealed",
            "file": in_json(path),
            "image": image.to_string(),
            "title": title,
        }),
        Event::LeftOut { path, reason } => {
            json!({ "event": "left_out", "file": in_json(path), "reason": reason })
        }
        Event::SealingFails { folder, reason } => {
            json!({ "event": "sealing_fails", "folder": in_json(folder), "reason": reason })
        }
    }
}
