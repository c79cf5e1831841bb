# shellcheck shell=bash
# Promoted roles with unmodified resource agents (P1, P2, P6). tests/examples/postgres has more faults.

# A resource agent without a score command must say how it replicates.
ROLE_ON_N1="promoted = { preferred = ['n1'], replication = 'asynchronous' }"

# promoted_on SERVICE PATTERN: succeeds if three replicas run, or $REPLICAS, and one is promoted on such a node.
promoted_on() {
  is "[.recovery.replicas[] | select(.service == \"$1\")] | length == ${REPLICAS:-3} and
    (map(select(.promoted).node_name) | length == 1 and (.[0] | test(\"$2\")))" recovery
}

# in_sync SERVICE NODE...: succeeds if the cluster has recorded these replicas, and no others, as in sync.
in_sync() { is "any(.attributes[]; .value | sub(\" score=.*\"; \"\") == \"${*:2}\")" attribute list "quorate-in-sync-$1"; }

promoted_node() { q -o json recovery | jq -er '.recovery.replicas[] | select(.promoted).node_name'; }

# has_roles PRIMARY REPLICA...: asks the resources, through the functions $KIND_is_primary and $KIND_follows.
has_roles() {
  local node
  REPLICAS=$# AT=$1 promoted_on db "$1" && "${KIND}_is_primary" "$1" || return
  for node in "${@:2}"; do "${KIND}_follows" "$node" "$1" || return; done
}

# changes_roles KIND KEYS: takes the service db through a switchover, a failover and the return of the lost machine.
# Each primary writes its number with $KIND_write, and all replicas must have all numbers at the end.
changes_roles() {
  local node
  KIND=$1
  name_machines
  start_cluster
  apply <<<"[services.db]
    placement.instances = 3
    health.interval = '2s'
    promoted.preferred = ['n1']
    $2"
  writes_on n1 1

  q service switchover db --to n3
  writes_on n3 2

  exits 0 . q service switchover db --to n2 --dry-run
  lose n3
  confirm_loss n3
  REPLICAS=2 await promoted_on db 'n[12]'
  node=$(promoted_node)
  await has_roles "$node" "$(others n3 | grep -v "$node")"
  "${KIND}_write" "$node" 3

  cable n3 up
  power n3 on
  writes_on "$node" 4
}

# writes_on NODE NUMBER: waits until this node is the primary of both others, and until all have the numbers up to this one.
writes_on() {
  local node replicas
  mapfile -t replicas < <(others "$1")
  await has_roles "$1" "${replicas[@]}"
  "${KIND}_write" "$1" "$2"
  for node in n1 n2 n3; do await "${KIND}_has" $node "$2"; done
  await is 'all(.recovery.replicas[]; .out_of_sync | not)' recovery
}

stateful_is_primary() { on "$1" grep -x Promoted /run/Stateful-db.state; }
stateful_follows() { on "$1" grep -x Unpromoted /run/Stateful-db.state; }
stateful_write() { :; }
stateful_has() { :; }
test_stateful_changes_roles() {
  ln -s /usr/lib/ocf/resource.d/pacemaker "$R/ocf/resource.d"
  changes_roles stateful "ocf.agent = 'pacemaker:Stateful'"
  on n3 sh -c 'echo Promoted >/run/Stateful-db.state'
  await stateful_follows n3
}

test_resource_that_cannot_be_demoted_is_stopped() {
  install /dev/stdin "$R/ocf/resource.d/lab/Stubborn" <<'END'
#!/bin/sh
[ "$1" != stop ] || rm -f /run/Stateful-db.state
[ "$1" != demote ] && exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$1"
END
  start_cluster
  apply <<<"services.db = { ocf.agent = 'lab:Stubborn', placement.instances = 3, $ROLE_ON_N1 }"
  KIND=stateful await has_roles n1 n2 n3
  q service switchover db --to n2
  KIND=stateful await has_roles n2 n1 n3
}

roles_test_score_knows_the_role_and_pre_start_gives_its_own_reason() {
  install /dev/stdin "$R/ocf/resource.d/lab/Talkative" <<'END'
#!/bin/sh
[ "$1" != monitor ] || echo "${OCF_EXIT_REASON_PREFIX:-ocf-exit-reason:}a remark" >&2
exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$1"
END
  start_cluster
  apply <<<"[services.db]
    ocf.agent = 'lab:Talkative'
    placement.instances = 3
    promoted = { preferred = ['n1'], score = ['sh', '-c', 'echo 1\$QUORATE_HAS_ROLE'], pre_start = ['test', '!', '-e', '/run/broken'] }"
  await says 'n1 11, n2 1, n3 1$' q service why db
  q service switchover db --to n2
  await says 'n1 1, n2 11, n3 1$' q service why db
  on n3 sh -c 'touch /run/broken'
  q service restart db --node n3
  await says 'exited with 1: pre_start failed' q service why db
}

roles_test_replica_restarts_after_a_late_promotion() {
  start_cluster
  apply <<<"[services.db]
    command = ['sh', '-c', 'rm -f /run/hang; exec sleep infinity']
    placement.instances = 3
    [services.db.promoted]
    promote = ['sh', '-c', 'while [ -e /run/hang ]; do sleep 1; done']
    demote = ['true']
    score = ['echo', '1']
    preferred = ['n1']
    promote_timeout = '5s'"
  on n2 sh -c 'touch /run/hang'
  q service switchover db --to n2
  await on n2 sh -c 'test ! -e /run/hang'
  await promoted_on db .
}

roles_test_role_fails_over_although_the_resource_agent_hangs() {
  install /dev/stdin "$R/ocf/resource.d/lab/Hanging" <<'END'
#!/bin/sh
[ ! -e /run/hang ] || exec sleep 1000
exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$1"
END
  start_cluster
  apply <<<"[services.db]
    ocf.agent = 'lab:Hanging'
    placement.instances = 3
    fencing = 'none'
    promoted = { preferred = ['n1'], replication = 'asynchronous', demote_timeout = '6s' }"
  KIND=stateful await has_roles n1 n2 n3
  on n1 sh -c 'touch /run/hang'
  q service switchover db --to n2
  await stateful_is_primary n2
}

roles_test_daemon_that_was_restarted_by_hand_ends_only_by_its_resource_agent() {
  install /dev/stdin "$R/ocf/resource.d/lab/Daemon" <<'END'
#!/bin/sh
[ ! -e /run/broken ] || exit 2
[ "$1" != start ] || { setsid sleep 1000 >/dev/null 2>&1 & }
[ "$1" != stop ] || pkill -fx 'sleep 1000'
exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$1"
END
  start_cluster
  apply <<<"services.db = { ocf.agent = 'lab:Daemon', placement.instances = 3, health.interval = '1s', $ROLE_ON_N1 }"
  KIND=stateful await has_roles n1 n2 n3
  q maintenance on --service db --reason test
  on n1 pkill -fx 'sleep 1000'
  await not on n1 pgrep -fx 'sleep 1000'
  on n1 setsid -f sleep 1000
  q maintenance off --service db --wait=90s
  on n1 touch /run/broken
  await says 'fails to stop on n1' q service why db
  not stateful_is_primary n2
  not stateful_is_primary n3
  on n1 rm /run/broken
  await promoted_on db .
}

roles_test_slow_demotion_missing_score_and_risky_definitions_are_explained() {
  start_cluster
  apply <<<"[services.db]
    $(daemon db)
    placement.instances = 3
    [services.db.promoted]
    promote = ['sh', '-c', 'while [ -e /run/hang ]; do sleep 1; done']
    demote = ['sh', '-c', 'while [ -e /run/hang ]; do sleep 1; done']
    score = ['sh', '-c', '[ ! -e /run/broken ] && echo 1 || { echo ocf-exit-reason:its disk is missing >&2; false; }']
    promote_timeout = '5m'
    demote_timeout = '5m'
    max_lag = '5m'
    preferred = ['n1']"
  await in_sync db n1 n2 n3
  on n1 touch /run/hang
  on n2 touch /run/hang
  q service switchover db --to n2
  await says '^! db on n1 is being demoted' q status
  on n1 rm /run/hang
  await says '^! db on n2 is being promoted' q status
  on n2 rm /run/hang
  await promoted_on db n2

  q maintenance on --node n1 --reason test
  q maintenance on --node n3 --reason test
  await says '^! db cannot fail over' q status
  q maintenance off --node n1 --wait=90s
  q maintenance off --node n3 --wait=90s
  on n3 touch /run/broken
  await says 'no score \(.*its disk is missing' q service switchover db --to n3 --dry-run

  q service apply - --yes <<<"services.web = { command = ['true'], ticket = 'shop' }"
  exits 2 'tokens fall.*"falling-tokens"' q service apply - --dry-run <<<"services.web = { command = ['true'] }"
}

test_slow_stops_of_a_role_and_its_replica_end_after_a_killed_agent() {
  use_default_timeouts
  install /dev/stdin "$R/ocf/resource.d/lab/Slow" <<'END'
#!/bin/sh
case $1 in demote | stop) sleep 3 ;; esac
exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$1"
END
  start_cluster
  apply <<<"services.db = { ocf.agent = 'lab:Slow', placement.instances = 3, $ROLE_ON_N1 }"
  KIND=stateful await has_roles n1 n2 n3
  signal_agent n1 KILL
  AT=n2 REPLICAS=2 await promoted_on db 'n[23]'
  not stateful_is_primary n1
}

roles_test_drain_with_fencing_waits_for_a_replica_with_the_data() {
  start_cluster
  echo 9 >"$R/n1.score" && echo 5 | tee "$R"/n{2,3}.score
  apply <<<"services.vip = { $(daemon vip), placement.with = 'db:promoted' }
    [services.db]
    $(daemon db)
    fencing = 'required'
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.score'], min_ready = 2 }"
  exits 10 'on n1' q drain n1 --reason test --wait=90s
  await promoted_on db n1
  pdu a | q fence apply - --yes
  await says 'has a promoted role' q fence test n1 --power-off --yes
  echo 9 >"$R/n3.score"
  REPLICAS=2 await promoted_on db n3
}

roles_test_replica_is_promoted_although_the_disk_of_its_agent_stays_full() {
  local node
  mkdir -p "$R/n2/services" && mount -t tmpfs -o size=4m,mode=755 none "$R/n2/services"
  start_cluster
  apply <<<"services.vip = { $(daemon vip), placement.with = 'db:promoted' }
    [services.db]
    command = ['sleep', 'infinity']
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['echo', '1'], preferred = ['n1'] }"
  await test -e "$R/n2/services/.spare/file-119"
  for node in n2 n1 n2 n1 n2; do
    not dd if=/dev/zero of="$R/n2/services/other" oflag=append conv=notrunc
    await q service switchover db --to $node
    await runs_on vip $node
  done
}

test_role_ends_although_its_files_are_removed() {
  start_cluster
  apply <<<"[services.db]
    $(daemon db)
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['echo', '1'], preferred = ['n1'] }"
  await rm -r "$R/n1/services"
  await says 'were removed' q history
  await q service switchover db --to n2
  await promoted_on db n2
}

roles_test_two_primaries_become_one_only_by_their_scores() {
  database() {
    echo "[services.db]
      $(daemon db)
      placement.instances = 3
      promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.score'], count = $1, min_ready = 3 }
      accept_risks = ['several-primaries']"
  }
  start_cluster
  echo 3 >"$R/n1.score" && echo 2 >"$R/n2.score" && echo 1 >"$R/n3.score"
  database 2 | apply
  exits 5 'promoted already' q service switchover db --from n1 --to n2
  exits 4 "'other' does not exist, or has no promoted role" q service switchover other
  echo 4 >"$R/n2.score"
  database 1 | says 'the most data' q service apply - --yes
  q service stop db --wait=90s
  database 1 | q service apply - --yes
  q service start db
  await promoted_on db n2
}

roles_test_missing_successor_is_reported_and_a_hanging_follow_ends() {
  start_cluster
  echo 1 | tee "$R"/n{1,2,3}.score
  apply <<<"[services.db]
    $(daemon db)
    placement.instances = 3
    [services.db.promoted]
    promote = ['true']
    demote = ['true']
    follow = ['sh', '-c', '! rm /run/hang || sleep infinity']
    score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.score']
    preferred = ['n1']
    promote_timeout = '30m'
    replication = 'synchronous'"
  not says 'cannot fail over' q status
  says 'cannot fail over' q maintenance on --node n3 --reason test
  q maintenance off --node n3
  on n2 sh -c 'touch /run/hang'
  q service restart db --node n2
  await says 'follow failed' q history
  rm "$R/n3.score"
  await says 'cannot fail over' q status
  lose n1
  AT=n2 await says 'switchover db --force' q service why db
}

roles_test_move_waits_for_its_own_replica_and_growth_is_refused() {
  local instance
  database() {
    echo "[services.db]
      $(daemon db)
      placement = { instances = $1, preferred = ['n1', 'n2'] }
      promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.score'], min_ready = $2, replication = 'synchronous' }"
  }
  start_cluster
  echo 9 >"$R/n1.score" && echo 5 | tee "$R"/n{2,3}.score
  database 2 2 | apply
  database 4 2 | exits 2 'set promoted.min_ready.* 3.*"lost-writes"' q service apply - --dry-run
  database 4 3 | q service apply - --dry-run
  sentinel n1
  instance=db/$(q -o json recovery | jq '.recovery.instances[] | select(.service == "db" and .node_name == "n2").instance')
  q service move "$instance" n3
  await says 'catches up' q service show db
  await says 'cannot fail over: .* n3 has yet to catch up' q status
  await exits 6 'catches up' q service move "$instance" n3 --wait=3s
  q service move sentinel n3 --wait=90s
  echo 9 >"$R/n3.score"
  q service move "$instance" n3 --wait=90s
}

redis_is_primary() { says '^master' on "$1" redis-cli role; }
redis_follows() { says "^slave,$2,6379,connected" on "$1" sh -c 'redis-cli role | paste -sd,'; }
redis_write() { says '^1$' on "$1" redis-cli sadd numbers "$2"; }
redis_has() { says "^$2$" on "$1" redis-cli scard numbers; }
database_test_redis_changes_roles() {
  own_folder /var/lib/redis redis
  printf '%s\n' 'dir /var/lib/redis' 'protected-mode no' 'repl-diskless-sync-delay 0' >"$R/redis.conf"
  changes_roles redis "ocf = { agent = 'heartbeat:redis', parameters.config = '$R/redis.conf' }
    accept_risks = ['lost-writes', 'several-primaries']"
}

install_redis_role() { cp "$HERE/../examples/redis/redis-role" "$R"; }
# redis_of_the_guide ENVIRONMENT: prints the guide's definition with these entries in `environment`.
redis_of_the_guide() {
  sed -n '/test: file redis.toml/,/^min_ready/p' "$HERE/../../docs/guides/redis.md" |
    sed "1,2d; s,/usr/lib/quorate,$R,; s|REDISCLI_AUTH = \"\"|$1|"
}

redis_test_agent_with_the_script_starts_unpromoted_and_keeps_the_time() {
  local node time definition="[services.db]
    ocf = { agent = 'heartbeat:redis', parameters.config = '/var/lib/redis/redis.conf' }
    placement.instances = 3
    promoted.preferred = ['n1']
    promoted.score = ['$R/redis-role', 'score']"
  install_redis_role
  own_folder /var/lib/redis redis
  for node in n1 n2 n3; do
    printf '\n%s' 'dir /var/lib/redis' 'logfile log' 'protected-mode no' 'repl-diskless-sync-delay 0' 'appendonly yes' 'appendfsync always' \
      {requirepass,masterauth}' secret' >"$R/$node.disk/var/lib/redis/redis.conf"
  done
  name_machines
  start_cluster
  exits 2 'starts each instance writable.*"several-primaries"' q service apply - --dry-run <<<"$definition"
  apply <<<"$definition"$'\n'"promoted.pre_start = ['$R/redis-role', 'pre-start']"
  export REDISCLI_AUTH=secret
  KIND=redis writes_on n1 1
  says ':S .*Ready to accept' on n2 cat /var/lib/redis/log
  await on n1 test -e /var/lib/redis/quorate-6379.has-role
  q maintenance on --node n1 --reason test
  for _ in 1 2 3; do
    time=$(on n1 redis-cli get quorate:time)
    await not says "^$time$" on n1 redis-cli get quorate:time
  done
  q drain n3 --reason test --wait=90s
  await not on n3 pgrep -x redis-role

  # The writes of a primary by hand outlast its restart.
  q maintenance on --reason test
  q maintenance off --node n1 --yes
  on n1 redis-cli shutdown
  on n2 redis-cli replicaof no one
  redis_write n2 2
  await on n2 test -s /var/lib/redis/quorate-6379.by-hand
  on n2 redis-cli shutdown
  q maintenance off --yes
  await redis_has n1 2
}

redis_test_script_tells_two_databases_apart() {
  local node
  install_redis_role
  own_folder /var/lib/redis redis
  for node in n1 n2 n3; do install -d -o redis "$R/$node.disk/var/lib/redis/"{a,b}; done
  printf '%s\n' 'dir "/var/lib/redis/a"' 'protected-mode no' 'appendonly yes' 'appendfsync always' >"$R/common.conf"
  printf '%s\n' "include $R/common.conf" 'port 6380' 'replicaof 127.0.0.1 1' >"$R/a.conf"
  name_machines
  start_cluster
  redis_of_the_guide "REDISCLI_AUTH = 'a \"b', REDIS_PORT = '6381', REDIS_DIR = '/var/lib/redis/b'" | apply
  apply <<<"[services.a]
    ocf = { agent = 'heartbeat:redis', parameters = { config = '$R/a.conf', port = '6380', socket_name = 'a.sock' } }
    placement.instances = 3
    promoted = { score = ['$R/redis-role', 'score'], pre_start = ['$R/redis-role', 'pre-start'], preferred = ['n2'] }"
  await says '^[0-9]+ ' on n3 redis-cli -p 6380 get quorate:time
  await says '^[0-9]+ ' on n3 redis-cli -p 6381 -a 'a "b' get quorate:time
  says NOAUTH on n3 redis-cli -p 6381 ping
  on n3 pgrep -u redis -f 'redis-server.*6381'
  on n2 test -e /var/lib/redis/a/quorate-6380.has-role
  on n1 test -e /var/lib/redis/b/quorate-6381.has-role
}

redis_test_replica_that_never_reaches_its_primary_is_not_in_sync() {
  install_redis_role
  own_folder /var/lib/redis redis
  name_machines
  start_cluster
  on n3 nft 'table ip lag { chain o { type filter hook output priority 0; ip daddr 10.0.0.0/24 tcp dport 6379 drop; }; }'
  redis_of_the_guide "REDISCLI_AUTH = 'a'" | q service apply - --yes
  await in_sync redis n1 n2
  await says 'n3.*never synchronized' q status
  not q service switchover redis --to n3 --dry-run
}

redis_test_agent_survives_a_rewrite_of_its_settings_and_leaves_a_primary_that_cannot_write() {
  local node old
  install_redis_role
  own_folder /var/lib/redis redis
  for node in n1 n2 n3; do
    printf '%s\n' 'dir /var/lib/redis' 'repl-diskless-sync-delay 0' 'appendonly yes' {requirepass,masterauth}' "secret"' \
      >"$R/$node.disk/var/lib/redis/redis.conf"
  done
  name_machines
  start_cluster
  apply <<<"[services.db]
    ocf = { agent = 'heartbeat:redis', parameters.config = '/var/lib/redis/redis.conf' }
    placement.instances = 3
    promoted = { score = ['$R/redis-role', 'score'], pre_start = ['$R/redis-role', 'pre-start'], replication = 'asynchronous' }"
  export REDISCLI_AUTH=secret
  old=$(promoted_node)
  KIND=redis writes_on "$old" 1
  await is '[.recovery.replicas[] | select(.score and (.out_of_sync | not))] | length == 3' recovery
  # The dump cannot take the place of a folder.
  on "$old" sh -c 'cd /var/lib/redis; rm -f dump.rdb; mkdir dump.rdb; redis-cli bgsave'
  await says MISCONF on "$old" redis-cli ping
  await promoted_on db "n[^${old#n}]"
}

redis_test_keeps_replicated_writes_while_all_disks_are_full() {
  local node old
  install_redis_role
  own_folder /var/lib/redis redis
  for node in n1 n2 n3; do mount -t tmpfs -o size=4m none "$R/$node.disk/var/lib/redis"; done
  name_machines
  start_cluster
  export REDISCLI_AUTH=secret
  redis_of_the_guide "REDISCLI_AUTH = 'secret'" | sed '$a replication = "asynchronous"' | apply
  await is '[.recovery.replicas[] | select(.score and (.out_of_sync | not))] | length == 3' recovery
  old=$(promoted_node)
  await says 'state=online.*state=online' on "$old" sh -c 'redis-cli info replication | xargs'
  for node in n1 n2 n3; do await says 'aof_rewrite_in_progress:0.*aof_rewrite_scheduled:0' on "$node" sh -c 'redis-cli info persistence | xargs'; done
  for node in n1 n2 n3; do not cp /dev/zero "$R/$node.disk/var/lib/redis/filler"; done
  printf 'set key %020000d\nwait 2 9000\n' 1 | says '^2$' on "$old" redis-cli
  await is '[.recovery.replicas[] | select(.score == "-1" and (.promoted | not))] | length == 3' recovery
  rm "$R"/n?.disk/var/lib/redis/filler
  await promoted_on redis .
  await says '^20000$' on "$(promoted_node)" redis-cli strlen key
}

redis_test_script_stamps_only_its_primary() {
  local score
  role() { on n1 sh "$R/redis-role" "$1"; }
  install_redis_role
  own_folder /var/lib/redis redis
  power n1 on
  on n1 redis-server --daemonize yes --dir /var/lib/redis
  await on n1 redis-cli -e ping
  exits 1 'needs appendonly yes' role score
  on n1 redis-cli -n 3 set existing data
  on n1 redis-cli shutdown save
  export REDISCLI_AUTH=secret
  role start &
  await says '^1$' role score
  QUORATE_REPLICATION=synchronous exits 1 'cannot be "synchronous"' role score
  on n1 redis-cli config set appendfsync everysec
  exits 1 'would lose confirmed writes' role score
  QUORATE_REPLICATION=asynchronous role score
  on n1 redis-cli config set appendfsync always no-appendfsync-on-rewrite yes
  exits 1 'would lose confirmed writes' role score
  on n1 redis-cli config set no-appendfsync-on-rewrite no busy-reply-threshold 1
  export QUORATE_HAS_ROLE=1
  role promote
  score=$(on n1 redis-cli get quorate:time)
  await not says "^$score$" on n1 redis-cli get quorate:time
  for _ in {1..20}; do score=$(role score); done
  on n1 pkill -f 'redis-role start'
  on n1 redis-cli config set replica-serve-stale-data no
  exits 1 replica-serve-stale-data role score
  on n1 redis-cli config set replica-serve-stale-data yes
  ((score > 0 && score >> 31 <= EPOCHSECONDS + 1))
  on n1 redis-cli rename quorate:time saved
  (($(QUORATE_HAS_ROLE='' role score) >= score))
  on n1 redis-cli set quorate:time '1 1 0'
  (($(QUORATE_HAS_ROLE='' role score) >= score))
  on n1 redis-cli rename saved quorate:time
  on n1 redis-cli config set appendonly no rdb-key-save-delay 600000000
  on n1 redis-cli config set appendonly yes
  QUORATE_HAS_ROLE='' exits 1 'not on its disk' role score
  on n1 redis-cli config set maxmemory 1
  on n1 redis-cli client pause 1000000 write
  role demote
  (($(role score) >> 31 > score >> 31))
  role health
  on n1 redis-cli eval 'while true do end' 0 &
  await says BUSY on n1 redis-cli ping
  not on n1 timeout 2 sh "$R/redis-role" health
}

redis_test_script_loads_existing_data_or_refuses_to_start() {
  local folder=$R/n1.disk/var/lib/redis
  role() { on n1 sh "$R/redis-role" "$@"; }
  install_redis_role
  own_folder /var/lib/redis redis
  power n1 on
  on n1 redis-server --daemonize yes --dir /var/lib/redis --dbfilename old.rdb
  await on n1 redis-cli -e set key kept
  on n1 redis-cli shutdown save
  cp "$folder/old.rdb" "$R"
  exits 1 'needs a password' role start
  export REDISCLI_AUTH=secret
  exits 1 'without the data in /var/lib/redis/old.rdb' role start
  exits 1 'set REDIS_DIR' role start --dir /srv
  exits 1 'only to loopback' role start --bind 127.0.0.1 -::1
  touch "$folder/appendonly.aof"
  exits 1 'has old.rdb and an append-only file' role start --dbfilename old.rdb
  rm "$folder/appendonly.aof"
  for _ in 1 2; do
    role start --dbfilename old.rdb --daemonize yes &
    await says '^kept$' on n1 redis-cli get key
    says '^no$' on n1 redis-cli config get daemonize
    on n1 redis-cli shutdown save
  done

  unset REDISCLI_AUTH
  rm -r "${folder:?}"/* && cp "$R/old.rdb" "$folder"
  printf '%s\n' 'dir /var/lib/redis' "DBFILENAME 'old.rdb'" 'appendonly yes' >"$R/redis.conf"
  printf '%s\n' "include $R/redis.conf" 'bind 127.0.0.1 -::1' >"$R/local.conf"
  OCF_RESOURCE_INSTANCE=db OCF_RESKEY_config=$R/local.conf exits 1 'only to loopback' role pre-start
  OCF_RESOURCE_INSTANCE=db OCF_RESKEY_config=$R/redis.conf exits 1 'protected-mode no' role pre-start
  echo 'protected-mode no' >>"$R/redis.conf"
  OCF_RESOURCE_INSTANCE=db OCF_RESKEY_config=$R/redis.conf role pre-start
  on n1 redis-server "$R/redis.conf" --daemonize yes
  await says '^kept$' on n1 redis-cli get key
}

redis_test_script_ranks_a_primary_first_that_has_refused_its_stamps() {
  local score
  role() { on n1 sh "$R/redis-role" "$@"; }
  # shellcheck disable=SC2329 # await calls it
  has_stamp() { (($(role score) % (1 << 31) < 1000000)); }
  install_redis_role
  own_folder /var/lib/redis redis
  power n1 on
  export REDISCLI_AUTH=secret
  role start &
  await role ready
  QUORATE_HAS_ROLE=1 role promote
  on n1 redis-cli config set requirepass changed
  REDISCLI_AUTH=changed on n1 redis-cli set key late
  score=$(REDISCLI_AUTH=changed role score)
  await awk "END { exit !(\$1 > $((score >> 31))) }" "$R/n1.disk/var/lib/redis/quorate-6379.unstamped"
  REDISCLI_AUTH=changed on n1 redis-cli shutdown
  role start &
  await role ready
  # A replica with the same time adds its offset since then.
  (($(role score) > (score >> 31 << 31) + 1000000))
  QUORATE_HAS_ROLE=1 role promote
  await has_stamp
}

redis_test_script_ranks_a_crashed_primary_above_its_replicas() {
  local score last_write
  role() { on n1 sh "$R/redis-role" "$@"; }
  install_redis_role
  own_folder /var/lib/redis redis
  power n1 on
  export REDISCLI_AUTH=secret
  role start &
  await role ready
  QUORATE_HAS_ROLE=1 role promote
  # Without the clock, the writes share the second of the last stamp.
  on n1 pkill -f 'redis-role start'
  on n1 redis-cli -r 100 incr key
  score=$(role score)
  for last_write in 'incr key' flushall; do
    on n1 redis-cli <<<"$last_write"
    on n1 pkill -KILL redis-server
    await not on n1 pgrep redis-server
    role start &
    await role ready
    (($(role score) >= score))
  done
  on n1 redis-cli config set replica-read-only no
  exits 1 'would accept writes' role score
}

redis_test_script_keeps_its_time_running_after_a_clock_was_set_back() {
  local time=$((EPOCHSECONDS + 3600))
  role() { on n1 env QUORATE_HAS_ROLE=1 sh "$R/redis-role" "$@"; }
  # shellcheck disable=SC2329 # await calls it
  is_after() { (($(role score) >> 31 > $1)); }
  install_redis_role
  own_folder /var/lib/redis redis
  power n1 on
  export REDISCLI_AUTH=secret
  role start &
  await role ready
  role promote
  on n1 redis-cli set quorate:time "$time 0 0"
  await is_after $((time + 2))
  on n1 redis-cli flushall
  is_after $((time + 2))
}

redis_test_script_gives_no_score_without_its_time() {
  role() { on n1 sh "$R/redis-role" "$@"; }
  install_redis_role
  own_folder /var/lib/redis redis
  power n1 on
  export REDISCLI_AUTH=secret
  role start --rename-command EVAL '' &
  await role ready
  exits 1 'the command EVAL' role score
  exits 1 'unknown command' role is_promoted
  on n1 redis-cli shutdown
  role start --min-replicas-to-write 1 &
  await says '^0$' role score
  QUORATE_PROMOTED_NODES=10.0.0.2 role follow
  exits 1 'never synchronized' role score
  role demote
  exits 1 'never synchronized' role score
  export QUORATE_HAS_ROLE=1
  role promote
  exits 1 'cannot write the key' role score
  on n1 redis-cli config set min-replicas-to-write 0
  (($(role score) > 1 << 31))
  on n1 redis-cli config set min-replicas-to-write 1
  role score
  await says 'confirms no write' role score
  on n1 redis-cli config set min-replicas-to-write 0 maxmemory 1
  await says 'has reached maxmemory' role score
  on n1 redis-cli config set maxmemory 0 appendonly no
  await role score
  says '^yes$' on n1 redis-cli config get appendonly
}

roles_test_rollback_of_a_broken_definition_keeps_the_primary() {
  local process
  # definition [KEY=VALUE...]
  definition() {
    local promote=true score=echo requires='' nodes='instances = 3' "$@"
    echo "services.broken = { command = ['false'], placement.every_member = true }
      [services.db]
      command = ['sleep', '9999']
      requires = [$requires]
      placement = { $nodes }
      promoted = { promote = ['$promote'], demote = ['true'], score = ['$score', '1'], preferred = ['n1'] }" |
      if [ -n "$requires" ]; then cat; else sed 1d; fi
  }
  roll_back() {
    await promoted_node
    q service rollback db
    await says 'db .* 3/3 +ready +n1 .promoted' q service list
    [ "$(on n1 pgrep -fx 'sleep 9999')" = "$process" ]
  }
  start_cluster
  definition | apply
  process=$(on n1 pgrep -fx 'sleep 9999')
  definition promote=/missing | exits 10 halted apply
  roll_back
  definition score=/missing | exits 10 halted apply
  await says 'its score command fails: .*/missing' q service show db
  roll_back
  definition "requires='broken'" | exits 10 halted apply
  roll_back
  definition "nodes=instances = 3, network = 'missing'" | exits 10 halted apply
  roll_back
  definition "nodes=instances = 1, preferred = ['n3'], only_preferred = true" | says 'could not hand over' apply
  definition "nodes=instances = 3, preferred = ['n3'], only_preferred = true" | q service apply - --yes
  REPLICAS=1 await promoted_on db n3
  definition "nodes=instances = 1, preferred = ['n3'], only_preferred = true" | apply
  REPLICAS=1 await promoted_on db n3
}

roles_test_removed_service_keeps_the_records_of_its_data() {
  local name
  name=$(printf 'a%.0s' {1..40})
  definition() {
    echo "[services.$name]
      command = ['sleep', 'infinity']
      placement = { preferred = ['$1'], only_preferred = true }
      promoted = { promote = ['true'], demote = ['true'], score = ['echo', '1'] }"
  }
  start_cluster
  definition n1 | apply
  test -d "$R/n1/services/$name:.0"
  await says quorate-nodes q attribute list
  q backup "$R/backup"
  q service remove "$name" --yes --wait=60s
  definition n2 | says 'removed service of this name had on n1' q service apply - --dry-run
  says "restore disables $name" q restore "$R/backup" --yes
  definition n2 >"$R/moved.toml"
  await q service apply "$R/moved.toml" --yes
  q service enable "$name"
  await says 'may lack data of the one on n1' q service why "$name"
  q service switchover "$name" --force --wait=60s
  await says "quorate-nodes-$name.* n2=[0-9a-f]{8}" q attribute list
}

roles_test_broken_score_halts_at_the_first_replica() {
  definition() {
    echo "[services.db]
      command = ['sleep', 'infinity']
      placement.instances = 3
      start_timeout = '10s'
      promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'echo >>$R/scores.\$QUORATE_NODE; $1'], min_ready = 2 }"
  }
  start_cluster
  definition 'echo 1' | apply
  rm "$R"/scores.*
  await says '^ *(9|[1-9][0-9]+) total' wc -l "$R"/scores.n{1,2,3}
  definition 'exit 7' | exits 10 halted apply
  await says 'cannot fail over.*exited with 7' q status
  says 'exited with 7' q service why db
  is '[.recovery.replicas[] | select(.score)] | length == 2' recovery
  q service rollback db --wait=90s
}

roles_test_stalled_replica_and_the_drain_of_the_last_one_are_reported() {
  start_cluster
  apply <<<"[services.db]
    command = ['sleep', 'infinity']
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', '[ \$QUORATE_NODE = n1 ] && date +%s || echo 1'] }"
  not says 'last replica' q drain n3 --reason test --wait=60s
  await says '! db does not replicate to n2:' q status
  says 'db loses its last replica' q recovery what-if --drain n2
  says 'db loses its last replica' q drain n2 --reason test
}

roles_test_wait_for_lagging_replicas_is_explained() {
  definition() {
    echo "[services.db]
      command = ['sleep', 'infinity']
      placement.$1
      promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'hostname | grep -c n1; true'] }"
  }
  start_cluster
  definition instances=3 | apply
  exits 10 halted q service restart db --wait=90s
  await promoted_on db n1
  await says '! the rolling change of db has halted' q status
  await says 'no other instance has its data' q service why db
  definition every_member=true | says 'yet to hand over' apply

  q service stop db --wait=90s
  q drain n1 --reason test
  q service start db
  await says 'quorate undrain n1' q service why db
}

roles_test_failover_does_not_wait_for_the_notification_of_a_lost_primary() {
  install /dev/stdin "$R/ocf/resource.d/lab/Waiting" <<'END'
#!/bin/bash
case $1,$OCF_RESKEY_CRM_meta_notify_type,$OCF_RESKEY_CRM_meta_notify_operation,$OCF_RESKEY_CRM_meta_notify_promote_uname in
  notify,post,promote,n3) exec sleep 9999 ;;
  meta-data,*) /usr/lib/ocf/resource.d/pacemaker/Stateful "$1" | sed '/name="notify"/s/timeout="[^"]*"/timeout="300s"/' ;;
  *) exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$1" ;;
esac
END
  start_cluster
  apply <<<"services.db = { ocf.agent = 'lab:Waiting', fencing = 'none', placement.instances = 3, $ROLE_ON_N1 }"
  q service switchover db --to n3
  await on n1 pgrep -fx 'sleep 9999'
  lose n3
  REPLICAS=2 await promoted_on db 'n[12]'
  not on n1 pgrep -fx 'sleep 9999'
}

roles_test_failover_that_waits_for_a_maintenance_is_explained() {
  start_cluster
  echo 1 | tee "$R"/n{1,2,3}.score
  apply <<<"[services.db]
    command = ['sleep', 'infinity']
    fencing = 'none'
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.score'], preferred = ['n3'], max_lag = '1h', replication = 'asynchronous' }"
  await in_sync db n1 n2 n3
  echo 2 | tee "$R"/n{2,3}.score
  await says 'n1 1, n2 2, n3 2' q service why db
  q maintenance on --node n2 --reason test
  lose n3
  await says 'quorate maintenance off --node n2' q service why db
  q maintenance off --node n2 --yes
  REPLICAS=2 await promoted_on db n2
}

roles_test_obstacles_to_a_switchover_are_explained() {
  start_cluster
  apply <<<"services.reader = { command = ['sleep', 'infinity'], placement.with = 'db' }
    services.vip = { command = ['sleep', 'infinity'], placement = { with = 'db:promoted', preferred = ['n1', 'n2'], only_preferred = true } }
    [services.db]
    command = ['sleep', 'infinity']
    placement.instances = 3
    [services.db.promoted]
    promote = ['sh', '-c', 'echo ocf-exit-reason:no key, nodes \${QUORATE_PROMOTED_NODES-unset} >&2; [ \$QUORATE_NODE = n1 ]']
    demote = ['true']
    score = ['echo', '1']
    is_promoted = ['/mistyped']
    replication = 'synchronous'
    preferred = ['n1']"
  await says '! the role of db on n. is unknown: .*/mistyped' q status
  exits 5 'vip cannot run on n3' q service switchover db --to n3 --dry-run
  exits 6 'quorate history --last 10' q service switchover db --to n2 --wait=90s
  await says 'no key, nodes unset' q history --last 10
  says 'db is in maintenance too' q maintenance on --service reader --reason test
  exits 5 maintenance q service switchover db --to n2
  lose n1
  AT=n2 await says 'beside its instance is in maintenance' q service why db
  AT=n2 not says switchover q service why db
  cable n2 down
  AT=n2 await says '1 member' q status
  AT=n2 await says QUORUM_LOST q service switchover db --to n3
}

test_history_has_the_reason_of_a_failed_or_late_demotion() {
  start_cluster
  echo 'echo ocf-exit-reason:table is locked >&2; exit 1' >"$R/demote"
  apply <<<"[services.db]
    command = ['sleep', '9999']
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['sh', '$R/demote'], demote_timeout = '3s', score = ['echo', '1'], preferred = ['n1'] }"
  await in_sync db n1 n2 n3
  q service switchover db --to n2
  await says 'n1.*it was killed, since its demotion failed: table is locked' q history
  await promoted_on db n2
  echo 'sleep 9999' >"$R/demote"
  await q service switchover db --to n3
  await says 'n2.*it was killed, since its demotion did not end in time' q history
}

roles_test_follower_that_fails_to_stop_and_a_lost_agent_are_named() {
  start_cluster
  apply <<<"[services.db]
    command = ['sleep', '9999']
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['echo', '1'], preferred = ['n1'] }
    [services.vip]
    ocf.agent = 'lab:Resource'
    placement.with = 'db:promoted'"
  on n1 touch /run/busy
  on n1 pkill -KILL -xf 'sleep 9999'
  await says 'vip/0 fails to stop on n1' q service why db

  quorate --endpoint "unix:$R/n3/api.sock" service start db --wait &>"$R/wait" &
  await test -s "$R/wait"
  signal_agent n3 KILL
  await grep 'no agent answers' "$R/wait"
}

roles_test_upgrade_and_maintenance_notice_a_replica_that_is_out_of_sync() {
  local first second last
  # The file NODE.slow has the time from which the score of a node grows a thousand times slower.
  cat >"$R/score" <<END
now=\$(date +%s); since=\$(cat $R/\$QUORATE_NODE.slow 2>/dev/null || echo \$now); echo \$((since * 999 + now))
END
  start_cluster
  read -r first second last < <(q -o json upgrade --all | jq -r '[.nodes[].node_name] | join(" ")')
  apply <<<"[services.db]
    command = ['sleep', '9999']
    placement.instances = 3
    [services.db.promoted]
    promote = ['true']
    demote = ['true']
    score = ['sh', '$R/score']
    preferred = ['$last']
    max_lag = '1h'"
  await in_sync db n1 n2 n3
  date +%s >"$R/slow" && mv "$R/slow" "$R/$first.slow"
  await is "[.recovery.replicas[].score | tonumber] | max - min > 5000" recovery
  q upgrade --all --run --yes --wait=5m &>"$R/upgrade" &
  await grep 'still waiting: 2 of 3 instances of db are in sync' "$R/upgrade"
  not grep "$second goes into maintenance" "$R/upgrade"
  says "cannot fail over until $first has caught up" q maintenance on --node "$second" --reason test
  q maintenance off --node "$second"
  rm "$R/$first.slow"
  wait $!
}

roles_test_replica_that_has_missed_writes_waits_for_the_lost_primary() {
  echo 1 | tee "$R"/n{1,2}.data
  start_cluster
  apply <<<"[services.db]
    command = ['sleep', '9999']
    placement = { instances = 2, preferred = ['n1', 'n2'] }
    promoted = { promote = ['true'], demote = ['true'], score = ['sh', '-c', 'cat $R/\$QUORATE_NODE.data'], preferred = ['n2'], replication = 'synchronous' }"
  q drain n1 --reason test
  echo 2 >"$R/n2.data"
  await says 'scores: n2 2$' q service why db
  q undrain n1
  await says 'scores: .*n1 1' q service why db
  await says 'cannot fail over until n1 has caught up' q status
  exits 0 'n1 is out of sync' q service switchover db --dry-run
  lose n2
  await says '^!.*may lack data of the one on n2' q status
  exits 5 'may lack data' q service switchover db
  exits 0 'n1 is out of sync: writes' q service switchover db --force --dry-run

  cable n2 up
  power n2 on
  REPLICAS=2 await promoted_on db n2
  echo 2 >"$R/n1.data"
  await in_sync db n1 n2
  lose n2
  REPLICAS=1 await promoted_on db n1
}

roles_test_failed_demotion_in_a_switchover_fences_the_primary_only_by_force() {
  start_cluster
  pdu a | q fence apply - --yes
  printf '%s\n' '#!/bin/sh' '[ ! -e /run/busy ] || case $1 in demote | stop) exit 1 ;; esac' \
    'exec /usr/lib/ocf/resource.d/pacemaker/Stateful "$@"' | install /dev/stdin "$OCF_ROOT/resource.d/lab/Stubborn"
  apply <<<"[services.db]
    ocf.agent = 'lab:Stubborn'
    placement.instances = 3
    fencing = 'required'
    fence_on_stop_failure = true
    promoted = { score = ['echo', '1'], preferred = ['n1'] }"
  await in_sync db n1 n2 n3
  on n1 touch /run/busy
  q service switchover db --to n2
  AT=n2 await says 'n1 is not fenced, since' q status
  not test -s "$R/power-cuts"
  AT=n2 q service switchover db --force
  await says n1 cat "$R/power-cuts"
  AT=n2 await promoted_on db .
}

roles_test_power_off_test_warns_of_the_last_replica() {
  start_cluster
  pdu a | q fence apply - --yes
  apply <<<"[services.db]
    $(daemon db)
    placement = { instances = 2, preferred = ['n1', 'n2'] }
    promoted = { promote = ['true'], demote = ['true'], score = ['echo', '1'], preferred = ['n1'] }"
  says 'db loses its last replica' q fence test n2 --power-off </dev/null
}

roles_test_manual_failover_names_the_confirmations_of_the_role_and_of_its_replica() {
  local path
  start_cluster
  apply <<<"[services.db]
    $(daemon db)
    failover = 'manual'
    placement.instances = 3
    promoted = { promote = ['true'], demote = ['true'], score = ['echo', '1'], preferred = ['n3'], replication = 'asynchronous' }"
  await in_sync db n1 n2 n3
  lose n3
  await says 'quorate free _quorate/services/db:promoted/0' q service why db
  q free _quorate/services/db:promoted/0 --yes
  REPLICAS=2 await promoted_on db 'n[12]'
  await says 'db/. may still run on n3, and fails over by hand' q service why db
  path=$(q service why db | grep -o '_quorate/services/db/.' || true)
  q free "$path" --yes
  await not says 'by hand' q service list
}
