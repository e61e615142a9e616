//! The calibration of elections that polls find. It needs real clients, so it runs on real time.

use std::fs;

use loadgen_record::statistics::Distribution;

use super::Project;

/// Kills the leader of `elected.py` up to this often, and compares each election with its truth. Returns the median time by
/// which a downtime outlasts its election, ms.
fn calibrate(kills: usize) -> Option<f64> {
    let end = kills + 2;
    let scenario = format!(
        r#"
        version = 1
        cluster.nodes = 3
        node.command = ["python3", "{{{{ scenario }}}}/elected.py", "{{{{ bind }}}}", "{{{{ port.client }}}}"]
        client.route = "leader"
        client.http.get.request = "GET /"
        client.http.status.request = "GET /status"
        load = {{ arrival = "constant", stages = [{{ for = "{}s", rate = 50 }}] }}
        [[fault]]
        do = "kill"
        target = "leader"
        every = "1s"
        between = ["2s", "{end}s"]
        heal = "200ms"
        when = "healthy"
        "#,
        end + 2
    );
    let project = Project::with(&scenario)?;
    fs::write(project.path().join("elected.py"), include_str!("elected.py")).unwrap();
    let run = project.run(&[]);
    let truth = fs::read_to_string(project.path().join("truth")).unwrap();
    let faults = run.values("faults");
    assert!(faults.len() > kills / 3 && truth.lines().count() >= faults.len(), "{faults:#?}\n{truth}");

    let (mut narrowest, mut excess) = (f64::INFINITY, Vec::new());
    for (fault, truth) in faults.iter().zip(truth.lines()) {
        let truth = Vec::from_iter(truth.split(' ').map(|ms| ms.parse::<f64>().unwrap()));
        let [least, most] = ["elect_at_least_ms", "elect_at_most_ms"].map(|key| fault[key].as_f64().unwrap());
        assert!(
            least <= truth[1] && truth[0] <= most,
            "Veil reads {least} to {most}; the truth is {truth:?}"
        );
        narrowest = narrowest.min(most - least);
        excess.push(fault["downtime"]["at_most_ms"].as_f64().unwrap() - truth[1]);
    }
    // Without a fault, polls are 100 ms apart.
    assert!(narrowest < 50.0, "no bounds are closer than {narrowest} ms");
    Distribution::from_iter(excess).quantile(0.5)
}

#[test]
fn the_bounds_of_a_polled_election_contain_the_truth() {
    calibrate(6);
}

#[test]
#[ignore = "slow: 200 kills on real time"]
fn the_bounds_of_two_hundred_polled_elections_contain_the_truth() {
    // Requests are 20 ms apart. A client that waited for its next poll would add 50 ms.
    let excess_ms = calibrate(200).unwrap_or_default();
    assert!(excess_ms < 45.0, "the client went on asking the dead leader for {excess_ms} ms");
}
