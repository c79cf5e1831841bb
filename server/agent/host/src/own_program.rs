//! The path of the executable that this process runs.

/// The path by which a process starts its own executable.
///
/// A package upgrade puts another program at the path that this one was started from. The kernel resolves this path for the
/// process that executes it, so a child of this process starts the same version, even after the file was replaced or removed.
pub const OWN_PROGRAM: &str = "/proc/self/exe";
