//! The typed values that the builders take.

use std::borrow::Cow;
use std::time::Duration;

use crate::base::Span;
use crate::world::spec::app::OnSigterm;

/// The kind of a workload, for [`App::kind`](crate::App::kind).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AppKind {
    /// Interchangeable pods. This is the default.
    Deployment,
    /// At most one pod for each ordinal, such as `web-0`.
    StatefulSet,
    /// One pod on each eligible node. It takes no number of replicas.
    DaemonSet,
    /// Bare pods, which are never replaced.
    Pod,
    /// Pods that start their work again when they are replaced.
    Job,
}

impl AppKind {
    pub(super) const fn keyword(self) -> &'static str {
        match self {
            AppKind::Deployment => "Deployment",
            AppKind::StatefulSet => "StatefulSet",
            AppKind::DaemonSet => "DaemonSet",
            AppKind::Pod => "Pod",
            AppKind::Job => "Job",
        }
    }
}

/// The value of the key `on_sigterm`.
impl AsRef<str> for OnSigterm {
    fn as_ref(&self) -> &str {
        match self {
            OnSigterm::Exit => "exit",
            OnSigterm::CloseIdle => "close-idle",
            OnSigterm::Drain => "drain",
            OnSigterm::Ignore => "ignore",
        }
    }
}

/// A duration for a builder: a [`Duration`], a [`Span`], or text such as `"1m30s"`.
pub trait DurationValue {
    /// The duration as a scenario file states it, without quotes.
    fn to_text(&self) -> String;
}

impl DurationValue for Duration {
    fn to_text(&self) -> String {
        Span::from(*self).to_string()
    }
}

impl DurationValue for Span {
    fn to_text(&self) -> String {
        self.to_string()
    }
}

impl DurationValue for str {
    fn to_text(&self) -> String {
        self.to_owned()
    }
}

impl DurationValue for String {
    fn to_text(&self) -> String {
        self.clone()
    }
}

impl DurationValue for Cow<'_, str> {
    fn to_text(&self) -> String {
        self.to_string()
    }
}

impl<T: DurationValue + ?Sized> DurationValue for &T {
    fn to_text(&self) -> String {
        T::to_text(self)
    }
}
