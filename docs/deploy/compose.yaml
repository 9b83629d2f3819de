# One relay with a history. docs/edge.md shows how to use it. Beside this file, put:
#   operator.env        AEP_TOKEN=..., the operator's token, which has all rights in every fleet
#   access/access.toml  the fleets and grants; user 65532 must be able to read it
name: sluice

services:
  sluice:
    # Build it with the Dockerfile.
    image: sluice
    pull_policy: never
    command: [serve]
    env_file: operator.env
    environment:
      # Tokens do not protect sync and the firehose.
      SLUICE_SURFACES: aep
      SLUICE_ACCESS: /etc/sluice/access.toml
      SLUICE_DATA: /data
      SLUICE_HISTORY: 2GiB
      SLUICE_DELAY: 250ms
      # A published port cannot reach the container's loopback.
      SLUICE_ADMIN: ":8788"
    ports:
      # Plain HTTP: put a proxy with TLS in front.
      - 127.0.0.1:8787:8787
      # Metrics and profiles, without a token.
      - 127.0.0.1:8788:8788
    volumes:
      - data:/data
      # The directory, because a container does not see that a mounted file was replaced.
      - ./access:/etc/sluice:ro
    user: 65532:65532
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # The relay fits its buffers to this limit.
    mem_limit: 1g
    ulimits:
      nofile: 65536
    # At least SLUICE_SHUTDOWN_DELAY + SLUICE_DRAIN + 15 s.
    stop_grace_period: 30s
    restart: unless-stopped

volumes:
  data:
