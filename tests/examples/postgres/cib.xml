<configuration>
  <crm_config>
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair id="fence-action" name="stonith-action" value="off"/>
    </cluster_property_set>
  </crm_config>
  <resources>
    <primitive id="pdu" class="stonith" type="fence_pdu">
      <instance_attributes id="pdu-parameters">
        <nvpair id="pdu-hosts" name="pcmk_host_list" value="n1 n2 n3"/>
        <nvpair id="pdu-argument" name="pcmk_host_argument" value="plug"/>
      </instance_attributes>
    </primitive>
    <clone id="pg-clone">
      <meta_attributes id="pg-meta">
        <nvpair id="pg-promotable" name="promotable" value="true"/>
        <nvpair id="pg-notify" name="notify" value="true"/>
      </meta_attributes>
      <primitive id="pg" class="ocf" provider="heartbeat" type="pgsqlms">
        <instance_attributes id="pg-parameters">
          <nvpair id="pg-bindir" name="bindir" value="/usr/lib/postgresql/15/bin"/>
          <nvpair id="pg-pgdata" name="pgdata" value="/var/lib/postgresql/ha"/>
        </instance_attributes>
        <operations>
          <op id="pg-start" name="start" interval="0" timeout="60s"/>
          <op id="pg-stop" name="stop" interval="0" timeout="10s"/>
          <op id="pg-promote" name="promote" interval="0" timeout="30s"/>
          <op id="pg-demote" name="demote" interval="0" timeout="10s"/>
          <op id="pg-notification" name="notify" interval="0" timeout="10s"/>
          <op id="pg-monitor-promoted" name="monitor" interval="2s" timeout="10s" role="Promoted"/>
          <op id="pg-monitor-unpromoted" name="monitor" interval="3s" timeout="10s" role="Unpromoted"/>
        </operations>
      </primitive>
    </clone>
    <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
      <instance_attributes id="vip-parameters">
        <nvpair id="vip-ip" name="ip" value="10.0.0.100"/>
        <nvpair id="vip-netmask" name="cidr_netmask" value="24"/>
        <nvpair id="vip-nic" name="nic" value="eth0"/>
      </instance_attributes>
      <operations>
        <op id="vip-monitor" name="monitor" interval="10s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_colocation id="vip-with-pg" rsc="vip" with-rsc="pg-clone" with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="promote-then-vip" first="pg-clone" first-action="promote" then="vip" then-action="start" symmetrical="false"/>
    <rsc_order id="demote-then-vip" first="pg-clone" first-action="demote" then="vip" then-action="stop" symmetrical="false"/>
  </constraints>
</configuration>
