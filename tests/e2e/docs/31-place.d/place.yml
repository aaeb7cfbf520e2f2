- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.set_fact:
        vm_host: "{{ lookup('skein_place', 'db3', vcpus=2, memory_mib=4096, tags={'role': 'db'}) }}"
    - ansible.builtin.debug:
        msg: "Create db3 on {{ vm_host }}"
