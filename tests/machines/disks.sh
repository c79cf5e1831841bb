# shellcheck shell=bash
# Storage beside maintenance and absent nodes (F1, F8).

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

fencing_test_probe_leaves_the_mount_point_of_another_service_alone() {
  local name apart=''
  start_cluster
  for name in a b; do
    apply <<<"[services.$name]
      ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '$name', directory = '/run/data', fstype = 'tmpfs' } }
      placement = { preferred = ['$(tr ab 23 <<<"n$name")'], only_preferred = true, apart = [$apart] }"
    apart="'$name'"
  done
  not says 'a probe found' q history
  says '^a$' on n2 findmnt -no SOURCE /run/data
}
