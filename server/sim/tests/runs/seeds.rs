//! Random runs with fixed seeds. `make check-seeds` runs more of them, and `make campaign` new ones.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use quorate_sim::run::{Size, checked, random};

/// Seeds that once found a bug. Each stays, with what it found.
const FOUND: &[(u64, Size)] = &[
    // Views passed on for reading reports were taken for the history of a transition (E1).
    (37, SMALL),
    // A node that one end trusted and the other still held back was let in, and thrown out a second later (V6).
    (49, SMALL),
    // Newcomers that did not reach an old member pushed it out of its own cluster (V6).
    (115, SMALL),
    // A member answered for a transition it had given up, with history of the next one (E1).
    (185, SMALL),
    // Nodes that did not reach each other were let in together, fell apart, and came together again (V4, V6).
    (649, SMALL),
    (2342, SMALL),
    // A heartbeat that overtook the welcome ended the handshake, and the address was never dialled again (V5).
    (2851, SMALL),
    // Who was still held back by some counted as lost to them, once they no longer held it but it held them (V6).
    (116_832, SMALL),
    // A side was torn apart when it came back, because members just in were still held back by some (V6).
    (109_818, SMALL),
    // A node that woke up to leave was not waited for before all were started again: the simulator's own fault (V5).
    (112_962, SMALL),
    // A node that was forgotten and came back with the report it had before was not taken in again (V6).
    (234, TO_FORTY),
    (305, TO_FORTY),
    (359, TO_FORTY),
    (400, TO_FORTY),
    // A link that nobody had watched was reported as good though it was dead: its node went out and in (V7).
    (33, TO_FORTY),
    (320, TO_FORTY),
    (390, TO_FORTY),
    // Nodes that joined at once came in one after the other (V7).
    (23, TO_FORTY),
    (41, TO_FORTY),
    // Members that newcomers still held back were left without anybody who reached them; seen while the one above was
    // mended in another way (V6).
    (200_015, TO_FORTY),
    (200_206, TO_FORTY),
    // A node that had slept was taken in by the word of its own report, and thrown out again by its watchers' (V6).
    (512, TO_FORTY),
    // Who watches whom had changed with the view, and a member that nobody had had the time to reach was put out (V7).
    (310_437, TO_FORTY),
    // A former voter went on supporting an expired grant, because its primary was present. It could never become a
    // voter again, and was asked ten times a second (V8).
    (100_819, QUORATE),
    // The checker took all hosts for voters, and reported a silent loss when two of three had restarted (S2).
    (427, QUORATE),
    // A stopped agent told a client of a grant when the client's session was long over: the simulator's own fault (S1).
    (254, QUORATE),
    (289, QUORATE),
    // A voter that had not answered in time was kept out for half a minute, though there was no quorum without it (Q5).
    (1097, QUORATE),
    // A restarted node waited ten seconds for an absent one before it went on alone (Q5).
    (1073, QUORATE),
    // Sides that came together were torn apart when the first peers counted before the last were connected (V6).
    (182, QUORATE),
    (214, QUORATE),
    // A member that came back started a single instance by a name that had been ended while it was away (S1).
    (4, SERVING),
    // Instances changed places for ever: those that do not stay, and those that orders had not reached yet (L1).
    (17, SERVING),
    (6, SERVING),
    // A program of a lower level than what it requires kept that from starting (recovery).
    (34, SERVING),
    (36, SERVING),
    // An instance that should have kept running had ended, and started again before its level (R1).
    (73, SERVING),
    // Programs were told to stop and to go on in turn, for ever, by what they had said before they were told.
    (26, SERVING),
    // A service of which there is one on each node started by the name that it had needed when it was defined otherwise
    // (S1).
    (84, SERVING),
    // A name was claimed again while one of two releases was still under way, which then undid the claim (S1).
    (103, SERVING),
    (236, SERVING),
    // A release overtook the claim that it was about, when another grant began, and the name was nobody's for ever
    // (recovery).
    (71, SERVING),
    // A program that one node alone told to go on, at once: the checker had not seen it stop (R1).
    (457, SERVING),
    // What was to start by a name granted in the step in which its node left the view was started after that (R1).
    (800_041, SERVING),
    // A restarted agent took orders of a grant whose view contained its earlier start, until the orders of the next
    // grant came (R1).
    (900_317, SERVING),
    // A machine that was suspended ran on when its agent was killed, as if it had not been: the simulator's own fault
    // (S1).
    (1_001_105, SERVING),
    // A voter was exchanged for the sake of zones while another was missing, and one failure more took quorum (Q4).
    (1_001_103, QUORATE),
    // Voters that were to come failed, and the others lost quorum with them (Q4).
    (2345, SERVING),
    // A founder that nobody had heard went on alone, and the others formed a second cluster (Q3).
    (3_001_840, SERVING),
    // All waited for a member that could not answer longer than they said that quorum goes on (Q4).
    (3_002_282, SERVING),
    // An agent that had restarted was taken for one where nothing had failed: the checker's own fault (R1).
    (2153, SERVING),
    // What is to be apart from others had nowhere else to go: the checker's own fault (U3).
    (2262, SERVING),
    // Voters that were away when the cluster was formed never had the log: the simulator's own fault (U5).
    (3_001_640, SERVING),
    // A service went where the one that must be with it could not run, and stayed there (U2).
    (2_100_059, SERVING),
    // A service made room for one that has to be with it, and so did the one that was in the way, for ever (L1).
    // A voter left as soon as another one had its place, although leases still rested on its vote (Q4).
    (5_000_121, SERVING),
    // A service moved whenever others came and went that kept off one which has to be with it (U1).
    (5_000_375, SERVING),
    // Programs were told to go on by a decision that the next one undid at once (R1).
    (5_000_213, SERVING),
    // The checker took a copy for an old one that lacked only the write in flight while it was made: the simulator's
    // own fault (U5).
    (3_000_770, SERVING),
    (3_002_468, SERVING),
    // Failures from before a transition counted for ever, for an instance that it restarts is never ready for long
    // (U2).
    (3_000_772, SERVING),
    (3_002_186, SERVING),
    // A service was tried for ever where another instance of it had failed before, and not where it could run (U2).
    (3_002_319, SERVING),
    // What could not run had a place all the same, which moved with the load, and what had to be with it moved along
    // (U1).
    (3_001_190, SERVING),
    // A voter that was asked to leave while the view changed took its vote along, and quorum with it (Q6).
    (3_000_846, SERVING),
    // A service went where something hung on which what it requires depends, and waited there for ever (U2).
    (4_100_453, SERVING),
    // Coordination waited for the copy of a voter that had come back with another data folder, and the new voter for
    // coordination (U5).
    (4_200_122, SERVING),
    // What failed on one node went to another one with what it must be with: the checker's own fault (U2).
    (4_100_106, SERVING),
    // Whoever led decided once more in the step in which its grant ended, and programs and services went by that (R1).
    (6_000_452, SERVING),
    (6_001_235, SERVING),
    // What failed wherever it can run drove what it must be with to a node where it never can (U2).
    (6_000_294, SERVING),
    // The checker killed an instance that had left its node, and waited for it there: its own fault (U2).
    (8_001_109, SERVING),
    (8_001_979, SERVING),
    // One of two connections to a peer was closed, and when the other one fell silent after that, it did not count as a
    // failure: a flapping node was let in (V6).
    (10_001_783, SERVING),
    // After a pause, a node took what had waited before it noticed that its right was over (R1).
    (8_001_036, SERVING),
    (9_000_123, SERVING),
    // And a program was isolated that had been in time while its agent was suspended (R1).
    (11_000_377, SERVING),
    // After a short pause, votes waited that made the right last, and it was given up before they were looked at (Q4).
    (12_001_192, SERVING),
    // A late answer to an agent's earlier session made it forget the next one: it could claim no names any more (U3).
    (12_002_755, SERVING),
    // The primary failed right after a change of voters: the others still needed those before (Q4).
    (13_000_124, SERVING),
    (14_000_170, SERVING),
    // The checker did not know that a service moves away from one that it is to be apart from: its own fault (U1).
    (14_000_398, SERVING),
    // The checker counted arrivals at a barrier of which nobody had told: its own fault (B1).
    (14_002_646, SERVING),
    // Leases rested on a new voter that had fallen silent (Q4).
    (14_004_031, SERVING),
    // The checker forgot with a restart that a service had failed: its own fault (R1).
    (14_004_350, SERVING),
    // A new primary was told that a service was ready which its runner had ended (R1).
    (15_010_764, SERVING),
    // One failure moved a service to where it always failed, and another service took its place (U2).
    (15_011_987, SERVING),
    // The checker waited for one instance, and another one of the service had started: its own fault (U2).
    (15_012_558, SERVING),
    // Two instances of a finished task changed places without end, and the node did nothing else (U2).
    (15_100_421, SERVING),
    // A machine came back by way of which alone the others reached each other: the checker's own fault (U5).
    (15_105_046, SERVING),
    // The checker killed an instance that had failed too often to be started again soon: its own fault (U2).
    (15_301_415, SERVING),
    // The checker took a service for ready whose own requirement had failed: its own fault (R1).
    (15_302_024, SERVING),
    // The voters to come had failed, of which the checker did not know: its own fault (Q4).
    (15_302_321, SERVING),
    // A view was installed by some, and given up. They did not report it, so two nodes led without end (Q5).
    (15_302_663, SERVING),
    // A service could run nowhere, since what it requires failed on the other node: the checker's own fault (U3).
    (15_307_157, SERVING),
    (15_307_468, SERVING),
    // One of two voters had lost its memory while the other one took its place: the checker's own fault (S2).
    (15_307_432, SERVING),
    // The checker knew of a service that was ready before the primary could know: its own fault (R1).
    (15_308_984, SERVING),
    // The checker forgot that a program had stopped when it was told so again: its own fault (R1).
    (15_309_388, SERVING),
    // The process of a finished task was still there, which the checker took for a kept service: its own fault.
    (15_316_725, SERVING),
    // A primary refused a request by what was never committed, and the refusal was told under the next one (S1).
    (15_321_034, SERVING),
    // The checker did not know that a service also moves away from one that is to be apart from it: its own fault (U1).
    (15_320_101, SERVING),
    // The checker forgot what had failed when a machine restarted twice: its own fault (R1).
    (15_320_347, SERVING),
    // After a pause, the primary decided several times in one step, and the checker saw only the last: its own fault (R1).
    (15_322_024, SERVING),
    // A service must be with one that fails by itself, of which the checker did not know: its own fault (U2).
    (15_330_156, SERVING),
    // A reader at a seat was shown what the next seat did not have (S2).
    (15_403_678, TICKETS),
    // What was asked of the primary while its seat moved was lost (U3, S1).
    (15_400_045, TICKETS),
    (15_400_285, TICKETS),
    (15_400_436, TICKETS),
    // A seat was lost right after it had started something, which then ran on for ever: the simulator's own fault (H3).
    (15_400_094, TICKETS),
    (15_400_227, TICKETS),
    // What a seat was about to tell of a barrier was lost when it moved, of which the checker did not know: its own fault (B1).
    (15_401_369, TICKETS),
    // A service came back to a site whose next seat did not know that it had failed there: the checker's own fault (H2).
    (15_402_248, TICKETS),
    // A second seat under one epoch used the numbers of the first: a link never came up (H8), and two clients got one session (S1).
    (12, Size::NESTED),
    (14, Size::NESTED),
    // The primary of a grant for a minority began a new state after `voter_grace`, which later replaced that of the majority (S2).
    (29_000_179, Size { least: 3, most: 7, faults: 20, ..Size::NESTED }),
    // The views that restarted seats had stored were taken for an agreement: the checker's own fault (V6).
    (29_100_379, TICKETS),
    (29_101_756, TICKETS),
    // The checker waited for the new definition of an instance in maintenance (R1).
    (50_211, SERVING),
];

const SMALL: Size = Size::SMALL;
const QUORATE: Size = Size { quorum: true, ..Size::SMALL };
const SERVING: Size = Size::SERVING;
const TICKETS: Size = Size::TICKETS;
const TO_FORTY: Size = Size { least: 10, most: 40, ..Size::SMALL };

/// Runs all on both cores; fails with every violation and how to see it again.
fn all(runs: &[(u64, Size)]) {
    let next = AtomicUsize::new(0);
    let failures = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while let Some((seed, size)) = runs.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let outcome = std::panic::catch_unwind(|| random(*seed, *size, false));
                    let what = match outcome {
                        Ok(outcome) => outcome.violation.map(|found| format!("{}: {}", found.invariant, found.what)),
                        Err(_) => Some("the core panicked".to_owned()),
                    };
                    if let Some(what) = what {
                        let line = format!("seed {seed}: {what}\n  {}", size.replay(*seed));
                        failures.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).push(line);
                    }
                }
            });
        }
    });
    let failures = failures.into_inner().unwrap_or_else(|poisoned| poisoned.into_inner());
    assert!(failures.is_empty(), "{} of {} runs failed\n{}", failures.len(), runs.len(), failures.join("\n"));
}

/// Returns the seeds that found a bug: those of short runs, or the others.
fn found(is_short: bool) -> Vec<(u64, Size)> {
    FOUND.iter().copied().filter(|(_, size)| [SMALL, QUORATE].contains(size) == is_short).collect()
}

#[test]
fn short_seeds_that_once_found_a_bug() {
    all(&found(true));
}

#[test]
#[ignore = "slow"]
fn long_seeds_that_once_found_a_bug() {
    all(&found(false));
}

#[test]
fn the_first_seed_of_each_size() {
    let first: Vec<_> = checked().into_iter().filter(|(seed, _)| *seed == 1).collect();
    all(&first);
}

#[test]
fn the_same_seed_is_the_same_run() {
    let first = random(7, SMALL, true);
    let second = random(7, SMALL, true);
    assert!(!first.trace.is_empty());
    assert_eq!(first.trace, second.trace);
}
