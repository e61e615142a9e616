//! Colours that colour-blind readers can tell apart (Okabe and Ito), one meaning each.

/// A colour and how much of it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Ink {
    /// The parts of red, green and blue.
    pub rgb: (u8, u8, u8),
    /// 0 is nothing, 1 covers all.
    pub alpha: f64,
}

impl Ink {
    /// The same colour, thinner.
    pub const fn thin(self, alpha: f64) -> Self {
        Self { rgb: self.rgb, alpha }
    }
}

const fn ink(r: u8, g: u8, b: u8) -> Ink {
    Ink { rgb: (r, g, b), alpha: 1.0 }
}

pub const PAPER: Ink = ink(255, 255, 255);
pub const TEXT: Ink = ink(32, 36, 42);
pub const QUIET: Ink = ink(96, 103, 112);
pub const GRID: Ink = ink(228, 231, 235);
pub const FRAME: Ink = ink(150, 156, 164);
pub const OFFERED: Ink = ink(32, 36, 42);
pub const P50: Ink = ink(0, 114, 178);
pub const P99: Ink = ink(196, 42, 128);
/// The median where it is drawn over a heat map.
pub const MEDIAN: Ink = ink(32, 36, 42);
pub const FAULT: Ink = ink(213, 94, 0);
/// For text on white: darker than [`FAULT`], so that it is readable.
pub const FAULT_TEXT: Ink = ink(168, 66, 0);
/// A time without service.
pub const DOWNTIME: Ink = ink(84, 39, 143);
/// Its parts: detection, election, and the return of the clients.
pub const PHASES: [Ink; 3] = [ink(212, 196, 234), ink(165, 135, 204), ink(122, 84, 174)];
/// A wrong answer, or a lost write.
pub const ANOMALY: Ink = ink(140, 81, 10);
/// The latencies of the test machine's own disk and scheduler.
pub const MACHINE: [Ink; 2] = [ink(90, 140, 30), ink(125, 125, 160)];
/// For runs behind the one that a panel is about.
pub const OTHERS: Ink = ink(196, 202, 209);
pub const BEFORE: Ink = ink(0, 114, 178);
pub const DURING: Ink = ink(213, 94, 0);
pub const AFTER: Ink = ink(0, 158, 115);

/// For words on the darker half of [`HEAT`]. Not quite [`PAPER`], because on dark pages that half is the brighter one.
pub const ON_HEAT: Ink = ink(254, 254, 254);
/// From a few to many, in heat maps.
pub const HEAT: [Ink; 6] = [
    ink(217, 236, 240),
    ink(172, 213, 222),
    ink(120, 184, 200),
    ink(72, 148, 172),
    ink(38, 108, 138),
    ink(18, 68, 98),
];

/// The colour of a count, on a logarithmic scale with `most` as the highest one. `None` for 0.
pub fn heat(count: u64, most: u64) -> Option<Ink> {
    let part = match (count, most) {
        (0, _) => return None,
        (_, 0 | 1) => 0.5,
        _ => (count as f64).ln() / (most as f64).ln(),
    };
    Some(HEAT[((part * HEAT.len() as f64) as usize).min(HEAT.len() - 1)])
}

pub const SUCCEEDED: Ink = ink(120, 190, 232);
pub const FAILED: Ink = ink(165, 15, 21);
pub const UNKNOWN: Ink = ink(230, 159, 0);
pub const SHED: Ink = ink(60, 60, 60);

/// The colours of the first ten nodes.
pub const NODES: [Ink; 10] = [
    ink(0, 133, 97),
    ink(0, 104, 163),
    ink(178, 88, 137),
    ink(120, 94, 20),
    ink(70, 70, 150),
    ink(190, 40, 40),
    ink(140, 40, 190),
    ink(96, 128, 0),
    ink(56, 60, 66),
    ink(0, 128, 144),
];

/// A node's colour, in every figure.
pub fn node(place: usize) -> Ink {
    NODES[place % NODES.len()]
}

/// Colours of runs in an overlay, in the order in which they are used. They are as different as possible, and dark
/// enough for
/// words on white, and for white words on them.
pub const RUNS: [Ink; 6] = [
    ink(0, 104, 163),
    ink(200, 78, 0),
    ink(0, 125, 90),
    ink(150, 60, 115),
    ink(110, 86, 18),
    ink(70, 76, 84),
];

/// A run's colour, where runs are laid over one another.
pub fn run(place: usize) -> Ink {
    RUNS[place % RUNS.len()]
}
