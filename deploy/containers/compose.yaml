# A three-node cluster on one machine. In this directory, run:
#
#   (umask 077; printf 'HOLDFAST_%s\n' PASSWORD=$(openssl rand -hex 16) JOIN_TOKEN=$(openssl rand -hex 16) >.env)
#   for v in backups secrets; do docker volume create holdfast_$v; done
#   docker compose run --build --rm --entrypoint sh holdfast-0 -ec 'cd /var/lib/holdfast
#     holdfast protect /secrets peer-secret; mkdir -p -m 700 data; touch data/bootstrap'
#   docker compose up --wait
#
# docs/operating/containers.md covers TLS, backups and recovery, and states how this file has been tested.
name: holdfast

x-node: &node
  image: holdfast
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  env_file: [{path: .env, required: false}] # Further HOLDFAST_* variables, for the nodes and the CLI.
  environment:
    HOLDFAST_AUTO_JOIN: "yes"
    HOLDFAST_MEMBERS: 1=holdfast-0:7501,2=holdfast-1:7501,3=holdfast-2:7501
    HOLDFAST_JOIN: holdfast-0:7401,holdfast-1:7401,holdfast-2:7401
    HOLDFAST_JOIN_TOKEN: ${HOLDFAST_JOIN_TOKEN:?}
    HOLDFAST_PEER_SECRET_FILE: /secrets/peer-secret
    HOLDFAST_REQUIREPASS: ${HOLDFAST_PASSWORD:?}
    HOLDFAST_PASSWORD: ${HOLDFAST_PASSWORD:?}
    HOLDFAST_METRICS_LISTEN: ${HOLDFAST_METRICS_LISTEN:-127.0.0.1:7601}
    TMPDIR: /tmp
  healthcheck:
    # /readyz needs no login. The port serves HTTPS if metrics_tls is set.
    test:
      - CMD-SHELL
      - >-
        curl -s --noproxy '*' --fail-with-body http://127.0.0.1:7601/readyz ||
        curl -s --noproxy '*' --fail-with-body --insecure https://127.0.0.1:7601/readyz
    interval: 10s
    start_period: 1m

# /tmp is an anonymous volume rather than a tmpfs, because export, import and restore write all the data to it.
services:
  holdfast-0:
    <<: *node
    build: {context: ../.., dockerfile: deploy/containers/Dockerfile} # The other nodes use the same image.
    command: ["--peer-listen=holdfast-0:7501", "--advertise=holdfast-0:7401"]
    ports: ["127.0.0.1:7401:7401"]
    volumes: ["data-0:/var/lib/holdfast", "backups:/backups", "secrets:/secrets", /tmp]
  holdfast-1:
    <<: *node
    command: ["--peer-listen=holdfast-1:7501", "--advertise=holdfast-1:7401"]
    ports: ["127.0.0.1:7402:7401"]
    volumes: ["data-1:/var/lib/holdfast", "backups:/backups", "secrets:/secrets", /tmp]
  holdfast-2:
    <<: *node
    command: ["--peer-listen=holdfast-2:7501", "--advertise=holdfast-2:7401"]
    ports: ["127.0.0.1:7403:7401"]
    volumes: ["data-2:/var/lib/holdfast", "backups:/backups", "secrets:/secrets", /tmp]

volumes:
  data-0:
  data-1:
  data-2:
  # `docker compose down --volumes` keeps external volumes. A recovery needs only these two, and the file .env.
  backups: {external: true, name: holdfast_backups}
  secrets: {external: true, name: holdfast_secrets}
