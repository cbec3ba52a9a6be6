//! Basic value types: time, IDs, quantities and versions. This is the lowest layer and models no cluster behaviour.

mod collect;
mod copy_on_write;
#[cfg(test)]
pub(crate) mod effort;
mod error;
mod fallback;
pub(crate) mod id;
pub(crate) mod id_set;
pub(crate) mod json;
pub(crate) mod name;
mod ordering;
pub(crate) mod placeholders;
mod pool;
pub(crate) mod quantity;
pub(crate) mod temporary;
pub(crate) mod text_width;
pub(crate) mod time;
pub(crate) mod vec_growth;
mod vec_map;
mod vec_set;
pub(crate) mod version;
pub(crate) mod words;

pub(crate) use collect::Collect;
pub(crate) use copy_on_write::CopyOnWrite;
pub(crate) use error::{debug_as_display, panic_message};
pub(crate) use fallback::first_some;
pub(crate) use id::{Id, IdVec};
pub(crate) use id_set::IdSet;
pub(crate) use name::Name;
pub(crate) use ordering::DynSort;
pub(crate) use pool::SlotPool;
pub(crate) use quantity::{IntOrPercent, Rate, Ratio};
pub(crate) use time::{Span, Time};
pub(crate) use vec_map::VecMap;
pub(crate) use vec_set::VecSet;
pub(crate) use version::Version;
