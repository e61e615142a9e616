//! Members that earlier releases had. The facade has the other released names.

use std::time::Duration;

use loadgen_cluster::link::Quality;

use crate::{
    When,
    fault::{self, Cut, Direction, FaultKind, Period, Reach, Share},
};

#[doc(hidden)]
impl FaultKind {
    #[deprecated = "use `each`, which also has the faults that were added since"]
    pub const EACH: [Self; 14] = {
        let cut = Cut::Silent;
        [
            Self::Kill(fault::Kill),
            Self::Stop(fault::Stop),
            Self::Restart(fault::Restart),
            Self::Pause(fault::Pause),
            Self::Throttle(fault::Throttle { share: Share(0.1) }),
            Self::DiskFull(fault::DiskFull),
            Self::Replace(fault::Replace),
            Self::Ignore(fault::Ignore { cut }),
            Self::Partition(fault::Partition { cut }),
            Self::Halves(fault::Halves { cut }),
            Self::OneWay(fault::OneWay { direction: Direction::Out, cut }),
            Self::Bridge(fault::Bridge { cut }),
            Self::Flapping(fault::Flapping { period: Period(Duration::from_secs(1)), cut }),
            Self::Link(fault::Link { quality: Quality::HARMLESS, links: Reach::All }),
        ]
    };

    #[deprecated = "use `has_one_target`"]
    pub fn strikes_one(self) -> bool {
        self.has_one_target()
    }
}

#[doc(hidden)]
impl When {
    #[deprecated = "use `NAMES`"]
    pub const ALL: [Self; 2] = [Self::Due, Self::Healthy];

    #[deprecated = "use `Healthy`"]
    #[expect(non_upper_case_globals, reason = "it stands for a variant")]
    pub const Whole: Self = Self::Healthy;
}
