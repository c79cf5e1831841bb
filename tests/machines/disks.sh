# shellcheck shell=bash
# Storage that passes between services and groups (F8).

# disk NAME: prints the key of a resource with this disk.
disk() { echo "ocf.agent = 'lab:Resource', ocf.parameters.disk = '$1', stop_timeout = '2s'"; }
ON_N3="placement.preferred = ['n3']"

fencing_test_watchdog_covers_earlier_members_of_a_group() {
  start_cluster
  q fence apply - --yes <<<"fencing.w = { watchdog = '/run/watchdog9', nodes = ['n3'] }"
  watchdog n3 &
  apply <<<"groups.g = ['fs', 'db']
    services = { fs = { $(disk x), $ON_N3 }, db = { $(daemon db), fencing = 'required' } }"
  await says 'fs/0 .*after n3 is fenced' q fence plan n3
  on n3 touch /run/busy.x
  signal_agent n3 KILL
  await traced 'n[12] x starts'
  not is_on n3
}

fencing_test_resource_keeps_its_definition_until_all_nodes_have_probed_it() {
  local change
  change="services.r = { $(disk y), fencing = 'required'"
  start_cluster
  q backup "$R/backup"
  stuck_resource
  q maintenance on --node n3 --reason test
  says 'end the maintenance first' q restore "$R/backup" --yes
  says 'end the maintenance first' q service apply - --yes <<<"$change }"
  says 'end the maintenance first' q service remove r --yes
  power n2 off
  await has_members 2
  q maintenance off --node n3
  says 'it may run on n2, which is absent' q service apply - --yes <<<"$change }"
  q service apply - --yes <<<"$change, probe = false }"
}

fencing_test_storage_waits_for_a_member_without_a_vote_after_maintenance() {
  start_cluster
  q voters pin n1
  await is '[.. | .voters? | arrays][0] | length == 1' voters
  stuck_resource
  q maintenance on --reason test
  power n2 off
  await has_members 2
  exits 0 'r/0 may run on n2' q maintenance off
  says 'cannot be probed: n2; bring' apply <<<"services.fs = { $(disk x), fencing = 'required' }"
}

fencing_test_operator_ends_the_wait_for_a_first_probe() {
  start_cluster
  on n3 touch /run/slow
  q service apply - --yes <<<"services.r = { $(disk x), fencing = 'required' }"
  power n3 off
  await stage_is n3 blocked
  q fence confirm n3 --yes
  await runs_on r 'n[12]'
}

fencing_test_maintenance_covers_a_whole_group_with_fencing() {
  start_cluster
  apply <<<"groups.g = ['lv', 'fs']
    services = { lv = { $(disk x), fencing = 'required', $ON_N3 }, fs = { $(disk y) } }"
  q maintenance on --service lv --reason test
  on n1 touch /run/y
  q maintenance off --service lv
  await says 'a probe found service fs on n1' q history
}

fencing_test_failback_waits_while_storage_could_start_nowhere() {
  start_cluster
  q drain n3 --reason test
  apply <<<"services.fs = { $(disk x), fencing = 'required', placement = { preferred = ['n3', 'n1'], failback = true } }"
  q maintenance on --reason test
  power n2 off
  await has_members 2
  q maintenance off
  q undrain n3 --wait=60s
  runs_on fs n1
  q fence confirm n2 --yes
  await runs_on fs n3
}

fencing_test_confirmation_covers_instances_in_maintenance() {
  start_cluster
  stuck_resource
  sentinel n3
  q maintenance on --reason test
  power n3 off
  await stage_is n3 blocked
  q fence confirm n3 --yes
  q maintenance off
  await runs_on sentinel 'n[12]'
}

fencing_test_start_of_storage_waits_for_an_absent_node_in_maintenance() {
  start_cluster
  apply <<<"services.fs = { $(disk x), fencing = 'required', $ON_N3 }"
  q maintenance on --node n2 --reason test
  signal_agent n2 TERM
  await has_members 2
  q service stop fs --wait=60s
  on n2 touch /run/x
  q service start fs
  await says 'n2: lost' q service why fs
  start_agent n2
  await says 'a probe found it' q service why fs
  await traced '^n3 x starts$'
}

fencing_test_manual_failover_waits_for_probes_in_a_cluster_with_a_device() {
  start_cluster
  pdu a | q fence apply - --yes
  stuck_resource "failover = 'manual'"
  q maintenance on --reason test
  power n2 off
  await has_members 2
  exits 0 'r/0 may run on n2' q maintenance off
}

fencing_test_storage_needs_no_proof_after_a_shutdown() {
  start_cluster
  apply <<<"services.db = { command = ['sh', '-c', 'trap : TERM; until [ -e /run/done ]; do sleep .1; done'], stop_timeout = '5m', fencing = 'required', $ON_N3 }"
  q shutdown --yes &
  await is .recovery.shutting_down recovery
  says 'is shutting down' q maintenance on --reason test
  on n3 touch /run/done
  wait $!
  for node in n1 n2 n3; do signal_all $node STOP; done
  for state in off on; do power n1 $state && power n2 $state; done
  await runs_on db 'n[12]'
}

# Runs the group fs, db on n3. db notes whether it had the disk x until its end.
start_database() {
  start_cluster
  apply <<<"groups.g = ['fs', 'db']
    services.fs = { $(disk x), fencing = 'required', health.interval = '200ms', $ON_N3 }
    services.db.command = ['sh', '-c', 'trap : TERM; sleep 1d; trap \"\" TERM; sleep 2; echo db had \$(ls /run/x) >>$R/trace']"
}

fencing_test_end_of_maintenance_asks_about_a_command_that_has_ended() {
  local scope
  start_cluster
  apply <<<"services.db = { command = ['sleep', '7007'], fencing = 'required', $ON_N3 }"
  for scope in --node=n3 --service=db; do
    q maintenance on $scope --reason test
    on n3 pkill -fx 'sleep 7007'
    await says 'can run nowhere.*in maintenance' q service why db
    exits 2 'db .* by hand.*--yes' q maintenance off $scope </dev/null
    not pgrep -fx 'sleep 7007'
    q maintenance off $scope --yes --wait=60s
  done
}

fencing_test_status_reports_a_start_after_a_failure() {
  start_cluster
  apply <<<"services.db = { command = ['sleep', '7007'], readiness.command = ['test', '!', '-e', '/run/ill'], start_timeout = '5m', $ON_N3 }"
  on n3 touch /run/ill
  on n3 pkill -fx 'sleep 7007'
  await is '.service.state == "starting"' service show db
  exits 11 'db/0 on n3 is starting' q status --check
}

fencing_test_refusals_and_forecasts_name_the_group() {
  start_database
  says 'db names fs, which this change removes .SERVICE' q service remove fs --dry-run
  exits 5 'move fs, and the other members follow' q service move db n1
  q maintenance on --service db --reason test
  says 'fs and its group would stay on n3' q recovery what-if --drain n3
}

fencing_test_why_names_the_lost_node_of_stopped_storage() {
  start_database
  power n3 off
  await stage_is n3 blocked
  q service stop fs
  await says 'fs may still run on n3' q service why fs
  not says 'service start' q service why fs
}

fencing_test_probe_leaves_the_mount_point_of_another_service_alone() {
  local name
  start_cluster
  for name in a b; do
    apply <<<"[services.$name]
      ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '$name', directory = '/run/data', fstype = 'tmpfs' } }
      placement = { preferred = ['$(tr ab 23 <<<"n$name")'], only_preferred = true }"
  done
  not says 'a probe found' q history
  says '^a$' on n2 findmnt -no SOURCE /run/data
}
