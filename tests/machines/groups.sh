# shellcheck shell=bash
# Groups and probes beside maintenance, failed stops and lost nodes (U6, U7).

# Runs the group fs, r on n3. The stop of r fails.
start_stuck_group() {
  start_cluster
  apply <<<"groups.g = ['fs', 'r']
    services.fs = { $(daemon fs), placement.preferred = ['n3'] }
    services.r = { ocf.agent = 'lab:Resource', stop_timeout = '5m' }"
  on n3 touch /run/busy
}

services_test_group_stays_after_the_removal_of_the_member_that_fails_to_stop() {
  start_stuck_group
  q service move fs n1
  await says 'r/0 fails to stop on n3' q service why fs
  says 'still runs on n3, where r fails to stop' q service list
  q service remove r --yes
  await says 'r/0 fails to stop on n3' q recovery --wait=3s
  not traced 'fs stops'
  on n3 rm /run/busy
  await runs_on fs n1
}

services_test_probe_of_a_member_follows_the_fencing_of_its_group() {
  start_cluster
  on n3 touch /run/unconfigured
  q service apply - --yes <<<"groups.g = ['fs', 'r']
    services = { fs = { command = ['sleep', '1d'], fencing = 'required' }, r.ocf.agent = 'lab:Resource' }"
  await says 'its probe fails on n3' q service why r
}

services_test_new_resource_waits_for_a_probe_that_gives_an_answer() {
  start_cluster
  on n3 touch /run/resource /run/unconfigured
  q service apply - --yes <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', placement.preferred = ['n1'] }"
  await says 'its probe fails on n3: exit code 6: no such pool' q service why r
  await says '^[2-9]' grep -c 'the probe has failed.*no such pool' "$R/n3.log"
  says 'the probe of r fails there' q status
  on n3 rm /run/unconfigured
  await runs_on r n3
  not traced 'n[12] resource'
}

services_test_change_of_a_resource_warns_about_an_absent_voter() {
  start_cluster
  stuck_resource
  power n2 off
  await has_members 2
  exits 0 'cannot be probed: n2' q service apply - --dry-run <<<"services.r = { ocf = { agent = 'lab:Resource', parameters.delay = '1' }, fencing = 'required' }"
}

services_test_storage_waits_for_a_voter_that_is_absent_when_maintenance_ends() {
  start_cluster
  apply <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', health.interval = '200ms', placement.preferred = ['n3'] }"
  q maintenance on --reason test
  signal_agent n2 TERM
  await has_members 2
  on n3 rm /run/resource
  on n2 touch /run/resource
  exits 0 'r/0 may run on n2' q maintenance off
  await says 'n2: lost' q service why r
  await traced '^n3 resource starts$'
  start_agent n2
  await runs_on r n
  not eval 'on n2 test -e /run/resource && on n3 test -e /run/resource'
}

# plan KEYS KEYS: shows the plan for two services with one device.
plan() {
  local fs="ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '/dev/none', directory = '/mnt', fstype = 'ext4' } }"
  q service apply - --dry-run <<<"services.a = { $fs, $1 }
    services.b = { $fs, $2 }"
}

services_test_two_groups_cannot_share_a_device() {
  start_cluster
  exits 0 'a and b both use the device /dev/none' plan 'level = 0' 'level = 0'
  says 'put them in one group' plan "fencing = 'required'" 'level = 0'
  not says 'both use' plan "fencing = 'required'" "placement.with = 'a'"
  not says 'both use' plan "fencing = 'none'" "fencing = 'none'"
  exits 0 'b: several nodes use the device' plan "fencing = 'none'" 'placement.instances = 2'
  apply <<<"services.base = { command = ['sleep', '1d'], placement.instances = 2 }"
  says 'put them in one group' plan "fencing = 'required', placement.with = 'base'" "placement.with = 'base'"
  says 'has the mount point /mnt, as . does' plan "fencing = 'required'" "fencing = 'none'"
  not says 'mount point' plan "fencing = 'required'" "fencing = 'none', placement.apart = ['a']"
  exits 0 'a: its lost node is fenced only after 30.. s' plan "fencing = 'required'" "fencing = 'none', requires = ['a'], placement.apart = ['a'], loss_timeout = '50m'"
  exits 0 'a: its lost node is fenced only after 3000 s' plan "fencing = 'required', grace = '50m'" "fencing = 'none', placement.apart = ['a']"
  says 'several nodes use.*set fencing = "none"' plan "fencing = 'required', placement.instances = 2" "fencing = 'none', placement.apart = ['a']"
  exits 0 'does not hold a back' plan "fencing = 'none'" "failover = 'manual', placement.with = 'a'"
  exits 0 'm is storage without fencing' q service apply - --dry-run <<<"services.m.systemd = 'srv.mount'"
  exits 0 'may run without m' q service apply - --dry-run <<<"services = { m.systemd = 'srv.mount', u = { systemd = 'u.service', requires = ['m'] } }"
  exits 0 'a secret names its storage' q service apply - --dry-run <<<"services.m = { ocf.agent = 'heartbeat:Filesystem', secrets.device = '/run/device' }"
  exits 0 'm: several nodes use' q service apply - --dry-run <<<"services.m = { systemd = 'srv.mount', placement.instances = 2 }"
}

services_test_plan_does_not_promise_that_a_service_with_a_new_requirement_runs_on() {
  start_cluster
  apply <<<"services.db = { $(daemon db) }"
  not says 'db is changed, and keeps running' q service apply - --dry-run <<<"groups.g = ['fs', 'db']
    services.fs = { $(daemon fs) }
    services.db = { $(daemon db) }"
}

services_test_agent_leaves_once_only_a_failed_stop_is_left() {
  start_cluster
  apply <<<"services.fs = { $(daemon fs), fencing = 'required', stop_timeout = '10m', placement.preferred = ['n3'] }"
  stuck_resource "requires = ['fs'], placement.with = 'fs'"
  q service move fs n2
  await says 'r/0 fails to stop on n3' q history
  says 'r/0 +n3 +n2 +only after an operator' q recovery what-if --fail n3
  says 'fs/0 +n3 +n2 +only after r has ended on n3' q recovery what-if --drain n3
  not says 'r/0 +n2' q recovery what-if --fail n2
  says 'it fails to stop on n3' q service list
  AT=n3 exits 10 '1 instance failed to stop on n3' q leave --yes
  await test -e "$R/n3.exit"
  traced 'n3 fs ended'
  await stage_is n3 blocked
  not traced 'n[12] '
}

services_test_resource_that_could_start_nowhere_is_not_moved_or_restarted() {
  start_cluster
  apply <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', placement.preferred = ['n3'] }"
  signal_agent n2 TERM
  await test -e "$R/n2.exit"
  on n2 touch /run/unconfigured
  start_agent n2
  await says 'the probe of r fails there' q status
  says 'starts nowhere while the probe of r fails on n2' q recovery what-if --drain n3
  says 'r/0 +n3 +nowhere' q recovery what-if --fail n3
  exits 5 'would stop and start nowhere' q service move r n1
  exits 5 'would stop and start nowhere' q service restart r
  runs_on r n3
}

services_test_plan_names_the_members_that_stay_down_and_rollback_is_refused() {
  group() {
    echo "groups.g = ['db', 'r', 'web']
      services = { db = { $(daemon db "$1") }, r = { ocf.agent = 'lab:Resource', fencing = 'required' }, web = { $(daemon web) } }
      "
  }
  start_cluster
  q drain n2 --reason test
  group 0 | apply
  group 0.1 | apply
  q maintenance on --service db --reason test
  says 'web stays in maintenance until that of db ends' q maintenance off --service web
  signal_agent n2 TERM
  await has_members 2
  exits 0 'r/0 may run on n2' q maintenance off --service db --yes
  group 0 >"$R/plan.toml"
  await says 'web/0.*nowhere while r may run on n2' q service apply "$R/plan.toml" --dry-run
  not says 'db/0.*nowhere' q service apply "$R/plan.toml" --dry-run
  exits 5 'r would run nowhere after the rollback' q service rollback db
  runs_on web n
}

services_test_start_fails_while_a_later_member_lacks_a_proof() {
  start_cluster
  apply <<<"groups.g = ['db', 'r']
    services = { db = { $(daemon db), fencing = 'required', placement.preferred = ['n1'] }, r.ocf.agent = 'lab:Resource' }"
  q maintenance on --node n3 --reason test
  signal_agent n3 TERM
  await has_members 2
  q service stop db --wait=90s
  exits 10 'service why r' q service start db --wait=90s
}

services_test_status_does_not_deny_a_service_whose_agent_is_stopped_in_maintenance() {
  start_cluster
  apply <<<"groups.g = ['fs', 'db']
    services = { fs = { $(daemon fs), fencing = 'required', placement.preferred = ['n3'] }, db = { $(daemon db) } }"
  q maintenance on --reason test
  signal_agent n3 TERM
  await says 'db runs on no member, and may run on n3' q service why db
  not says 'does not run' q service why db
}

services_test_list_counts_the_instances_whose_change_waits_for_a_maintenance() {
  start_cluster
  apply <<<"services.web = { $(daemon web), placement.instances = 3 }"
  q maintenance on --reason test
  q service apply - --yes <<<"services.web = { $(daemon web 0.1), placement.instances = 3 }"
  says 'web .* 3/3 ' q service list
  says 'runs, but not as defined' q service why web
}

services_test_drain_names_the_instance_that_it_costs() {
  start_cluster
  apply <<<"services.web = { $(daemon web), placement.instances = 3 }"
  exits 0 'drained, but web/. can run nowhere' q drain n3 --reason test --wait=90s
}

services_test_signals_for_a_reload_leave_the_agent_running() {
  start_cluster
  for signal in USR1 USR2 HUP; do signal_agent n1 $signal; done
  await grep -q 'SIGHUP has no effect' "$R/n1.log"
  has_members 3
}

services_test_list_and_forecast_name_the_node_that_a_group_has_not_left() {
  start_cluster
  apply <<<"groups.g = ['fs', 'db']
    services.fs = { $(daemon fs), fencing = 'required', placement.preferred = ['n3'] }
    services.db = { $(daemon db 600), stop_timeout = '10m' }"
  q service move fs n2
  await traced 'n3 db stops'
  await says 'fs .*still runs on n3' q service list
  not says 'fs/0 +n2' q recovery what-if --fail n2
}

services_test_drain_leaves_a_group_with_its_member_in_maintenance() {
  start_cluster
  apply <<<"groups.g = ['fs', 'db']
    services = { fs = { $(daemon fs), fencing = 'required', placement.preferred = ['n3'] }, db = { $(daemon db) } }"
  q maintenance on --service fs --reason test
  says 'not fenced while' q fence plan n3
  exits 10 'and its group stay on n3' q drain n3 --reason test --wait=60s
  not traced stops
  q maintenance off --service fs
  await runs_on db 'n[12]'
}

services_test_members_of_a_group_roll_back_in_one_step() {
  local services
  services="services = { a = { $(daemon a) }, b = { $(daemon b) } }"
  start_cluster
  apply <<<"groups.g = ['a', 'b']"$'\n'"$services"
  apply <<<"groups.g = ['b', 'a']"$'\n'"$services"
  says 'does not exist' q service rollback a b unknown
  q service rollback b a --wait=60s
  says 'with = "a"' q service show b --toml
}

services_test_services_that_join_a_group_while_they_run_stop_in_order() {
  local services
  services="services = { fs = { $(daemon fs), placement.preferred = ['n3'] }, db = { $(daemon db 2), placement.preferred = ['n3'] } }"
  start_cluster
  apply <<<"$services"
  exits 0 'keeps running' apply <<<"groups.g = ['fs', 'db']"$'\n'"$services"
  q service stop fs --wait=60s
  traced 'db ended,n3 fs stops'
}

services_test_plan_warns_of_a_member_without_its_list_and_not_of_a_check_level() {
  start_stuck_group
  apply <<<"services.fs = { $(daemon fs), fencing = 'required', $ON_N3 }"
  says 'r leaves the group of fs' q service apply - --dry-run <<<"services.r.ocf.agent = 'lab:Resource'"
  not says 'no parameter' q service apply - --dry-run <<<"services.d.ocf = { agent = 'heartbeat:Dummy', parameters.OCF_CHECK_LEVEL = '10' }"
}

services_test_shutdown_passes_an_empty_node_in_maintenance() {
  start_cluster
  apply <<<"services.db = { $(daemon db), $ON_N3 }"
  q maintenance on --node n3 --reason test
  exits 5 'end the maintenance first' q shutdown --yes
  q maintenance off --node n3
  q maintenance on --node n2 --reason test
  await q shutdown --yes
  traced 'db ended'
  await test -e "$R/n2.exit"
}

services_test_drain_waits_for_the_next_node_after_a_failed_start() {
  start_cluster
  apply <<<"groups.g = ['r', 'db']
    services.r = { ocf.agent = 'lab:Resource', fencing = 'required', placement.preferred = ['n3', 'n2', 'n1'] }
    services.db = { $(daemon db) }"
  on n2 touch /run/broken
  q drain n3 --reason test --wait=90s
  runs_on db n1
}

services_test_plan_warns_of_a_preference_of_a_later_member() {
  start_cluster
  says 'db: placement.preferred has no effect in a group' q service apply - --dry-run <<<"groups.g = ['fs', 'db']
    services = { fs = { $(daemon fs) }, db = { $(daemon db), $ON_N3 } }"
}

services_test_plan_warns_of_a_preference_for_an_unknown_node() {
  start_cluster
  q service apply - --dry-run &>"$R/plan" <<<"services.web = { $(daemon web), placement.preferred = ['n1', 'm2'] }
    services.db = { $(daemon db), placement.instances = 3, promoted = { promote = ['true'], demote = ['true'], score = ['true'], preferred = ['m3'] } }"
  grep 'service web: it prefers nodes that are not members: m2$' "$R/plan"
  grep 'service db:promoted: it prefers nodes that are not members: m3$' "$R/plan"
}

services_test_history_names_a_rollback_that_restarts_nothing() {
  start_cluster
  apply <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required' }"
  apply <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', stop_timeout = '1m' }"
  q service rollback r --wait=60s
  says 'r returned to its previous definition' q history
  not traced 'starts.*starts'
}

services_test_move_back_names_the_failed_stop() {
  start_cluster
  stuck_resource
  q service move r n2
  await says 'fails to stop' q status
  says 'r/0 stops on n3' q service remove r --dry-run
  exits 6 'r/0 .*(fails to stop|stopping)' q service move r n3 --wait=2s
}

services_test_end_of_maintenance_waits_for_a_node_that_has_just_joined() {
  start_cluster
  apply <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', placement.preferred = ['n1'] }"
  q maintenance on --node n3 --reason test
  power n3 off
  await has_members 2
  q service stop r --wait=60s
  q service start r
  power n3 on
  await is '.view.members | length == 3' members
  q maintenance off --node n3 --wait=60s
}

services_test_stop_and_restart_name_the_maintenance_of_their_group() {
  start_cluster
  apply <<<"groups.g = ['fs', 'db']
    services = { fs = { $(daemon fs), fencing = 'required' }, db = { $(daemon db) } }"
  q maintenance on --service db --reason test
  exits 6 'fs/0 on n. is in maintenance' q service restart fs --wait=60s
  exits 6 'db/0 on n. is in maintenance' q service stop db --wait=60s
}

services_test_plan_warns_of_the_default_loss_timeout_of_a_database() {
  local db="services.db = { ocf.agent = 'heartbeat:pgsql', fencing = 'required'"
  start_cluster
  says 'db: .* set loss_timeout' q service apply - --dry-run <<<"$db }"
  not says 'set loss_timeout' q service apply - --dry-run <<<"$db, loss_timeout = '5s' }"
}

services_test_end_of_maintenance_asks_about_a_command_with_the_fencing_of_its_group() {
  start_cluster
  apply <<<"groups.g = ['r', 'db']
    services = { r = { ocf.agent = 'lab:Resource', fencing = 'required', $ON_N3 }, db.command = ['sleep', '2d'] }"
  q maintenance on --reason test
  on n3 pkill -f '^sleep 2d'
  await not runs_on db n3
  exits 2 'db may start now' q maintenance off </dev/null
}
