<!-- A host for libvirt's test driver, with the pool and the volumes that the guide uses. -->
<node>
  <pool type="dir">
    <name>vms</name>
    <target><path>/srv/vms</path></target>
    <volume type="file"><name>web2.qcow2</name><capacity>1073741824</capacity><target><format type="qcow2"/></target></volume>
    <volume type="file"><name>web3.qcow2</name><capacity>1073741824</capacity><target><format type="qcow2"/></target></volume>
  </pool>
</node>
