//! Discrete-event simulation primitives: the event queue, timers and random sampling. Independent of Kubernetes.

mod discrete;
pub mod dist;
pub mod draws;
mod fingerprint;
mod log_pmf;
mod normal;
mod philox;
pub mod queue;
pub mod timer;

pub use dist::Dist;
pub use draws::{Draw, Draws};
pub use fingerprint::fingerprint;
pub use log_pmf::ln_binomial as ln_binomial_mass;
pub use normal::quantile as normal_quantile;
pub use queue::{PoppedEvent, Queue};
pub use timer::{Generation, Timer};

// Names from earlier releases.
pub use self::PoppedEvent as Popped;
