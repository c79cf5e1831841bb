#!/bin/bash
# A site of Pacemaker: a cluster of one node, with the service and its ticket. Runs as the first process of namespaces of
# its own for mounts and processes. Arguments: the site, a folder of its own, the program of the service, its file.
set -e
site=$1 own=$2 program=$3 file=$4

mkdir -p "$own"/{run/corosync,run/lock,run/resource-agents,corosync,pacemaker,log,agents}
cp -a /var/lib/pacemaker/. "$own/pacemaker/"
chown -R hacluster:haclient "$own/pacemaker" "$own/log"
cat >"$own/agents/service" <<END
#!/bin/bash
pid=/run/service.pid
runs() { [ -e \$pid ] && kill -0 "\$(<\$pid)" 2>/dev/null; }
case \$1 in
start) runs || { setsid /bin/bash '$program' '$site' '$file' </dev/null &>/dev/null & echo \$! >\$pid; } ;;
stop) ! runs || { kill "\$(<\$pid)"; while runs; do sleep 0.01; done; } ;;
monitor) runs || exit 7 ;;
meta-data) cat '$own/service.xml' ;;
*) exit 3 ;;
esac
END
chmod +x "$own/agents/service"
cat >"$own/service.xml" <<END
<resource-agent name="service" version="1.0">
  <version>1.0</version>
  <longdesc lang="en">The service of the benchmark</longdesc>
  <shortdesc lang="en">The service of the benchmark</shortdesc>
  <parameters/>
  <actions>
    <action name="start" timeout="20s"/>
    <action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="10s"/>
    <action name="meta-data" timeout="5s"/>
  </actions>
</resource-agent>
END
cat >"$own/cib.xml" <<END
<configuration>
  <crm_config><cluster_property_set id="options">
    <nvpair id="fencing" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config>
  <resources><primitive id="service" class="ocf" provider="pacemaker" type="service"><operations>
    <op id="service-monitor" name="monitor" interval="10s"/>
  </operations></primitive></resources>
  <constraints><rsc_ticket id="needs-shop" rsc="service" ticket="shop" loss-policy="stop"/></constraints>
</configuration>
END
cat >"$own/corosync.conf" <<END
totem {
version: 2
cluster_name: $site
transport: knet
crypto_cipher: none
crypto_hash: none
}
logging {
to_stderr: yes
to_syslog: no
}
quorum {
provider: corosync_votequorum
}
nodelist {
node {
name: $site
nodeid: 1
ring0_addr: 127.0.0.1
}
}
END

mount --make-rprivate /
mount -t tmpfs tmpfs /dev/shm
mount --bind "$own/run" /run
mount --bind "$own/corosync" /var/lib/corosync
mount --bind "$own/pacemaker" /var/lib/pacemaker
mount --bind "$own/log" /var/log/pacemaker
mount --bind "$own/agents" /usr/lib/ocf/resource.d/pacemaker

corosync -f -c "$own/corosync.conf" &
# The configuration is accepted as soon as Pacemaker has formed its cluster.
until cibadmin --modify --scope configuration --xml-file "$own/cib.xml" 2>/dev/null; do sleep 0.5; done &
until corosync-cfgtool -s &>/dev/null; do sleep 0.1; done
# This shell stays the first process, and reaps the service: pacemakerd would not, and the stop would never end.
pacemakerd &
wait
