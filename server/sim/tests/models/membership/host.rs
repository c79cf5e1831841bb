//! A node of the membership model: the core's integration layer and its disk. Time does not advance.

use std::{
    collections::VecDeque,
    hash::{Hash, Hasher},
    panic::{AssertUnwindSafe, catch_unwind},
};

use quorate_core::{
    Settings,
    integration::{Effect, Integration},
    types::{Address, Duration, Identity, Incarnation, Instant, Now, WallTime},
    wire::{Hello, MAX_VERSION, MIN_VERSION},
};
use quorate_sim::host::network_name;

use crate::shared::identity;

/// The constant time of the model.
pub const NOW: Now = Now { at: Instant::ZERO, wall: WallTime(0) };

/// One node and its disk.
#[derive(Clone, Debug)]
pub struct Host {
    pub number: usize,
    pub identity: Identity,
    /// The integration layer, while the agent runs.
    pub node: Option<Integration>,
    /// The promise on the disk.
    pub durable: Incarnation,
    /// Writes that have begun and are not durable yet, by their numbers.
    pub writes: VecDeque<(u64, Incarnation)>,
    /// Whether the node has armed its batch timer.
    pub batch: bool,
    /// The token of the transition timer that was armed last.
    pub token: u64,
}

/// Omits the token: it only distinguishes the last timer from earlier ones, and only the last one is ever fired.
impl Hash for Host {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.identity, &self.node, self.durable, &self.writes, self.batch).hash(state);
    }
}

impl Host {
    pub fn new(number: usize) -> Self {
        Self {
            number,
            identity: identity(number, 0),
            node: None,
            durable: Incarnation(0),
            writes: VecDeque::new(),
            batch: false,
            token: 0,
        }
    }

    /// Starts the agent with the state on its disk.
    pub fn start(&mut self, blame: bool) -> Vec<Effect> {
        self.identity = identity(self.number, self.identity.boot.count + 1);
        self.node =
            Some(Integration::new(&settings(&self.identity, blame), self.durable, Vec::new(), None, <_>::default()));
        self.token = 0;
        self.act(|node, out| node.on_start(NOW, out)).unwrap_or_default()
    }

    /// Kills the agent. The first `stored` of its writes in flight reach the disk.
    pub fn crash(&mut self, stored: usize) {
        self.node = None;
        self.batch = false;
        self.writes.truncate(stored);
        if let Some((_, promised)) = self.writes.drain(..).next_back() {
            self.durable = promised;
        }
    }

    /// Makes the oldest write durable.
    pub fn sync(&mut self) -> Result<Vec<Effect>, String> {
        let Some((number, promised)) = self.writes.pop_front() else { return Ok(Vec::new()) };
        self.durable = promised;
        self.act(|node, out| node.on_persisted(NOW, number, out))
    }

    /// Runs an action on the node, and applies the effects that concern the node itself. An error is a failed assertion
    /// of the core.
    pub fn act(&mut self, act: impl FnOnce(&mut Integration, &mut Vec<Effect>)) -> Result<Vec<Effect>, String> {
        let Some(node) = &mut self.node else { return Ok(Vec::new()) };
        let mut effects = Vec::new();
        catch_unwind(AssertUnwindSafe(|| act(node, &mut effects))).map_err(|panic| panic_message(panic.as_ref()))?;
        for effect in &effects {
            match effect {
                Effect::Persist { number, promised, .. } => self.writes.push_back((*number, *promised)),
                Effect::ArmBatch { .. } => self.batch = true,
                Effect::ArmTransition { token, .. } => self.token = *token,
                _ => {}
            }
        }
        Ok(effects)
    }

    /// Returns the node's hello message.
    pub fn hello(&self) -> Hello {
        Hello {
            min_version: MIN_VERSION,
            max_version: MAX_VERSION,
            cluster: "model".into(),
            uid: None,
            promised: Incarnation::default(),
            identity: self.identity.clone(),
            endpoints: Vec::new(),
            network: None,
            features: <_>::default(),
            seat: None,
        }
    }
}

/// All durations are zero, so every timer is due as soon as it is armed. With a heartbeat interval of zero, each
/// timeout seems to be caused by the node's own pause, and so no peer is blamed.
fn settings(identity: &Identity, blame: bool) -> Settings {
    Settings {
        heartbeat: Duration::from_nanos(u64::from(blame)),
        detect_timeout: Duration::ZERO,
        settle_time: Duration::ZERO,
        settle_max: Duration::ZERO,
        phase_timeout: Duration::ZERO,
        form_time: Duration::ZERO,
        ..Settings::new("model", identity.clone(), vec![(network_name(0), Address::new("nowhere"))])
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "a panic without a word".into())
}
