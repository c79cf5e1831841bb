//! System tests with failing networks: real agents in network namespaces (needs root).

mod crash;
mod cut;
mod flapping;
mod gap;
mod impairments;
mod linearizable;
mod oneway;
mod protocol;
mod quorum;
mod readiness;
mod recovery;
mod services;
mod sites;
mod split;
mod staleness;
mod status;
mod vip;

/// Frames from each peer: about twice the silence after which a channel is down.
const SETTLE_FRAMES: u64 = 60;

/// Flags that keep the default damping of a node with bad networks, except for its upper limit: a test cannot wait ten
/// minutes.
const DAMPING_FLAGS: [&str; 4] = ["--damping-max", "10s", "--redial-max", "1s"];

/// Flags with which a failed link is tried again soon, and agents on a busy machine do not lose each other. The last
/// three are those of [`LONG_TIMEOUTS`](quorate_tests::services::LONG_TIMEOUTS).
const FAST_RETRY_FLAGS: [&str; 5] =
    ["--damping-min=1s", "--redial-max=1s", "--heartbeat=200ms", "--detect-timeout=3s", "--lease=2s"];
