# An Ansible play that deploys to one server at a time, and keeps that server out of DNS answers meanwhile:
#   gslbctl token add ansible --role operator --out gslb
#   GSLBCTL_TOKEN=$(cat gslb/token) ansible-playbook -i inventory ansible-deploy.yml
# It needs only ansible-core. If a deployment fails, the play stops, and the server stays drained until the one-hour
# drain expires or you run `gslbctl clear`. With -vvv, Ansible prints the token.
- name: Deploy without sending new clients to the server
  hosts: webservers
  serial: 1
  gather_facts: false
  vars:
    gslb_url: https://192.0.2.53:8053
    gslb_ca: "{{ playbook_dir }}/gslb/ca.pem"
    # The ID of an endpoint, or an address, which stands for every endpoint that has it.
    gslb_target: "{{ ansible_host }}"
    # Resolvers cache an answer for its TTL, and clients keep their connections open a little longer.
    wait_seconds: 90
    deploy_command: /usr/local/bin/deploy
  module_defaults:
    ansible.builtin.uri:
      ca_path: "{{ gslb_ca }}"
      headers:
        Authorization: Bearer {{ lookup('ansible.builtin.env', 'GSLBCTL_TOKEN') }}
  tasks:
    # With `expect: none`, the play stops at a server that somebody else has drained.
    - name: Drain the server
      delegate_to: localhost
      ansible.builtin.uri:
        url: "{{ gslb_url }}/v1/overrides"
        method: POST
        body_format: json
        body: { target: "{{ gslb_target }}", kind: drain, for: 1h, expect: none, reason: deployment }
      register: drain
      changed_when: true

    - name: Wait until all nodes serve the drain
      delegate_to: localhost
      ansible.builtin.uri:
        url: "{{ gslb_url }}/v1/wait?revision={{ drain.json.revision }}&timeout=20s"
      register: served
      failed_when: served.status != 200 or not served.json.done
      when: drain is not skipped # as with --check

    - name: Wait for clients to leave
      ansible.builtin.pause:
        seconds: "{{ wait_seconds }}"
      when: drain is not skipped and wait_seconds | int > 0

    # Replace this task with your own tasks. They should end only when the new release is ready for clients.
    - name: Deploy
      ansible.builtin.command: "{{ deploy_command }}"
      changed_when: true

    # With `expect`, the request ends only the drain from above, and never one that somebody has set since.
    - name: Clear the drain
      delegate_to: localhost
      ansible.builtin.uri:
        url: "{{ gslb_url }}/v1/overrides/{{ gslb_target }}?expect={{ drain.json.revision }}&reason=deployed"
        method: DELETE
      changed_when: true
      when: drain is not skipped
