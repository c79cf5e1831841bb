# shellcheck shell=bash
# MariaDB with its resource agent, and with the files of tests/examples/mariadb.

mariadb() { on "$1" mysql --no-defaults -S /run/mysqld/mysqld.sock -e "$2"; }
mariadb_is_primary() { says '^0$' mariadb "$1" 'select @@read_only'; }
mariadb_follows() {
  says '^1$' mariadb "$1" 'select @@read_only' && says "Waiting for master to send event\s$2\s" mariadb "$1" 'show slave status'
}
mariadb_write() { mariadb "$1" "create table if not exists test.numbers (n int); insert into test.numbers values ($2)"; }
mariadb_has() { says "^$2$" mariadb "$1" 'select count(*) from test.numbers'; }
# mariadb_receives_all NODE: waits until its relay log has the last transaction of n1.
mariadb_receives_all() { await says "^$(($(on n1 "$R/mariadb-role" score) - 1))$" on "$1" "$R/mariadb-role" score; }

# Creates the data folders, each with its settings in node.cnf.
create_mariadb() {
  local node
  own_folder /var/lib/mysql mysql
  own_folder /var/log/mysql mysql
  printf '%s\n' '[mysqld]' innodb_log_file_size=8M >"$R/small.cnf"
  printf '%s\n' 'flush privileges;' 'create database quorate;' "grant all on *.* to repl@"{"'%'",localhost}" identified by 'secret';" >"$R/users.sql"
  # The names of temporary tables come from process ids, which repeat in each namespace.
  install -d -o mysql "$R/temporary"
  TMPDIR=$R/temporary mariadb-install-db --defaults-file="$R/small.cnf" --user=mysql --datadir="$R/mysql" --skip-name-resolve \
    --extra-file="$R/users.sql" >>"$R/trace"
  for node in n1 n2 n3; do
    cp -a "$R/mysql/." "$R/$node.disk/var/lib/mysql"
    printf '%s\n' "server_id=${node#n}" log_bin read_only skip_name_resolve tmpdir=/dev/shm | cat "$R/small.cnf" - >"$R/$node.disk/var/lib/mysql/node.cnf"
  done
}

database_test_mariadb_changes_roles() {
  create_mariadb
  changes_roles mariadb "ocf.agent = 'heartbeat:mysql'
    accept_risks = ['lost-writes']
    ocf.parameters = { config = '/var/lib/mysql/node.cnf', replication_user = 'repl', replication_passwd = 'secret' }"
}

# Starts a cluster, and writes the service of the example to mariadb.toml.
prepare_mariadb_example() {
  local node example=$HERE/../examples/mariadb
  export KIND=mariadb
  create_mariadb
  own_folder /etc/mysql root
  own_folder /run/mysqld mysql
  for node in n1 n2 n3; do
    cat "$R/$node.disk/var/lib/mysql/node.cnf" "$example/replication.cnf" >"$R/$node.disk/etc/mysql/my.cnf"
    echo secret >"$R/$node.disk/etc/mysql/replication-password"
  done
  name_machines
  start_cluster
  cp "$example/mariadb-role" "$R"
  sed "s,/usr/lib/quorate,$R,; \$a preferred = ['n1']\nreplication = 'asynchronous'" "$example/services.toml" >"$R/mariadb.toml"
}

# Starts the example, and writes one row on n1.
start_mariadb_example() {
  prepare_mariadb_example
  apply <"$R/mariadb.toml"
  writes_on n1 1
}

mariadb_test_stops_during_its_start() {
  local delay
  prepare_mariadb_example
  # The stop signal is the fault, and must hit each part of the start.
  for delay in 0.{1..8}; do exits 124 '' on n1 timeout --foreground --kill-after 60 "$delay" "$R/mariadb-role" start; done
}

mariadb_test_refuses_filters_and_tables_without_transactions() {
  local node
  prepare_mariadb_example
  for node in n1 n2 n3; do
    on $node mariadbd --defaults-file=/var/lib/mysql/node.cnf --user=mysql --skip-log-bin --bootstrap <<<'create table test.old (n int) engine = myisam;'
  done
  q service apply "$R/mariadb.toml" --yes
  await says 'table test.old could diverge' q recovery
  for node in n1 n2 n3; do await mariadb $node 'set sql_log_bin = 0; alter table test.old engine = innodb'; done
  await mariadb_is_primary n1
  await mariadb_follows n2 n1
  mariadb n2 "stop slave; set global replicate_wild_ignore_table = 'test.%'"
  await says 'remove the filter.* replicate_wild_ignore_table' q status
  echo binlog_do_db=test >>"$R/n3.disk/etc/mysql/my.cnf"
  on n3 pkill mariadbd
  await says 'remove the filter.* binlog_do_db' q -o json recovery
  mariadb n1 "set sql_log_bin = 0; alter user root@localhost identified by 'new'"
  await says 'Access denied' q -o json recovery
  on n1 "$R/mariadb-role" health
}

mariadb_test_with_gtids_skips_no_write() {
  local node
  start_mariadb_example
  q drain n3 --reason test --wait=90s
  mariadb n2 'stop slave'
  mariadb_write n1 2
  exits 6 n1 q service switchover db --to n2 --wait=90s
  await mariadb_has n2 2
  q service switchover db --to n2 --wait=90s
  q undrain n3
  writes_on n2 3

  # A transaction that the replicas do not log counts as applied.
  mariadb n2 'set binlog_format = statement; delete from test.numbers where n < 0'
  await says "^$(on n2 "$R/mariadb-role" score)$" on n1 "$R/mariadb-role" score

  # Transactions in the relay log of a stopped replica do not count.
  mariadb n1 'stop slave sql_thread'
  mariadb_write n2 4
  await mariadb_has n3 4
  await is '[.recovery.replicas[].score | tonumber] | .[0] == .[1] and .[0] + 1 == .[2]' recovery

  # A lost primary with more transactions than its successor neither replicates nor has a score.
  for node in n1 n3; do mariadb $node 'stop slave'; done
  for _ in 1 2 3; do mariadb_write n2 0; done
  lose n2
  confirm_loss n2
  await has_roles n3 n1
  cable n2 up
  power n2 on
  await says 'error 1236' q history
  await says 'no usable score comes from n2 .*error 1236' q status
  await mariadb_has n1 4
  await says "^0-$(mariadb n3 'select @@server_id' | tail -n 1)-" mariadb n1 'select @@gtid_slave_pos'
  mariadb n1 'analyze table test.numbers'
  exits 1 'made as a replica' on n1 "$R/mariadb-role" score
}

mariadb_test_keeps_writes_across_restarts() {
  local node
  start_mariadb_example

  # Only the relay logs have a row when the replicas crash.
  for node in n2 n3; do mariadb $node 'stop slave sql_thread'; done
  mariadb n1 'create table test.other (n int); flush logs'
  mariadb_write n1 2
  for node in n2 n3; do mariadb_receives_all $node; done
  for node in n1 n2 n3; do power $node off; done
  for node in n2 n3; do power $node on; done
  for node in n2 n3; do await mariadb_has $node 2; done
  AT=n2 confirm_loss n1
  AT=n2 await promoted_node
  power n1 on
  await says '3/3 +ready' q service list

  # A backup holds the global read lock.
  await in_sync db n1 n2 n3
  await says "^$(on "$(promoted_node)" "$R/mariadb-role" score)$" on n1 "$R/mariadb-role" score
  mariadb n1 'flush tables with read lock; do sleep(3600)' &
  await says 'User sleep' mariadb n1 'show processlist'
  q service switchover db --to n1 --wait=90s
  writes_on n1 3

  # No replica can follow after a reset of the log.
  mariadb n1 'reset master'
  mariadb_write n1 4
  q service stop db --wait=90s
  q service start db
  await mariadb_is_primary n1
}

mariadb_test_skips_no_write_in_its_relay_log() {
  local file size
  start_mariadb_example

  # A file in the middle loses its last transactions.
  mariadb n2 'stop slave sql_thread'
  mariadb_write n1 2
  mariadb_receives_all n2
  file=$R/n2.disk/var/lib/mysql/$(on n2 tail -n 1 /var/lib/mysql/relay.index) && size=$(stat -c %s "$file")
  mariadb_write n1 3
  mariadb n1 'flush logs'
  mariadb_write n1 4
  mariadb_receives_all n2
  power n2 off
  truncate -s "$size" "$file"
  power n2 on
  await mariadb_has n2 4

  # A transaction of a replica takes the number of one of the primary.
  mariadb n3 'analyze table test.numbers'
  mariadb n1 'insert into test.numbers values (5); insert into test.numbers values (6)'
  await is 'any(.recovery.instances[]; .node_name == "n3" and .tries > 1)' recovery
  await mariadb_has n3 4
}

mariadb_test_lets_no_application_write_after_its_demotion() {
  start_mariadb_example
  mariadb n1 'create user app@localhost, admin@localhost; grant all on test.* to app@localhost; grant all on *.* to admin@localhost'
  mariadb n1 'create procedure test.add_number(x int) insert into test.numbers values (x)'
  await says 'read-only option' on n3 mysql -u app -e 'call test.add_number(2)'
  mariadb n1 'create definer = admin@localhost procedure test.clear() reads sql data delete from test.numbers'
  await says 'test.clear could write on a replica' q status
  mariadb n1 'revoke read_only admin on *.* from admin@localhost'
  await q status --check

  {
    echo "xa start 'a'; insert into test.numbers values (2); xa end 'a';"
    await mariadb_is_primary n2
    echo "xa prepare 'a';"
  } | on n1 mysql -u app &
  await says '^1$' mariadb n1 'select trx_rows_modified from information_schema.innodb_trx'
  q service switchover db --to n2 --wait=90s
  not wait $!
  on n2 mysql -u app -e 'call test.add_number(2)'
  writes_on n2 3

  mariadb n3 'set global rpl_semi_sync_master_enabled = 1, global rpl_semi_sync_master_timeout = 3600000'
  mariadb n3 'set global sql_select_limit = 0, global max_join_size = 1'
  printf '%s\n' '[mysql]' table skip-column-names '[client]' host=n2 user=app | tee -a "$R"/n?.disk/etc/mysql/my.cnf
  q service switchover db --to n3 --wait=90s
}

mariadb_test_closes_its_clients_with_one_connection_and_repeats_a_refused_one() {
  start_mariadb_example
  mariadb n1 'create user app@localhost'
  on n3 sh -c 'for _ in $(seq 50); do mysql -u app -e "do sleep(1000)" & done; wait' &
  await says '^50$' mariadb n3 "select count(*) from information_schema.processlist where info like 'do sleep%'"
  install -D /dev/stdin "$R/counter/mariadb" <<END
#!/bin/sh
echo >>$R/calls
! mkdir $R/refused 2>/dev/null || { echo 'ERROR 1040 (08004): Too many connections' >&2; exit 1; }
exec /usr/bin/mariadb "\$@"
END
  on n3 env PATH="$R/counter:$PATH" "$R/mariadb-role" score
  on n3 env PATH="$R/counter:$PATH" "$R/mariadb-role" demote
  wait $!
  (($(wc -l <"$R/calls") < 30))
}

mariadb_test_gets_its_own_writes_back_after_a_repair() {
  start_mariadb_example
  q drain n3 --reason test --wait=90s
  mariadb_write n1 2
  await mariadb_has n2 2
  q drain n1 --reason test --wait=90s
  find "$R/n1.disk/var/lib/mysql" -mindepth 1 -delete
  cp -a "$R/n3.disk/var/lib/mysql/." "$R/n1.disk/var/lib/mysql"
  q undrain n1
  await mariadb_has n1 2

  # A snapshot keeps even the times of the files.
  q drain n1 --reason test --wait=90s
  install -d -o mysql "$R"/{upper,work}
  on n1 mount -t overlay none -o "lowerdir=/var/lib/mysql,upperdir=$R/upper,workdir=$R/work" /var/lib/mysql
  q undrain n1
  await mariadb_follows n1 n2
  await q service switchover db --to n1 --wait=90s
  mariadb_write n1 3
  q drain n1 --reason test --wait=90s
  on n1 umount /var/lib/mysql
  q undrain n1
  await mariadb_has n1 3

  says 'ERROR 1290' mariadb n2 'create table test.old (n int) engine = myisam'
  mariadb n2 "set sql_mode = ''; create table test.old (n int) engine = myisam"
  await says InnoDB mariadb n1 'show create table test.old'
}

mariadb_test_replica_runs_on_with_a_full_disk() {
  local folder=$R/n3.disk/var/lib/mysql
  mkdir -p "$folder"
  mount -t tmpfs -o size=200M none "$folder"
  start_mariadb_example
  not cp /dev/zero "$folder/filler"
  mariadb n1 'create table test.large as select seq, repeat("x", 200) from test.seq_1_to_1000'
  await says 'its disk is full' q status
  await says 'Disk is full' q service logs db --node n3
  on n3 timeout 30 "$R/mariadb-role" health
}

# Starts the example, and makes the server on this node turn its binary log off.
start_mariadb_without_log() {
  local folder=$R/$1.disk/var/lib/mysql
  mkdir -p "$folder"
  mount -t tmpfs -o nr_inodes=1000 none "$folder"
  start_mariadb_example
  not touch "$folder"/filler{1..1000} 2>/dev/null
  not mariadb "$1" 'flush binary logs'
  rm "$folder"/filler*
  mariadb_write n1 2
}

mariadb_test_replica_without_a_binary_log_applies_nothing_twice() {
  start_mariadb_without_log n3
  await says 'needs a new copy' q status
  await mariadb_has n3 2
  q service restart db --node n3
  await says 'readiness.*needs a new copy' q recovery
  mariadb_has n3 2
}

mariadb_test_keeps_its_role_after_writes_without_a_binary_log() {
  start_mariadb_without_log n1
  await in_sync db n1
  q service stop db --wait=90s
  q service start db
  await mariadb_is_primary n1
  (($(on n1 "$R/mariadb-role" score) >> 56 == 1))
}

mariadb_test_notices_deleted_files() {
  start_mariadb_example
  # After a crash, MariaDB itself may refuse to start without its logs.
  q drain n1 --reason test --wait=90s
  rm "$R"/n1.disk/var/lib/mysql/binary.*
  q undrain n1
  await says 'its binary logs are gone' q service logs db --node n1
  await mariadb_has n1 1

  rm -r "$R/n3.disk/var/lib/mysql/mysql"
  await says 'its files in .* are gone' q history
}

mariadb_test_follows_despite_a_damaged_master_info_and_hides_its_password() {
  start_mariadb_example
  power n2 off
  : >"$R/n2.disk/var/lib/mysql/master.info"
  printf 'hidden%0100d\n' 0 >"$R/n2.disk/etc/mysql/replication-password"
  power n2 on
  await says 'it cannot follow: ERROR' q history
  not says hidden0 q history
  not says hidden0 q service logs db --node n2
  echo secret >"$R/n2.disk/etc/mysql/replication-password"
  q service restart db --node n2
  writes_on n1 2
}
