# shellcheck shell=bash
# Resources whose probes, starts, stops or runners fail (F1, U7).

services_test_failed_member_stays_below_a_failed_stop_until_the_operator_confirms() {
  start_cluster
  apply <<<"services.vg = { $(daemon vg), placement.preferred = ['n3'], health = { command = ['test', '!', '-e', '/run/ill'], interval = '300ms', timeout = '20s' } }"
  stuck_resource "requires = ['vg'], placement.with = 'vg'"
  # This confirmation is too early to count.
  touch "$R/n3/services/r.0/stopped"
  on n3 touch /run/ill
  await says 'r/0 fails to stop on n3' q history
  await says "create $R/n3/services/r.0/stopped" q -o json recovery
  sentinel n3
  not traced 'vg stops'
  on n3 rm /run/resource /run/ill
  touch "$R/n3/services/r.0/stopped"
  await traced 'n3 vg ended.*resource starts'
  await says 'r/0 counts as ended on n3' q history
}

services_test_node_without_the_secret_probes_and_is_not_fenced_for_it() {
  start_cluster
  pdu a | q fence apply - --yes
  on n3 cp "$R/password" /run
  on n2 touch /run/resource /run/busy
  q service apply - --yes <<<"services.r = { ocf.agent = 'lab:Resource', secrets.key = '/run/password', fencing = 'required', fence_on_stop_failure = true }"
  await says 'its probe fails on n1: cannot read the secret key from /run/password' q service why r
  on n1 cp "$R/password" /run
  await says 'r/0 fails to stop on n2' q history
  sentinel n2
  runs_on sentinel n2
  not traced 'resource starts'
  on n2 rm /run/busy
  on n2 cp "$R/password" /run
  await runs_on r n
  not test -s "$R/power-cuts"
}

test_failed_stop_after_a_failed_start_is_no_proof() {
  start_cluster
  on n3 touch /run/misconfigured
  q service apply - --yes <<<"services.r = { ocf.agent = 'lab:Resource', placement.preferred = ['n3'] }"
  await says 'r/0 fails to stop on n3' q history
  not traced resource
}

services_test_node_without_the_software_is_skipped_but_a_failed_stop_is_not() {
  start_cluster
  on n3 touch /run/uninstalled
  on n2 touch /run/misconfigured /run/blind
  q service apply - --yes <<<"services.r = { ocf.agent = 'lab:Resource', fencing = 'required', placement.preferred = ['n3', 'n2'] }"
  await says 'r/0 fails to stop on n2' q history
  not traced resource
}

test_storage_is_not_ready_after_its_runner_was_killed() {
  start_cluster
  apply <<<"groups.g = ['fs', 'db']
    services.fs = { ocf = { agent = 'lab:Resource', parameters.stop_delay = '30' }, fencing = 'required', placement.preferred = ['n3'] }
    services.db = { $(daemon db) }"
  on n3 pkill -KILL -o quorate-runner
  await traced 'n3 db ended'
  on n3 test -e /run/resource
}

test_stopped_runner_is_resumed() {
  start_cluster
  apply <<<"services.r = { ocf.agent = 'lab:Resource', health.interval = '200ms', $ON_N3 }"
  on n3 pkill -STOP quorate-runner
  on n3 rm /run/resource
  await traced 'starts,n. resource starts'
}

services_test_history_has_the_cause_of_a_failed_stop_after_its_timeout() {
  start_cluster
  stuck_resource "ocf.parameters.password = 'old'"
  on n3 touch /run/hung
  q service stop r
  await says 'r/0 fails to stop on n3' q history
  on n3 rm /run/hung
  await says 'r/0 fails to stop on n3.*no login with old' q history
}

services_test_status_reports_a_standby_that_has_lost_a_secret() {
  start_cluster
  for node in n1 n2 n3; do on $node cp "$R/daemon" /run/password; done
  stuck_resource "fencing = 'required', secrets.key = '/run/password'"
  on n2 rm /run/password
  await says 'the probe of r fails there' q status
  on n2 cp "$R/daemon" /run/password
  await not says 'the probe of r fails' q status
  await traced '^n3 resource starts$'
}

services_test_stop_has_failed_after_one_attempt_with_the_time_of_the_metadata() {
  sed 's|^  stop)|& if mkdir /run/once; then echo ocf-exit-reason:first attempt >\&2; fi|' "$HERE/Resource" >"$OCF_ROOT/resource.d/lab/Once"
  chmod +x "$OCF_ROOT/resource.d/lab/Once"
  start_cluster
  on n3 tee /run/metadata <<<'<resource-agent><action name="stop" timeout="2s"/></resource-agent>'
  apply <<<"services.r = { ocf.agent = 'lab:Once', $ON_N3 }"
  on n3 touch /run/hung
  q service stop r
  await says 'r/0 fails to stop on n3.*first attempt' q history
}

test_service_ends_without_quorum_while_its_data_folder_hangs() {
  truncate -s 200M "$R/disk" && mkfs.ext4 -q "$R/disk"
  mount --mkdir -o loop "$R/disk" "$R/n3"
  start_cluster
  apply <<<"services.db = { $(daemon db), $ON_N3 }"
  # A frozen file system would outlast this test.
  trap 'fsfreeze --unfreeze "$R/n3"' EXIT
  fsfreeze --freeze "$R/n3"
  cable n3 down
  await traced 'n3 db stops'
  await says 'slot=db state=Waiting' cat "$R/n3.log"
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

services_test_drain_waits_for_the_next_node_after_a_failed_start() {
  start_cluster
  apply <<<"groups.g = ['r', 'db']
    services.r = { ocf.agent = 'lab:Resource', fencing = 'required', placement.preferred = ['n3', 'n2', 'n1'] }
    services.db = { $(daemon db) }"
  on n2 touch /run/broken
  q drain n3 --reason test --wait=90s
  runs_on db n1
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
