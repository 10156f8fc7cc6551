# Three nodes on one machine, for evaluation. See docs/containers.md for the steps.
name: gslb

x-node: &node
  image: gslb
  pull_policy: never
  # Run as the owner of the node directories, because no other user can read the keys.
  user: ${GSLB_USER:?set it to your user and group number}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  sysctls:
    net.ipv4.ip_unprivileged_port_start: "53"
  restart: unless-stopped

services:
  n1:
    <<: *node
    volumes: ["./lab/n1:/var/lib/gslb"]
    networks: { nodes: { ipv4_address: 172.30.53.11 } }
    ports: ["127.0.0.1:5301:53/udp", "127.0.0.1:5301:53/tcp"]
  n2:
    <<: *node
    volumes: ["./lab/n2:/var/lib/gslb"]
    networks: { nodes: { ipv4_address: 172.30.53.12 } }
    ports: ["127.0.0.1:5302:53/udp", "127.0.0.1:5302:53/tcp"]
  n3:
    <<: *node
    volumes: ["./lab/n3:/var/lib/gslb"]
    networks: { nodes: { ipv4_address: 172.30.53.13 } }
    ports: ["127.0.0.1:5303:53/udp", "127.0.0.1:5303:53/tcp"]

  # docker compose run --rm gslbctl status
  gslbctl:
    <<: *node
    profiles: [tools]
    restart: "no"
    entrypoint: [gslbctl]
    healthcheck: { disable: true }
    environment: { GSLBCTL_CONTEXT: /project/lab/ctl.toml }
    working_dir: /project
    volumes: [".:/project"]
    networks: [nodes]

  # docker compose run --rm --service-ports console
  console:
    <<: *node
    profiles: [tools]
    restart: "no"
    init: true # passes Ctrl-C on to gslbctl
    entrypoint: [gslbctl, console, --no-browser, --bind, 0.0.0.0, --port, "5380"]
    healthcheck: { disable: true }
    environment: { GSLBCTL_CONTEXT: /project/lab/ctl.toml }
    volumes: [".:/project"]
    networks: [nodes]
    ports: ["127.0.0.1:5380:5380"]

networks:
  nodes:
    ipam:
      # ip_range keeps the addresses that Docker assigns apart from the fixed addresses of the nodes.
      config: [{ subnet: 172.30.53.0/24, ip_range: 172.30.53.128/25 }]
