//! Generates `proto/src/gen/` from the `.proto` files, with protox in the place of protoc.
//!
//! `cargo run -p quorate-codegen` writes the stubs; its test compares them with what is there.

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

/// The schema, relative to `proto/`.
const FILES: &[&str] = &[
    "quorate/v1/common.proto",
    "quorate/v1/errors.proto",
    "quorate/v1/rights.proto",
    "quorate/v1/access.proto",
    "quorate/v1/membership.proto",
    "quorate/v1/event.proto",
    "quorate/v1/quorum.proto",
    "quorate/v1/session.proto",
    "quorate/v1/name.proto",
    "quorate/v1/value.proto",
    "quorate/v1/etcd.proto",
    "quorate/v1/lock.proto",
    "quorate/v1/election.proto",
    "quorate/v1/barrier.proto",
    "quorate/v1/call.proto",
    "quorate/v1/fencing.proto",
    "quorate/v1/recovery.proto",
    "quorate/v1/role.proto",
    "quorate/v1/admission.proto",
    "quorate/v1/hierarchy.proto",
    "quorate/v1/admin.proto",
    "quorate/peer/v1/words.proto",
    "quorate/peer/v1/coordination.proto",
    "quorate/peer/v1/recovery.proto",
    "quorate/peer/v1/peer.proto",
    "quorate/store/v1/access.proto",
    "quorate/store/v1/fencing.proto",
    "quorate/store/v1/etcd.proto",
    "quorate/store/v1/database.proto",
    "quorate/store/v1/seat.proto",
    "quorate/store/v1/admission.proto",
];

/// The schema of etcd's protocol.
const ETCD_FILES: [&str; 4] = ["etcd/kv.proto", "etcd/rpc.proto", "etcd/lock.proto", "etcd/election.proto"];

/// The packages that are not public. Their messages are stored in files, or can come from any sender that knows the
/// port and so are decoded with limits.
const INTERNAL: [&str; 2] = ["quorate.peer.v1", "quorate.store.v1"];

fn main() -> Result<()> {
    let root = root()?;
    let committed = output_folder(&root);
    fs::create_dir_all(&committed)?;
    for (name, content) in generate(&root)? {
        fs::write(committed.join(name), content)?;
    }
    Ok(())
}

/// Returns the path of `proto/`. It is read at run time, because several copies of the tree may share a target folder.
fn root() -> Result<PathBuf> {
    let manifest_dir = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from).context("run it through cargo")?;
    Ok(manifest_dir.parent().context("codegen lies in proto/")?.to_owned())
}

fn output_folder(root: &Path) -> PathBuf {
    root.join("src/gen")
}

/// Generates the stubs and the descriptor set of the schema under `root`, keyed by file name.
fn generate(root: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let temp = tempfile::tempdir()?;
    let out = temp.path();
    let mut compiler = protox::Compiler::new([root])?;
    compiler.include_source_info(true).include_imports(true);
    compiler.open_files(FILES)?;
    fs::write(out.join("descriptors.bin"), compiler.encode_file_descriptor_set())?;
    let (mut public, mut peer) = (compiler.file_descriptor_set(), compiler.file_descriptor_set());
    public.file.retain(|file| !INTERNAL.contains(&file.package()));
    peer.file.retain(|file| INTERNAL.contains(&file.package()));
    let stubs = || tonic_prost_build::configure().out_dir(out);
    // The later of two fencing tokens compares greater: by epoch, then by counter, in the order of their fields.
    let ordered = stubs().type_attribute("quorate.v1.Token", "#[derive(PartialOrd, Ord)]");
    ordered
        .codec_path("crate::public_codec::PublicCodec")
        .compile_fds(public)
        .context("cannot generate the public stubs")?;
    // The codec finds a message in the schema by its name.
    let mut config = prost_build::Config::new();
    config.enable_type_names();
    // The transport opens its connections itself.
    let internal = stubs().codec_path("crate::codec::PeerCodec").build_transport(false);
    internal.compile_fds_with_config(peer, config).context("cannot generate the stubs for peers")?;
    generate_etcd(root, out)?;
    read_all(out)
}

/// Generates the stubs of etcd's protocol, and the descriptor set from which its JSON gateway converts messages.
fn generate_etcd(root: &Path, out: &Path) -> Result<()> {
    let mut compiler = protox::Compiler::new([root])?;
    compiler.open_files(ETCD_FILES)?;
    fs::write(out.join("etcd_descriptors.bin"), compiler.encode_file_descriptor_set())?;
    let mut compiler = protox::Compiler::new([root])?;
    compiler.include_source_info(true).open_files(ETCD_FILES)?;
    let stubs = tonic_prost_build::configure().out_dir(out).codec_path("crate::public_codec::PublicCodec");
    stubs.build_transport(false).compile_fds(compiler.file_descriptor_set()).context("cannot generate etcd's stubs")
}

fn read_all(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let entry = entry?;
        files.insert(PathBuf::from(entry.file_name()), fs::read(entry.path())?);
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{generate, output_folder, read_all, root};

    #[test]
    fn committed_stubs_match_schema() {
        let root = root().unwrap();
        let same = generate(&root).unwrap() == read_all(&output_folder(&root)).unwrap();
        assert!(same, "proto/src/gen differs from the schema: run `make fix` and commit the result");
    }
}
