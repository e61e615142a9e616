//! Serves metrics in the format that a client accepts: OpenMetrics, or the text format of Prometheus.

use std::collections::HashMap;

use http_body_util::{BodyExt as _, Full};
use hyper::{
    HeaderMap,
    header::{ACCEPT, CONTENT_TYPE, HeaderValue},
};

use super::{Page, pages::OPEN_METRICS};

const PROMETHEUS: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");

/// Whether a client gets OpenMetrics: if it prefers it, or does not accept plain text. Without `Accept`, it is what
/// releases before 0.1.2 sent.
pub(super) fn prefers_open_metrics(headers: &HeaderMap) -> bool {
    let ranges = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let ranges: Vec<_> = ranges.flat_map(|value| value.split(',')).map(str::to_ascii_lowercase).collect();
    let quality = |kind: &str| {
        let qualities = ranges.iter().filter_map(|range| {
            let mut parts = range.split(';').map(str::trim);
            (parts.next()? == kind)
                .then(|| parts.find_map(|part| part.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0))
        });
        qualities.reduce(f32::max)
    };
    let text = ["text/plain", "text/*", "*/*"].into_iter().find_map(quality);
    quality("application/openmetrics-text").unwrap_or(0.0) >= text.unwrap_or(0.0)
}

/// Converts a page of OpenMetrics. Other pages stay as they are.
pub(super) async fn for_prometheus(page: Page) -> Page {
    if page.headers().get(CONTENT_TYPE) != Some(&OPEN_METRICS) {
        return page;
    }
    let (mut head, body) = page.into_parts();
    let Ok(body) = body.collect().await;
    head.headers.insert(CONTENT_TYPE, PROMETHEUS);
    Page::from_parts(head, Full::from(convert(&String::from_utf8_lossy(&body.to_bytes()))))
}

/// The samples are the same in both formats. That of Prometheus has no type `info`, and describes a metric under the name
/// of its samples. It takes `# UNIT` and `# EOF` for comments.
fn convert(open_metrics: &str) -> String {
    let types = open_metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let types: HashMap<_, _> = types.collect();
    let line = |line: &str| match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
        ["#", keyword, name, rest] => match types.get(name).copied() {
            Some("counter") => format!("# {keyword} {name}_total {rest}\n"),
            Some("info") => {
                format!("# {keyword} {name}_info {}\n", if keyword == "TYPE" { "gauge" } else { rest })
            }
            _ => format!("{line}\n"),
        },
        _ => format!("{line}\n"),
    };
    open_metrics.lines().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_chooses_the_format() {
        let gets_open_metrics = |accept| {
            prefers_open_metrics(&HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static(accept))]))
        };
        let prometheus =
            "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        assert!(gets_open_metrics(prometheus) && prefers_open_metrics(&HeaderMap::new()));
        for accept in ["*/*", "Text/Plain; version=0.0.4", "application/openmetrics-text; q=0.2, text/*"] {
            assert!(!gets_open_metrics(accept), "{accept}");
        }
    }

    #[test]
    fn metrics_are_described_under_the_names_of_their_samples() {
        let given = "# HELP a The a.\n# TYPE a info\na_info{v=\"1\"} 1\n# TYPE b counter\nb_total 2\n# TYPE c gauge\n# EOF\n";
        let expected = "# HELP a_info The a.\n# TYPE a_info gauge\na_info{v=\"1\"} 1\n\
                        # TYPE b_total counter\nb_total 2\n# TYPE c gauge\n# EOF\n";
        assert_eq!(convert(given), expected);
    }
}
