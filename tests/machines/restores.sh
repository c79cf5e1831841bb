# shellcheck shell=bash
# Fencing and maintenance beside restores and lost files.

fencing_test_restore_keeps_devices_and_maintenance() {
  start_cluster
  pdu old | q fence apply - --yes
  q backup "$R/backup"
  pdu new | q fence apply - --yes
  apply <<<"services.db = { $(daemon db) }"
  q maintenance on --service db --reason repair
  q restore "$R/backup" --yes
  await says 'fencing.new' q fence show
  await says repair q -o json service list
  q fence apply - --yes <<<'[fencing]'
  await not says 'fencing.new' q fence show
  not traced 'db stops'
}

fencing_test_restore_of_equal_definitions_restarts_nothing() {
  local keys
  keys=$(printf "environment.%s = 'x', " {A..H})
  start_cluster
  apply <<<"services.db = { $keys $(daemon db) }"
  q backup "$R/backup"
  q restore "$R/backup" --yes
  apply <<<"services.next.command = ['sleep', '1d']"
  for node in n1 n2 n3; do AT=$node await is '.service.version == 1 and .service.state == "ready"' service show db; done
  not traced stops
}

fencing_test_runner_is_found_without_its_facts() {
  start_cluster
  apply <<<"services.db = { $(daemon db), fencing = 'required', placement.preferred = ['n3'] }"
  q maintenance on --reason test
  signal_agent n3 TERM
  await test -e "$R/n3.exit"
  await has_members 2
  rm "$R/n3/services/db.0/facts.json"
  start_agent n3
  await has_members 3
  await q maintenance off --wait=60s
  await runs_on db n3
  await traced '^n3 db starts$'
}

# restarts_after_maintenance COMMAND...: the command damages the data folder of n3, whose agent is stopped.
restarts_after_maintenance() {
  start_cluster
  apply <<<"services.db = { $(daemon db), placement.preferred = ['n3'] }"
  q maintenance on --reason test
  signal_agent n3 TERM
  await test -e "$R/n3.exit"
  (cd "$R" && "$@")
  start_agent n3
  await says 'lost or damaged' q -o json recovery
  await traced '^n3 db starts$'
  await q maintenance off
  await traced '^n3 db starts,n3 db stops,n3 db ended,n. db starts$'
}
test_runner_is_found_without_the_data_folder() { restarts_after_maintenance rm -r n3; }
fencing_test_runner_is_found_after_its_folder_was_moved() { restarts_after_maintenance mv n3/services old; }
fencing_test_runner_is_found_without_its_record() { restarts_after_maintenance truncate -s 0 n3/services/db.0/unit.json; }

test_deleted_folder_is_no_proof_for_the_watchdog() {
  start_cluster
  q fence apply - --yes <<<"fencing.w = { watchdog = '/run/watchdog9', nodes = ['n3'] }"
  watchdog n3 &
  stuck_resource
  await says 'after n3 is fenced' q fence plan n3
  rm -r "$R/n3/services/r.0"
  signal_agent n3 KILL
  await traced 'n[12] resource starts'
  not is_on n3
}

test_reboot_with_damaged_files_is_a_proof() {
  start_cluster
  stuck_resource
  power n3 off
  truncate -s 100 "$R/n3/values.redb" "$R/n3/services/r.0/facts.json"
  power n3 on
  await says 'n3: the node reports' q history
  await runs_on r n
}

cluster_uid() { q -o json quorum | jq -r '[.. | .cluster_uid? // empty][0]'; }

fencing_test_forced_cluster_waits_for_all_missing_nodes_and_fences_none() {
  start_cluster
  pdu a | q fence apply - --yes
  sentinel n3
  stuck_resource
  uid=$(cluster_uid)
  for node in n2 n3; do cable $node down; done
  await says 'run .quorate fence confirm' q force-new-cluster
  await q force-new-cluster --cluster-uid "$uid"
  q drain n3 --reason lost
  has_not_moved
  for node in n2 n3; do stage_is $node blocked; done
  exits 0 'still wait for n2' q fence confirm n3 --yes
  await says 'n2' q service why r
  not traced 'n1 resource'
  q fence confirm n2 --yes
  await runs_on r n1
  not test -s "$R/power-cuts"
}

fencing_test_new_cluster_waits_for_the_nodes_of_its_backup() {
  start_cluster
  stuck_resource
  q backup "$R/backup"
  uid=$(cluster_uid)
  cable n3 down
  for node in n1 n2; do power $node off; done
  quorated --node-name new --data-dir "$R/new" --peer-listen 127.0.0.1:7100 --bootstrap-expect 1 &>"$R/n4.log" &
  local -x AT=new
  await has_members 1
  q restore "$R/backup" --yes --from-cluster "$uid"
  for node in n1 n2 n3; do
    await stage_is $node blocked
    traced '^n3 resource starts'
    not runs_on r new
    q fence confirm $node --yes
  done
  await runs_on r new
}
