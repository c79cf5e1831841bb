//! Tests of `quorate value copy-etcd`, with the listener of another cluster as its source.

use quorate::{Attempt, Safety, v1};
use quorate_proto::etcd::etcdserverpb as pb;
use quorate_tests::{MAX_WAIT, Output, etcd::Etcd, wait_for, web::http};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tonic::Code;

use crate::values::{etcd::start, support::*};

#[tokio::test]
async fn copy_keeps_revisions_and_leases_and_replaces_only_when_asked() {
    let ((_old, source), (cluster, target)) = tokio::join!(start(1), start(1));
    let (lease, unused) = (source.grant(800).await.unwrap(), source.grant(3600).await.unwrap());
    for number in 0..150 {
        let value = vec![number; if number % 50 == 0 { MIB } else { 10 }];
        source.put(&format!("/{}/{number}", number % 2), &value, if number < 3 { lease } else { 0 }).await.unwrap();
    }
    let last = source.put("/0/0", b"again", lease).await.unwrap();
    let (cli, keys, from) = (cluster.cli(&["n1"]), source.all().await, format!("--from={}", source.address));
    let copy = async |flags: &[&str]| cli.run(&[&["value", "copy-etcd", &from], flags].concat()).await;
    assert_eq!(
        copy(&["--dry-run"]).await.stdout,
        "150 keys and 2 leases of revision 152 can be copied; nothing was changed\n"
    );
    assert_eq!(copy(&["--prefix=/1/"]).await.stdout, "75 keys and 1 lease of revision 152 copied\n");
    let later = last + 100_000;
    let (mut resumed, _) = target.watch("/", later).await.unwrap();
    assert!(resumed.next().await.unwrap().compact_revision > later, "a reader has stayed at the old etcd");
    copy(&[]).await.assert_exit(5, "use --replace");
    copy(&["--replace"]).await.assert_exit(2, "add --yes");
    let unreachable = ["value", "copy-etcd", "--replace", "--yes", "--from", cluster.agent("n1").api()];
    assert!(cli.run(&unreachable).await.stderr.contains("nothing was changed"));
    copy(&["--replace", "--yes", "--prefix=/typo/"]).await.assert_exit(4, "nothing was changed");
    let itself = ["value", "copy-etcd", "--replace", "--yes", "--prefix=/1/1", "--from", &target.address];
    cli.run(&itself).await.assert_exit(5, "this cluster itself");
    assert!(target.all().await == keys[75..]);

    copy(&["--replace", "--yes"]).await.assert_exit(0, "");
    let mut copied = target.all().await;
    for (copy, key) in copied.iter_mut().zip(&keys) {
        assert!(std::mem::replace(&mut copy.mod_revision, key.mod_revision) > last, "the first copy had the number");
    }
    assert!(copied == keys && target.put("/new", b"", unused).await.unwrap() > last);
    assert_eq!(cli.stdout(&["value", "get", "--etcd", "/0/0"]).await, "again");
    cli.run(&["value", "get", "/0/0/x", "--etcd"]).await.assert_exit(4, "there is no key");
    copy(&["--replace", "--yes"]).await.assert_exit(0, "the copied leases cannot be renewed");
}

#[tokio::test]
async fn incomplete_copy_fails_the_health_check_and_marks_backups() {
    let (cluster, etcd) = start(1).await;
    let (cli, folder) = (cluster.cli(&["n1"]), tempfile::tempdir().unwrap());
    let [file, complete] = ["backup", "complete"].map(|name| folder.path().join(name).display().to_string());
    cli.wait_for_success(&["backup", &complete]).await;
    let batch = v1::ImportEtcdKeysRequest { source_revision: 5, more: true, ..<_>::default() };
    let import = |attempt: Attempt| {
        let request = attempt.request(batch.clone());
        async move { attempt.etcd().import_etcd_keys(request).await }
    };
    client(&cluster).call(Safety::AtMostOnce, import).await.unwrap();
    let lease = etcd.leases().lease_time_to_live(pb::LeaseTimeToLiveRequest { id: 1, keys: false }).await;
    assert_eq!(lease.unwrap_err().code(), Code::FailedPrecondition, "a later batch may have the lease");
    for path in ["GET /health", "GET /readyz"] {
        let response = http(&etcd.address, path, &[]).await;
        assert!(response.contains("503") && response.contains("is incomplete"), "{response}");
    }
    cli.wait_for_output(&["status"], "etcd's keys is incomplete").await;
    cli.run(&["backup", "--force", "--allow-incomplete", &complete]).await.assert_exit(2, "is kept");
    assert!(!quorate_backup::verify(std::fs::File::open(&complete).unwrap()).unwrap().etcd_copy_incomplete);
    for command in [&["backup"][..], &["backup", "--verify"], &["restore", "--yes", "--allow-etcd-rollback"]] {
        for (flags, code) in [(&[file.as_str()][..], 5), (&[&file, "--allow-incomplete"], 0)] {
            cli.run(&[command, flags].concat()).await.assert_exit(code, "an incomplete copy of etcd's keys");
        }
    }
}

/// Copies a source to a new cluster, and runs `meanwhile` between the read and the check for changes.
async fn copy_during(source: &Etcd, flags: &[&str], meanwhile: impl Future<Output = ()>) -> (Output, usize) {
    let ((cluster, target), proxy) = (start(1).await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    let (cli, from) = (cluster.cli(&["n1"]), format!("--from={}", proxy.local_addr().unwrap()));
    let forward = async {
        let (mut client, _) = proxy.accept().await.unwrap();
        let mut server = TcpStream::connect(&source.address).await.unwrap();
        let (mut request, mut response) = (Vec::new(), Vec::new());
        while !response.windows(4).any(|bytes| bytes == b"page") {
            client.write_all(&std::mem::take(&mut response)).await.unwrap();
            tokio::select! {
                _ = client.read_buf(&mut request) => server.write_all(&std::mem::take(&mut request)).await.unwrap(),
                _ = server.read_buf(&mut response) => {}
            }
        }
        meanwhile.await;
        client.write_all(&response).await.unwrap();
        let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
    };
    let args = [&["value", "copy-etcd", &from], flags].concat();
    let (output, ()) = tokio::join!(cli.run(&args), forward);
    (output, target.all().await.len())
}

#[tokio::test]
async fn copy_of_a_source_that_changes_is_refused_unless_a_lease_has_ended() {
    let (_cluster, source) = start(1).await;
    let id = source.grant(3600).await.unwrap();
    for (key, lease) in [("/a", 0), ("/b", 0), ("/leased", id)] {
        source.put(key, b"page", lease).await.unwrap();
    }
    let revoke = async { _ = source.leases().lease_revoke(pb::LeaseRevokeRequest { id }).await.unwrap() };
    let (output, _) = copy_during(&source, &[], revoke).await;
    assert_eq!((output.code, output.stderr.as_str()), (0, ""));

    let delete = pb::DeleteRangeRequest { key: "/b".into(), ..<_>::default() };
    let (output, keys) = copy_during(&source, &[], async { _ = source.kv().delete_range(delete).await.unwrap() }).await;
    assert!(output.code == 5 && keys == 0, "{output:?}");
    for (flags, expected) in [(&[][..], (5, 0)), (&["--allow-changed-source"], (0, 1))] {
        let (output, keys) =
            copy_during(&source, flags, async { _ = source.put("/a", b"page", 0).await.unwrap() }).await;
        assert_eq!((output.code, keys), expected, "{output:?}");
    }
}

#[tokio::test]
async fn displaced_copy_gets_no_advice_to_replace_the_keys() {
    let (cluster, _) = start(1).await;
    let import = async |expected_revision, more| {
        let batch =
            v1::ImportEtcdKeysRequest { expected_revision, replace: true, source_revision: 5, more, ..<_>::default() };
        let call = |attempt: Attempt| {
            let request = attempt.request(batch.clone());
            async move { attempt.etcd().import_etcd_keys(request).await }
        };
        client(&cluster).call(Safety::AtMostOnce, call).await
    };
    let first = import(0, true).await.unwrap().header.unwrap().revision;
    import(0, false).await.unwrap();
    let error = import(first, false).await.unwrap_err().to_string();
    assert!(error.contains("another copy") && !error.contains("--replace"), "{error}");
}

#[tokio::test]
async fn copy_names_a_compaction_during_its_read() {
    let (cluster, source) = start(1).await;
    let compact = async {
        loop {
            let revision = source.put("/a", b"", 0).await.unwrap();
            source.kv().compact(pb::CompactionRequest { revision, physical: false }).await.unwrap();
        }
    };
    let (cli, args) = (cluster.cli(&["n1"]), ["value", "copy-etcd", "--dry-run", "--from", &source.address]);
    let fail = wait_for("a failed copy", MAX_WAIT, async || {
        Some(cli.run(&args).await).filter(|output| output.stdout.is_empty()).ok_or("it has succeeded")
    });
    tokio::select! {
        () = compact => {}
        output = fail => output.assert_exit(5, "during the read: stop its clients"),
    }
}
