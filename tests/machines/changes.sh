# shellcheck shell=bash
# Changes that reach running instances (U8), checks, and what the history says about stops (U4).

count_is() { says "^$1\$" grep -c "$2" "$R/trace"; }

test_history_hides_a_secret_that_a_resource_agent_repeats() {
  start_cluster
  echo sesame >"$R/password"
  stuck_resource "secrets.password = '$R/password'"
  q service stop r
  await says 'no login with \*\*\*' q history
  q service apply - --yes <<<"[services.web]
    command = ['sleep', 'infinity']
    secrets.PASSWORD = '$R/password'
    start_timeout = '10m'
    readiness.command = ['sh', '-c', 'echo ocf-exit-reason:wrong \$(cat $R/password) >&2; exit 1']"
  await says 'wrong \*\*\*' q service why web
}

test_resource_runs_on_with_new_limits_for_its_monitor() {
  start_cluster
  local keys="ocf.agent = 'lab:Resource', placement.preferred = ['n3']"
  apply <<<"services.r = { $keys, health = { interval = '1h', timeout = '1h' }, secrets.key = '$R/daemon' }"
  says 'health.interval: "1h" -> "2h"' q service apply - --dry-run <<<"services.r = { $keys, health.interval = '2h' }"
  exits 0 'keeps running' apply <<<"services.r = { $keys, health = { interval = '200ms', timeout = '20s' }, secrets.key = '$R/daemon' }"
  await traced '^n3 resource starts$'
  on n3 rm /run/resource
  await traced 'starts,n3 resource starts'
  grep -rq OCF_RESKEY_key "$R/n3/services"
  q service stop r --wait=60s
  await not grep -rq OCF_RESKEY_key "$R/n3/services"
}

services_test_wrong_health_check_costs_one_instance() {
  start_cluster
  apply <<<"services.api = { $(daemon api), placement.instances = 3, health = { command = ['true'], timeout = '20s' } }"
  exits 10 'has halted' apply <<<"services.api = { $(daemon api), placement.instances = 3, restart.tries = 0, health = { command = ['false'], interval = '2s' } }"
  q service rollback api --wait=60s
  [ "$(grep stops "$R/trace" | sort -u | wc -l)" = 1 ]
}

services_test_longer_stop_timeout_reaches_running_instances() {
  local r="ocf = { agent = 'lab:Resource', parameters.stop_delay = '2' }, placement.preferred = ['n3']"
  start_cluster
  apply <<<"services.db = { $(daemon db 2), stop_timeout = '200ms' }"
  apply <<<"services.db = { $(daemon db 2), stop_timeout = '1m' }"
  traced 'db ended'
  apply <<<"services.r = { $r, stop_timeout = '200ms' }"
  exits 0 'keeps running' apply <<<"services.r = { $r, stop_timeout = '500ms' }"
  q service move r n2
  await says 'r/0 fails to stop on n3' q history
  q service apply - --yes <<<"services.r = { $r, stop_timeout = '1m' }"
  await runs_on r n2
}

test_history_has_a_kill_after_the_stop_timeout() {
  start_cluster
  apply <<<"services.db = { $(daemon db 60), stop_timeout = '200ms' }"
  await traced 'db starts'
  q service stop db --wait=60s
  await says 'db/0 did not stop in time on n., and was killed' q history
}

services_test_history_has_a_kill_of_a_resource_without_quorum() {
  start_cluster
  apply <<<"services.r = { ocf = { agent = 'lab:Resource', parameters.stop_delay = '2' }, fencing = 'none', $ON_N3 }"
  cable n3 down
  await not on n3 test -e /run/resource
  cable n3 up
  await says 'r/0 did not stop in time on n3, and was killed' q history
}

services_test_change_waits_for_the_first_report_of_health() {
  local keys="placement.instances = 3, start_timeout = '2s', health.watchdog = '3s'"
  start_cluster
  apply <<<"services.web = { command = ['sh', '-c', 'while systemd-notify WATCHDOG=1; do sleep .2; done'], $keys }"
  exits 10 'halted' apply <<<"services.web = { $(daemon web), $keys }"
  await says 'has sent no WATCHDOG=1' q history
  is '.recovery.rollouts[0].queued_nodes | length == 2' recovery
}

test_check_that_hangs_is_killed_with_its_other_sessions() {
  start_cluster
  q service apply - --yes <<<"services.web = { $(daemon web), readiness = { command = ['setsid', '-fw', 'sleep', '77h'], timeout = '500ms' } }"
  await pgrep -fx 'sleep 77h'
  q service remove web --yes --wait=60s
  await not pgrep -fx 'sleep 77h'
}
