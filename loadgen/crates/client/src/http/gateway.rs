//! Finds out whether a node is a proxy whose upstream is down. No rule applies to the responses.

use std::time::Duration;

use futures_util::future::join_all;
use hyper::{Method, Uri, header::HOST};
use loadgen_cluster::requests::is_gateway_error;
use serde_json::json;

use super::{Http, Node, origin::Message, plan::Plan, trace::Trace};

/// A proxy takes about 3 s to find that nothing has its upstream's address.
const TIMEOUT: Duration = Duration::from_secs(5);

impl Http {
    pub(crate) async fn gateway_error(&self, node: usize, names: &[&str], may_ask_root: bool) -> Option<u16> {
        let node = &self.nodes[node];
        let plans = names.iter().filter_map(|name| self.plans.get(name));
        let plans = plans.filter(|plan| plan.request.path.source().starts_with('/') && !expects_error(plan));
        // A check of the history must see every operation.
        let own = plans.clone().filter(|_| !self.is_checked && !self.keeps_results);
        let mut probes = Vec::from_iter(own.filter_map(|plan| Some((plan, safe_request(plan, node)?))));
        if probes.is_empty() && may_ask_root {
            probes.extend(plans.take(1).map(|plan| (plan, root_request(plan, node))));
        }
        let statuses = probes.iter().map(|(plan, message)| async move {
            let mut trace = Trace::new(0, None);
            let exchange =
                self.transport.exchange(&node.origins[&plan.request.port], message, false, &mut trace);
            Some(tokio::time::timeout(TIMEOUT, exchange).await.ok()?.ok()?.head.status.as_u16())
        });
        join_all(statuses).await.into_iter().flatten().find(|status| is_gateway_error(*status))
    }
}

fn expects_error(plan: &Plan) -> bool {
    plan.request.expect.status.iter().any(|status| u16::try_from(*status).is_ok_and(is_gateway_error))
}

/// `None` if it may change something, or needs a `value`, a row or a login.
fn safe_request(plan: &Plan, node: &Node) -> Option<Message> {
    if !matches!(plan.request.method.as_str(), "GET" | "HEAD") {
        return None;
    }
    let (message, _) =
        plan.render(&node.prefix, &[&json!({ "key": 0, "client": 0 }), &node.context], &mut 0).ok()?;
    Some(Message { follows_redirects: false, ..message })
}

/// `GET /` at the virtual host of a request.
fn root_request(plan: &Plan, node: &Node) -> Message {
    let host = plan.request.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("host"));
    let headers = host
        .filter_map(|(_, value)| Some((HOST, value.render_in(&[&node.context], &mut 0).ok()?.parse().ok()?)));
    Message {
        method: Method::GET,
        target: Uri::from_static("/"),
        headers: headers.collect(),
        body: Default::default(),
        follows_redirects: false,
        takes_cookies: false,
    }
}
