# A manager and an agent on one machine. Run "make image" once, then in this directory:
#
#   docker compose up -d
#   docker compose exec manager kiosc user passwd admin
#
# Log in at https://localhost:8443 with the printed password. Apps are served on port 9443, so open both ports in the
# firewall. Settings are in manager.env and agent.env, in this directory or in KIOSC_ETC. See docs/install.md.
services:
  manager:
    image: ${KIOSC_IMAGE:-kiosc:dev}
    command: [manager]
    labels:
      org.kiosc.role: manager
    env_file: ${KIOSC_ETC:-.}/manager.env
    environment:
      KIOSC_DATA_DIR: /var/lib/kiosc # also used by CLI commands
    # Host networking preserves client IP addresses and lets the firewall isolate apps from the manager's ports.
    # For ports below 1024, add user: "0:0" and cap_add: [NET_BIND_SERVICE].
    network_mode: host
    userns_mode: host
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    tmpfs: [/tmp]
    volumes:
      - manager:/var/lib/kiosc
      # Holds the socket over which the agent hands off app connections.
      - token:/run/kiosc
      # Certificates, which user 10001 must be able to read.
      - ${KIOSC_ETC:-.}:/etc/kiosc:ro
    logging: &logging
      driver: json-file
      options: {max-size: 10m, max-file: "5"}
    stop_grace_period: 60s
    restart: unless-stopped
  # Waits for the manager, writes the agent's join token, and exits.
  token:
    image: ${KIOSC_IMAGE:-kiosc:dev}
    command: [join-token, agent, --file, /run/kiosc/token]
    environment:
      KIOSC_DATA_DIR: /var/lib/kiosc
    depends_on: [manager]
    network_mode: none
    userns_mode: host
    user: "10001:0"
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    volumes:
      - manager:/var/lib/kiosc
      - token:/run/kiosc
    logging: *logging
  agent:
    extends:
      file: compose.agent.yaml
      service: agent
    depends_on:
      token:
        condition: service_completed_successfully
    volumes:
      - token:/run/kiosc:ro
volumes:
  manager:
  token:
  agent:
