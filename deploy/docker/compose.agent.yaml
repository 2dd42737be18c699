# The agent of a Docker host, where the managers are elsewhere. Its settings are in agent.env, here or in KIOSC_ETC: KIOSC_JOIN, and for
# the first start KIOSC_JOIN_TOKEN; see docs/install.md.
services:
  agent:
    image: ${KIOSC_IMAGE:-kiosc:dev}
    command: [agent]
    healthcheck:
      test: [CMD, kiosc, health, agent]
    labels:
      org.kiosc.role: agent
    env_file: ${KIOSC_ETC:-.}/agent.env
    # The host's network: there are the projects' networks, in which it serves small files, and the packet filter.
    network_mode: host
    # Root without root's rights: the socket is root's, and NET_ADMIN is for the packet filter.
    user: "0:0"
    userns_mode: host
    cap_drop: [ALL]
    cap_add: [NET_ADMIN]
    # SELinux denies labeled containers access to the Docker socket.
    security_opt: ["no-new-privileges:true", "label=disable"]
    read_only: true
    tmpfs: [/tmp]
    volumes:
      - agent:/var/lib/kiosc-agent
      - /var/run/docker.sock:/var/run/docker.sock
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "5"}
    stop_grace_period: 30s
    restart: unless-stopped
volumes:
  agent:
