//! Where an app's pods stand, as the scheduler counts them: by node and by zone.

use crate::base::Id;
use crate::base::id_set::{WORD, bit_of};
use crate::world::ids::{NodeId, ZoneId};

/// What the first three marks stand for: all pods on the node, and those not terminating.
const FEW: [(u32, u32); 3] = [(0, 0), (1, 1), (1, 0)];

/// An app's pods by where they stand.
#[derive(Clone, Debug, Default)]
pub(super) struct Spots {
    /// Each node's place in [`FEW`], its low bit and its high one, 64 nodes at a time: a decision asks for hundreds of nodes,
    /// and most have one pod of an app or none.
    marks: Vec<[u64; 2]>,
    /// The nodes whose mark lies beyond, in order.
    several: Vec<(NodeId, (u32, u32))>,
    /// By zone: those not terminating.
    in_zone: Vec<u32>,
    /// The most that ever stood on one node.
    most: u32,
}

impl Spots {
    /// The pods on a node: all of them, and those not terminating.
    #[inline]
    pub(super) fn on(&self, node: NodeId) -> (u32, u32) {
        let (word, bit) = bit_of(node);
        let [low, high] = self.marks.get(word).copied().unwrap_or_default();
        let mark = usize::from(low & bit != 0) + 2 * usize::from(high & bit != 0);
        FEW.get(mark).copied().unwrap_or_else(|| self.several_on(node))
    }
    /// Parts these nodes of a word by how many pods they have that do not terminate, and tells each part with that number.
    #[inline]
    pub(super) fn part(&self, word: usize, nodes: u64, mut tell: impl FnMut(u64, u32)) {
        let [low, high] = self.marks.get(word).copied().unwrap_or_default();
        if nodes & !low != 0 {
            tell(nodes & !low, 0);
        }
        if nodes & low & !high != 0 {
            tell(nodes & low & !high, 1);
        }
        if nodes & low & high != 0 {
            let first = self.several.partition_point(|(node, _)| node.index() < word * WORD);
            let several = &self.several[first..first + (low & high).count_ones() as usize];
            for alike in several.chunk_by(|(_, (_, one)), (_, (_, other))| one == other) {
                let part = nodes & alike.iter().map(|(node, _)| bit_of(*node).1).sum::<u64>();
                if part != 0 {
                    tell(part, alike[0].1.1);
                }
            }
        }
    }
    #[inline(never)]
    fn several_on(&self, node: NodeId) -> (u32, u32) {
        self.place(node).map_or((0, 0), |place| self.several[place].1)
    }
    /// The pods in a zone that do not terminate.
    pub(super) fn in_zone(&self, zone: ZoneId) -> u32 {
        self.in_zone.get(zone.index()).copied().unwrap_or(0)
    }
    /// How many numbers of pods a node may have had, from none to the most.
    pub(super) fn numbers(&self) -> usize {
        self.most as usize + 1
    }

    /// A pod comes to a node.
    pub(super) fn comes(&mut self, (node, zone): (NodeId, ZoneId), live: bool) {
        self.add((node, zone), 1, i32::from(live));
    }
    /// A pod leaves a node.
    pub(super) fn leaves(&mut self, (node, zone): (NodeId, ZoneId), live: bool) {
        self.add((node, zone), -1, -i32::from(live));
    }
    /// A pod on a node begins to terminate, or (`live`) turns out to live on.
    pub(super) fn turns(&mut self, (node, zone): (NodeId, ZoneId), live: bool) {
        self.add((node, zone), 0, if live { 1 } else { -1 });
    }

    /// So many pods more stand on a node, and so many more there do not terminate.
    fn add(&mut self, (node, zone): (NodeId, ZoneId), total: i32, live: i32) {
        let before = self.on(node);
        let here = (before.0.saturating_add_signed(total), before.1.saturating_add_signed(live));
        let mark = FEW.iter().position(|few| *few == here);
        if mark.is_none() || !FEW.contains(&before) {
            match (self.place(node), mark) {
                (Ok(place), Some(_)) => drop(self.several.remove(place)),
                (Ok(place), None) => self.several[place].1 = here,
                (Err(place), _) => self.several.insert(place, (node, here)),
            }
        }
        let (word, bit) = bit_of(node);
        for (digit, bits) in grown(&mut self.marks, word).iter_mut().enumerate() {
            *bits = if mark.unwrap_or(FEW.len()) >> digit & 1 == 1 { *bits | bit } else { *bits & !bit };
        }
        let in_zone = grown(&mut self.in_zone, zone.index());
        *in_zone = in_zone.saturating_add_signed(live);
        self.most = self.most.max(here.0);
    }

    fn place(&self, node: NodeId) -> Result<usize, usize> {
        self.several.binary_search_by_key(&node, |(node, _)| *node)
    }
}

/// The item at a place, to which the list grows. It takes an eighth more room then, not twice as much: each app has one.
fn grown<T: Clone + Default>(items: &mut Vec<T>, place: usize) -> &mut T {
    if items.len() <= place {
        let length = place + 1 + place / 8;
        items.reserve_exact(length - items.len());
        items.resize(length, T::default());
    }
    &mut items[place]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_are_counted_where_they_stand_and_terminating_ones_only_there() {
        let mut spots = Spots::default();
        let (here, there) = ((NodeId(70), ZoneId(1)), (NodeId(3), ZoneId(0)));
        spots.comes(here, true);
        spots.comes(here, true);
        spots.comes(there, false);
        spots.turns(here, false);
        assert_eq!((spots.on(here.0), spots.on(there.0), spots.on(NodeId(999))), ((2, 1), (1, 0), (0, 0)));
        assert_eq!((spots.in_zone(ZoneId(1)), spots.in_zone(ZoneId(0)), spots.in_zone(ZoneId(7))), (1, 0, 0));
        spots.leaves(here, false);
        spots.leaves(here, true);
        spots.leaves(there, false);
        assert!(spots.in_zone(ZoneId(1)) == 0 && spots.on(here.0) == (0, 0));
        assert_eq!(spots.numbers(), 3);
    }
}
