# shellcheck shell=bash
# A file system on a loop device, PostgreSQL and an address, with Debian's resource agents and fence agents.

mounts() {
  for node in n1 n2 n3; do
    if grep -qs " $R/mnt " "/proc/$(cat "$R/$node.init" 2>/dev/null)/mounts"; then echo $node; fi
  done
}
# Records when two kernels have the file system. A second look rules out a move between the looks at two machines.
watch_mounts() {
  while sleep .05; do
    if [[ $(mounts) = n*n* && $(mounts) = n*n* ]]; then touch "$R/twice"; fi
  done
}
sql() { PGCONNECT_TIMEOUT=2 psql -h 10.0.0.100 -U postgres -Atc "$1"; }

# Makes a file system on the device $loop.
make_disk() {
  truncate -s 200M "$R/disk" && mkfs.ext4 -q "$R/disk" && mkdir "$R/mnt"
  # The kernel removes the device when its last user is gone.
  loop=$(losetup --find --show "$R/disk") && exec 9<"$loop" && losetup --detach "$loop"
}

# Defines the group on n3, and writes the first row.
start_group() {
  local bin=(/usr/lib/postgresql/*/bin)
  make_disk
  mount "$loop" "$R/mnt" && chown postgres "$R/mnt"
  setpriv --reuid postgres --regid postgres --init-groups env -C / "${bin[0]}/initdb" -A trust "$R/mnt/data"
  echo 'host all all all trust' >"$R/mnt/data/pg_hba.conf"
  umount "$R/mnt"
  cat >"$R/group.toml" <<END
groups.shop = ['fs', 'db', 'vip']
[services.fs]
ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '$loop', directory = '$R/mnt', fstype = 'ext4', force_unmount = 'false' } }
placement.preferred = ['n3']
stop_timeout = '4s'
[services.db]
command = ['${bin[0]}/postgres', '-D', '$R/mnt/data', '-h', '*', '-k', '']
user = 'postgres'
stop_signal = 'SIGINT'
stop_main_only = true
readiness.tcp = '127.0.0.1:5432'
[services.vip]
ocf = { agent = 'heartbeat:IPaddr2', parameters = { ip = '10.0.0.100', cidr_netmask = '24', nic = 'eth0' } }
END
  start_cluster
  watch_mounts &
  exits 0 'quorate fence confirm' apply <"$R/group.toml"
  await sql 'create table rows as select 1 as n'
  ROWS=1
}

# survives PATTERN: waits for the group on such a node, and checks the rows and the mounts.
survives() {
  await runs_on vip "$1"
  await says "^$ROWS\$" sql 'select count(*) from rows'
  sql "insert into rows values ($((++ROWS)))"
  [ ! -e "$R/twice" ] || fail 'the file system was mounted twice'
}
back_to() {
  cable "$1" up
  power "$1" on
  await has_members 3
  q service move fs "$1" --wait=90s
  survives "$1"
}
keep_busy() {
  on "$1" sh -c "cd $R/mnt; touch /run/busy; exec sleep 1000" &
  await on "$1" test -e /run/busy
}

# Gives n3 a controller with IPMI, and n2 one with Redfish.
start_controllers() {
  cat >"$R/ipmi.conf" <<END
name "n3"
set_working_mc 0x20
startlan 1
  addr 10.0.0.254 623
  priv_limit admin
  allowed_auths_admin md5
  guid 000102030405060708090a0b0c0d0e0f
endlan
chassis_control "$R/chassis n3"
user 2 true "admin" "sesame" admin 10 md5
END
  printf '%s\n' 'mc_setbmc 0x20' 'mc_add 0x20 0 no-device-sdrs 1 1 1 0x80 0 0' 'mc_enable 0x20' >"$R/ipmi.commands"
  ipmi_sim -n -c "$R/ipmi.conf" -f "$R/ipmi.commands" -s "$R" &
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc -subj /CN=bmc -out "$R/redfish.pem" -keyout "$R/redfish.key"
  python3 "$HERE/redfish.py" "$R" 2>/dev/null &
  echo sesame >"$R/password"
  q fence apply - --yes <<END
[fencing.ipmi]
agent = 'fence_ipmilan'
nodes = ['n3']
parameters = { ip = '10.0.0.254', username = 'admin', lanplus = '1', cipher = '3', power_wait = '0' }
secrets.password = '$R/password'
[fencing.redfish]
agent = 'fence_redfish'
nodes = ['n2']
parameters = { ip = '10.0.0.254', username = 'admin', ssl_insecure = '1', systems_uri = '/n2' }
secrets.password = '$R/password'
END
  await q fence test n3
  await q fence test n2
}

test_database_is_never_mounted_twice() {
  start_group
  start_controllers

  echo 'A cable is cut, and the file system is busy.'
  keep_busy n3
  cable n3 down
  survives 'n[12]'
  await says 'n3: switched off by ipmi' q history
  await is_on n3
  cable n3 up

  echo 'A machine freezes.'
  back_to n2
  signal_all n2 STOP
  survives 'n[13]'
  await says 'n2: switched off by redfish' q history

  echo 'The agent and its runners are killed.'
  back_to n3
  on n3 pkill -KILL quorate
  survives 'n[12]'

  echo 'A stop fails.'
  back_to n3
  keep_busy n3
  q service move fs n2
  await is '.recovery.failed_stops != []' recovery
  on n3 pkill -f 'sleep 1000'
  survives n2

  echo 'All machines lose power.'
  for node in n1 n2 n3; do power $node off; done
  start_cluster
  survives n
}

# file_system FOLDER: prints the key of a resource that mounts the disk there.
file_system() { echo "ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '$loop', directory = '$1', fstype = 'ext4' } }"; }
start_file_system() {
  make_disk
  start_cluster
  apply <<<"services.fs = { $(file_system "$R/mnt"), fencing = 'required', $ON_N3 }"
}

test_file_system_waits_for_a_proof_by_default() {
  make_disk
  start_cluster
  watch_mounts &
  sentinel n3
  apply <<<"services.fs = { $(file_system "$R/mnt" | sed "s/fstype/force_unmount = 'false', &/"), $ON_N3 }"
  keep_busy n3
  cable n3 down
  await runs_on sentinel 'n[12]'
  await stage_is n3 blocked
  says '^n3$' echo "$(mounts | paste -sd,)"
  power n3 off
  confirm_loss n3
  await runs_on fs 'n[12]'
  [ ! -e "$R/twice" ]
}

# stays_until PATTERN COMMAND...: the stop of fs on n3 fails with such a reason, until the command has run there.
stays_until() {
  q service move fs n1
  await says "fs/0 fails to stop on n3.*$loop is still $1" q history
  not on n1 findmnt "$loop"
  on n3 "${@:2}"
  await runs_on fs n1
}

test_file_system_stays_with_the_mount_namespace_of_a_container() {
  start_file_system
  on n3 unshare -m sh -c 'touch /run/started; exec sleep 7007' &
  await on n3 test -e /run/started
  stays_until 'mounted on .* in the namespace of process' pkill -fx 'sleep 7007'
}

fencing_test_confirmation_does_not_overrule_the_kernel() {
  local file=$R/n3/services/fs.0/stopped
  start_file_system
  on n3 unshare -m sh -c 'touch /run/started; exec sleep 7007' &
  await on n3 test -e /run/started
  q service move fs n1
  await says 'in the namespace of process' q service why fs
  not says /stopped q service why fs
  for _ in 1 2; do
    touch "$file"
    await not test -e "$file"
  done
  await says 'does not count' q service logs fs --node n3
  not on n1 findmnt "$loop"
}

test_stop_that_hangs_in_the_kernel_is_not_repeated() {
  make_disk
  start_cluster
  stuck_resource
  on n3 mount "$loop" "$R/mnt"
  on n3 ln -s "$R/mnt/log" /run/stop.log
  on n3 rm /run/busy
  trap 'on n3 fsfreeze -u "$R/mnt" || true' EXIT
  on n3 fsfreeze -f "$R/mnt"
  q service move r n1
  await says 'is still there although it was killed' q service why r
  (($(on n3 pgrep -cr D Resource) <= 2))
  on n3 fsfreeze -u "$R/mnt"
  await runs_on r n1
}

test_file_system_stays_with_its_user_after_a_lazy_unmount() {
  start_file_system
  q maintenance on --reason test
  keep_busy n3
  on n3 umount -l "$R/mnt"
  q maintenance off
  await says "fs/0 fails to stop on n3.*$loop is still used by process .* .sleep" q history
  on n3 pkill -f 'sleep 1000'
  await runs_on fs n
}

fencing_test_file_system_stays_with_a_bind_mount_of_its_unit() {
  make_disk
  start_cluster_with_systemd
  for node in n1 n2 n3; do
    on $node mknod "$loop" b "$(stat -c %Hr "$loop")" "$(stat -c %Lr "$loop")"
    printf '%s\n' '[Mount]' "What=$loop" Where=/run/disk Type=ext4 >"$R/$node.units/run-disk.mount"
    on $node systemctl daemon-reload
  done
  apply <<<"services.fs = { systemd = 'run-disk.mount', fencing = 'required', $ON_N3 }"
  on n3 mount --mkdir --bind /run/disk /run/export
  stays_until 'mounted on /run/export' umount /run/export
}

fencing_test_file_system_stays_with_an_overlay_after_the_loss_of_its_link() {
  make_disk
  ln -s "$loop" "$R/link"
  start_cluster
  apply <<<"services.fs = { $(loop=$R/link file_system "$R/mnt"), failover = 'manual', $ON_N3 }"
  on n3 mkdir "$R"/mnt/{upper,work}
  on n3 mount --mkdir -t overlay none -o "lowerdir=/usr,upperdir=$R/mnt/upper,workdir=$R/mnt/work" /run/overlay
  rm "$R/link"
  stays_until 'used by the kernel' sh -c "ln -s $loop $R/link; umount /run/overlay"
}

fencing_test_file_system_that_binds_a_folder_moves() {
  start_file_system
  apply <<<"[services.bind]
    ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '$R/ocf', directory = '/run/bind', fstype = 'none', options = 'bind' } }
    placement.with = 'fs'"
  q service move fs n1 --wait=60s
  not says 'fails to stop' q history
}

test_file_system_waits_for_a_node_that_has_it_on_another_folder() {
  make_disk
  start_cluster
  on n2 mount --mkdir "$loop" /run/elsewhere
  ln -s "$loop" "$R/link"
  q service apply - --yes <<<"services.fs = { $(loop=$R/link file_system "$R/mnt"), fencing = 'required', $ON_N3 }"
  await says 'its probe fails on n2' q service why fs
  says "$loop is mounted on /run/elsewhere" cat "$R/n2.log"
  on n2 umount /run/elsewhere
  await runs_on fs n3
}

test_two_links_to_a_disk_are_refused_by_a_node_without_them() {
  make_disk
  start_cluster
  for link in a b; do on n2 ln -s "$loop" /run/$link; done
  exits 2 "both use the device $loop on n2" q service apply - --yes <<<"[services]
    a = { $(loop=/run/a file_system /run/first), fencing = 'required' }
    b = { $(loop=/run/b file_system /run/second), fencing = 'required' }"
}

fencing_test_label_and_path_of_a_disk_are_refused_without_udev() {
  make_disk
  e2label "$loop" "lab${R: -10}"
  start_cluster
  exits 2 "both use the device $loop" q service apply - --yes <<<"[services]
    a = { $(loop="-L lab${R: -10}" file_system /run/first), fencing = 'required' }
    b = { $(file_system /run/second), fencing = 'required' }"
}

fencing_test_probe_finds_the_disk_of_another_group() {
  make_disk
  start_cluster
  apply <<<"services.a = { $(file_system /run/first), fencing = 'required', $ON_N3 }"
  q service apply - --yes <<<"services.b = { $(loop=$R/link file_system /run/second), fencing = 'required' }"
  q service stop b --wait=60s
  ln -s "$loop" "$R/link"
  q service start b
  await says 'its probe fails on n3: .* is mounted on /run/first' q service why b
}

fencing_test_file_system_with_two_mount_points_moves() {
  start_file_system
  apply <<<"services.second = { $(file_system /run/second), placement.with = 'fs' }"
  q service move fs n1 --wait=60s
  not says 'fails to stop' q history
}

test_probe_adopts_one_address_and_stops_the_other() {
  start_cluster
  for node in n2 n3; do ip -n $node addr add 10.0.0.100/24 dev eth0; done
  apply <<<"[services.vip]
    ocf = { agent = 'heartbeat:IPaddr2', parameters = { ip = '10.0.0.100', cidr_netmask = '24', nic = 'eth0' } }
    placement.preferred = ['n1']"
  runs_on vip 'n[23]'
  [ "$(ip -all netns exec ip addr | grep -c 10.0.0.100)" = 1 ]
  signal_agent n1 TERM
  await test -e "$R/n1.exit"
  ip -n n1 addr add 10.0.0.100/24 dev eth0
  start_agent n1
  await not says 10.0.0.100 ip -n n1 addr
  await runs_on vip 'n[23]'
}
