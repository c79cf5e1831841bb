# shellcheck shell=bash
# The scripts and settings of tests/examples/postgres.

# load_example FILE...: loads the functions for the database, and those of these files.
# shellcheck source=/dev/null
load_example() {
  local file
  export EXAMPLE=$HERE/../examples/postgres
  for file in database "$@"; do source "$EXAMPLE/$file.sh"; done
}

database_test_postgres_keeps_confirmed_rows() {
  load_example steps quorate
  # A lost node may have begun the timelines up to the recorded one, so no promotion must use them.
  # shellcheck disable=SC2329 # run_steps calls it
  end_switchover() {
    # The first score of the new primary also writes that record.
    await not on "$(primary)" test -e /run/pg-score.pg.reserved
    await q attribute set timeline-pg '20 n9'
  }
  run_steps switchover power_failure
  (($(awk '$1 == "direct" { last = $3 } END { print "0x" last }' "$R/writes") > 20))
}

postgres_test_keeps_the_unlogged_rows_of_an_existing_database() {
  load_example
  prepare_machines
  local -x OCF_RESKEY_bindir=$BIN OCF_RESKEY_pgdata=$R/n1.disk$DATA QUORATE_PROMOTED_NODES=''
  local -x OCF_RESKEY_start_opts="-c cluster_name='two words'"
  exits 1 'has no database' /usr/lib/quorate/pg-rewind
  as_postgres "$BIN/initdb" --no-sync "$OCF_RESKEY_pgdata"
  as_postgres "$BIN/postgres" --single -D "$OCF_RESKEY_pgdata" postgres <<<'create unlogged table t as select 1'
  exits 1 'would empty its unlogged tables' /usr/lib/quorate/pg-rewind
  as_postgres touch "$OCF_RESKEY_pgdata"/{quorate-started,postmaster.pid}
  /usr/lib/quorate/pg-rewind
  [ ! -e "$OCF_RESKEY_pgdata/postmaster.pid" ]
  echo "recovery_target_time = '2020-01-01'" >>"$OCF_RESKEY_pgdata/postgresql.auto.conf"
  exits 1 'would stop at its recovery_target_time' /usr/lib/quorate/pg-rewind
  echo 'shared_buffers = many' >>"$OCF_RESKEY_pgdata/postgresql.auto.conf"
  exits 1 'configuration has an error.*shared_buffers' /usr/lib/quorate/pg-rewind
}

postgres_test_replicas_with_a_password_get_the_higher_limits_of_their_primary() {
  local old new other
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await promoted_on pg .
  old=$(promoted_node) && new=$(others "$old" | sed -n 1p)
  await sql "$old" "alter user postgres password 'secret'"
  for other in n1 n2 n3; do
    install -o postgres -m 600 /dev/stdin "$R/$other.disk/var/lib/postgresql/.pgpass" <<<'*:*:*:postgres:secret'
    sed -i '/^host/s/trust/scram-sha-256/' "$R/$other.disk$DATA/pg_hba.conf"
  done
  sql "$new" 'alter system set max_locks_per_transaction = 99'
  q drain "$new" --reason test --wait=90s
  q undrain "$new" --wait=90s
  await q service switchover pg --to "$new" --wait=90s
  await sql "$new" 'create table if not exists t (i int)'
  for other in $(others "$new"); do await says '^99$' sql "$other" 'select from t; show max_locks_per_transaction'; done
}

postgres_test_that_was_restarted_by_hand_ends_although_its_resource_agent_fails() {
  local old
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node)
  q maintenance on --service pg --reason test
  on "$old" runuser -u postgres -- "$BIN/pg_ctl" restart -D "$DATA" -l /dev/null
  q maintenance off --service pg --wait=90s
  await is_settled
  await sql "$old" 'create table if not exists t (i int)'
  echo 'work_mem = 4 apples' >>"$R/$old.disk/var/lib/postgresql/node.conf"
  REPLICAS=2 await promoted_on pg "n[^${old#n}]"
  not sql "$old" 'select 1'
}

postgres_test_keeps_a_primary_when_it_gets_the_score_command() {
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  create_database
  start_cluster
  services | sed -E '/^(score|pre_start|health) /d; /^\[services.pg]/a accept_risks = ["lost-writes"]' | apply
  await promoted_on pg .
  await sql "$(promoted_node)" 'create table if not exists t (i int)'
  services | q service apply - --yes --wait=180s
  await is_settled
  await promoted_on pg .
  await sql "$(promoted_node)" 'insert into t values (1)'
}

postgres_test_returns_after_fencing() {
  export AWAIT_SECONDS=180
  load_example steps fencing
  run_steps lost_machine
}

postgres_test_that_has_diverged_confirms_only_rows_that_it_has() {
  local old new other
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await promoted_on pg .
  old=$(promoted_node)
  await sql "$old" 'create table if not exists t (i int); insert into t values (0)'
  on "$old" nft 'table ip lag { chain o { type filter hook output priority 0; tcp sport 5432 drop; }; }'
  sql "$old" 'set synchronous_commit = local; insert into t select generate_series(1, 50000)'
  cable "$old" down
  on "$old" nft delete table ip lag
  lose "$old"
  AT=$(others "$old" | sed -n 1p) && export AT
  REPLICAS=2 await promoted_on pg "n[^${old#n}]"
  new=$(promoted_node) && other=$(others "$old" | grep -v "$new")
  await sql "$new" 'insert into t values (0)'

  # The former primary starts while there is no primary, and becomes the only replica.
  q service stop pg --wait=90s
  cable "$old" up
  power "$old" on
  await has_members 3
  await q drain "$new" --reason test
  q service start pg
  await is '[.recovery.replicas[] | select(.score)] | length == 2' recovery
  await q service switchover pg --to "$other" --force
  await sql "$other" 'insert into t values (-1)'
  says '^t$' sql "$other" 'select flush_lsn <= sent_lsn from pg_stat_replication'
  await says '^-1.0$' sql "$old" 'select min(i), max(i) from t'
}

postgres_test_switches_over_although_a_third_server_is_down_in_the_election() {
  local old new other
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  create_database
  start_cluster
  # This wrapper makes the server of one node seem down: pgsqlms has stored no figure, and pg-score cannot connect.
  # shellcheck disable=SC2016 # the wrapper expands it
  install /dev/stdin "$R/crash-and-score" <<<'#!/bin/sh
    if [ -n "$QUORATE_CANDIDATE" ] && rm /run/crash 2>/dev/null; then
      attrd_updater --name lsn_location-pg --delete
      OCF_RESKEY_pgport=1 exec /usr/lib/quorate/pg-score
    fi
    exec /usr/lib/quorate/pg-score'
  services | sed "s,/usr/lib/quorate/pg-score,$R/crash-and-score," | apply
  await is_settled
  old=$(promoted_node) && new=$(others "$old" | sed -n 1p) && other=$(others "$old" | sed -n 2p)
  on "$other" touch /run/crash
  q service switchover pg --to "$new" --wait=90s
  not on "$other" test -e /run/crash
}

postgres_test_is_forced_to_a_replica_that_lags() {
  local old new
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node) && new=$(others "$old" | sed -n 1p)
  await sql "$old" 'create table if not exists t (i int)'
  await sql "$new" 'select from t'
  on "$old" nft "table ip lag { chain o { type filter hook output priority 0; ip daddr 10.0.0.${new#n} tcp sport 5432 drop; }; }"
  sql "$old" 'insert into t select generate_series(1, 50000)'
  await says '^0$' sql "$new" "select count(*) from pg_stat_wal_receiver where pg_terminate_backend(pid)"
  q service switchover pg --to "$new" --force --wait=90s
  on "$old" nft delete table ip lag
  await sql "$new" 'insert into t values (-1)'
  says '^t$' sql "$new" 'select bool_and(flush_lsn <= sent_lsn) from pg_stat_replication'
  await says '^-1$' sql "$old" 'select max(i) from t'
}

postgres_test_that_was_promoted_by_hand_wins_no_election() {
  local old stale other
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await promoted_on pg .
  old=$(promoted_node) && stale=$(others "$old" | sed -n 1p) && other=$(others "$old" | sed -n 2p)
  await sql "$old" 'create table if not exists t (i int); insert into t values (0)'
  await says '^0$' sql "$stale" 'select max(i) from t'
  on "$stale" nft 'table ip lag { chain i { type filter hook input priority 0; tcp sport 5432 drop; }; }'
  await sql "$old" 'insert into t values (1)'
  sql "$stale" 'select pg_promote(false)'
  lose "$old"
  on "$stale" nft delete table ip lag
  await grep -q 'promoted by hand' "$R/$stale.log"

  cable "$old" up
  power "$old" on
  AT=$other await promoted_on pg "$old|$other"
  await says '^1$' sql "$stale" 'select max(i) from t'
  await is_settled
}

postgres_test_on_another_port_reports_a_replica_that_has_missed_too_much() {
  local old stale
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  create_database
  sed -Ei 's|host=(n.),(n.) (.*) (.*) |postgresql://\1:5433,\2:5433?\3\&\4\&|; $a port = 5433\nwal_keep_size = 0' "$R"/n?.disk/var/lib/postgresql/node.conf
  start_cluster
  services | sed 's/pgdata =/pgport = "5433", &/' | apply
  export PGPORT=5433
  old=$(promoted_node) && stale=$(others "$old" | sed -n 1p)
  sed -i '1i host replication all 10.0.0.'"${stale#n}"'/32 reject' "$R/$old.disk$DATA/pg_hba.conf"
  await sql "$old" 'select pg_reload_conf()'
  q service restart pg --node "$stale"
  await says 'refuses the replication: pg_hba' q history
  sed -i 1d "$R/$old.disk$DATA/pg_hba.conf"
  sql "$old" 'select pg_reload_conf()'
  q drain "$stale" --reason test --wait=90s
  for _ in 1 2 3; do await sql "$old" 'select pg_current_xact_id(), pg_switch_wal(); checkpoint'; done
  q undrain "$stale"
  await says 'has removed the log that it needs' q service why pg

  printf '%s\n' '#!/bin/sh' 'echo pg_rewind: need to copy 1 MB; exit 1' | install /dev/stdin "$R/pg_rewind"
  on "$stale" mount --bind "$R/pg_rewind" "$BIN/pg_rewind"
  await says 'a rewind was interrupted' q service why pg

  q drain "$stale" --reason test --wait=90s
  rm -r "$R/$stale.disk$DATA"
  as_postgres "$BIN/pg_basebackup" -N -c fast -h "$old" -D "$R/$stale.disk$DATA"
  q undrain "$stale"
  await says '^2$' sql "$old" "select count(*) from pg_stat_replication where sync_state = 'quorum'"
}

postgres_test_with_a_replication_user_archives_each_timeline() {
  local number
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  create_database
  as_postgres "$BIN/postgres" --single -D "$R/n1.disk$DATA" -c synchronous_commit=local <<<'create user repl replication'
  install -d -o postgres "$R/archive"
  sed -i "s/host=/user=repl &/; \$a archive_mode = on\narchive_command = 'test ! -e $R/archive/%f && cp %p $R/archive'" \
    "$R"/n?.disk/var/lib/postgresql/node.conf
  start_cluster
  await q attribute set timeline-pg '3 n9'
  echo 'of a lost node' >"$R/archive/00000003.history"
  define_services
  await sql n1 'create table if not exists t (i int); insert into t values (0)'
  for number in 2 4 5; do await test -e "$R/archive/0000000$number.history"; done
  await test -e "$R/archive/$(sql n1 'select pg_walfile_name(pg_switch_wal())')"
}

postgres_test_changes_roles_without_its_archive_and_uses_it_for_a_stale_copy() {
  local old new stale
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  create_database
  install -d -o postgres "$R/archive"
  {
    echo "archive_mode = on"$'\n'"archive_command = 'test ! -e $R/archive/%f && cp %p $R/archive'"$'\n'"wal_keep_size = 64MB"
    sed -n "/^restore_command/s,YOUR COMMAND,while [ -e $R/hang ]; do sleep 1; done; cp $R/archive/%f %p,p" "$HERE/../../docs/guides/postgresql.md"
  } | tee -a "$R"/n?.disk/var/lib/postgresql/node.conf
  start_cluster
  define_services
  await is_settled
  old=$(promoted_node) && new=$(others "$old" | sed -n 1p) && stale=$(others "$old" | sed -n 2p)
  await on "$new" test -e /run/pg-score.pg.skip-archive
  await on "$stale" test -e /run/pg-score.pg.skip-archive
  touch "$R/hang"
  q service switchover pg --to "$new" --wait=90s
  await sql "$new" 'create table if not exists t (i int); insert into t values (0)'
  rm "$R/hang"

  q drain "$stale" --reason test --wait=90s
  for _ in {1..8}; do await sql "$new" 'select pg_current_xact_id(), pg_switch_wal(); checkpoint'; done
  q undrain "$stale"
  await says '^2$' sql "$new" "select count(*) from pg_stat_replication where sync_state = 'quorum'"
}

postgres_test_with_a_full_disk_gives_up_its_role() {
  local node old
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  for node in n1 n2 n3; do mount -t tmpfs -o size=300m,uid="$(id -u postgres)" none "$R/$node.disk/var/lib/postgresql"; done
  set_up
  await is_settled
  old=$(promoted_node)
  await sql "$old" 'create table if not exists t (i int); insert into t values (1)'
  not cp /dev/zero "$R/$old.disk/var/lib/postgresql/other"
  await is "any(.recovery.replicas[]; .promoted and .node_name != \"$old\")" recovery
  await sql "$(promoted_node)" 'insert into t select generate_series(2, 1000)'
  says '^1$' sql "$(promoted_node)" 'select min(i) from t'
}

postgres_test_is_not_promoted_while_its_replicas_confirm_for_a_primary_without_agent() {
  local old
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node)
  AT=$(others "$old" | head -n 1)
  await says '^2$' sql "$old" "select count(*) from pg_stat_replication where state = 'streaming'"
  on "$old" pkill -KILL -f "^$(command -v quorated)"
  await says "still replicates from $old" q service why pg
  sql "$old" 'create table t as select 1'
  not promoted_node
  start_agent "$old"
  await promoted_on pg .
  await says '^1$' sql "$(promoted_node)" 'table t'
}

postgres_test_of_another_database_is_not_ready_and_has_no_score() {
  local node folder
  load_example quorate
  prepare_machines
  set_up
  await says system-pg q attribute list
  sql "$(promoted_node)" 'alter role postgres set standard_conforming_strings = off'
  node=$(others "$(promoted_node)" | head -n 1) folder=$R/$node.disk$DATA
  q service stop pg --wait=90s
  mv "$folder"{,.old}
  as_postgres "$BIN/initdb" --no-sync --no-locale -A trust "$folder"
  cp "$folder".old/{postgresql,pg_hba}.conf "$folder"
  q service start pg
  await says 'no copy of the database' q -o json recovery
  await says 'has another database' q history
  await says '^1$' sql "$(promoted_node)" "select count(*) from pg_stat_replication where state = 'streaming'"
  not says 'exited with 1' q history
}

postgres_test_does_not_switch_over_during_a_rewind() {
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  # The session of another user is no rewind, so it does not hold up the last command.
  sql "$(promoted_node)" 'create role reader login'
  PGAPPNAME=pg_rewind "$BIN/psql" -h "$(promoted_node)" -U reader postgres -c 'select pg_sleep(600)' &
  await says reader sql "$(promoted_node)" 'select usename from pg_stat_activity'
  PGAPPNAME=pg_rewind "$BIN/psql" -h "$(promoted_node)" -U postgres -c 'select pg_sleep(600)' &
  await says 'being rewound from it' q status
  exits 5 'score command fails' q service switchover pg
  sql "$(promoted_node)" "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'pg_rewind' and usename = 'postgres'"
  await q service switchover pg --dry-run
}

postgres_test_whose_disk_hangs_is_reported_and_keeps_its_rows() {
  local disk=$R/n1.disk/var/lib/postgresql
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  truncate -s 1G "$R/image" && mkfs.ext4 -q "$R/image" && mount -o loop "$R/image" "$disk" && chown postgres: "$disk"
  set_up
  await is_settled
  await q service switchover pg --to n1 --wait=90s
  await sql n1 'create table if not exists t as select 1 as i'
  # No signal ends a process that waits for a frozen file system.
  trap 'fsfreeze --unfreeze "$R/n1.disk/var/lib/postgresql" || true' EXIT
  fsfreeze --freeze "$disk"
  await not q status --check
  fsfreeze --unfreeze "$disk"
  await is_settled
  await promoted_on pg .
  await sql "$(promoted_node)" 'update t set i = 2'
  says '^2$' sql "$(promoted_node)" 'table t'
}

postgres_test_is_rewound_with_a_long_log_and_read_only_files() {
  local node old
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  create_database
  sed -i '$a wal_keep_size = 32MB' "$R"/n?.disk/var/lib/postgresql/node.conf
  start_cluster
  define_services
  await is_settled
  old=$(promoted_node)
  for node in n1 n2 n3; do install -o postgres -m 400 /dev/stdin "$R/$node.disk$DATA/server.key" <<<key; done
  touch "$R/$old.disk$DATA/foreign"
  sql "$old" checkpoint
  for _ in {1..6}; do await sql "$old" 'create table if not exists t (i int); insert into t values (0); select pg_switch_wal()'; done
  lose "$old"
  AT=$(others "$old" | sed -n 1p) && export AT
  REPLICAS=2 await promoted_on pg "n[^${old#n}]"
  await sql "$(promoted_node)" "alter system set wal_keep_size = '1GB'"
  sql "$(promoted_node)" 'select pg_reload_conf()'
  await sql "$(promoted_node)" 'insert into t values (1)'
  cable "$old" up
  power "$old" on
  await says 'cannot overwrite .*/foreign' q service why pg
  install -m 600 /dev/stdin "$R/$(promoted_node).disk$DATA/private" <<<root
  rm "$R/$old.disk$DATA/foreign"
  await says 'cannot read the files of .*private' q service why pg
  rm "$R"/n?.disk"$DATA"/private
  await says '^1$' sql "$old" 'select max(i) from t'
}

postgres_test_commits_after_a_failover_despite_slots_and_queries() {
  local node old
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node)
  await sql "$old" 'create table if not exists t (i int)'
  for node in $(others "$old"); do
    sql "$old" "select pg_create_physical_replication_slot('$node', true)"
    printf '%s\n' "primary_slot_name = '$node'" 'max_standby_streaming_delay = -1' >>"$R/$node.disk/var/lib/postgresql/node.conf"
    sql "$node" 'select pg_reload_conf()'
    await says '^t$' sql "$old" "select active from pg_replication_slots where slot_name = '$node'"
    await sql "$node" 'table t'
    "$BIN/psql" -h "$node" -U postgres -c 'begin; table t; select pg_sleep(3600)' &
    await says PgSleep sql "$node" 'select wait_event from pg_stat_activity'
  done
  await sql "$old" 'truncate t'
  lose "$old"
  export AT=$node
  REPLICAS=2 await promoted_on pg "n[^${old#n}]"
  await sql "$(promoted_node)" 'insert into t values (1)'
}

postgres_test_from_a_backup_gets_a_new_timeline() {
  local node before
  timeline() { sql "$(promoted_node)" 'select left(pg_walfile_name(pg_current_wal_lsn()), 8)'; }
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  install -d -m 700 -o postgres "$R/backup"
  as_postgres "$BIN/pg_basebackup" -N -c fast -h "$(promoted_node)" -D "$R/backup"
  await q service switchover pg --wait=90s
  before=$(timeline)
  await not on "$(promoted_node)" test -e /run/pg-score.pg.reserved
  q service stop pg --wait=90s
  for node in n1 n2 n3; do rm -r "$R/$node.disk$DATA" && cp -a "$R/backup" "$R/$node.disk$DATA"; done
  q service start pg
  await timeline
  ((0x$(timeline) > 0x$before))
}

postgres_test_refuses_to_start_without_a_tablespace() {
  mkdir -p "$R"/{data/pg_tblspc,tablespace}
  echo 15 >"$R/data/PG_VERSION"
  ln -s "$R/tablespace" "$R/data/pg_tblspc/16384"
  OCF_RESKEY_pgdata=$R/data exits 1 'tablespace .* is empty' "$HERE/../examples/postgres/pg-rewind"
}

postgres_test_that_has_lost_a_log_file_does_not_delay_the_promotion() {
  local old damaged file
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node) && damaged=$(others "$old" | sed -n 1p)
  sql "$old" 'create table marks (n int); checkpoint'
  sql "$old" 'select pg_switch_wal()'
  sql "$old" 'insert into marks values (1); checkpoint'
  file=$(sql "$old" 'select pg_walfile_name(pg_current_wal_lsn())')
  await says '^1$' sql "$damaged" 'select count(*) from marks'
  sql "$damaged" checkpoint
  q maintenance on --node "$damaged" --reason test
  signal_postgres "$damaged" KILL
  rm "$R/$damaged.disk$DATA/pg_wal/$file"
  q service stop pg
  q maintenance off --node "$damaged"
  await is '.recovery.instances == []' recovery
  q service start pg
  await says 'needs a part of the log from a primary' q history
  await says '^[12]$' sql "$old" "select count(*) from pg_stat_replication where sync_state = 'quorum'"
}

# set_on NODE SETTING: changes a setting of the server there.
set_on() {
  echo "$2" >>"$R/$1.disk/var/lib/postgresql/node.conf"
  await sql "$1" 'select pg_reload_conf()'
}

postgres_test_whose_settings_would_lose_rows_is_reported_and_not_promoted() {
  local old replica setting
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node) && replica=$(others "$old" | sed -n 1p)
  for setting in "synchronous_standby_names = "{"''","'*'","'ANY 1 (n1, n2, n3, backup)'"} 'synchronous_commit = '{local,off} {fsync,full_page_writes}' = off'; do
    set_on "$replica" "$setting"
    await says "$replica.*would lose confirmed rows.*${setting%% *}" q status
    not q status --check
    not q service switchover pg --to "$replica" --dry-run
    set_on "$replica" "synchronous_standby_names = 'first 1 (\"n1\", N2, n3)'"$'\nsynchronous_commit = on\nfsync = on\nfull_page_writes = on'
    await q status --check
  done
  set_on "$replica" "recovery_end_command = ''"
  await says "$replica.*lacks the settings" q status
  set_on "$old" "synchronous_standby_names = 'db1, db2'"
  await says "$old.*confirms no write" q status
  promoted_on pg "$old"
}

postgres_test_that_has_confirmed_rows_alone_is_waited_for() {
  local old
  export AWAIT_SECONDS=180
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  old=$(promoted_node) && export AT && AT=$(others "$old" | sed -n 1p)
  set_on "$old" 'default_transaction_read_only = on'
  await says "$old.*confirms no write: default_transaction_read_only" q status
  set_on "$old" 'default_transaction_read_only = off'
  await sql "$old" 'create unlogged table if not exists u as select 1'
  await says "$old.*would lose the rows of its unlogged tables" q status
  not q service switchover pg --dry-run
  sql "$old" 'drop table u'
  await sql "$old" 'alter database template1 set synchronous_commit = local'
  await says "$old.*a database or a role has synchronous_commit=local" q status
  await says "$old" q attribute list sole-holder-pg
  lose "$old"
  await says "may lack rows that $old has confirmed alone" q service why pg
  cable "$old" up
  power "$old" on
  await promoted_on pg "$old"
  await sql "$old" 'alter database template1 reset all'
  await not says "$old" q attribute list sole-holder-pg
}

postgres_test_shrinks_to_one_instance_with_its_rows() {
  local node
  load_example quorate
  prepare_machines
  set_up
  await is_settled
  await sql "$(promoted_node)" 'create table if not exists t as select 1 as i'
  services | sed 's/instances = 3/instances = 1/; /^min_ready/d' | apply
  await says 'pg .* 1/1 .*(promoted)' q service list
  node=$(promoted_node)
  await says "$node.*confirms no write: synchronous_standby_names" q status
  set_on "$node" "synchronous_standby_names = ''"
  await says '^2$' sql "$node" 'update t set i = 2 returning i'
  await q status --check
}

postgres_test_on_two_nodes_writes_alone_only_on_request() {
  local old new
  export AWAIT_SECONDS=180 AT=n3
  load_example quorate
  prepare_machines
  create_database
  sed -i "s/n3,\|,n3//; \$a synchronous_standby_names = 'ANY 1 (n1, n2)'" "$R"/n[12].disk/var/lib/postgresql/node.conf
  boot n3
  QUORATE_VOTE=witness start_agent n3
  start_cluster
  services | sed 's/instances = 3/instances = 2/; /^min_ready/d' | apply
  await in_sync pg n1 n2
  old=$(promoted_node) && new=$(others "$old" | sed -n 1p)
  await sql "$old" 'create table if not exists t as select 1 as i'
  lose "$old"
  REPLICAS=1 await promoted_on pg "$new"
  await says "$new.*confirms no write" q status

  q drain "$old" --reason test
  sql "$new" "alter system set synchronous_standby_names = ''"
  sql "$new" 'select pg_reload_conf()'
  await sql "$new" 'update t set i = 2'
  cable "$old" up
  power "$old" on
  await q undrain "$old"
  await says '^2$' sql "$old" 'table t'
  says 'ANY 1' sql "$old" 'show synchronous_standby_names'
  says "$new.*would lose confirmed rows" q status
  in_sync pg "$new"
  sql "$new" 'alter system reset synchronous_standby_names'
  sql "$new" 'select pg_reload_conf()'
  await in_sync pg n1 n2
  await q status --check
}
