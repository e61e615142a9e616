//! The scenarios in `loadgen/scenarios`. The programs contain them, so that they are at hand however Veil was installed.

macro_rules! shipped {
    ($($name:literal)*) => {
        [$(($name, include_str!(concat!("../../../scenarios/", $name, ".toml")))),*]
    };
}

/// The name and the text of each.
pub(crate) const ALL: &[(&str, &str)] = &shipped! {
    "chaos" "control" "coordinators" "database-faults" "day-in-the-life" "default" "disk-full" "everything"
    "failover-100" "failover-100-5" "failover-100-cut" "failover-100-pause" "failover-100-stop"
    "failover-systems" "faults-systems" "ignore-20s" "leader-deaf" "leader-kill" "leader-kill-5" "ten-servers"
    "leader-kill-plain" "leader-pause" "majority-lost" "node-replaced" "overload" "overload-slow-disk"
    "partition" "policies" "power-loss" "quiet" "regression" "regression-failover" "rolling-restart"
    "rolling-upgrade" "saturation" "scale" "short" "simulated-chaos" "simulated-chaos-short" "slow-link"
    "steady" "throughput-systems" "unequal-nodes" "wide-area" "wide-area-chaos"
    "failover-power" "machine-chaos" "power-cut-all" "throughput"
};

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::ScenarioText;

    #[test]
    fn every_file_is_shipped_and_opens_by_its_name() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios");
        let files =
            folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
        let files: Vec<_> = files.collect();
        assert_eq!(files.len(), ALL.len());
        for file in files {
            let by_name = ScenarioText::open(Path::new(file.file_stem().unwrap())).unwrap();
            assert_eq!(by_name.as_str(), std::fs::read_to_string(&file).unwrap());
            for combination in by_name.experiment(&[]).unwrap().combinations {
                let scenario = combination.scenario;
                scenario
                    .pass
                    .limits
                    .iter()
                    .for_each(|limit| limit.check(&scenario.load, scenario.operation_names()).unwrap());
            }
        }
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let refused = |path: &str| ScenarioText::open(Path::new(path)).unwrap_err().to_string();
        assert!(refused("leader-kil").contains("leader-kill, "), "{}", refused("leader-kil"));
        // These can only be files.
        assert!(
            !refused("./leader-kill").contains("shipped") && !refused("leader-kill.toml").contains("shipped")
        );
    }
}
