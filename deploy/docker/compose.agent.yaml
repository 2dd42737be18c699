# An agent for a Docker host without a manager. In agent.env (in this directory or in KIOSC_ETC), set KIOSC_JOIN and, for
# the first start, KIOSC_JOIN_TOKEN. See docs/install.md.
services:
  agent:
    image: ${KIOSC_IMAGE:-kiosc:dev}
    command: [agent]
    healthcheck:
      test: [CMD, kiosc, health, agent]
    labels:
      org.kiosc.role: agent
    env_file: ${KIOSC_ETC:-.}/agent.env
    # The agent needs the host's network to reach project networks and to manage the firewall.
    network_mode: host
    # Root for the Docker socket, with only the NET_ADMIN capability for the firewall.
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
