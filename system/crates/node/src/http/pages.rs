//! The pages that are served over HTTP.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    Method, Response, StatusCode,
    header::{ALLOW, CONTENT_TYPE, HeaderValue},
};
use serde_json::json;
use veil_wire::{alarm::ActiveAlarm, connections::Connections};

use super::Page;
use crate::{liveness::Liveness, metrics::Metrics, service::ClientService};

const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const JSON: HeaderValue = HeaderValue::from_static("application/json");
pub(super) const OPEN_METRICS: HeaderValue =
    HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");

/// The sources of the pages.
pub(crate) struct Pages {
    pub(crate) service: Arc<ClientService>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) liveness: Arc<Liveness>,
    /// The connections of clients.
    pub(crate) clients: Connections,
}

impl Pages {
    /// Returns the page at `path`.
    pub(crate) async fn answer(self: Arc<Self>, method: Method, path: String) -> Page {
        if !["/metrics", "/healthz", "/status"].contains(&path.as_str()) {
            return text(StatusCode::NOT_FOUND, "Available: /metrics, /healthz and /status.");
        }
        if method != Method::GET && method != Method::HEAD {
            let mut refusal = text(StatusCode::METHOD_NOT_ALLOWED, "Only GET and HEAD are supported.");
            refusal.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return refusal;
        }
        match path.as_str() {
            "/metrics" => self.metrics(),
            "/status" => self.status(),
            _ => self.healthz().await,
        }
    }

    async fn healthz(&self) -> Page {
        match self.liveness.check().await {
            Ok(()) => text(StatusCode::OK, &("ok".to_owned() + &self.alarms())),
            Err(reason) => text(StatusCode::SERVICE_UNAVAILABLE, &(reason.to_string() + &self.alarms())),
        }
    }

    /// The active alarms, one per line.
    fn alarms(&self) -> String {
        let active = self.service.alarms.active();
        active
            .iter()
            .map(|ActiveAlarm { alarm, reason }| format!("\nalarm {}: {reason}", alarm.name()))
            .collect()
    }

    fn status(&self) -> Page {
        match serde_json::to_value(self.service.status()) {
            Ok(mut status) => {
                status["versions"] = json!(self.service.version.own());
                status["timing"] = json!(self.service.consensus.timing());
                page(StatusCode::OK, JSON, status.to_string().into_bytes())
            }
            Err(error) => text(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
        }
    }

    fn metrics(&self) -> Page {
        let Self { service, metrics, clients, .. } = self;
        let (coordinator, status) = (&service.coordinator, service.status());
        let coordinator = (coordinator.coordination(), coordinator.task_counts());
        let of_nodes = [service.health.delays(), service.health.ages()];
        open_metrics(metrics.text(
            (&status, service.version.own(), service.consensus.timing()),
            coordinator,
            &service.stages,
            clients,
            of_nodes,
        ))
    }
}

/// A page with metrics.
pub(super) fn open_metrics(metrics: Result<String, fmt::Error>) -> Page {
    match metrics {
        Ok(metrics) => page(StatusCode::OK, OPEN_METRICS, metrics),
        Err(error) => text(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}

/// A page with a single sentence.
pub(super) fn text(status: StatusCode, sentence: &str) -> Page {
    page(status, TEXT, format!("{sentence}\n"))
}

fn page(status: StatusCode, kind: HeaderValue, body: impl Into<Bytes>) -> Page {
    let mut page = Response::new(Full::new(body.into()));
    *page.status_mut() = status;
    page.headers_mut().insert(CONTENT_TYPE, kind);
    page
}
