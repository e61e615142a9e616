//! `[load]`.

use std::{path::PathBuf, time::Duration};

use super::mix;
use crate::{
    Arrival, Cluster, Images, Load, Origin, SplitError, Stage, UserSystem,
    client::OperationNames,
    document::{Invalid, Item, MAX_DURATION, Section},
    keys::{REQUIRED, Raw, format::*, one_per_line, table},
};

/// Maximum rate of a stage, operations per second.
const MAX_RATE: f64 = 1e6;
/// The maximum number of stages. They are searched for each operation.
const MAX_STAGES: usize = 1000;

table! {
    LoadKeys "load" "`[load]`" write(load: &Load, names: OperationNames) {
        /// simulated users, up to 1,000,000
        clients: u32 = count(1..=1_000_000).or(256) => load.clients;
        /// up to 16 [load generators](scenarios.md#several-load-generators), each with at least two users
        generators: u32 = count(1..=Load::MAX_GENERATORS).or(1) => load.generators;
        /// inside, generators run [in containers](../testing/drivers.md#load-from-outside-or-inside)
        from: Origin = choice(&Origin::ALL, Origin::name).or("outside") => load.from.name();
        /// exponential gaps, equal gaps, or a [closed loop](scenarios.md#closed-loop)
        arrival: Arrival = choice(&Arrival::ALL, Arrival::name).or("poisson") => load.arrival.name();
        /// further operations are `shed`; up to 1,000,000. With flows, the default is above `clients`
        max_in_flight: u32 = count(1..=1_000_000).or(4096) => load.max_in_flight;
        /// the request timeout, counted from the scheduled time
        timeout: Duration = positive_duration().or("2s") => load.timeout;
        /// 1 to 1000 [stages](scenarios.md#stages); at most 24 h and 50,000,000 operations, or 400,000,000 without
        /// history checks
        stages = list(subtable("stage")).by_default(REQUIRED)
            => one_per_line(load.stages.iter().map(|stage| StageKeys::write(stage, load.arrival)));
        /// a weight of 0 to 1,000,000 for each [operation](scenarios.md#operations), or `"everything"`
        mix = either(word(&["everything"]), map(number())) => mix::write(&load.mix, names);
        /// twelve generated photos, or the PNG and JPEG files in a folder and its subfolders: 16 MiB each, 1 GiB in all
        images: Images = text().read(images).or("photos") => written_images(&load.images);
        /// the size of all generated photos, such as `"800x600"`; 16 to 4,096 pixels each way
        photo_size: Option<(u32, u32)> = text().read(photo_size).optional().by_default("a mix, from 320x240 to 1600x1200")
            => load.photo_size.map(|(width, height)| format!("{width}x{height}"));
        /// ask [all nodes at once](../internals/protocol.md#retries)
        multicast: bool = flag().or_omitted(false) => load.multicast;
        /// with `false`, etcd gets `grant` and `revoke` as [plain puts](../testing/external-systems.md#operations)
        request_ids: bool = flag().or_omitted(true) => load.request_ids;
    }
}

table! {
    StageKeys "stage" "`load.stages[]`" write(stage: &Stage, arrival: Arrival) {
        /// its duration
        r#for: Duration = positive_duration().required("how long the stage lasts, such as for = \"40s\"")
            => stage.length;
        /// 0 to 1,000,000 operations per second, or a ramp `[from, to]`; none in a closed loop
        rate = either(number(), list(number())) => (arrival != Arrival::Closed).then(|| written_rate(stage));
        /// it is plotted, but excluded from limits
        warmup: bool = flag().or(false) => stage.warmup;
    }
}

pub(super) fn read(keys: &LoadKeys, cluster: &Cluster) -> Result<Load, Invalid> {
    // A command starts when another has ended, whatever rate the stages have.
    let has_commands = cluster.runs_commands();
    let arrival = keys.arrival().map(|arrival| if has_commands { Arrival::Closed } else { arrival })?;
    let flows = cluster.user_system().map(UserSystem::flow_loads).unwrap_or_default();
    let load = Load {
        clients: keys.clients()?,
        generators: keys.generators()?,
        from: keys.from()?,
        arrival,
        max_in_flight: match keys.get("max_in_flight") {
            // A user who thinks has a flow in flight.
            None if !flows.is_empty() => (keys.max_in_flight()? + keys.clients()?).min(1_000_000),
            _ => keys.max_in_flight()?,
        },
        timeout: keys.timeout()?,
        stages: stages(keys, arrival, has_commands)?,
        mix: mix::read(keys, cluster)?,
        images: keys.images()?,
        photo_size: keys.photo_size()?,
        multicast: keys.multicast()?,
        request_ids: keys.request_ids()?,
        flows,
    };
    if let Err(SplitError { generators, expected }) = load.can_be_split(load.generators) {
        return Err(keys.invalid("generators", format_args!("{generators} are too many"), expected));
    }
    if load.photo_size.is_some()
        && (load.images != Images::Photos || !cluster.system.properties().keeps_directory)
    {
        return Err(keys.invalid(
            "photo_size",
            "only applies to the generated photos of Veil's users",
            "no such key",
        ));
    }
    if load.length() > MAX_DURATION {
        return Err(keys.invalid("stages", "together too long", "at most \"24h\""));
    }
    Ok(load)
}

fn stages(section: &Section, arrival: Arrival, has_commands: bool) -> Result<Vec<Stage>, Invalid> {
    const EXPECTED: &str = "a list of stages such as [{ for = \"40s\", rate = 400 }]";
    let item = section.need("stages", EXPECTED)?;
    let stages: Vec<_> = (item.array(EXPECTED)?.iter().map(|item| stage(item, arrival, has_commands)))
        .collect::<Result<_, _>>()?;
    if stages.is_empty() {
        return Err(item.invalid("is empty", EXPECTED));
    }
    if stages.len() > MAX_STAGES {
        let wrong = format!("has {} stages", stages.len());
        return Err(item.invalid(wrong, format!("at most {MAX_STAGES}")));
    }
    if stages.iter().all(|stage| stage.warmup) {
        return Err(item.invalid("is all warm-up", "a stage without warmup = true, to be measured"));
    }
    if arrival != Arrival::Closed && !stages.iter().any(|stage| !stage.warmup && stage.operations() > 0.0) {
        return Err(
            item.invalid("has no operations", "a stage without warmup = true and with a rate above 0")
        );
    }
    Ok(stages)
}

fn stage(item: &Item, arrival: Arrival, has_commands: bool) -> Result<Stage, Invalid> {
    const RATE: &str = "requests per second: a number from 0 to 1000000, or [from, to]";
    let keys = StageKeys::of(item)?;
    let length = keys.r#for()?;
    let rate = match (arrival, keys.rate().filter(|_| !has_commands)) {
        (Arrival::Closed, None) => None,
        (Arrival::Closed, Some(rate)) => {
            let expected = "no rate: each client sends its next operation when the last one has ended";
            return Err(rate.invalid("given with arrival = \"closed\"", expected));
        }
        (Arrival::Poisson | Arrival::Constant, _) => Some(keys.need("rate", RATE)?),
    };
    let check = |item: &Item| match item.number(RATE)? {
        // Removes the sign of a negative zero, so that the rate is written as it was read.
        rate if (0.0..=MAX_RATE).contains(&rate) => Ok(rate.abs()),
        rate => Err(item.invalid(format_args!("{rate} is not possible"), RATE)),
    };
    let (rate_from, rate_to) = match rate {
        None => (0.0, 0.0),
        Some(rate) if rate.is_array() => match rate.array(RATE)?.as_slice() {
            [from, to] => (check(from)?, check(to)?),
            other => {
                return Err(rate.invalid(format_args!("is an array of {}", other.len()), RATE));
            }
        },
        Some(rate) => {
            let rate = check(&rate)?;
            (rate, rate)
        }
    };
    Ok(Stage { length, rate_from, rate_to, warmup: keys.warmup()? })
}

fn written_rate(Stage { rate_from, rate_to, .. }: &Stage) -> Raw {
    Raw(if rate_from == rate_to { rate_from.to_string() } else { format!("[{rate_from}, {rate_to}]") })
}

fn images(item: &Item) -> Result<Images, Invalid> {
    const EXPECTED: &str = "\"photos\" or a folder of PNG and JPEG files such as \"./my-photos\"";
    match item.string(EXPECTED)? {
        "photos" => Ok(Images::Photos),
        "" => Err(item.invalid("is empty", EXPECTED)),
        folder => Ok(Images::Folder(folder.into())),
    }
}

fn photo_size(item: &Item) -> Result<(u32, u32), Invalid> {
    const EXPECTED: &str = "a width and a height of 16 to 4096 pixels, such as \"800x600\"";
    let text = item.string(EXPECTED)?;
    let side = |text: &str| text.trim().parse().ok().filter(|pixels| (16..=4096).contains(pixels));
    let size = text.split_once(['x', 'X', '×']).and_then(|(width, height)| side(width).zip(side(height)));
    size.ok_or_else(|| item.invalid(format_args!("{text:?} is not possible"), EXPECTED))
}

fn written_images(images: &Images) -> PathBuf {
    match images {
        Images::Photos => "photos".into(),
        Images::Folder(folder) => folder.clone(),
    }
}
