# shellcheck shell=bash
# Quorate as in quorate.sh, with a fence device. A failover waits until the machine of the old primary is off.
# shellcheck source=/dev/null
source "$EXAMPLE/quorate.sh"
export HAS_FENCING=true

define_services() {
  q fence apply - --yes <<<"[fencing.pdu]
    agent = '$R/fence_pdu'
    nodes = ['n1', 'n2', 'n3']
    plugs = { n1 = 'n1', n2 = 'n2', n3 = 'n3' }"
  services | sed '/^fencing/d; /^\[services.pg]/a fencing = "required"' | apply
}
