//! Quorate cluster for the benchmark of durable values.

use std::{ops::Range, path::PathBuf};

use quorate_proto::v1::{
    ChangeValuesRequest, GetValueRequest, ValueEdit, value_edit::Edit, value_service_client::ValueServiceClient,
};
use quorate_tests::Plan;
use tonic::transport::Channel;

use super::{MEMBERS, Store, path, value};

/// Running agents.
pub(super) struct Cluster {
    agents: quorate_tests::Cluster,
    client: ValueServiceClient<Channel>,
}

impl Cluster {
    /// Starts the agents, and waits until they have quorum.
    pub(super) async fn start() -> Self {
        let agents = Plan::new(MEMBERS).with_quorum().start();
        agents.quorum_all().await;
        let holder = agents.primary().await;
        let address = format!("http://{}", agents.agent(&holder).api());
        let channel = Channel::from_shared(address).expect("an address").connect_lazy();
        Self { agents, client: ValueServiceClient::new(channel) }
    }
}

impl Store for Cluster {
    async fn write(&mut self, numbers: Range<usize>) -> Result<(), String> {
        let edit = |number| ValueEdit { path: path(number), edit: Some(Edit::Put(value(number))) };
        let request = ChangeValuesRequest { edits: numbers.map(edit).collect(), ..<_>::default() };
        self.client.change_values(request).await.map(drop).map_err(|error| error.to_string())
    }

    async fn read(&mut self, number: usize) -> Result<(), String> {
        let request = GetValueRequest { path: path(number), ..<_>::default() };
        let response = self.client.get_value(request).await.map_err(|error| error.to_string())?;
        let stored = response.into_inner().value.is_some_and(|stored| stored.value == value(number));
        if stored { Ok(()) } else { panic!("value {number} is lost") }
    }

    async fn restart(&mut self) -> Result<(), String> {
        let names: Vec<String> = self.agents.agents().iter().map(|agent| agent.name().to_owned()).collect();
        names.iter().for_each(|name| self.agents.agent_mut(name).sigkill());
        names.iter().for_each(|name| self.agents.agent_mut(name).restart());
        Ok(())
    }

    fn members(&self) -> Vec<(u32, PathBuf)> {
        self.agents.agents().iter().map(|agent| (agent.pid(), agent.spec().data.clone())).collect()
    }
}
