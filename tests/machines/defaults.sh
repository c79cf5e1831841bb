# shellcheck shell=bash
# What a definition without any key for safety must survive. storage.sh has the file system.

# start_lagging_database [KEYS]: runs a role whose data are the numbers in $R/NODE.data. n3 is the primary, and has just confirmed
# a write that its replicas lack, although they count as in sync.
start_lagging_database() {
  echo 1 | tee "$R"/n{1,2,3}.data
  start_cluster
  apply <<<"[services.db]
    $(daemon db)
    placement.instances = 3
    [services.db.promoted]
    promote = ['sh', '-c', 'echo \$QUORATE_NODE promoted >>$R/trace']
    demote = ['true']
    score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.data']
    preferred = ['n3']
    max_lag = '1h'
    ${1-}"
  await in_sync db n1 n2 n3
  echo 2 >"$R/n3.data"
}
no_replica_was_promoted() { not traced 'n[12] promoted'; }

test_frozen_primary_has_no_successor_without_a_proof() {
  start_lagging_database "replication = 'asynchronous'"
  sentinel n3
  signal_all n3 STOP
  await runs_on sentinel 'n[12]'
  await stage_is n3 blocked
  no_replica_was_promoted
  power n3 off
  confirm_loss n3
  REPLICAS=2 await promoted_on db 'n[12]'
}

test_role_waits_for_the_data_of_its_lost_primary() {
  start_lagging_database
  lose n3
  confirm_loss n3
  await says 'switchover db --force' q service why db
  sentinel n1
  cable n3 up
  power n3 on
  await promoted_on db n3
  no_replica_was_promoted
}

test_end_of_the_agent_of_a_primary_loses_no_write() {
  start_lagging_database "replication = 'asynchronous'"
  signal_agent n3 TERM
  await test -e "$R/n3.exit"
  await says 'switchover db --force' q service why db
  sentinel n1
  start_agent n3
  await promoted_on db n3
  no_replica_was_promoted

  echo 2 >"$R/n2.data"
  signal_agent n3 TERM
  REPLICAS=2 await promoted_on db n2
}

test_crashed_primary_restarts_before_a_lagging_replica_is_promoted() {
  start_lagging_database "replication = 'asynchronous'"
  on n3 pkill -KILL -x daemon
  await traced 'n3 promoted.*n3 db starts.*n3 promoted'
  no_replica_was_promoted
}

test_command_ends_with_its_killed_agent_and_runner() {
  start_cluster
  apply <<<"services.db = { $(daemon db), $ON_N3 }"
  on n3 pkill -STOP quorate
  on n3 pkill -KILL quorate
  await traced 'n[12] db starts'
  not on n3 pgrep -x daemon
}
