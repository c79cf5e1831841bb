# shellcheck shell=bash
# Three machines on a switch. Each has its own network, mounts and processes, and a power supply. $R is the folder of the test.

# fail TEXT
fail() {
  echo "FAILED: $*"
  exit 1
}

# await COMMAND...: repeats a command until it succeeds.
await() {
  local end=$((SECONDS + ${AWAIT_SECONDS:-90}))
  until "$@" &>"$R/last"; do
    ((SECONDS < end)) || fail "waited for $*: $(<"$R/last")"
    sleep .2
  done
}

not() { ! "$@"; }

# says PATTERN COMMAND...: succeeds if the output of a command matches, whatever its exit code is.
says() {
  local output
  output=$("${@:2}" 2>&1) || true
  grep -qE -- "$1" <<<"$output" || { echo "no '$1' in: $output" && false; }
}

# exits CODE PATTERN COMMAND...
exits() {
  local output code=0
  output=$("${@:3}" 2>&1) || code=$?
  ((code == $1)) || fail "${*:3} exited with $code: $output"
  says "$2" echo "$output"
}

## Machines

# on NODE COMMAND...
on() { nsenter -t "$(<"$R/$1.init")" -p -m -n -u -i -- "${@:2}"; }
# cable NODE up|down
cable() { ip link set "$1" "$2"; }
is_on() { [ -e "$R/$1.init" ]; }
# signal_all NODE SIGNAL: to all its processes.
signal_all() { ip netns pids "$1" | xargs kill "-$2" 2>/dev/null || true; }
# signal_agent NODE SIGNAL
signal_agent() { on "$1" pkill "-$2" -F /run/agent.pid; }
# power NODE on|off: asks the power supply, and waits for it.
power() {
  echo "$1 $2" >"$R/power"
  if [ "$2" = on ]; then await is_on "$1"; else await not is_on "$1"; fi
}

# own_folder PATH OWNER: gives each machine its own folder at this path, from its next boot on. Others find it in $R/NODE.disk.
own_folder() {
  local node
  for node in n1 n2 n3; do
    mkdir -p "$R/$node.disk$1" && chown "$2:" "$R/$node.disk$1"
    echo "$R/$node.disk$1 $1 none bind,X-mount.mkdir" >>"$R/$node.fstab"
  done
}
# Lets the machines find each other by name.
name_machines() {
  printf '%s\n' '127.0.0.1 localhost' '10.0.0.1 n1' '10.0.0.2 n2' '10.0.0.3 n3' >"$R/hosts"
  mount --bind "$R/hosts" /etc/hosts
}
# Puts the role scripts where the package has them. Call it before the machines boot.
install_role_scripts() {
  install -D -t "$R/lib/quorate" "${BASH_SOURCE[0]%/*}"/../../server/packaging/roles/{pg-*,*-role}
  mount -t overlay -o "lowerdir=$R/lib:/usr/lib" none /usr/lib
}
# lose NODE: the machine falls silent. Without its cable, its kernel cannot tell others that its processes have ended.
lose() { cable "$1" down && power "$1" off; }
# others NODE
others() { printf '%s\n' n1 n2 n3 | grep -vx "$1"; }

# Starts the first process of a machine. The machine sees a watchdog9 in sysfs, and no real watchdog.
boot() {
  rm -f "$R/$1.up"
  ip netns exec "$1" unshare -pfmui --kill-child --mount-proc bash -ec "
    hostname $1; mount -t tmpfs none /run; mkdir /run/resource-agents /run/class; mount -t tmpfs none /dev/shm
    cp -a /sys/class/net /run/class; mount --bind /run/class /sys/class
    mkdir -p /sys/class/watchdog/watchdog9; echo $WATCHDOG_SECONDS >/sys/class/watchdog/watchdog9/timeout
    cat /proc/sys/kernel/random/uuid >/run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
    touch /run/watchdog9; mount --bind $R/$1.watchdog /run/watchdog9
    [ ! -e $R/$1.fstab ] || mount --all --fstab $R/$1.fstab
    touch $R/$1.up; sleep infinity & wait" &
  await test -e "$R/$1.up"
  pgrep -P $! >"$R/$1.new"
  mv "$R/$1.new" "$R/$1.init"
}

# Serves the lines "NODE on" and "NODE off". A machine starts its agent when it boots, and loses its addresses with its power.
power_supply() {
  local node state
  while read -r node state; do
    if [ "$state" = on ] && ! is_on "$node"; then
      boot "$node"
      start_agent "$node"
    elif [ "$state" = off ] && is_on "$node"; then
      kill -KILL "$(<"$R/$node.init")"
      # Frozen parents outside the machine would never reap its processes.
      signal_all "$node" KILL
      await not test -e "/proc/$(<"$R/$node.init")/mounts"
      ip -n "$node" addr del 10.0.0.100/24 dev eth0 2>/dev/null || true
      echo "$node" >>"$R/power-cuts"
      rm "$R/$node.init"
    fi
  done <>"$R/power"
}

# watchdog NODE: the hardware. The first write arms it, V disarms it, and silence cuts the power.
WATCHDOG_SECONDS=4
watchdog() {
  local is_armed=false byte
  while :; do
    if read -r -d '' -n 1 -t $WATCHDOG_SECONDS byte; then
      if [ "$byte" = V ]; then is_armed=false && touch "$R/$1.disarmed"; else is_armed=true; fi
    elif $is_armed; then
      is_armed=false
      power "$1" off
    fi
  done <>"$R/$1.watchdog"
}

# Agents on a busy machine must not lose each other.
TIMING='--heartbeat=200ms --detect-timeout=3s --lease=2s --damping-min=1s --damping-max=2s --redial-max=1s'
# Gives the agents that start from now on the timeouts that users have.
use_default_timeouts() { touch "$R/default-timeouts"; }
agent_command() {
  [ ! -e "$R/default-timeouts" ] || local TIMING=
  echo "$(command -v quorated) --node-name $1 --data-dir $R/$1 --peer-listen 10.0.0.${1#n}:7100 --bootstrap-expect 3" \
    --peer-tls-authority cluster --peer-tls-secret-file "$R/cluster-secret" --seed=10.0.0.{1,2,3}:7100 --http-listen 127.0.0.1:7200 "$TIMING"
}
start_agent() {
  rm -f "$R/$1.exit"
  on "$1" sh -c "$(agent_command "$1") & echo \$! >/run/agent.pid; wait \$!; echo \$? >$R/$1.exit" &>>"$R/$1.log" &
}

wire() {
  ip link set lo up
  ip link add switch up type bridge
  ip addr add 10.0.0.254/24 dev switch
  mkfifo "$R/power" "$R"/n{1,2,3}.watchdog
  touch "$R/trace" "$R/power-cuts"
  (umask 077 && head -c 32 /dev/urandom | base64 >"$R/cluster-secret")
  for node in n1 n2 n3; do
    ip netns add $node
    ip link add $node master switch up type veth peer name eth0 netns $node
    ip -n $node -batch - <<<"link set lo up"$'\n'"addr add 10.0.0.${node#n}/24 dev eth0"$'\n'"link set eth0 up"
  done
  power_supply &
}

## The cluster

# q ARGUMENT...: the CLI, at the agent of $AT or n1.
q() { quorate --endpoint "unix:$R/${AT:-n1}/api.sock" "$@"; }
# is FILTER ARGUMENT...: succeeds if a jq filter holds for the output of the CLI.
is() { q -o json "${@:2}" | jq -cn "input | if $1 then empty else halt_error end"; }
has_members() { is ".recovery.nodes | length == $1" recovery; }
# Makes a cluster of the three new agents.
form_cluster() {
  await q form
  await has_members 3
}
start_cluster() {
  for node in n1 n2 n3; do power $node on; done
  form_cluster
}
apply() { q service apply - --yes --wait=90s; }
# runs_on SERVICE PATTERN
runs_on() { is ".service | .state == \"ready\" and (.node_names[0] | test(\"$2\"))" service show "$1"; }
# stage_is NODE STAGE
stage_is() { is "any(.nodes[]; .node_name == \"$1\" and .stage == \"$2\")" fence list; }
# confirm_loss NODE: waits until services need a proof of this node, and gives it as an operator does.
confirm_loss() {
  await stage_is "$1" blocked
  await q fence confirm "$1" --yes
}
# traced PATTERN: matches the lines that daemon and Resource have written, joined by commas.
traced() { says "$1" paste -sd, "$R/trace"; }
# daemon NAME [SECONDS]: prints the key that runs the program `daemon`.
daemon() { echo "command = ['$R/daemon', '$1', '${2-0}']"; }

# sentinel NODE: runs a service without fencing there, which is slower to fail over than the defaults. When it has moved, so would any
# service that waits only for time.
sentinel() {
  apply <<<"services.sentinel = { command = ['sleep', 'infinity'], grace = '3s', placement.preferred = ['$1'] }"
}
