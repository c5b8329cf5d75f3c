# A three-node cluster on one machine. Build the image as described in Dockerfile, then run:
#
#   (umask 077; printf 'HOLDFAST_%s\n' PASSWORD=$(openssl rand -hex 16) JOIN_TOKEN=$(openssl rand -hex 16) >.env)
#   docker compose up --wait && docker compose exec holdfast-0 holdfast status
#
# The nodes do not authenticate each other. If untrusted containers share the network, add a peer_secret_file
# (see docs/operating/tls.md).
#
# No container engine has run this file yet. `docker compose config` accepts it, and tests/cluster/test_containers.py
# runs its commands and variables in network namespaces.
name: holdfast

x-node: &node
  image: holdfast
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    HOLDFAST_AUTO_JOIN: "yes"
    HOLDFAST_MEMBERS: 1=holdfast-0:7501,2=holdfast-1:7501,3=holdfast-2:7501
    HOLDFAST_JOIN: holdfast-0:7401,holdfast-1:7401,holdfast-2:7401
    HOLDFAST_JOIN_TOKEN: ${HOLDFAST_JOIN_TOKEN:?}
    HOLDFAST_REQUIREPASS: ${HOLDFAST_PASSWORD:?}
    HOLDFAST_PASSWORD: ${HOLDFAST_PASSWORD:?}
  healthcheck:
    test: [CMD, holdfast, lock, list, healthcheck] # This read succeeds only if there is a leader.
    interval: 10s
    start_period: 1m

services:
  holdfast-0:
    <<: *node
    command: ["--peer-listen=holdfast-0:7501", "--advertise=holdfast-0:7401"]
    ports: ["127.0.0.1:7401:7401"]
    volumes: ["data-0:/var/lib/holdfast"]
  holdfast-1:
    <<: *node
    command: ["--peer-listen=holdfast-1:7501", "--advertise=holdfast-1:7401"]
    ports: ["127.0.0.1:7402:7401"]
    volumes: ["data-1:/var/lib/holdfast"]
  holdfast-2:
    <<: *node
    command: ["--peer-listen=holdfast-2:7501", "--advertise=holdfast-2:7401"]
    ports: ["127.0.0.1:7403:7401"]
    volumes: ["data-2:/var/lib/holdfast"]

volumes:
  data-0:
  data-1:
  data-2:
