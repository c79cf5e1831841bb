//! Tests of `quorate value`: ranges, history, leases, watches, exports and fences.

use std::{fs, process::Command};

use quorate_tests::{Plan, agent_program, wait_until};

use crate::cli::support::single_node;

fn split_args(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[tokio::test]
async fn ranges_are_deleted_and_stay_readable_at_older_revision() {
    let (_cluster, cli) = single_node().await;
    let old = cli.json(&split_args("value txn --put a/1=x --put a/2=x --put a/3=x --put b=x")).await["revision"].take();
    for (refused, code) in [("b --if-revision 99", 5), ("--prefix ", 2), ("--prefix a/ --end ", 2), ("b --end c", 2)] {
        assert_eq!(cli.run(&split_args(&format!("value delete {refused}"))).await.code, code, "{refused}");
    }
    assert_eq!(cli.json(&split_args("value delete --prefix a/ --start a/2")).await["changed"], 2);
    assert_eq!(cli.stdout(&split_args("value list --paths-only")).await, "a/1\nb\n");
    assert_eq!(cli.stdout(&split_args(&format!("value count --end a/3 --revision {old}"))).await, "2\n");
    assert_eq!(cli.stdout(&split_args(&format!("value get a/3 --revision {old}"))).await, "x");
    assert_eq!(cli.json(&split_args(&format!("value delete b --if-revision {old}"))).await["changed"], 1);
    assert_eq!(cli.json(&split_args("value delete --all --yes")).await["changed"], 1);
}

#[tokio::test]
async fn values_end_with_their_lease() {
    let (_cluster, cli) = single_node().await;
    let lease: u64 = cli.stdout(&split_args("value lease grant 10m")).await.trim().parse().unwrap();
    cli.stdout(&split_args(&format!("value put a x --lease {lease}"))).await;
    cli.stdout(&split_args(&format!("value txn --put b=x --lease {lease}"))).await;
    cli.stdout(&split_args("value put c x --ttl 1s")).await;
    assert_eq!(cli.json(&split_args(&format!("value lease renew {lease}"))).await["ttl_seconds"], 600.0);
    assert_eq!(cli.json(&split_args(&format!("value lease revoke {lease}"))).await["changed"], 2);
    assert_eq!(cli.run(&split_args(&format!("value lease show {lease}"))).await.code, 4);
    wait_until("the value expires", async || cli.stdout(&split_args("value count")).await == "0\n").await;
}

#[tokio::test]
async fn watch_of_one_path_starts_after_revision_or_cursor() {
    let (_cluster, cli) = single_node().await;
    let old = cli.json(&split_args("value put a 1")).await["revision"].take();
    for change in ["value put ab 1", "value put a 2", "value delete a"] {
        cli.stdout(&split_args(change)).await;
    }
    let put = cli.follow(&split_args(&format!("value watch a --exact --previous --after-revision {old}"))).next().await;
    assert!(put["value"]["value"] == "2" && put["previous"]["value"] == "1", "{put}");
    let next = cli.follow(&["value", "watch", "a", "--cursor", put["cursor"].as_str().unwrap()]).next().await;
    assert_eq!(next["event"], "deleted");
}

#[tokio::test]
async fn only_local_reads_work_without_quorum() {
    let mut cluster = Plan::new(3).form_quorate().await;
    let cli = cluster.cli(&["n1"]);
    cli.stdout(&split_args("value put a 1")).await;
    cli.wait_for_success(&split_args("value get a --local")).await;
    cluster.agent_mut("n2").sigkill();
    cluster.agent_mut("n3").sigkill();
    wait_until("quorum is lost", async || cli.run(&split_args("value get a --timeout 1s")).await.code != 0).await;
    assert_eq!(cli.stdout(&split_args("value get a --local")).await, "1");
    let reads = ["value get a", "value list", "names", "sessions", "barrier list", "lock a --show", "elect a --show"];
    let check = async |read| {
        let current = cli.run(&split_args(read)).await;
        assert!(current.code != 0 && current.stderr.contains("--local"), "{read}: {current:?}");
        cli.run(&split_args(&format!("{read} --local"))).await.assert_exit(0, "");
    };
    futures_util::future::join_all(reads.map(check)).await;
    for export in ["fence show", "access rules"] {
        cli.run(&split_args(export)).await.assert_exit(13, "may lack confirmed changes");
    }
}

#[tokio::test]
async fn import_restores_export_exactly_and_writes_nothing_of_cut_file() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let [bytes, export, cut] = ["bytes", "export", "cut"].map(|name| folder.path().join(name).display().to_string());
    let content: Vec<u8> = (0..=255).cycle().take(1 << 20).collect();
    fs::write(&bytes, &content).unwrap();
    for path in ["a", "b", "ü/c d"] {
        cli.stdout(&["value", "put", path, "--file", &bytes]).await;
    }
    assert_eq!(cli.json(&["value", "export", "--file", &export]).await["value_count"], 3);
    cli.stdout(&split_args("value delete --all --yes")).await;
    fs::write(&cut, fs::read_to_string(&export).unwrap().trim_end().rsplit_once('\n').unwrap().0).unwrap();
    cli.run(&["value", "import", &cut]).await.assert_exit(2, "cut short");
    assert_eq!(cli.stdout(&split_args("value count")).await, "0\n");
    assert_eq!(cli.stdout(&["value", "import", &export]).await, "3 values imported\n");
    assert!(cli.start(&["value", "get", "ü/c d"]).wait_with_output().await.unwrap().stdout == content);
}

#[tokio::test]
async fn export_that_lacks_hidden_paths_needs_a_flag() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let [key, file] = ["key", "export"].map(|name| folder.path().join(name).display().to_string());
    for line in ["access grant reader see", "access grant owner see", "access space set secret --owner owner"] {
        cli.stdout(&split_args(line)).await;
    }
    fs::write(&key, cli.json(&split_args("access key create reader")).await["secret"].as_str().unwrap()).unwrap();
    let export =
        async |flags: &[&str]| cli.run(&[&["--key-file", &key, "value", "export", "-f", &file], flags].concat()).await;
    export(&[]).await.assert_exit(5, "--allow-incomplete");
    assert!(!fs::exists(&file).unwrap());
    export(&["--allow-incomplete"]).await.assert_exit(0, "hide some paths");
    export(&["open/", "--force"]).await.assert_exit(0, "");
}

#[tokio::test]
async fn nested_command_is_fenced_by_each_grant() {
    let (_cluster, cli) = single_node().await;
    let program = agent_program().with_file_name("quorate").display().to_string();
    let nested = async |script: &str| {
        // With this time to live, no keep-alive tells a holder of its loss before the script ends.
        let line = "lock outer --ttl 1h -- Q elect middle --ttl 1h -- Q bind inner x --ttl 1h -- sh -c";
        let args = split_args(line).into_iter().chain([script, "Q"]).map(|arg| if arg == "Q" { &program } else { arg });
        cli.run(&args.collect::<Vec<_>>()).await
    };
    let held = nested("$0 value put a 1 --fenced").await;
    assert_eq!(held.code, 0, "{held:?}");
    for name in ["outer", "middle", "inner"] {
        let lost = nested(&format!("$0 free {name} --release-now --yes && $0 value put a 2 --fenced")).await;
        assert!(lost.stderr.contains("NAME_NOT_HELD"), "{name}: {lost:?}");
    }
}

#[tokio::test]
async fn bounds_without_prefix_need_all() {
    let (_cluster, cli) = single_node().await;
    cli.stdout(&split_args("value txn --put a=x --put z=x")).await;
    for bound in ["--start", "--end"] {
        assert_eq!(cli.run(&["value", "delete", "--prefix", "", bound, "m"]).await.code, 2);
    }
    cli.stdout(&split_args("value delete --all --end m --yes")).await;
    assert_eq!(cli.stdout(&split_args("value list --paths-only")).await, "z\n");
}

#[tokio::test]
async fn one_pipe_fills_several_values() {
    let (_cluster, cli) = single_node().await;
    let program = agent_program().with_file_name("quorate").display().to_string();
    let script = "echo hi | $0 value txn --put-file a=- --put-file b=- --put-file c=/dev/stdin --put-file d=/dev/null";
    cli.stdout(&["lock", "shell", "--", "sh", "-c", script, &program]).await;
    for (path, expected) in [("a", "hi\n"), ("b", "hi\n"), ("c", "hi\n"), ("d", "")] {
        assert_eq!(cli.stdout(&["value", "get", path]).await, expected, "{path}");
    }
}

#[tokio::test]
async fn force_replaces_only_regular_files() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let script = "echo old >file && ln -s file link && ln -s missing dangling && mkfifo pipe";
    assert!(Command::new("sh").args(["-c", script]).current_dir(&folder).status().unwrap().success());
    for (name, code) in [("link", 2), ("dangling", 2), ("pipe", 2), ("file", 0)] {
        let path = folder.path().join(name);
        for command in ["backup --force", "value export --force --file"] {
            let output = cli.run(&[split_args(command), vec![path.to_str().unwrap()]].concat()).await;
            assert_eq!(
                (output.code, path.symlink_metadata().unwrap().is_file()),
                (code, code == 0),
                "{name}: {output:?}"
            );
        }
    }
}

#[tokio::test]
async fn grant_of_another_cluster_with_the_same_name_is_no_fence() {
    let ((_first, first), (_second, second)) = tokio::join!(single_node(), single_node());
    let foreign = first.stdout(&split_args("lock x -- printenv QUORATE_HELD")).await;
    let (both, allow) = ("$0\n$QUORATE_HELD", "--allow-unchecked-grants");
    for (held, flag, code) in [("$0", allow, 2), (both, "", 5), (both, allow, 0)] {
        let script = format!("QUORATE_TOKEN= QUORATE_HELD=\"{held}\" /proc/$PPID/exe value put a 1 --fenced {flag}");
        let output = second.run(&["lock", "x", "--", "sh", "-c", &script, foreign.trim()]).await;
        assert_eq!(output.code, code, "{output:?}");
    }
}

#[tokio::test]
async fn revision_zero_is_not_read_as_the_current_one() {
    let (_cluster, cli) = single_node().await;
    cli.stdout(&split_args("value put a 1")).await;
    assert_eq!(cli.run(&split_args("value get a --revision 0")).await.code, 2);
}

#[tokio::test]
async fn c1_local_failures_of_restores_and_imports_name_their_cause() {
    let (_cluster, cli) = single_node().await;
    for (script, cause) in [
        ("$Q backup - | $Q restore - --yes >/dev/full", "change has been made"),
        ("$Q backup - | TMPDIR=/missing $Q restore - --yes", "/missing (TMPDIR)"),
        ("$Q value export - | TMPDIR=/missing $Q value import -", "/missing (TMPDIR)"),
    ] {
        let output = cli.run(&["lock", "x", "--", "sh", "-c", &format!("Q=/proc/$PPID/exe; {script}")]).await;
        assert!(output.code != 0 && output.stderr.contains(cause), "{output:?}");
    }
}

#[tokio::test]
async fn watch_without_agent_warns() {
    use tokio::io::{AsyncBufReadExt, BufReader};
    let (mut cluster, cli) = single_node().await;
    cluster.agent_mut("n1").sigkill();
    let mut watch = cli.start(&split_args("value watch"));
    let mut lines = BufReader::new(watch.stderr.take().unwrap()).lines();
    let line = tokio::time::timeout(quorate_tests::MAX_WAIT, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert!(line.contains("has no agent"), "{line}");
}

#[tokio::test]
async fn confirmed_read_after_a_restart_gives_no_warning() {
    let mut cluster = Plan::new(1).flags(&quorate_tests::services::LONG_TIMEOUTS).form_quorate().await;
    cluster.kill_and_restart(&["n1"]);
    let cli = cluster.cli(&["n1"]);
    cli.wait_for_success(&split_args("value put a 1")).await;
    assert_eq!(cli.run(&split_args("value get a")).await.stderr, "");
}
