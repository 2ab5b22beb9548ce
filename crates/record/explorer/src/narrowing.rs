//! Finds the edits that keep a failure, in few attempts. It is for failures that cost a new cluster each.
//!
//! This is probabilistic delta debugging (Wang et al., 2021): each edit has a chance of losing the failure, an attempt takes those with
//! the largest expected gain, and an attempt in vain raises their chances.

use perjury_sequences::Edit;

pub(crate) struct Narrowing {
    /// The undecided edits with their chances. The first `tried` belong to the present attempt.
    open: Vec<(f64, Edit)>,
    tried: usize,
    kept: Vec<Edit>,
    rejected: Vec<Edit>,
}

impl Narrowing {
    pub(crate) fn new(all: impl Iterator<Item = (f64, Edit)>) -> Self {
        Narrowing { open: all.collect(), tried: 0, kept: Vec::new(), rejected: Vec::new() }
    }

    /// The edits to apply next, with all that have kept the failure so far.
    pub(crate) fn next_attempt(&mut self) -> Option<Vec<Edit>> {
        self.open.sort_by(|a, b| a.0.total_cmp(&b.0));
        // One more raises the expected gain for as long as its chance is below its share of the attempt.
        let gains = |((risk, _), count): &(&(f64, Edit), u32)| {
            *risk * f64::from(*count) < 1.0 || *count == 1
        };
        self.tried = self.open.iter().zip(1..).take_while(gains).count();
        let tried = self.open[..self.tried].iter().map(|(_, edit)| edit);
        (self.tried > 0).then(|| self.kept.iter().chain(tried).cloned().collect())
    }

    pub(crate) fn learn(&mut self, has_failed_again: bool) {
        if has_failed_again {
            self.kept.extend(self.open.drain(..self.tried).map(|(_, edit)| edit));
        } else if self.tried == 1 {
            self.rejected.push(self.open.remove(0).1);
        } else {
            let tried = &mut self.open[..self.tried];
            let any = 1.0 - tried.iter().map(|(risk, _)| 1.0 - risk).product::<f64>();
            tried.iter_mut().for_each(|(risk, _)| *risk /= any);
        }
    }

    /// All edits that are decided.
    pub(crate) fn into_all(self) -> impl Iterator<Item = Edit> {
        self.kept.into_iter().chain(self.rejected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn four_steps_of_sixty_are_found_in_far_fewer_attempts() {
        let needed = [0, 7, 8, 41];
        let mut narrowing = Narrowing::new((0..60).map(|at| (0.1, Edit::Remove(vec![at]))));
        let is_needed = |edit: &Edit| matches!(edit, Edit::Remove(all) if needed.contains(&all[0]));
        let mut attempts = 0;
        while let Some(edits) = narrowing.next_attempt() {
            narrowing.learn(!edits.iter().any(is_needed));
            attempts += 1;
        }
        assert_eq!((narrowing.kept.len(), narrowing.rejected.len()), (56, 4));
        assert!(attempts < 40, "{attempts}");
    }
}
