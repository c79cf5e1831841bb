# shellcheck shell=bash
# The four kinds of proof, and devices that fail, hang or lie (F1 to F7).

# stuck_resource [KEYS]: runs a resource on n3 that cannot be stopped there.
stuck_resource() {
  apply <<<"services.r = { ocf.agent = 'lab:Resource', stop_timeout = '2s', placement.preferred = ['n3'], ${1-fencing = 'required'} }"
  on n3 touch /run/busy
}

# pdu NAME: prints a device for all machines.
pdu() {
  printf 'sesame\r\n' >"$R/password"
  echo "[fencing.$1]
    agent = '$R/fence_pdu'
    nodes = ['n1', 'n2', 'n3']
    plugs = { n1 = 'n1', n2 = 'n2', n3 = 'n3' }
    parameters.name = '$1'
    secrets.password = '$R/password'
    timeout = '4s'"
}

has_not_moved() {
  await runs_on sentinel 'n[12]'
  not traced 'n[12] [a-z]* starts'
}

fencing_test_operator_confirms_and_duty_outlasts_a_power_failure() {
  start_cluster
  sentinel n3
  stuck_resource
  says 'is a member' q fence confirm n3 --yes
  cable n3 down
  has_not_moved
  for state in off on; do power n1 $state && power n2 $state; done
  has_not_moved
  stage_is n3 blocked
  says 'n3 is not fenced' q status
  says 'only after its node is fenced' q free _quorate/services/r/0 --yes
  await says 'quorate_unfenced_nodes 1' eval 'on n1 curl -s 127.0.0.1:7200/metrics; on n2 curl -s 127.0.0.1:7200/metrics'
  power n3 off
  q fence confirm n3 --yes
  await runs_on r 'n[12]'
  await says 'n3: confirmed by an operator' q history
}

fencing_test_manual_failover_outlasts_a_power_failure() {
  start_cluster
  sentinel n3
  stuck_resource "failover = 'manual'"
  says 'r/0 has manual failover' q fence plan n3
  apply <<<"services.top = { command = ['sleep', '1d'], level = 5, placement.preferred = ['n3'] }"
  says 'top/0 .*only after an operator' q recovery what-if --fail n3
  signal_all n3 STOP
  for state in off on; do power n1 $state && power n2 $state; done
  has_not_moved
  exits 10 'an operator must confirm' q service why r
  says 'fails over by hand' q service list
  says 'r/0 .*may still run on n3' q service apply - --prune --dry-run <<<"services.other.command = ['true']"
  q free _quorate/services/r/0 --yes
  await runs_on r 'n[12]'
}

fencing_test_confirmation_is_refused_while_the_node_is_connected() {
  for node in n1 n2 n3; do
    power $node on
    await test -S "$R/$node/api.sock"
    signal_agent $node TERM
    await test -e "$R/$node.exit"
    TIMING=${TIMING/--damping-min=1s --damping-max=2s/--damping-min=30s --damping-max=30s} start_agent $node
  done
  form_cluster
  stuck_resource "failover = 'manual'"
  cable n3 down
  await stage_is n3 blocked
  cable n3 up
  await says 'connected again' q fence list
  exits 5 'connected again' q fence confirm n3 --yes
  exits 5 'connected again' q free _quorate/services/r/0 --yes
  exits 5 'connected again' q maintenance confirm-stopped n3 --yes
  power n3 off
  await q fence confirm n3 --yes
  await runs_on r 'n[12]'
}

fencing_test_status_reports_a_manual_failover_after_the_return_of_the_node() {
  start_cluster
  apply <<<"services.db = { $(daemon db), failover = 'manual', placement.preferred = ['n3'] }"
  power n3 off
  await has_members 2
  power n3 on
  await has_members 3
  await says 'quorate free _quorate/services/db/0' q status
  exits 0 'confirms the manual failover of db/0' q free --all-reserved --yes --confirm-manual-failover
  await runs_on db n
}

fencing_test_status_reports_a_manual_failover_that_the_definition_has_lost_since() {
  start_cluster
  apply <<<"services.db = { $(daemon db), failover = 'manual', placement.preferred = ['n3'] }"
  power n3 off
  await has_members 2
  power n3 on
  await has_members 3
  q service apply - --yes <<<"services.db = { $(daemon db) }"
  await is '[.recovery.instances[].version] == [2]' recovery
  await says 'quorate free _quorate/services/db/0' q status
  q free --all-reserved --yes --confirm-manual-failover
  await runs_on db n
}

fencing_test_failed_stop_outlasts_its_agent_until_the_node_has_ended_it() {
  start_cluster
  sentinel n3
  stuck_resource "fencing = 'none'"
  signal_agent n3 TERM
  await stage_is n3 blocked
  await test -e "$R/n3.exit"
  start_agent n3
  await is '.recovery.failed_stops != []' recovery
  has_not_moved
  on n3 rm /run/busy
  await runs_on r n
  await says 'r/0 fails to stop on n3' q history
}

test_runner_of_a_killed_agent_gives_the_proof() {
  use_default_timeouts
  start_cluster
  apply <<<"services.r = { $(daemon r), fencing = 'required', grace = '3s', placement.preferred = ['n3'] }"
  signal_agent n3 KILL
  await runs_on r 'n[12]'
  await says 'n3: the node reports' q history
}

fencing_test_runner_gives_the_proof_after_its_lock_has_expired() {
  start_cluster
  sentinel n3
  stuck_resource
  # Beside a frozen agent, the sentinel moves only when its lock has expired.
  signal_agent n3 STOP
  has_not_moved
  signal_agent n3 KILL
  on n3 rm /run/busy
  await runs_on r 'n[12]'
  await says 'n3: the node reports' q history
}

fencing_test_long_grace_outlasts_a_rename_and_the_end_of_all_reservations() {
  start_cluster
  sentinel n3
  apply <<<"services.db = { $(daemon db), grace = '5m', placement.preferred = ['n3'] }"
  cable n3 down
  await stage_is n3 pending
  q free --all-reserved --yes
  has_not_moved
  stage_is n3 pending
  q service apply - --yes --prune <<<"services.new = { $(daemon db) }"
  await says 'the removed service db may still run' q service why new
}

test_power_off_tests_each_level() {
  start_cluster
  { pdu a && pdu b && echo '[fencing_levels]' && printf "%s = [['a'], ['b']]\n" n1 n2 n3; } | q fence apply - --yes
  exits 0 'b is not tested.*--level 2' q fence test n3 --power-off --yes
  await has_members 3
  says 'only the levels 1 to 2' q fence test n3 --power-off --level 3 --yes
  exits 0 'n3 was switched off by b' q fence test n3 --power-off --level 2 --yes
}

fencing_test_faulty_levels_give_no_proof() {
  start_cluster
  { pdu a && pdu b && pdu c && pdu d && echo '[fencing_levels]' && printf "%s = [['a'], ['b'], ['c'], ['d']]\n" n1 n2 n3; } | q fence apply - --yes
  q fence show | says 'nothing was changed' q fence apply - --yes
  q fence test
  stuck_resource
  says 'after n3 is fenced' q fence plan n3
  echo lies >"$R/d.fault"
  exits 10 'running node' q fence test n3
  says 'n3: d called the running node off' q fence list
  echo fails >"$R/a.fault" && echo hangs >"$R/b.fault" && echo ignores >"$R/c.fault"
  q events --follow >"$R/events" &
  cable n3 down
  await stage_is n3 blocked
  for failure in 'a failed .* no login with \*\*\*' 'b failed .* no answer within 4s' 'c failed .* the node is on'; do await says "$failure" q history; done
  not traced 'n[12] resource'
  rm "$R/a.fault"
  await runs_on r 'n[12]'
  says n3 cat "$R/power-cuts"
  await says 'switched off by a' cat "$R/events"
}

test_failed_stop_fences_a_member_and_the_second_time_leaves_it_off() {
  start_cluster
  pdu a | q fence apply - --yes
  apply <<<"services.other = { $(daemon other 1), placement.preferred = ['n3'] }"
  stuck_resource "fencing = 'required', fence_on_stop_failure = true"
  q service move r n2
  await runs_on r 'n[12]'
  traced 'n3 other ended'
  await has_members 3
  q service move r n3 --wait=60s
  signal_all n3 STOP
  await says 'it stays off' q history
  await says 'switch it on by hand' q fence list
  await runs_on r 'n[12]'
  not is_on n3
}

fencing_test_power_off_test_finds_a_device_that_switches_nothing() {
  start_cluster
  pdu a | q fence apply - --yes
  AT=n2 exits 0 'n1 was switched off by a' q fence test n1 --power-off --yes
  await has_members 3
  echo lies >"$R/a.fault"
  exits 10 'called the running node off' q fence test n3 --power-off --yes
  rm "$R/a.fault"
  exits 10 'gives no proof' q fence test n3
  q fence apply - --yes <<<'[fencing]'
  pdu b | q fence apply - --yes
  exits 10 'b called .* gives no proof' q fence test n3
  q fence test n3 --power-off --yes
  await has_members 3
  await q fence test n3
  power n2 off
  await has_members 2
  says 'no quorum without the node' q fence test n3 --power-off --yes
}

fencing_test_only_one_of_two_power_off_tests_runs() {
  start_cluster
  pdu a | q fence apply - --yes
  q fence test n2 --power-off --yes &>"$R/first" &
  q fence test n3 --power-off --yes &>"$R/second" || true
  wait $! || true
  says 'another test is under way' cat "$R"/{first,second}
  says 'n[23] was switched off by a' cat "$R"/{first,second}
}

fencing_test_power_off_test_gives_up_at_a_failed_stop() {
  start_cluster
  pdu a | q fence apply - --yes
  stuck_resource
  exits 10 'n3 was not fenced' q fence test n3 --power-off --yes
  not test -s "$R/power-cuts"
}

fencing_test_power_off_test_gives_up_if_a_service_starts_nowhere_else() {
  start_cluster
  pdu a | q fence apply - --yes
  apply <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', $ON_N3 }"
  on n1 touch /run/broken
  on n2 touch /run/broken
  exits 10 'n3 was not fenced: r/0 fails on n[12]' q fence test n3 --power-off --yes
  await runs_on r n3
  not test -s "$R/power-cuts"
}

fencing_test_plan_and_eviction_say_whether_a_device_acts() {
  start_cluster
  pdu a | q fence apply - --yes
  apply <<<"services.db = { $(daemon db), fencing = 'required', $ON_N3 }
    services.log = { $(daemon log), failover = 'manual', placement.preferred = ['n2'] }"
  says 'no device would fence n2' q fence plan n2
  says 'a device will switch it off' script -qec "quorate --endpoint unix:$R/n1/api.sock evict n3 --reason test" /dev/null <<<n
}

fencing_test_status_tells_that_a_node_with_manual_failover_is_off() {
  start_cluster
  { pdu a && echo 'power_on = false'; } | q fence apply - --yes
  apply <<<"groups.g = ['fs', 'db']
    services = { fs = { $(daemon fs), fencing = 'required', $ON_N3 }, db = { $(daemon db), failover = 'manual' } }"
  cable n3 down
  await says 'n3 keeps services waiting: it was switched off, but failover is manual' q status
}

fencing_test_outlet_of_a_node_that_returns_is_switched_on_without_power_on() {
  start_cluster
  { pdu a && echo 'power_on = false'; } | q fence apply - --yes
  stuck_resource
  echo ignores >"$R/a.fault"
  cable n3 down
  await stage_is n3 blocked
  cable n3 up
  await says 'asks a to switch it on' q history
}

fencing_test_power_on_is_repeated_and_its_failure_fails_the_test() {
  start_cluster
  pdu a | q fence apply - --yes
  echo busy >"$R/a.fault"
  q fence test n3 --power-off --yes &
  await says 'n3: a failed on n2: .*busy' q history
  rm "$R/a.fault"
  wait $!
  await has_members 3
  echo busy >"$R/a.fault"
  exits 10 'n3 was switched off, but not on again' q fence test n3 --power-off --yes
}

fencing_test_resets_by_the_watchdog_are_refused_or_announced() {
  local devices="fencing.w = { watchdog = '/run/watchdog9', nodes = ['n3'] }" frozen
  frozen="$(daemon db), fencing = 'required', without_quorum = 'freeze'"
  start_cluster
  watchdog n3 &
  q fence apply - --yes <<<"$devices"
  exits 2 'a frozen instance.*"node-reset"' apply <<<"services.db = { $frozen }"
  q fence apply - --yes <<<'[fencing]'
  apply <<<"services.db = { $frozen }"
  exits 2 'a frozen instance.*"node-reset"' q fence apply - --yes <<<"$devices"
  apply <<<"services.db = { $frozen, accept_risks = ['node-reset'] }"
  q fence apply - --yes <<<"$devices"
  stuck_resource
  exits 10 'its watchdog resets the machine' q shutdown --yes
}

fencing_test_power_off_test_with_swapped_plugs_restarts_one_node() {
  start_cluster
  pdu a | sed "s/n2 = 'n2', n3 = 'n3'/n2 = 'n3', n3 = 'n2'/" | q fence apply - --yes
  stuck_resource
  exits 10 'the wrong node' q fence test n2 --power-off --yes
  await has_members 3
  not says n2 cat "$R/power-cuts"
  exits 10 'gives no proof' q fence test n3
}

fencing_test_watchdog_resets_only_a_node_with_something_left() {
  start_cluster
  for node in n1 n2 n3; do watchdog $node & done
  q fence apply - --yes <<<"fencing.w = { watchdog = '$R/trace', nodes = ['n1', 'n2', 'n3'] }"
  exits 10 'it is no watchdog' q fence test
  q fence apply - --yes <<<"fencing.w = { watchdog = '/run/watchdog9', nodes = ['n1', 'n2', 'n3'] }"
  await q fence test
  stuck_resource
  on n3 rm /run/busy
  cable n3 down
  await runs_on r 'n[12]'
  is_on n3
  cable n3 up
  await has_members 3
  q service move r n3 --wait=60s
  await says 'after n3 is fenced' q fence plan n3
  on n3 touch /run/busy
  : >"$R/trace"
  signal_agent n3 KILL
  await traced 'n[12] resource starts'
  not is_on n3
  await says 'n3: the time of its watchdog' q history
  signal_agent n2 TERM
  await test -e "$R/n2.disarmed"
}

test_maintenance_has_reached_the_watchdog_when_its_command_returns() {
  start_cluster
  q fence apply - --yes <<<"fencing.w = { watchdog = '/run/watchdog9', nodes = ['n3'] }"
  watchdog n3 &
  stuck_resource
  await says 'after n3 is fenced' q fence plan n3
  q maintenance on --reason test
  signal_agent n3 KILL
  await test -e "$R/n3.disarmed"
}

test_watchdog_covers_later_members_of_a_group() {
  start_cluster
  q fence apply - --yes <<<"fencing.w = { watchdog = '/run/watchdog9', nodes = ['n3'] }"
  watchdog n3 &
  apply <<<"services.fs = { $(daemon fs), fencing = 'required', placement.preferred = ['n3'] }"
  stuck_resource "requires = ['fs'], placement.with = 'fs'"
  await says 'r/0 .*after n3 is fenced' q fence plan n3
  q service move fs n2
  await says 'r/0 fails to stop on n3' q history
  not traced 'fs stops'
  cable n3 down
  await traced 'n[12] resource starts'
  not is_on n3
}

fencing_test_call_ends_beside_a_frozen_agent_and_the_outlet_is_switched_on_again() {
  start_cluster
  { pdu a && echo "parameters.delay = '4'"; } | says 'longer than the parameter delay' q fence apply - --yes
  pdu a | sed "s/'4s'/'10m'/" | q fence apply - --yes
  stuck_resource
  echo delays >"$R/a.fault"
  cable n3 down
  await pgrep -fx 'sleep 1h'
  for node in n1 n2; do signal_agent $node STOP; done
  await not pgrep -fx 'sleep 1h'
  for node in n1 n2; do signal_agent $node CONT; done
  await says 'to switch it off' q history
  cable n3 up
  await says 'asks a to switch it on' q history
}

fencing_test_resource_that_may_run_on_a_lost_node_starts_under_no_name() {
  start_cluster
  stuck_resource "fencing = 'none'"
  q service restart r
  await says 'r/0' q fence list
  cable n3 down
  await stage_is n3 blocked
  says 'may still run on n3' q service move r n1
  q service remove r --yes
  says 'cannot be probed: n3; bring' apply <<<"services.s = { ocf.agent = 'lab:Resource', fencing = 'required' }"
  exits 0 'cannot be probed: n3' q service apply - --yes <<<"services.s = { ocf.agent = 'lab:Resource', fencing = 'none' }"
  await says 'the removed service r may still run' q service why s
  exits 0 't/0 .*only after the removed service r' q service apply - --yes <<<"services.t = { ocf.agent = 'lab:Resource', fencing = 'none', probe = false }"
  await says 'the removed service r may still run' q service why t
  exits 10 'r/0 may still run on n3' q shutdown --yes
  not traced 'n[12] resource'
}

fencing_test_power_off_test_names_a_service_without_another_node() {
  start_cluster
  pdu a | q fence apply - --yes
  apply <<<"services.db = { $(daemon db), placement = { preferred = ['n3'], only_preferred = true } }"
  exits 0 'db/0 has no other node' q fence test n3 --power-off --yes
}

fencing_test_maintenance_cancels_a_power_off_test() {
  start_cluster
  pdu a | q fence apply - --yes
  apply <<<"services.db = { command = ['sh', '-c', 'trap : TERM; until [ -e /run/done ]; do sleep .1; done'], stop_timeout = '5m', $ON_N3 }"
  exits 10 'To cancel it: quorate maintenance on --node n3' q fence test n3 --power-off --yes &
  local test=$!
  await stage_is n3 pending
  q maintenance on --node n3 --reason test &
  wait $test
  on n3 touch /run/done
  wait $!
  q maintenance off --node n3 --wait=60s
  not test -s "$R/power-cuts"
}
