//! The observations of a scenario: the processes and resources on the machines, and the answers of the primary.

use quorate_core::{
    recovery::{
        DirectiveError, FailureKind, FenceStage, ForecastScenario, NodeFencing, Obstacle, PlannedChange,
        RecoveryStatus, Switchover, UnitStatus,
    },
    types::NodeName,
    wire::{Stage, UnitState},
};

use super::{ALL, Definition, Lines, Node, Scenario, operator::edits_for, service_name};

/// The machines.
impl Scenario {
    /// Returns what has happened on the machines: `NODE PROGRAM starts`, `is ready`, `stops`, `ended` or `is killed`,
    /// and `NODE is switched off`. The program of a role is `NAME:promoted`.
    #[must_use]
    pub fn trace(&self) -> Lines {
        Lines(self.script().trace.iter().map(|(_, line)| line.clone()).collect())
    }

    /// Forgets the trace so far.
    pub fn clear_trace(&mut self) {
        self.script_mut().trace.clear();
    }

    /// Waits until the trace has lines that match these patterns, in this order.
    #[track_caller]
    pub fn wait_for_trace(&mut self, patterns: &[&str]) {
        self.wait_for(format_args!("{patterns:?} in the trace"), |c| c.trace().contains_in_order(patterns));
    }

    /// Lets all default timeouts expire, and asserts that no program starts meanwhile.
    #[track_caller]
    pub fn assert_nothing_starts(&mut self) {
        let before = self.trace().matching("starts");
        self.pass_timeouts();
        assert_eq!(self.trace().matching("starts"), before);
    }

    /// Returns the nodes on which a resource is active.
    #[must_use]
    pub fn active_on(&self, resource: &str) -> Vec<Node> {
        ALL.into_iter().filter(|node| self.script().resources.contains(&(node.host(), resource.to_owned()))).collect()
    }

    /// Returns whether the agent of a node runs.
    #[must_use]
    pub fn has_agent(&self, node: Node) -> bool {
        self.world.hosts[node.host()].node.is_some()
    }

    /// Waits until an agent has reported such a failure of a service for the history.
    #[track_caller]
    pub fn wait_for_failure(&mut self, node: Node, service: &str, kind: FailureKind) {
        let failure = (node.host(), service_name(service), kind);
        self.wait_for(format_args!("the failure {failure:?}"), |c| c.script().failures.contains(&failure));
    }
}

/// The status.
impl Scenario {
    /// Returns the primary that has quorum.
    #[must_use]
    pub fn primary(&self) -> Option<Node> {
        ALL.into_iter().find(|node| {
            let host = &self.world.hosts[node.host()];
            let core = host.node.as_ref().filter(|_| host.is_awake());
            core.is_some_and(|core| {
                core.primary_lease(host.now(self.world.time)).is_some() && core.recovery_layer().revision().is_some()
            })
        })
    }

    fn primary_core(&self) -> Option<(&quorate_core::Node, quorate_core::types::Now)> {
        let host = &self.world.hosts[self.primary()?.host()];
        Some((host.node.as_ref()?, host.now(self.world.time)))
    }

    /// Returns the status of recovery, which `GetRecovery` serves; none without a primary.
    #[must_use]
    pub fn recovery(&self) -> Option<RecoveryStatus> {
        self.primary_core().and_then(|(core, now)| core.recovery_layer().status(now.at))
    }

    /// Returns the members; none without a primary.
    #[must_use]
    pub fn members(&self) -> Option<Vec<Node>> {
        Some(nodes(self.recovery()?.nodes.iter().map(|node| &node.name)))
    }

    /// Waits until the cluster has quorum with this many members, and all have reported what they run.
    #[track_caller]
    pub fn wait_for_members(&mut self, count: usize) {
        let is_formed = |status: RecoveryStatus| status.nodes.len() == count && status.stage != Stage::Prepare;
        self.wait_for(format_args!("{count} members"), |c| c.recovery().is_some_and(is_formed));
    }

    /// Returns the nodes on which the status shows a service as ready, and on which it is to stay.
    #[must_use]
    pub fn ready_on(&self, service: &str) -> Vec<Node> {
        let units = self.recovery().map(|status| status.units).unwrap_or_default();
        let ready = units.iter().filter(|unit| unit.slot.service.as_str() == service && is_ready(unit));
        nodes(ready.map(|unit| &unit.node))
    }

    /// Waits until a service is ready on one of these nodes, and on no other.
    #[track_caller]
    pub fn wait_on(&mut self, service: &str, nodes: &[Node]) {
        let is_there = |c: &Self| matches!(c.ready_on(service)[..], [node] if nodes.contains(&node));
        self.wait_for(format_args!("{service} on one of {nodes:?}"), is_there);
    }

    /// Waits until all instances that are to run are ready with their newest definition, and all others have ended.
    #[track_caller]
    pub fn settle(&mut self) {
        self.wait_for("the services to settle", |c| {
            let (Some(status), Some(catalog)) = (c.recovery(), c.world.catalog()) else { return false };
            let is_current = |unit: &UnitStatus| {
                let version = catalog.services.get(&unit.slot.service).map(|service| service.version);
                is_ready(unit) && unit.report.as_ref().map(|report| report.version) == version
            };
            let has_ended =
                |unit: &UnitStatus| !unit.wanted && unit.report.as_ref().is_none_or(|of| !of.state.is_live());
            (status.stage, status.catalog) == (Stage::Recovered, catalog.revision)
                && status.unplaced.iter().flat_map(|(_, reasons)| reasons).all(|(_, reason)| follows_stop(reason))
                && status.queued.is_empty()
                && status.units.iter().all(|unit| is_current(unit) || has_ended(unit))
        });
    }

    /// Waits until the rolling change of a service has halted.
    #[track_caller]
    pub fn wait_for_halt(&mut self, service: &str) {
        self.wait_for("the change to halt", |c| c.recovery().is_some_and(|status| status.halted.contains(service)));
    }

    /// Waits until the cluster has recorded the replicas on these nodes, and no others, as in sync.
    #[track_caller]
    pub fn wait_in_sync(&mut self, service: &str, nodes: &[Node]) {
        let key = quorate_core::database::attributes::AttributeKey::in_sync(&service_name(service));
        let names = Vec::from_iter(nodes.iter().map(|node| node.name().to_string()));
        self.wait_for(format_args!("{names:?} to be in sync"), |c| {
            let catalog = c.world.catalog().unwrap_or_default();
            let words = catalog.attributes.value(&key).unwrap_or_default().split(' ');
            words.take_while(|word| !word.contains('=')).eq(&names)
        });
    }

    /// Returns the status of fencing for a node, which `quorate fence list` shows.
    #[must_use]
    pub fn fencing(&self, node: Node) -> Option<NodeFencing> {
        self.recovery()?.fencing.into_iter().find(|entry| entry.node == node.name())
    }

    /// Waits until the fencing of a node is in this stage.
    #[track_caller]
    pub fn wait_for_stage(&mut self, node: Node, stage: FenceStage) {
        let has_stage = |c: &Self| c.fencing(node).is_some_and(|entry| entry.stage == stage);
        self.wait_for(format_args!("{node:?} in the stage {stage:?}"), has_stage);
    }

    /// Returns the explanations in the status, which the CLI prints:
    ///
    /// ```text
    /// db/0 on n1 is Starting: REASON       an instance
    /// db/0 waits on n1: REASON             a start that the stage waits for
    /// db/0 cannot run on n1: OBSTACLE      an instance that can run nowhere
    /// fencing of n1 for [db/0]: REASON     a node, and each of its problems
    /// ```
    #[must_use]
    pub fn status(&self) -> Lines {
        let Some(status) = self.recovery() else { return Lines(Vec::new()) };
        let mut lines = Vec::new();
        for UnitStatus { slot, node, report, .. } in &status.units {
            lines.extend(report.iter().map(|of| format!("{slot:?} on {node} is {:?}: {}", of.state, of.reason)));
        }
        for wait in &status.waits {
            let number = if wait.subject.contains('/') { "" } else { "/0" };
            lines.push(format!("{}{number} waits on {}: {}", wait.subject, wait.node, wait.reason));
        }
        for (slot, obstacles) in &status.unplaced {
            lines.extend(obstacles.iter().map(|(node, obstacle)| format!("{slot:?} cannot run on {node}: {obstacle}")));
        }
        for NodeFencing { node, slots, reason, problems, .. } in &status.fencing {
            lines.extend(
                [reason].into_iter().chain(problems).map(|text| format!("fencing of {node} for {slots:?}: {text}")),
            );
        }
        Lines(lines)
    }

    /// Waits until a line of [`Self::status`] matches a pattern.
    #[track_caller]
    pub fn wait_for_status(&mut self, pattern: &str) {
        self.wait_for(format_args!("{pattern:?} in the status"), |c| c.status().count(pattern) > 0);
    }
}

/// Forecasts. Each line is `INSTANCE FROM -> TO: REASON`, with `none` for no node.
impl Scenario {
    /// Returns what the loss of a node would cause.
    #[must_use]
    #[track_caller]
    pub fn if_lost(&self, node: Node) -> Lines {
        self.forecast(&ForecastScenario { gone: [node.name()].into(), ..<_>::default() })
    }

    /// Returns what the drain of these nodes would cause.
    #[must_use]
    #[track_caller]
    pub fn if_drained(&self, nodes: &[Node]) -> Lines {
        self.forecast(&ForecastScenario { drained: nodes.iter().map(|node| node.name()).collect(), ..<_>::default() })
    }

    /// Returns what these definitions would cause.
    #[must_use]
    #[track_caller]
    pub fn if_defined(&mut self, definitions: impl AsRef<[Definition]>) -> Lines {
        let mut catalog = self.catalog();
        catalog.apply(edits_for(&catalog, definitions.as_ref()));
        self.forecast(&ForecastScenario { catalog: Some(catalog), ..<_>::default() })
    }

    /// Returns the warnings in the plan of a switchover to a node.
    ///
    /// # Errors
    /// The refusal of the primary.
    #[track_caller]
    pub fn switchover_warnings(&self, service: &str, to: Node) -> Result<Lines, DirectiveError> {
        let (core, _) = self.primary_core().ok_or(DirectiveError::NotLeader)?;
        let request = Switchover { service: service_name(service), from: None, to: Some(to.name()), is_forced: false };
        Ok(Lines(core.recovery_layer().plan_switchover(&request)?.warnings))
    }

    #[track_caller]
    fn forecast(&self, question: &ForecastScenario) -> Lines {
        let changes = self.primary_core().and_then(|(core, now)| core.forecast(now, question));
        let line = |PlannedChange { slot, from, to, reason }| {
            let [from, to] = [&from, &to].map(|node| node.as_ref().map_or("none", NodeName::as_str));
            format!("{slot:?} {from} -> {to}: {reason}")
        };
        Lines(changes.expect("only a primary makes forecasts").into_iter().map(line).collect())
    }
}

/// Returns whether an instance runs nowhere only because another service does not run.
fn follows_stop(obstacle: &Obstacle) -> bool {
    matches!(obstacle, Obstacle::MissingColocated(_) | Obstacle::MissingRequirement(_))
}

fn is_ready(unit: &UnitStatus) -> bool {
    unit.wanted && unit.report.as_ref().is_some_and(|report| report.state == UnitState::Ready)
}

fn nodes<'a>(names: impl Iterator<Item = &'a NodeName> + Clone) -> Vec<Node> {
    ALL.into_iter().filter(|node| names.clone().any(|name| *name == node.name())).collect()
}
