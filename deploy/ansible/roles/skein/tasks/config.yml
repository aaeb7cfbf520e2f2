---
- name: Apply the cluster's configuration
  skein_config:
    path: "{{ skein_config }}"
    prune: "{{ skein_config_prune }}"
    force: "{{ skein_config_force }}"
    context: "{{ skein_context }}"
    secrets: "{{ skein_config_secrets }}"
  delegate_to: localhost
  run_once: true
  become: false
