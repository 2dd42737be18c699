# A manager, and the agent of the same machine: "make image" once, then "docker compose up -d" here. Kiosc is at https://localhost:8443 then;
# "docker compose exec manager kiosc user passwd admin" prints a password. Settings are in manager.env and agent.env, here or in the
# directory KIOSC_ETC; see docs/install.md.
services:
  manager:
    image: ${KIOSC_IMAGE:-kiosc:dev}
    command: [manager]
    labels:
      org.kiosc.role: manager
    env_file: ${KIOSC_ETC:-.}/manager.env
    environment:
      KIOSC_DATA_DIR: /var/lib/kiosc # for commands, too
    # The host's network: visitors come with their own addresses, and apps are kept from its ports as from all of the host's. With ports below
    # 1024 it needs user: "0:0" and cap_add: [NET_BIND_SERVICE].
    network_mode: host
    userns_mode: host
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    tmpfs: [/tmp]
    volumes:
      - manager:/var/lib/kiosc
      # Here the agent hands over its connections to apps.
      - token:/run/kiosc
      # Certificates, which user 10001 must be able to read.
      - ${KIOSC_ETC:-.}:/etc/kiosc:ro
    logging: &logging
      driver: json-file
      options: {max-size: 10m, max-file: "5"}
    stop_grace_period: 60s
    restart: unless-stopped
  # Leaves the agent the token for its first start, once the manager answers, and ends.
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
