//! Identifies the storage resources that two nodes must not use at once, and names the devices that they open.

use std::{collections::BTreeMap, fs, path::Path, process::Command, sync::mpsc, thread, time::Duration};

use quorate_core::types::resource::{Fingerprint, Resource, Storage};
use quorate_proto::v1::{self, service::Kind};
use quorate_systemd::Mount;

use super::ocf::{is_file_system, name};

/// Longest search for a label or a UUID. A disk may hang.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the resource of a definition. It is the same on all nodes.
pub(super) fn resource(from: &v1::Service) -> Resource {
    let (parts, pairs) = match &from.kind {
        Some(Kind::Ocf(agent)) => {
            let name = Some(&from.resource_name).filter(|name| !name.is_empty());
            ([&agent.agent].into_iter().chain(name).collect(), Some(&agent.parameters))
        }
        Some(Kind::Systemd(systemd)) => (vec![&systemd.unit], None),
        Some(Kind::Program(program) | Kind::Task(program)) => {
            (program.command.iter().chain([&program.folder]).collect(), Some(&program.environment))
        }
        Some(Kind::SiteGroup(_)) | None => (Vec::new(), None),
    };
    let pairs: BTreeMap<_, _> = pairs.into_iter().flatten().chain(&from.secrets).collect();
    let parts = parts.into_iter().chain(pairs.into_iter().flat_map(<[_; 2]>::from));
    let fingerprint = Fingerprint::of(parts);
    let probe_target = match &from.kind {
        _ if let Some(path) = mount_point(from) => {
            Some(Fingerprint::of(path.split('/').filter(|part| !part.is_empty())))
        }
        Some(Kind::Ocf(agent)) if !is_storage(agent) && from.fencing() != v1::Fencing::Required => Some(fingerprint),
        _ => None,
    };
    Resource { fingerprint, storage: exclusive(from, str::to_owned), probe_target }
}

/// Returns the storage that a service must not share between nodes. `resolve` gives the name of a path.
pub(super) fn exclusive(from: &v1::Service, resolve: fn(&str) -> String) -> Vec<Storage> {
    match &from.kind {
        _ if from.fencing() == v1::Fencing::None => Vec::new(),
        Some(Kind::Ocf(agent)) => opened_by(agent, resolve),
        _ => Vec::from_iter(
            mount_unit(from).map(|unit| Storage { name: format!("the device of {unit}"), is_part: false }),
        ),
    }
}

/// Returns whether secrets hide the name of the storage.
pub(super) fn is_secret(from: &v1::Service) -> bool {
    let Some(Kind::Ocf(agent)) = from.kind.as_ref().filter(|_| from.fencing() != v1::Fencing::None) else {
        return false;
    };
    let mut with_secrets = agent.clone();
    with_secrets.parameters.extend(from.secrets.clone());
    !from.secrets.is_empty() && opened_by(&with_secrets, str::to_owned) != opened_by(agent, str::to_owned)
}

/// Returns the name of a mount unit.
pub(super) fn mount_unit(from: &v1::Service) -> Option<&String> {
    let Some(Kind::Systemd(v1::SystemdUnit { unit })) = &from.kind else { return None };
    unit.ends_with(".mount").then_some(unit)
}

/// Returns the storage that a mount unit opens on this node.
pub(super) fn mounted_by(mount: &Mount) -> Vec<Storage> {
    let parameters =
        [("device", &mount.device), ("fstype", &mount.kind)].map(|(key, value)| (key.into(), value.clone()));
    let agent = v1::OcfAgent { agent: "heartbeat:Filesystem".into(), parameters: parameters.into() };
    if device_path(&mount.device).starts_with("/dev/") { opened_by(&agent, resolve_links) } else { Vec::new() }
}

/// Returns whether a resource is storage that two nodes must not use at once.
pub(super) fn is_storage(agent: &v1::OcfAgent) -> bool {
    const STORAGE: [&str; 14] = [
        "LVM",
        "LVM-activate",
        "Raid1",
        "VirtualDomain",
        "Xen",
        "ZFS",
        "crypt",
        "drbd",
        "iSCSILogicalUnit",
        "iSCSITarget",
        "iscsi",
        "mdraid",
        "nvmet-namespace",
        "vdo-vol",
    ];
    const NO_BLOCK_DEVICE: [&str; 10] =
        ["ceph", "cifs", "glusterfs", "lustre", "nfs", "nfs4", "none", "overlay", "smbfs", "tmpfs"];
    match name(&agent.agent) {
        Ok((_, "Filesystem")) => {
            agent.parameters.get("fstype").is_none_or(|kind| !NO_BLOCK_DEVICE.contains(&kind.as_str()))
        }
        parts => parts.is_ok_and(|(_, kind)| STORAGE.contains(&kind)),
    }
}

/// Returns the storage that a resource opens, unless that storage is made for several nodes.
fn opened_by(agent: &v1::OcfAgent, resolve: fn(&str) -> String) -> Vec<Storage> {
    let value = |key: &str| agent.parameters.get(key).map(String::as_str);
    let is_shared = matches!(value("fstype"), Some("gfs2" | "ocfs2")) || value("activation_mode") == Some("shared");
    let whole = |noun: &str, name: &str| Storage { name: format!("the {noun} {name}"), is_part: false };
    let volume = |(group, volume): (String, String)| {
        [whole("volume", &format!("{group}/{volume}")), Storage { is_part: true, ..whole("volume group", &group) }]
    };
    let device = |name: &str| -> Vec<Storage> {
        let path = device_path(name);
        let target = resolve(&path);
        let disk = partitioned_disk(&target).map(|disk| Storage { is_part: true, ..whole("device", disk) });
        logical_volume(&path).into_iter().flat_map(volume).chain([whole("device", &target)]).chain(disk).collect()
    };
    let mapping = |name: &str| device(&format!("/dev/mapper/{name}"));
    let kind = name(&agent.agent).ok().filter(|_| is_storage(agent) && !is_shared).map(|(_, kind)| kind);
    let opened = || {
        Some(match kind? {
            "Filesystem" => device(value("device")?),
            "iSCSILogicalUnit" => device(value("path")?),
            "nvmet-namespace" => device(value("backing_path")?),
            "mdraid" => device(value("md_dev")?),
            "Raid1" => {
                value("raiddev").filter(|devices| *devices != "auto")?.split_whitespace().flat_map(device).collect()
            }
            "vdo-vol" => mapping(value("volume")?),
            "drbd" => vec![whole("DRBD resource", value("drbd_resource")?)],
            "crypt" => {
                let backing = value("encrypted_dev")?;
                let tag = if backing.contains(['/', '=']) { "" } else { "UUID=" };
                [device(&format!("{tag}{backing}")), value("crypt_dev").map(mapping).unwrap_or_default()].concat()
            }
            "LVM" => vec![whole("volume group", value("volgrpname")?)],
            // One node owns the whole group in these modes.
            "LVM-activate" if matches!(value("vg_access_mode"), Some("system_id" | "tagging")) => {
                vec![whole("volume group", value("vgname")?)]
            }
            "LVM-activate" => match (value("vgname")?, value("lvname")) {
                (group, Some(name)) => volume((group.into(), name.into())).into(),
                (group, None) => vec![whole("volume group", group)],
            },
            "VirtualDomain" => vec![whole("virtual machine", &resolve(value("config")?))],
            "Xen" => vec![whole("virtual machine", &resolve(value("xmfile")?))],
            "ZFS" => vec![whole("pool", value("pool")?)],
            _ => return None,
        })
    };
    opened().unwrap_or_default()
}

/// Returns the disk of a partition, such as `/dev/sdb1`, `/dev/nvme0n1p1` or `/dev/disk/by-id/NAME-part1`.
fn partitioned_disk(path: &str) -> Option<&str> {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let stem = path.strip_suffix(is_digit)?.trim_end_matches(is_digit);
    let has_letters = ["/dev/sd", "/dev/vd", "/dev/xvd"].iter().any(|prefix| stem.starts_with(prefix));
    let numbered = stem.strip_suffix('p').filter(|disk| disk.ends_with(is_digit));
    let is_kernel_name = stem.matches('/').count() == 2;
    stem.strip_suffix("-part").or(numbered.or(has_letters.then_some(stem)).filter(|_| is_kernel_name))
}

/// Returns the mount point of a `Filesystem` or a mount unit.
pub(super) fn mount_point(from: &v1::Service) -> Option<String> {
    match from.kind.as_ref()? {
        Kind::Ocf(agent) if is_file_system(agent) => agent.parameters.get("directory").cloned(),
        _ => mount_unit(from)?.strip_suffix(".mount").map(unit_path),
    }
}

/// Returns the path that the name of a unit stands for. Only dashes are unescaped.
fn unit_path(name: &str) -> String {
    format!("/{}", name.replace('-', "/").replace(r"\x2d", "-"))
}

/// Returns the path of a device that is given as for `mount`.
#[must_use]
pub fn device_path(device: &str) -> String {
    const TAGS: [(&str, &str); 8] = [
        ("--uuid", "uuid"),
        ("--label", "label"),
        ("UUID=", "uuid"),
        ("-U", "uuid"),
        ("LABEL=", "label"),
        ("-L", "label"),
        ("PARTUUID=", "partuuid"),
        ("PARTLABEL=", "partlabel"),
    ];
    let tagged = |(tag, folder): (&str, &str)| {
        Some(format!(
            "/dev/disk/by-{folder}/{}",
            device.strip_prefix(tag)?.trim_start_matches('=').trim().trim_matches('"')
        ))
    };
    TAGS.into_iter().find_map(tagged).unwrap_or_else(|| device.to_owned())
}

/// Returns a path without the links that exist on this node. Blocks.
#[must_use]
pub fn resolve_links(path: &str) -> String {
    let target = fs::canonicalize(path).ok().or_else(|| fs::canonicalize(find_tag(path)?).ok());
    target.map_or_else(|| path.to_owned(), |path| path.display().to_string())
}

/// Returns the device that a link for a label or a UUID would name, on a node without udev. `mount` searches the disks there, too. Blocks.
fn find_tag(link: &str) -> Option<String> {
    let (kind, value) = link.strip_prefix("/dev/disk/by-")?.split_once('/')?;
    if !["label", "uuid", "partlabel", "partuuid"].contains(&kind) || Path::new("/run/udev/control").exists() {
        return None;
    }
    let (tag, (sender, result)) = (format!("{}={value}", kind.to_uppercase()), mpsc::channel());
    thread::spawn(move || sender.send(Command::new("findfs").env("PATH", "/usr/sbin:/sbin").arg(tag).output()));
    let output = result.recv_timeout(SEARCH_TIMEOUT).ok()?.ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim_end().to_owned())
}

/// Returns the volume group and the volume of `/dev/GROUP/VOLUME` or `/dev/mapper/GROUP-VOLUME`. They exist only where they are active.
fn logical_volume(path: &str) -> Option<(String, String)> {
    let (folder, name) = path.strip_prefix("/dev/")?.split_once('/').filter(|(_, name)| !name.contains('/'))?;
    if folder != "mapper" {
        return Some((folder.to_owned(), name.to_owned()));
    }
    // The device mapper doubles each hyphen of the two names.
    let name = name.replace("--", "/");
    name.split_once('-').map(|(group, volume)| (group.replace('/', "-"), volume.replace('/', "-")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(kind: &str, parameters: &[(&str, &str)]) -> Vec<String> {
        let parameters = parameters.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let opened = opened_by(&v1::OcfAgent { agent: format!("heartbeat:{kind}"), parameters }, resolve_links);
        opened.into_iter().map(|storage| storage.name).collect()
    }

    #[test]
    fn spellings_of_a_device_give_one_name() {
        let first = |device| names("Filesystem", &[("device", device)]).remove(0);
        assert_eq!(first("/dev/mapper/my--vg-lv"), "the volume my-vg/lv");
        assert_eq!(first("/dev/my-vg/lv"), "the volume my-vg/lv");
        assert_eq!(first("UUID=\"12\""), first("/dev/disk/by-uuid/12"));
        assert_eq!(first("-U 12"), first("/dev/disk/by-uuid/12"));
        assert_eq!(first("/proc/self/root/dev/null"), "the device /dev/null");
    }

    #[test]
    fn different_agents_give_a_device_one_name() {
        let name = names("Filesystem", &[("device", "/dev/md0")]);
        for (kind, key) in
            [("iSCSILogicalUnit", "path"), ("mdraid", "md_dev"), ("Raid1", "raiddev"), ("crypt", "encrypted_dev")]
        {
            assert_eq!(names(kind, &[(key, "/dev/md0")]), name, "{kind}");
        }
        let crypt = names("crypt", &[("encrypted_dev", "12"), ("crypt_dev", "data")]);
        assert_eq!(crypt, ["the device /dev/disk/by-uuid/12", "the device /dev/mapper/data"]);
    }

    #[test]
    fn partitions_and_volumes_name_their_whole() {
        for (disk, number) in [("/dev/sdp", "12"), ("/dev/nvme0n1", "p1"), ("/dev/disk/by-id/a", "-part1")] {
            assert_eq!((partitioned_disk(&format!("{disk}{number}")), partitioned_disk(disk)), (Some(disk), None));
        }
        assert_eq!(partitioned_disk("/dev/loop0"), None);
        let volume = [("vgname", "a"), ("lvname", "b"), ("vg_access_mode", "system_id")];
        assert_eq!(names("LVM-activate", &volume), ["the volume group a"]);
    }

    #[test]
    fn all_forms_of_a_tag_name_one_device() {
        for device in ["UUID=x", "-U x", "-Ux", "--uuid x", "--uuid=x"] {
            assert_eq!(device_path(device), "/dev/disk/by-uuid/x");
        }
    }

    #[test]
    fn mount_unit_names_its_folder() {
        assert_eq!(unit_path(r"srv-my\x2ddata"), "/srv/my-data");
    }

    #[test]
    fn storage_for_several_nodes_has_no_name() {
        assert!(names("Filesystem", &[("device", "/dev/a"), ("fstype", "gfs2")]).is_empty());
        assert!(names("Filesystem", &[("device", "host:/a"), ("fstype", "nfs")]).is_empty());
        assert!(names("LVM-activate", &[("vgname", "a"), ("activation_mode", "shared")]).is_empty());
    }
}
