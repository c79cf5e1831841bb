//! A cluster in memory, as the service `db` on node n1 sees it. Nodes n1 and n2 are members, and n3 is lost.

use std::cell::RefCell;

use quorate_agent_pacemaker::{Cluster, Code, Environment, Failure, Output, run};
use quorate_proto::v1::{Attribute, Recovery, Service};

#[derive(Default)]
pub struct Fake {
    pub attributes: RefCell<Vec<Attribute>>,
    pub services: Vec<Service>,
    pub recovery: Recovery,
    pub is_cut_off: bool,
}

pub fn environment() -> Environment {
    Environment::from_iter([
        ("QUORATE_NODE", "n1"),
        ("OCF_RESOURCE_INSTANCE", "db"),
        ("OCF_RESKEY_crm_feature_set", "3.19.0"),
        ("OCF_RESKEY_port", "5432"),
        ("OCF_RESKEY_CRM_meta_notify", "true"),
        ("OCF_RESKEY_CRM_meta_master_max", "1"),
    ])
}

/// Runs a command line whose words are separated by single spaces.
pub fn call(line: &str, environment: &Environment, cluster: &dyn Cluster) -> Result<Output, Failure> {
    let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
    run(&words[0], &words[1..], environment, cluster)
}

impl Fake {
    pub fn call(&self, line: &str) -> Result<Output, Failure> {
        call(line, &environment(), self)
    }

    #[track_caller]
    pub fn stdout(&self, line: &str) -> String {
        self.call(line).unwrap().stdout
    }

    #[track_caller]
    pub fn code(&self, line: &str) -> Code {
        self.call(line).unwrap_err().code
    }

    fn with_quorum<T>(&self, answer: T) -> Result<T, Failure> {
        if self.is_cut_off { Err(Failure::new(Code::Unavailable, "no quorum")) } else { Ok(answer) }
    }
}

impl Cluster for Fake {
    fn attributes(&self, name: &str) -> Result<Vec<Attribute>, Failure> {
        let all = self.attributes.borrow();
        self.with_quorum(all.iter().filter(|attribute| name.is_empty() || attribute.name == name).cloned().collect())
    }

    fn set_attribute(&self, attribute: Attribute, delete: bool) -> Result<(), Failure> {
        self.with_quorum(())?;
        let key = |attribute: &Attribute| Attribute { value: String::new(), ..attribute.clone() };
        let mut all = self.attributes.borrow_mut();
        all.retain(|other| key(other) != key(&attribute));
        all.extend((!delete).then_some(attribute));
        Ok(())
    }

    fn recovery(&self) -> Result<Recovery, Failure> {
        self.with_quorum(self.recovery.clone())
    }

    fn services(&self) -> Result<Vec<Service>, Failure> {
        self.with_quorum(self.services.clone())
    }

    fn members(&self) -> Result<Vec<String>, Failure> {
        Ok(vec!["n2".into(), "n1".into()])
    }

    fn known_nodes(&self) -> Result<Vec<String>, Failure> {
        Ok(vec!["n1".into(), "n2".into(), "n3".into()])
    }

    fn has_quorum(&self) -> Result<bool, Failure> {
        Ok(!self.is_cut_off)
    }
}
