//! Determines which voters can still form a view when other members are gone. Two voters without a direct link need a
//! member that relays.

use alloc::vec::Vec;

/// Returns the voters outside the largest group in which all can communicate. `members` are all nodes that remain.
pub fn cut_off_voters<'a, T: PartialEq>(
    voters: &'a [T],
    members: &[T],
    is_broken: impl Fn(&T, &T) -> bool,
) -> Vec<&'a T> {
    let relays = |via: &T, a: &T, b: &T| via != a && via != b && !is_broken(a, via) && !is_broken(via, b);
    let can_communicate = |a: &T, b: &T| a == b || !is_broken(a, b) || members.iter().any(|via| relays(via, a, b));
    let group = largest_group(&voters.iter().collect::<Vec<_>>(), &can_communicate);
    voters.iter().filter(|voter| !group.contains(voter)).collect()
}

/// Returns the largest group in which all nodes can communicate. The search is exponential in the number of voters with
/// a broken link, but a cluster has few voters.
fn largest_group<'a, T>(nodes: &[&'a T], can_communicate: &impl Fn(&T, &T) -> bool) -> Vec<&'a T> {
    let Some((first, rest)) = nodes.split_first() else { return Vec::new() };
    let peers: Vec<&T> = rest.iter().copied().filter(|other| can_communicate(first, other)).collect();
    let mut with = largest_group(&peers, can_communicate);
    with.push(first);
    if peers.len() == rest.len() {
        return with;
    }
    let without = largest_group(rest, can_communicate);
    if without.len() > with.len() { without } else { with }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::cut_off_voters;

    fn outside(voters: &[u8], members: &[u8], broken: &[(u8, u8)]) -> Vec<u8> {
        let is_broken = |a: &u8, b: &u8| broken.contains(&(*a, *b)) || broken.contains(&(*b, *a));
        cut_off_voters(voters, members, is_broken).into_iter().copied().collect()
    }

    #[test]
    fn q7_voters_without_a_direct_link_need_a_member_that_reaches_both() {
        assert_eq!(outside(&[1, 2, 3], &[1, 2, 3], &[(2, 3)]), []);
        assert_eq!(outside(&[2, 3], &[2, 3], &[(2, 3)]), [3]);
        assert_eq!(outside(&[2, 3], &[2, 3, 4], &[(2, 3)]), [], "a node without a vote relays");
        assert_eq!(outside(&[2, 3], &[2, 3, 4], &[(2, 3), (3, 4)]), [3]);
        assert_eq!(outside(&[1, 2, 3, 4], &[1, 2, 3, 4], &[(1, 2), (1, 3), (1, 4)]), [1]);
    }
}
