//! A memory limit that an agent reads, but that the kernel does not enforce. It needs root.

use crate::agent::Spec;

/// Gives the agent that is to be started control groups of its own, whose root has this limit in bytes.
pub fn show_memory_limit(spec: &mut Spec, bytes: u64) {
    let script = format!(
        "mount -t tmpfs tmpfs /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory && \
         echo {bytes} | tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes && exec \"$@\""
    );
    spec.launcher = ["unshare", "--mount", "sh", "-c", &script, "sh"].map(str::to_owned).to_vec();
}
