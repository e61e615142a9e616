//! The points of a plot, apart from its layout. Its CSV file and its version for a paper are made of them.

/// An axis with its unit, such as `time (s)`.
#[derive(Debug, Clone, PartialEq)]
pub struct Axis {
    /// Its label.
    pub name: String,
    /// Whether it has equal steps for equal ratios.
    pub is_logarithmic: bool,
}

/// An axis with equal steps for equal differences.
pub fn linear(name: impl Into<String>) -> Axis {
    Axis { name: name.into(), is_logarithmic: false }
}

/// An axis with equal steps for equal ratios.
pub fn logarithmic(name: impl Into<String>) -> Axis {
    Axis { name: name.into(), is_logarithmic: true }
}

/// Some series on common axes.
#[derive(Debug, Clone, PartialEq)]
pub struct Panel {
    /// The horizontal axis.
    pub x: Axis,
    /// The vertical axis.
    pub y: Axis,
    /// Its series.
    pub series: Vec<Series>,
    /// Named ranges of the horizontal axis, such as faults.
    pub spans: Vec<(String, (f64, f64))>,
    /// Whether its points stand alone. Otherwise lines join them.
    pub is_scatter: bool,
    /// Whether a paper has no room for it.
    pub is_minor: bool,
}

/// The points of one line.
#[derive(Debug, Clone, PartialEq)]
pub struct Series {
    /// Its name in legends.
    pub name: String,
    /// In the order of the line. One whose `y` is not finite is a gap.
    pub points: Vec<Point>,
}

/// A point of a series.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Point {
    /// Its horizontal value.
    pub x: f64,
    /// Its vertical value.
    pub y: f64,
    /// The 95 % interval of `y`.
    pub interval: Option<(f64, f64)>,
}

impl From<(f64, f64)> for Point {
    fn from((x, y): (f64, f64)) -> Self {
        Self { x, y, interval: None }
    }
}

impl Panel {
    /// Adds a series, unless it has no points.
    pub fn add(
        &mut self,
        name: impl Into<String>,
        points: impl IntoIterator<Item: Into<Point>>,
    ) -> &mut Self {
        let points = Vec::from_iter(points.into_iter().map(Into::into));
        self.series.extend((!points.is_empty()).then(|| Series { name: name.into(), points }));
        self
    }
}
