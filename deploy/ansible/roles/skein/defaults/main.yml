---
# On the control machine: the folder with the cluster's identity. It is made when it is missing; keep it off the hosts.
skein_identity: "{{ lookup('env', 'HOME') }}/skein-identity"
# What a new cluster is called; "": skein, or what that folder says.
skein_cluster: ""
# On the control machine: the folder with skein_*.deb and skein-agent_*.deb; "": the hosts have them, or apt does.
skein_packages: ""
# Hosts speak to each other by addresses that begin so; "": those by which ssh gets there.
skein_network: ""
# A file for skein config apply on the control machine. "" applies nothing.
skein_config: ""
# Also remove what the file's sections omit.
skein_config_prune: false
# Accept rules that leave protected VMs without a host for a restart.
skein_config_force: false
# The values of the file's {env: NAME} references, for example from Ansible Vault.
skein_config_secrets: {}
# The context with which the file is applied. "" is the current context.
skein_context: "{{ skein_cluster }}"
