---
# Ansible knows best how its hosts are reached: from all inventories, group_vars, templates and its command line.
- name: Note how this host is reached
  ansible.builtin.set_fact:
    skein_way:
      ansible_host: "{{ ansible_host | default(inventory_hostname) }}"
      ansible_user: "{{ ansible_user | default('', true) }}"
      ansible_port: "{{ ansible_port | default('', true) }}"
      ansible_ssh_private_key_file: "{{ ansible_ssh_private_key_file | default(ansible_private_key_file | default(''), true) }}"
      ansible_ssh_common_args: "{{ ansible_ssh_common_args | default('', true) }}"
      ansible_ssh_extra_args: "{{ ansible_ssh_extra_args | default('', true) }}"

- name: Make the hosts of this play members of the cluster
  ansible.builtin.command:
    argv: "{{ ['skein', 'setup', '--directory', skein_identity, '--hosts', '-']
              + (['--cluster', skein_cluster] if skein_cluster else [])
              + (['--packages', skein_packages] if skein_packages else [])
              + (['--network', skein_network] if skein_network else [])
              + ['--dry-run' if ansible_check_mode else '--yes'] }}"
    stdin: "{{ {'all': {'hosts': dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'skein_way')))}} | to_json }}"
  delegate_to: localhost
  run_once: true
  become: false
  check_mode: false
  register: skein_setup
  changed_when: "'nothing to change' not in skein_setup.stdout"

- name: Show what it says
  ansible.builtin.debug:
    msg: "{{ skein_setup.stdout_lines }}"
  run_once: true
  when: skein_setup is changed

# In check mode, a new cluster does not exist yet, so there is nothing to compare.
- name: Configure the cluster
  ansible.builtin.import_tasks: config.yml
  when: skein_config | length > 0 and skein_identity | expanduser is directory
