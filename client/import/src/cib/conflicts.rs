//! Refuses services that Pacemaker allows but Quorate does not: those that share a systemd unit or storage.

use std::collections::BTreeMap;

use super::Converter;
use crate::model::{Count, Kind, Service};

/// Resource agents for storage, each with the parameter that names it.
const STORAGE_PARAMETERS: [(&str, &str); 9] = [
    ("Filesystem", "device"),
    ("Raid1", "raiddev"),
    ("mdraid", "md_dev"),
    ("iSCSILogicalUnit", "path"),
    ("drbd", "drbd_resource"),
    ("LVM", "volgrpname"),
    ("ZFS", "pool"),
    ("VirtualDomain", "config"),
    ("Xen", "xmfile"),
];

impl Converter<'_> {
    pub(super) fn refuse_conflicts(&mut self) {
        let (mut units, mut storages, mut conflicts) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (index, service) in
            self.cluster.services.iter().enumerate().filter(|(_, service)| service.inactive.is_none())
        {
            if let Kind::Systemd(unit) = &service.kind
                && let Some(other) = units.insert(unit, index)
            {
                conflicts.extend([index, other].map(|index| (index, "a systemd unit can belong to only one service")));
            }
            let Some(storage) = storage(service) else { continue };
            if !matches!(service.count, Count::Single | Count::Instances(1)) {
                conflicts.insert(index, "several nodes would use this storage at once: check that, and choose fencing");
            } else if let Some(other) =
                storages.insert(storage, index).filter(|other| self.root(*other) != self.root(index))
            {
                conflicts.extend([index, other].map(|index| (index, "a service on another node may use this storage")));
            }
        }
        conflicts.into_iter().for_each(|(index, reason)| self.refuse_service(index, reason));
    }
}

/// Returns the name of the storage that only one node may use at a time.
fn storage(service: &Service) -> Option<&String> {
    let (agent, parameter) = STORAGE_PARAMETERS.into_iter().find(|(agent, _)| *agent == service.agent_type())?;
    let is_block_device = |name: &&String| name.starts_with("/dev/") || name.starts_with('-') || name.contains('=');
    service.parameters.plain.get(parameter).filter(|name| agent != "Filesystem" || is_block_device(name))
}
