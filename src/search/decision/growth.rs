//! Tells whether the size of known harm has grown enough to be a regression.

use super::snapshot::Figures;
use crate::base::words::format_duration;
use crate::search::table::harm::Harm;

/// A figure is worse if it grows by more than this factor and by more than the margin for its kind. An estimate.
pub(super) const GROWTH_FACTOR: f64 = 2.0;
/// The margin for a size, in seconds. An estimate.
pub(super) const GROWTH_SECONDS: f64 = 5.0;
/// The margin for the downtime of one occurrence, in seconds. It varies less than time at risk does. An estimate.
const GROWTH_DOWNTIME: f64 = 1.0;

/// Says how the harm has grown, if that is a regression. `worse` is the stored outage of a workload with errors.
pub(super) fn growth(harm: &Harm, now: &Figures, before: &Figures, worse: Option<&Figures>) -> Option<String> {
    if before.downtime_s.is_none() || now.downtime_s.is_none() {
        return duration_growth(harm, now, before, worse);
    }
    let did_cut = before.cuts_streams || worse.is_some_and(|worse| worse.cuts_streams);
    match (did_cut, now.cuts_streams) {
        (false, true) => Some("it now interrupts long-lived streams".to_owned()),
        // Downtime does not measure streams.
        (true, true) => downtime_growth(now, before, worse).or_else(|| duration_growth(harm, now, before, worse)),
        (_, false) => downtime_growth(now, before, worse),
    }
}

/// Whether neither the share of the runs nor the size in one of them has doubled. Chance can double their product.
pub(super) fn is_compound(now: &Figures, before: &Figures) -> bool {
    let Some((old, new)) = before.sizes_with(now).filter(|_| !now.cuts_streams) else { return false };
    !has_grown(before.share, now.share, 0.0) && !has_grown(old / before.share, new / now.share, 0.0)
}

/// Says how much more downtime the harm causes, if that is a regression.
fn downtime_growth(now: &Figures, before: &Figures, worse: Option<&Figures>) -> Option<String> {
    let (old, new) = before.downtime_s.zip(now.downtime_s)?;
    // The total of rare harm is small however large it is.
    let is_each_larger = old > 0.0 && has_grown(old / before.share, new / now.share, GROWTH_DOWNTIME);
    let margin = if is_each_larger { 0.0 } else { GROWTH_SECONDS };
    let old = old + worse.and_then(|worse| worse.downtime_s).unwrap_or(0.0);
    has_grown(old, new, margin)
        .then(|| format!("its mean downtime was {}, and is now {}", format_duration(old), format_duration(new)))
}

/// Like [`downtime_growth`], for harm whose downtime is not known.
fn duration_growth(harm: &Harm, now: &Figures, before: &Figures, worse: Option<&Figures>) -> Option<String> {
    let sizes = before.seconds.zip(now.seconds);
    let is_each_longer = sizes.is_some_and(|(before, now)| has_grown(before, now, GROWTH_SECONDS));
    let (before, now) = match before.at_risk_s.zip(now.at_risk_s) {
        Some((own, now)) => (own + worse.and_then(|it| it.at_risk_s).unwrap_or(0.0), now),
        None => sizes.map(|(old, new)| (old * before.share, new * now.share))?,
    };
    // The total of rare harm is small however long it lasts.
    let margin = if is_each_longer { 0.0 } else { GROWTH_SECONDS };
    let figure = if harm.workload.is_some() && !harm.is_stated { "time at risk" } else { "duration" };
    has_grown(before, now, margin)
        .then(|| format!("its {figure} was {}, and is now {}", format_duration(before), format_duration(now)))
}

pub(super) fn has_grown(before: f64, now: f64, margin: f64) -> bool {
    now >= before * GROWTH_FACTOR && now > before + margin
}
