# shellcheck shell=bash
# Storage that passes between services and groups (F8).

# disk NAME: prints the key of a resource with this disk.
disk() { echo "ocf.agent = 'lab:Resource', ocf.parameters.disk = '$1', stop_timeout = '2s'"; }
ON_N3="placement.preferred = ['n3']"

test_watchdog_covers_earlier_members_of_a_group() {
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

# storage_waits_for_its_former_user COMMAND...: the command takes r out of its group.
storage_waits_for_its_former_user() {
  start_fenced_group
  "$@"
  await says 'r/0 fails to stop on n3' q history
  signal_agent n3 KILL
  await traced 'n3 vg ended'
  has_not_moved
  await says 'r may still' q service why vg
  on n3 rm /run/busy
  await runs_on vg 'n[12]'
}
test_storage_waits_for_a_removed_member() { storage_waits_for_its_former_user q service remove r --yes; }
test_storage_waits_for_a_changed_member() {
  echo "services.r = { $(disk y) }" >"$R/r.toml"
  storage_waits_for_its_former_user q service apply "$R/r.toml" --yes
}

test_disk_of_a_changed_service_passes_on_only_with_a_proof() {
  local fenced="fencing = 'required'"
  start_cluster
  apply <<<"services = { a = { $(disk x), $fenced, $ON_N3 }, b = { $(disk y), $fenced, placement.preferred = ['n2'] } }"
  signal_all n3 STOP
  await stage_is n3 blocked
  exits 0 'b/0 .*starts only after a has ended on n3' q service apply - --yes <<<"services.a = { $(disk z), $fenced }
    services.b = { $(disk x), $fenced, ocf.parameters.delay = '0' }"
  for state in off on; do power n1 $state && power n2 $state; done
  await says 'a may still use the same storage on n3' q service why b
  not traced 'n[12] x starts'
  q fence confirm n3 --yes
  await traced 'n[12] x starts'
}

test_resource_keeps_its_definition_until_all_nodes_have_probed_it() {
  local change
  change="services.r = { $(disk y), fencing = 'required'"
  start_cluster
  stuck_resource
  q maintenance on --node n3 --reason test
  says 'end the maintenance first' q service apply - --yes <<<"$change }"
  says 'end the maintenance first' q service remove r --yes
  power n2 off
  await has_members 2
  q maintenance off --node n3
  says 'it may run on n2, which is absent' q service apply - --yes <<<"$change }"
  q service apply - --yes <<<"$change, probe = false }"
}

test_storage_waits_for_a_member_without_a_vote_after_maintenance() {
  start_cluster
  q voters pin n1
  await is '[.. | .voters? | arrays][0] | length == 1' quorum
  stuck_resource
  q maintenance on --reason test
  power n2 off
  await has_members 2
  exits 0 'r/0 may run on n2' q maintenance off
}

test_operator_ends_the_wait_for_a_first_probe() {
  start_cluster
  on n3 touch /run/slow
  q service apply - --yes <<<"services.r = { $(disk x), fencing = 'required' }"
  power n3 off
  await stage_is n3 blocked
  q fence confirm n3 --yes
  await runs_on r 'n[12]'
}
