# shellcheck shell=bash
# Rolling changes (U8), and commands that tell what became of services (U4).

count_is() { says "^$1\$" grep -c "$2" "$R/trace"; }

services_test_broken_version_halts_and_rolls_back() {
  start_cluster
  apply <<<"services.api = { $(daemon v1), placement.instances = 3 }"
  touch "$R"/broken-v2-n{1,2,3}
  exits 10 'has halted' apply <<<"services.api = { $(daemon v2), placement.instances = 3 }"
  says 'quorate service rollback api' q service why api
  says 'may be the only ones that work' q service apply - --dry-run <<<"services.api = { $(daemon v2) }"
  q service rollback api --wait=60s
  count_is 1 'v1 stops'
  q service restart api/2 --wait=60s
  count_is 2 'v1 stops'
  says 'all instances stop at once' q service apply - --dry-run <<<"services.api = { $(daemon v1), placement.every_member = true }"
  : >"$R/trace"
  q service restart api --wait=60s
  await traced '^(n. v1 stops,n. v1 ended,n. v1 starts,?){3}$'
}

services_test_failures_are_on_record_and_a_drain_reports_what_it_stops() {
  start_cluster
  apply <<<"services.db = { $(daemon db), placement = { preferred = ['n3', 'n2'], only_preferred = true } }"
  touch "$R/broken-db-n3"
  await runs_on db n2
  await says 'db/0 failed on n3, and moves.*exited with 1' q history
  await says 'db/0 failed on n3' q events --since 10m
  q drain n3 --reason test --wait=60s
  exits 10 'db ran before, and now nowhere' q drain n2 --reason test --wait=60s
}

services_test_rollback_skips_a_second_broken_version() {
  start_cluster
  apply <<<"services.api = { $(daemon v1), placement.instances = 3 }"
  touch "$R"/broken-v{2,3}-n{1,2,3}
  for version in v2 v3; do exits 10 'has halted' apply <<<"services.api = { $(daemon $version), placement.instances = 3 }"; done
  await says 'api .* 2/3' q service list
  node=$(q -o json recovery | jq -r '.recovery.rollouts[0].queued_nodes[0]')
  exits 10 'has halted' q drain "$node" --reason test --wait=60s
  q undrain "$node"
  q service rollback api --wait=60s
  count_is 1 'v1 stops'
}

services_test_rollback_warns_when_it_ends_fencing() {
  start_cluster
  apply <<<"services.db = { $(daemon db) }"
  apply <<<"services.db = { $(daemon db), fencing = 'required' }"
  exits 0 'lacks fencing' q service rollback db
}

services_test_rollback_warns_when_it_ends_a_group() {
  start_cluster
  apply <<<"services = { fs = { $(daemon fs) }, db = { $(daemon db) } }"
  apply <<<"services.db = { $(daemon db), placement.with = 'fs' }"
  exits 0 'db leaves the group of fs' q service rollback db
}

services_test_new_requirement_rolls_and_the_plan_foresees_a_halt() {
  start_cluster
  apply <<<"services.api = { $(daemon api 1), placement.instances = 2 }"
  : >"$R/trace"
  apply <<<"services.api = { $(daemon api 1), placement.instances = 2, requires = ['cache'] }
    services.cache.command = ['sleep', '1d']"
  await traced '^(n. api stops,n. api ended,n. api starts,?){2}$'
  says 'api/1 .*the change halts' q service apply - --dry-run <<<"services.api = { $(daemon api 1), placement = { instances = 2, selector.typo = 'x' } }"
}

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
  apply <<<"services.r = { ocf = { agent = 'lab:Resource', parameters.stop_delay = '2' }, $ON_N3 }"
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

services_test_check_has_the_environment_of_its_service() {
  start_cluster
  apply <<<"services.web = { $(daemon web), environment.PORT = '80', readiness.command = ['printenv', 'PORT'] }"
}

services_test_member_cannot_run_apart_from_its_group() {
  start_cluster
  says 'c must run both with and apart from a' q service apply - --yes <<<"groups.g = ['a', 'b', 'c']
    services = { a = { $(daemon a), placement.apart = ['c'] }, b = { $(daemon b) }, c = { $(daemon c) } }"
}

services_test_wait_fails_when_its_change_is_rolled_back() {
  start_cluster
  apply <<<"services.api = { $(daemon v1), placement.instances = 3 }"
  exits 10 'api was changed again' apply <<<"services.api = { $(daemon v2), placement.instances = 3, readiness = 'notify', start_timeout = '5m' }" &
  await traced 'v2 starts'
  q service rollback api
  wait $!
}

services_test_plan_does_not_promise_that_a_service_runs_on_while_it_moves() {
  start_cluster
  apply <<<"services.db = { $(daemon db), placement.preferred = ['n3'] }"
  says 'db is changed, and .*restart' q service apply - --dry-run <<<"services.db = { $(daemon db), placement = { preferred = ['n2'], failback = true } }"
}

services_test_stop_of_a_task_waits_for_its_dependent() {
  start_cluster
  apply <<<"groups.g = ['prepare', 'db']
    services = { prepare = { task = true, command = ['true'], placement.preferred = ['n1'] }, db = { $(daemon db 3) } }"
  says 'prepare/0 .*does not run again' q recovery what-if --drain n1 --drain n2
  q service stop prepare --wait=60s
  traced 'db ended'
}

services_test_list_and_forecast_show_the_instance_that_a_halted_change_keeps() {
  local node
  start_cluster
  apply <<<"services.w = { $(daemon good), placement.instances = 2 }"
  exits 10 'has halted' apply <<<"services.w = { command = ['sh', '-c', 'sleep 1; exit 1'], placement.instances = 2 }"
  node=$(q -o json recovery | jq -r '.recovery.rollouts[0].queued_nodes[0]')
  says "runs on unchanged on $node" q recovery what-if --drain "$node"
  q drain "$node" --reason test
  is ".service.node_names | index(\"$node\")" service show w
}

services_test_move_to_an_absent_node_names_the_cause() {
  start_cluster
  sentinel n1
  power n3 off
  await has_members 2
  exits 4 "'n3' is no member" q service move sentinel n3
}
