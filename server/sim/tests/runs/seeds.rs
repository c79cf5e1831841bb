//! Random runs with fixed seeds. `make check-seeds` runs more of them, and `make campaign` new ones.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use quorate_sim::run::{RunConfig, checked_runs, random};

/// Regression seeds, each with the bug that it found.
const REGRESSIONS: &[(u64, RunConfig)] = &[
    // Views that were forwarded for reading reports were mistaken for the history of a transition (E1).
    (37, SMALL),
    // A node that one end trusted and the other still held back was admitted, and excluded a second later (V6).
    (49, SMALL),
    // Newcomers that did not reach an old member pushed it out of its own cluster (V6).
    (115, SMALL),
    // A member answered for a transition it had given up, with history of the next one (E1).
    (185, SMALL),
    // Nodes that did not reach each other were admitted together, split, and merged again (V4, V6).
    (649, SMALL),
    (2342, SMALL),
    // A heartbeat that overtook the welcome ended the handshake, and the address was never dialled again (V5).
    (2851, SMALL),
    // A node that some peers held back counted as lost to them, once they no longer held it but it held them (V6).
    (116_832, SMALL),
    // A returning side broke up, because some nodes still held back the members that had just joined (V6).
    (109_818, SMALL),
    // Simulator bug: it restarted all agents without waiting for a node that woke up to leave (V5).
    (112_962, SMALL),
    // A forgotten node that returned with its earlier report was not admitted again (V6).
    (234, UP_TO_40),
    (305, UP_TO_40),
    (359, UP_TO_40),
    (400, UP_TO_40),
    // A dead link that no node had watched was reported as healthy, so its node left and rejoined the view (V7).
    (33, UP_TO_40),
    (320, UP_TO_40),
    (390, UP_TO_40),
    // Nodes that joined at once came in one after the other (V7).
    (23, UP_TO_40),
    (41, UP_TO_40),
    // Members that newcomers still held back were left without any node that reached them. Found during another fix for
    // the previous bug (V6).
    (200_015, UP_TO_40),
    (200_206, UP_TO_40),
    // A node that had been paused was admitted on its own report, and excluded again on those of its watchers (V6).
    (512, UP_TO_40),
    // The watchers had changed with the view, and a member that no node had had time to reach was excluded (V7).
    (310_437, UP_TO_40),
    // A former voter went on supporting an expired grant, because its primary was present. It could never become a
    // voter again, and was asked ten times a second (V8).
    (100_819, QUORUM),
    // The checker took all hosts for voters, and reported a silent loss when two of three had restarted (S2).
    (427, QUORUM),
    // Simulator bug: a paused agent reported a grant to a client whose session had ended long before (S1).
    (254, QUORUM),
    (289, QUORUM),
    // A voter that had not answered in time was kept out for half a minute, though there was no quorum without it (Q5).
    (1097, QUORUM),
    // A restarted node waited ten seconds for an absent one before it went on alone (Q5).
    (1073, QUORUM),
    // Merging sides broke up when the first peers counted before the last were connected (V6).
    (182, QUORUM),
    (214, QUORUM),
    // A returning member started a single instance under a name that had ended while it was away (S1).
    (4, SERVICES),
    // Instances changed places for ever: those that do not keep their place, and those that orders had not reached yet
    // (L1).
    (17, SERVICES),
    (6, SERVICES),
    // A participant with a lower level than its requirement kept that requirement from starting (recovery).
    (34, SERVICES),
    (36, SERVICES),
    // An instance that should have kept running had ended, and started again before its level (R1).
    (73, SERVICES),
    // Participants were ordered to stop and to resume in turn, for ever, because of answers from before those orders.
    (26, SERVICES),
    // A service that runs on every node started under the name that its earlier definition had needed (S1).
    (84, SERVICES),
    // A name was claimed again while one of two releases was still under way, which then undid the claim (S1).
    (103, SERVICES),
    (236, SERVICES),
    // A release overtook its claim when another grant began, and the name stayed without a holder for ever (recovery).
    (71, SERVICES),
    // A single node ordered a participant to resume at once, and the checker had not seen it stop (R1).
    (457, SERVICES),
    // An instance got its name in the step in which its node left the view, and was started afterwards (R1).
    (800_041, SERVICES),
    // A restarted agent took orders of a grant whose view contained its earlier start, until the orders of the next
    // grant came (R1).
    (900_317, SERVICES),
    // Simulator bug: a suspended machine kept running when its agent was killed (S1).
    (1_001_105, SERVICES),
    // A voter was exchanged for the sake of zones while another was missing, and one failure more took quorum (Q4).
    (1_001_103, QUORUM),
    // Future voters failed, and the others lost quorum with them (Q4).
    (2345, SERVICES),
    // A founder that no node had heard continued alone, and the others formed a second cluster (Q3).
    (3_001_840, SERVICES),
    // All nodes waited for an unresponsive member for longer than they had announced that quorum continues (Q4).
    (3_002_282, SERVICES),
    // Checker bug: it assumed that nothing had failed on an agent that had restarted (R1).
    (2153, SERVICES),
    // Checker bug: a service that must be apart from others had no other node to go to (U3).
    (2262, SERVICES),
    // Simulator bug: voters that were away when the cluster was formed never got the log (U5).
    (3_001_640, SERVICES),
    // A service moved to a node where its colocated service could not run, and stayed there (U2).
    (2_100_059, SERVICES),
    // A service made room for its colocated service, and so did the service that was in the way, for ever (L1).
    // A voter left as soon as another one had its place, although leases still rested on its vote (Q4).
    (5_000_121, SERVICES),
    // A service moved whenever other services came and went that kept its colocated service off the node (U1).
    (5_000_375, SERVICES),
    // Participants were ordered to resume by a decision that the next decision undid at once (R1).
    (5_000_213, SERVICES),
    // Simulator bug: the checker treated a backup as outdated that lacked only the write in flight while it was made
    // (U5).
    (3_000_770, SERVICES),
    (3_002_468, SERVICES),
    // Failures from before a transition counted for ever, because an instance that the transition restarts is never
    // ready for long (U2).
    (3_000_772, SERVICES),
    (3_002_186, SERVICES),
    // A service was tried for ever where another instance of it had failed before, and not where it could run (U2).
    (3_002_319, SERVICES),
    // A service that could not run still had a place, which moved with the load, and its colocated service moved along
    // (U1).
    (3_001_190, SERVICES),
    // A voter that was asked to leave while the view changed took its vote along, and quorum with it (Q6).
    (3_000_846, SERVICES),
    // A service moved to a node where a dependency of its requirement hung, and waited there for ever (U2).
    (4_100_453, SERVICES),
    // Coordination waited for the copy of a voter that had come back with another data folder, and the new voter for
    // coordination (U5).
    (4_200_122, SERVICES),
    // Checker bug: a service that failed on one node moved to another with its colocated service (U2).
    (4_100_106, SERVICES),
    // The primary made one more decision in the step in which its grant ended, and participants and services followed
    // it (R1).
    (6_000_452, SERVICES),
    (6_001_235, SERVICES),
    // A service that failed on all its possible nodes drove its colocated service to a node where it can never run
    // (U2).
    (6_000_294, SERVICES),
    // Checker bug: it killed an instance that had left its node, and waited for it there (U2).
    (8_001_109, SERVICES),
    (8_001_979, SERVICES),
    // One of two connections to a peer was closed, and when the other one fell silent after that, it did not count as a
    // failure: a flapping node was let in (V6).
    (10_001_783, SERVICES),
    // After a pause, a node handled its queued events before it noticed that its right had expired (R1).
    (8_001_036, SERVICES),
    (9_000_123, SERVICES),
    // A participant was isolated although it had answered in time, while its agent was suspended (R1).
    (11_000_377, SERVICES),
    // After a short pause, a node gave up its right before it read the queued votes that extended it (Q4).
    (12_001_192, SERVICES),
    // A late answer to an agent's earlier session made it forget the next one: it could claim no names any more (U3).
    (12_002_755, SERVICES),
    // The primary failed right after a change of voters, and the others still needed the previous voters (Q4).
    (13_000_124, SERVICES),
    (14_000_170, SERVICES),
    // Checker bug: it did not know that a service moves away from a service that it must be apart from (U1).
    (14_000_398, SERVICES),
    // Checker bug: it counted arrivals at a barrier that no agent had published (B1).
    (14_002_646, SERVICES),
    // Leases rested on a new voter that had fallen silent (Q4).
    (14_004_031, SERVICES),
    // Checker bug: after a restart it forgot that a service had failed (R1).
    (14_004_350, SERVICES),
    // A new primary was told that a service was ready which its runner had ended (R1).
    (15_010_764, SERVICES),
    // One failure moved a service to where it always failed, and another service took its place (U2).
    (15_011_987, SERVICES),
    // Checker bug: it waited for one instance, and another instance of the service had started (U2).
    (15_012_558, SERVICES),
    // Two instances of a finished task changed places without end, and the node did nothing else (U2).
    (15_100_421, SERVICES),
    // Checker bug: a returning machine was the only route between the others (U5).
    (15_105_046, SERVICES),
    // Checker bug: it killed an instance that had failed too often to be restarted soon (U2).
    (15_301_415, SERVICES),
    // Checker bug: it treated a service as ready whose own requirement had failed (R1).
    (15_302_024, SERVICES),
    // Checker bug: it did not know that the future voters had failed (Q4).
    (15_302_321, SERVICES),
    // Some nodes installed a view and gave it up. They did not report it, so two nodes led without end (Q5).
    (15_302_663, SERVICES),
    // Checker bug: a service could run nowhere, since its requirement failed on the other node (U3).
    (15_307_157, SERVICES),
    (15_307_468, SERVICES),
    // Checker bug: one of two voters had lost its memory while the other took its place (S2).
    (15_307_432, SERVICES),
    // Checker bug: it knew that a service was ready before the primary could know (R1).
    (15_308_984, SERVICES),
    // Checker bug: it forgot that a participant had stopped when the order to stop was repeated (R1).
    (15_309_388, SERVICES),
    // Checker bug: it mistook the lingering process of a finished task for a service in maintenance.
    (15_316_725, SERVICES),
    // A primary refused a request based on uncommitted state, and the refusal was delivered under the next primary
    // (S1).
    (15_321_034, SERVICES),
    // Checker bug: it did not know that a service also moves away from a service that must be apart from it (U1).
    (15_320_101, SERVICES),
    // Checker bug: it forgot the failed instances when a machine restarted twice (R1).
    (15_320_347, SERVICES),
    // Checker bug: after a pause, the primary decided several times in one step, and the checker saw only the last
    // decision (R1).
    (15_322_024, SERVICES),
    // Checker bug: it did not know that a service was colocated with a service that fails on its own (U2).
    (15_330_156, SERVICES),
    // A reader at a seat saw state that the next seat did not have (S2).
    (15_403_678, TICKETS),
    // Requests to the primary were lost while its seat moved (U3, S1).
    (15_400_045, TICKETS),
    (15_400_285, TICKETS),
    (15_400_436, TICKETS),
    // Simulator bug: a seat was lost right after it had started a process, which then ran for ever (H3).
    (15_400_094, TICKETS),
    (15_400_227, TICKETS),
    // Checker bug: it did not know that a seat that moves loses the barrier changes that it was about to publish (B1).
    (15_401_369, TICKETS),
    // Checker bug: a service returned to a site whose next seat did not know that it had failed there (H2).
    (15_402_248, TICKETS),
    // A second seat under one epoch used the numbers of the first: a link never came up (H8), and two clients got one session (S1).
    (12, RunConfig::NESTED),
    (14, RunConfig::NESTED),
    // The primary of a grant for a minority began a new state after `voter_grace`, which later replaced that of the majority (S2).
    (29_000_179, RunConfig { min_hosts: 3, max_hosts: 7, max_faults: 20, ..RunConfig::NESTED }),
    // Checker bug: it mistook the stored views of restarted seats for an agreement (V6).
    (29_100_379, TICKETS),
    (29_101_756, TICKETS),
    // The checker waited for the new definition of an instance in maintenance (R1).
    (50_211, SERVICES),
    // With two promoted replicas, the newest score always seemed the best, and no election ended (P6).
    (1, RunConfig::ROLES),
    // A changed attribute did not reach the primary (P4).
    (2, RunConfig::ROLES),
    // A machine woke up without its right, and gave a demotion the time of an orderly one (P3).
    (10502, RunConfig::ROLES),
    // A role followed its address to a replica with a lower score (P4).
    (51137, RunConfig::ROLES),
    (51148, RunConfig::ROLES),
    // A halted change went on in the quiet time of the run (P5).
    (63308, RunConfig::ROLES),
    // A service that was removed during a replacement waited for the score of a node without a replica (promotion).
    (302_116, RunConfig::ROLES),
];

const SMALL: RunConfig = RunConfig::SMALL;
const QUORUM: RunConfig = RunConfig::QUORUM;
const SERVICES: RunConfig = RunConfig::SERVICES;
const TICKETS: RunConfig = RunConfig::TICKETS;
const UP_TO_40: RunConfig = RunConfig { min_hosts: 10, max_hosts: 40, ..RunConfig::SMALL };

/// Runs all seeds in parallel. Fails with every violation and the command that replays it.
fn run_all(runs: &[(u64, RunConfig)]) {
    let next = AtomicUsize::new(0);
    let failure = |&(seed, config): &(u64, RunConfig)| {
        let message = match std::panic::catch_unwind(|| random(seed, config, false)) {
            Ok(outcome) => {
                outcome.violation.map(|violation| format!("{}: {}", violation.invariant, violation.message))?
            }
            Err(_) => "the core panicked".to_owned(),
        };
        Some(format!("seed {seed}: {message}\n  {}", config.replay_command(seed)))
    };
    let work = || -> Vec<String> {
        std::iter::from_fn(|| runs.get(next.fetch_add(1, Ordering::Relaxed))).filter_map(failure).collect()
    };
    let failures = thread::scope(|scope| [scope.spawn(work), scope.spawn(work)].map(|worker| worker.join().unwrap()));
    let failures = failures.concat();
    assert!(failures.is_empty(), "{} of {} runs failed\n{}", failures.len(), runs.len(), failures.join("\n"));
}

/// Returns the seeds that found a bug: those of short runs, or the others.
fn regressions(is_short: bool) -> Vec<(u64, RunConfig)> {
    REGRESSIONS.iter().copied().filter(|(_, config)| [SMALL, QUORUM].contains(config) == is_short).collect()
}

#[test]
fn short_regression_seeds_pass() {
    run_all(&regressions(true));
}

#[test]
#[ignore = "slow"]
fn long_regression_seeds_pass() {
    run_all(&regressions(false));
}

#[test]
fn first_seed_of_each_config_passes() {
    let first: Vec<_> = checked_runs().into_iter().filter(|(seed, _)| *seed == 1).collect();
    run_all(&first);
}

#[test]
fn p1_to_p6_hold_in_runs_with_roles() {
    run_all(&Vec::from_iter((1..=40).chain([110_048, 113_137, 501_882, 601_626]).map(|seed| (seed, RunConfig::ROLES))));
}

#[test]
fn same_seed_gives_same_trace() {
    let first = random(7, SMALL, true);
    let second = random(7, SMALL, true);
    assert!(!first.trace.is_empty());
    assert_eq!(first.trace, second.trace);
}
