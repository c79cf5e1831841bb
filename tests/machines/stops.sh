# shellcheck shell=bash
# Ordered stops (U7), and units of systemd.

IN_ORDER='n3 web stops,n3 web ended,n3 db stops,n3 db ended,n3 fs stops'

# start_chain LOSS_TIMEOUT: runs fs, db and web on n3. db needs 2 s to end.
start_chain() {
  start_cluster
  exits 0 'failover of db, fs, web: at most' apply <<<"groups.g = ['fs', 'db', 'web']
    services.fs = { $(daemon fs), placement.preferred = ['n3'] }
    services.db = { $(daemon db 2), loss_timeout = '$1' }
    services.web = { $(daemon web), loss_timeout = '2s' }"
}
stops_in_order_after() {
  start_chain 5s
  "$@"
  await runs_on web 'n[12]'
  await traced "$IN_ORDER.*n[12] fs starts"
}
test_stops_are_ordered_without_quorum() {
  use_default_timeouts
  stops_in_order_after cable n3 down
}
test_stops_are_ordered_beside_a_frozen_agent() { stops_in_order_after signal_agent n3 STOP; }
test_stops_are_ordered_after_a_killed_agent() { stops_in_order_after signal_agent n3 KILL; }

services_test_agents_that_end_together_give_services_their_time() {
  start_chain 100ms
  for order in 'n3 n1 n2' 'n1 n2 n3'; do
    : >"$R/trace"
    for node in $order; do signal_agent "$node" TERM; done
    await ls "$R"/n{1,2,3}.exit
    traced "$IN_ORDER"
    for node in $order; do start_agent "$node"; done
    await has_members 3
    q service move fs n3 --wait=60s
  done
}

test_shutdown_stops_services_and_then_agents() {
  start_chain 100ms
  q shutdown --yes
  traced "$IN_ORDER,n3 fs ended\$"
  await says '^6.6.6$' paste "$R"/n{1,2,3}.exit
  for node in n1 n2 n3; do start_agent $node; done
  await runs_on web n
}

test_cleanup_of_a_worker_gets_no_stop_signal() {
  start_cluster
  cat >"$R/workers" <<END
(trap 'sleep .5 && echo flushed >>$R/trace; exit' TERM; echo works >>$R/trace; while :; do sleep 9 & wait; done) &
wait
END
  apply <<<"services.db = { command = ['bash', '$R/workers'], stop_main_only = true }"
  for round in 1 2 3 4 5; do
    await count_is "$round" works
    q service restart db --wait=60s
  done
  count_is 5 flushed
}

# boot_with_systemd NODE: the packaged unit runs the agent. This systemd starts nothing else, and cannot touch devices or the kernel.
boot_with_systemd() {
  local units=$R/$1.units
  mkdir -p "$units" "$CGROUP/$1"
  sed "s|^ExecStart=.*|ExecStart=$(agent_command "$1")\nStandardError=append:$R/$1.log|" "$HERE/../../server/packaging/quorated.service" >"$units/quorated.service"
  printf '%s\n' '[Service]' "Environment=QUORATE_NODE=$1" KillMode=mixed "ExecStart=$R/daemon data 0" >"$units/data.service"
  printf '%s\n' '[Service]' Type=oneshot RemainAfterExit=yes 'ExecStart=test ! -e /run/broken' 'ExecStop=test ! -e /run/busy' >"$units/volume.service"
  # shellcheck disable=SC2016
  printf '%s\n' '[Service]' 'ExecStart=sleep 1d' 'ExecStop=sh -c "test ! -e /run/busy && kill $$MAINPID"' >"$units/store.service"
  printf '%s\n' '[Unit]' PartOf=app.target Before=app.target '[Service]' "Environment=QUORATE_NODE=$1" KillMode=mixed "ExecStart=$R/daemon part 2" >"$units/part.service"
  printf '%s\n' '[Unit]' Wants=part.service >"$units/app.target"
  printf '%s\n' '[Unit]' Wants=inner.target >"$units/loose.target"
  printf '%s\n' '[Unit]' Wants=data.service >"$units/inner.target"
  printf '%s\n' '[Socket]' ListenStream=9999 Accept=yes >"$units/door.socket"
  printf '%s\n' '[Service]' 'ExecStart=sleep 7007' StandardInput=socket >"$units/door@.service"
  printf '%s\n' '[Socket]' ListenStream=9998 Accept=yes >"$units/indirect.socket"
  printf '%s\n' '[Unit]' Upholds=store.target '[Service]' ExecStart=true >"$units/indirect@.service"
  printf '%s\n' '[Mount]' What=/dev/shared Where=/run/lazy LazyUnmount=yes >"$units/run-lazy.mount"
  printf '%s\n' '[Timer]' OnActiveSec=0 AccuracySec=1ms >"$units/data.timer"
  printf '%s\n' '[Service]' Type=oneshot RemainAfterExit=yes 'ExecStartPre=touch /run/steps' "ExecStart=sh -c 'sleep 2; test ! -e /run/broken'" \
    'ExecStop=rm /run/steps' >"$units/steps.service"
  printf '%s\n' '[Unit]' PartOf=store.target '[Mount]' What=none Type=tmpfs Where=/run/store >"$units/run-store.mount"
  printf '%s\n' '[Unit]' {Requires,After}=run-store.mount >"$units/store.target"
  printf '%s\n' '[Unit]' 'Wants=quorated.service dbus.socket dbus.service' >"$units/default.target"
  printf '%s\n' '[Unit]' DefaultDependencies=no {Requires,After}=shutdown.target >"$units/down.target"
  (
    echo 0 >"$CGROUP/$1/cgroup.procs"
    exec ip netns exec "$1" unshare -pfmuiC --kill-child --mount-proc bash -ec "
      for folder in /run /var/log /lib/systemd/system/*.target.wants /lib/systemd/system-generators; do mount -t tmpfs none \$folder; done
      mkdir -p /run/dev/{pts,shm}
      for device in null zero full random urandom; do touch /run/dev/\$device; mount --bind /dev/\$device /run/dev/\$device; done
      mount --rbind /run/dev /dev; mount --bind $units /etc/systemd/system
      mount --bind -o ro /proc/sys /proc/sys; mount -o remount,bind,ro /sys; mount -t cgroup2 none /sys/fs/cgroup
      exec setpriv --bounding-set -sys_boot,-sys_module,-sys_time env -i container=test /lib/systemd/systemd --system"
  ) &
  await pgrep -P $!
  pgrep -P $! >"$R/$1.init"
}
start_cluster_with_systemd() {
  for node in n1 n2 n3; do boot_with_systemd $node; done
  form_cluster
}

test_systemd_shuts_a_machine_down_in_order() {
  start_cluster_with_systemd
  apply <<<"groups.g = ['data', 'db']
    services.data = { systemd = 'data.service', stop_timeout = '2m', placement.preferred = ['n3', 'n2'] }
    services.db = { $(daemon db 2) }"
  on n3 systemctl start --no-block --job-mode=replace-irreversibly down.target
  await runs_on db n2
  await traced 'n3 db ended,n3 data stops,n3 data ended,n2 data starts'
  await has_members 2
  q shutdown --yes
  await says '^inactive' on n2 systemctl is-active quorated
}

test_systemd_unmounts_a_resource_only_after_its_dependent() {
  mkdir "$R/n3.units"
  printf '%s\n' '[Unit]' DefaultDependencies=no {Requires,After}={shutdown,umount}.target >"$R/n3.units/off.target"
  start_cluster_with_systemd
  apply <<<"groups.g = ['fs', 'db']
    services.fs = { ocf = { agent = 'heartbeat:Filesystem', parameters = { device = 'none', directory = '$R/my-data', fstype = 'tmpfs' } }, $ON_N3 }
    services.db.command = ['sh', '-c', 'trap : TERM; sleep 1d; trap \"\" TERM; sleep 2; mountpoint $R/my-data >>$R/trace']"
  await says quorate-order on n3 systemctl show -p Before "$R/my-data"
  on n3 systemctl start --no-block --job-mode=replace-irreversibly off.target
  await traced mountpoint
  traced 'is a mountpoint'
}

# failed_stop_command_is_no_proof SERVICE: moves a service of the definitions on standard input.
failed_stop_command_is_no_proof() {
  local definitions
  definitions=$(cat)
  start_cluster_with_systemd
  apply <<<"$definitions"
  "${@:2}"
  on n3 touch /run/busy
  q service move "$1" n2
  await says 'the stop command of volume.service has failed' q history
  says '^inactive' on n2 systemctl is-active volume
  on n3 systemctl reset-failed volume
  await runs_on volume n2
}
test_failed_stop_command_of_a_unit_is_no_proof() {
  failed_stop_command_is_no_proof volume <<<"services.volume = { systemd = 'volume.service', fencing = 'required', placement.preferred = ['n3'] }"
}
services_test_failed_stop_command_of_a_later_member_is_no_proof() {
  failed_stop_command_is_no_proof fs <<<"groups.g = ['fs', 'volume']
    services.fs = { command = ['sleep', '1d'], fencing = 'required', placement.preferred = ['n3'] }
    services.volume = { systemd = 'volume.service', fencing = 'none' }"
}

require_fencing_by_last_member() {
  apply <<<"services.last = { command = ['sleep', '1d'], fencing = 'required', placement.with = 'fs' }"
}
services_test_running_unit_learns_that_its_group_requires_fencing() {
  failed_stop_command_is_no_proof fs require_fencing_by_last_member <<<"groups.g = ['fs', 'volume']
    services.fs = { command = ['sleep', '1d'], placement.preferred = ['n3'] }
    services.volume = { systemd = 'volume.service', fencing = 'none' }"
}

services_test_unit_that_has_failed_before_its_probe_is_not_released() {
  start_cluster_with_systemd
  await on n2 systemctl start volume
  on n2 touch /run/busy /run/broken
  not on n2 systemctl restart volume
  q service apply - --yes <<<"services.volume = { systemd = 'volume.service', fencing = 'required', placement.preferred = ['n3'] }"
  await says 'volume/0 fails to stop on n2' q history
  says '^inactive' on n3 systemctl is-active volume
  # Its next starts fail there without leaving anything, so it moves.
  on n2 systemctl reset-failed volume
  await runs_on volume 'n[13]'
}

services_test_stop_command_that_is_killed_is_no_proof_and_a_cleanup_may_finish() {
  for node in n1 n2 n3; do
    mkdir "$R/$node.units"
    printf '%s\n' '[Service]' ExecStartPre=true 'ExecStart=sleep 1d' 'ExecStop=sleep 1d' >"$R/$node.units/hung.service"
    printf '%s\n' '[Service]' 'ExecStart=sleep 1d' 'ExecStop=sleep 1d' "ExecStopPost=sh -c 'sleep .3; touch /run/clean'" >"$R/$node.units/slow.service"
    boot_with_systemd $node
  done
  form_cluster
  for name in slow hung; do
    apply <<<"services.$name = { systemd = '$name.service', fencing = 'required', stop_timeout = '5s', $ON_N3 }"
  done
  q service move slow n1
  await runs_on slow n1
  on n3 test -e /run/clean
  q service move hung n1
  await says 'hung/0 fails to stop on n3.*stop command' q history
}

test_lazy_unmount_is_no_stop() {
  start_cluster_with_systemd
  apply <<<"services.m = { systemd = 'run-store.mount', fencing = 'required', placement.preferred = ['n3'] }"
  echo LazyUnmount=yes >>"$R/n3.units/run-store.mount"
  on n3 systemctl daemon-reload
  q service move m n1
  await says 'm/0 fails to stop on n3.*LazyUnmount' q history
}

services_test_probe_of_a_unit_needs_the_bus() {
  start_cluster_with_systemd
  await on n2 systemctl start volume
  on n2 systemctl stop dbus.socket dbus.service
  q service apply - --yes <<<"services.volume = { systemd = 'volume.service', fencing = 'required', placement.preferred = ['n3'] }"
  await says 'its probe fails on n2' q service why volume
  says '^inactive' on n3 systemctl is-active volume
}

services_test_failed_stop_command_of_a_daemon_is_no_proof_unless_it_has_crashed() {
  start_cluster_with_systemd
  apply <<<"services.store = { systemd = 'store.service', fencing = 'required', placement.preferred = ['n3'] }"
  on n3 systemctl kill --signal KILL store
  await says 'store/0 failed on n3, and restarts' q history
  await runs_on store n3
  on n3 touch /run/busy
  q service move store n2
  await says 'the stop command of store.service has failed' q history
  says '^inactive' on n2 systemctl is-active store
}

test_parts_of_a_unit_end_before_it_starts_elsewhere() {
  start_cluster_with_systemd
  exits 10 'loose.target would start data.service' apply <<<"services.loose = { systemd = 'loose.target', fencing = 'required' }"
  says 'both use the device /dev/shared' q service apply - --dry-run <<<"services.a = { systemd = 'run-lazy.mount', fencing = 'required' }
    services.b.ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '/dev/shared', directory = '/mnt', fstype = 'ext4' } }"
  exits 10 'has LazyUnmount' apply <<<"services.loose = { systemd = 'run-lazy.mount', fencing = 'required' }"
  exits 10 'would start run-store.mount' apply <<<"services.loose = { systemd = 'indirect.socket', fencing = 'required' }"
  q service apply - --yes --prune --wait=90s <<<"services.app = { systemd = 'app.target', fencing = 'required', placement.preferred = ['n3'] }
    services.timer = { systemd = 'data.timer', placement.preferred = ['n3'] }"
  await traced 'n3 data starts'
  q drain n3 --reason test --wait=60s
  await traced 'n3 part ended.*n[12] part starts'
  await traced 'n3 data ended.*n[12] data starts'
}

services_test_unit_does_not_start_beside_its_timer() {
  start_cluster_with_systemd
  for node in n1 n2 n3; do on $node systemctl start data.timer && on $node systemctl stop data.service; done
  exits 10 'data.timer would start data.service' apply <<<"services.data = { systemd = 'data.service', probe = false }"
}

services_test_connections_of_a_socket_end_after_a_reload() {
  start_cluster_with_systemd
  apply <<<"services.door = { systemd = 'door.socket', fencing = 'required', placement.preferred = ['n3'] }"
  exec 7<>/dev/tcp/10.0.0.3/9999
  await on n3 pgrep -fx 'sleep 7007'
  on n3 systemctl daemon-reload
  q service move door n1 --wait=60s
  not on n3 pgrep -fx 'sleep 7007'
}

services_test_unit_that_has_started_in_part_is_not_released() {
  start_cluster_with_systemd
  q service apply - --yes <<<"services.steps = { systemd = 'steps.service', fencing = 'required', placement.preferred = ['n3', 'n2'] }"
  await on n3 test -e /run/steps
  on n2 touch /run/broken
  q drain n3 --reason test
  await says 'steps/0 fails to stop on n2' q history
  on n2 systemctl daemon-reload
  not on n2 quorated unit release steps.service
  not on n3 test -e /run/steps
  not on n1 test -e /run/steps
}

test_mount_of_a_target_is_probed_and_monitored() {
  start_cluster_with_systemd
  await on n1 systemctl start run-store.mount
  apply <<<"services.store = { systemd = 'store.target', fencing = 'required', health.interval = '1s', placement.preferred = ['n3'] }"
  runs_on store n1
  on n1 umount /run/store
  await says 'a part of store.target, is not mounted' q history
}

services_test_unit_without_its_file_is_not_released() {
  start_cluster_with_systemd
  apply <<<"services.volume = { systemd = 'volume.service', fencing = 'required', placement.preferred = ['n3'] }"
  mv "$R/n3.units/volume.service" "$R"
  on n3 systemctl daemon-reload
  q drain n3 --reason test
  await says 'the file of volume.service is gone' q history
  mv "$R/volume.service" "$R/n3.units"
  on n3 systemctl daemon-reload
  await runs_on volume 'n[12]'
}
