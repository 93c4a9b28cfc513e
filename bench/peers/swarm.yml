# A swarm from bare Debian hosts, with Ansible's own modules only. It gathers no facts, and a second run changes nothing.
- hosts: all
  gather_facts: false
  vars:
    manager: "{{ hostvars[groups.managers[0]] }}"
  tasks:
    - name: Install the engine
      ansible.builtin.apt:
        name: [docker.io, docker-cli]
        install_recommends: false
        cache_valid_time: 3600

    - name: Start the engine
      ansible.builtin.systemd: { name: docker, state: started, enabled: true }

    - name: Start the swarm
      ansible.builtin.command:
        cmd: docker swarm init --advertise-addr {{ ansible_host }}
        creates: /var/lib/docker/swarm/docker-state.json
      when: "'managers' in group_names"

    - name: Read the token
      ansible.builtin.command: docker swarm join-token --quiet worker
      register: token
      changed_when: false
      when: "'managers' in group_names"

    - name: Join
      ansible.builtin.command:
        cmd: docker swarm join --token {{ manager.token.stdout }} {{ manager.ansible_host }}
        creates: /var/lib/docker/swarm/docker-state.json
      when: "'workers' in group_names"
