# Three members on one host, for development and testing. In production, run each member on its own host, so that members share
# neither a disk nor a power supply. See docs/containers.md.
#
#   make image                                               # once, in the root of the repository
#   docker-compose -f deploy/docker-compose.yml up -d        # or: docker compose ...
#   docker-compose -f deploy/docker-compose.yml exec n1 quorumctl endpoint status --cluster -w table
#   quorumctl --endpoints 127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379 put greeting hello
#   docker-compose -f deploy/docker-compose.yml down         # keeps the data unless you add -v
#
# Environment variables:
#   QUORUMKV_IMAGE                   image to run (default: quorumkv)
#   QUORUMKV_PORT_1, _2, _3          ports on 127.0.0.1 (default: 2379, 12379, 22379); an empty value selects a free port
#   QUORUMKV_ENABLE_DRILLS           true allows drills (default: false)
#   QUORUMKV_DRILLS_TOKEN            token that authorises drills; see docs/drills.md

x-member: &member
  image: ${QUORUMKV_IMAGE:-quorumkv}
  pull_policy: never # built by `make image`; a registry may have an unrelated image with this name
  # Restart after a crash or a reboot of the host, but not after `stop`.
  restart: unless-stopped
  # A member needs up to 10 s to transfer leadership and finish requests. SIGKILL loses no acknowledged write.
  stop_grace_period: 30s
  # A member writes only to its volume.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Do not forward member names to the host's DNS servers, so that looking up a stopped member fails immediately even if they are slow.
  dns_opt: ["ndots:1"]
  dns_search: ["."]
  # Docker's default log driver keeps logs without a size limit.
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-settings: &settings
  # These host names resolve only on the network `peers`, so a member that is disconnected from it has no other route to its peers.
  QUORUMKV_INITIAL_CLUSTER: n1=http://n1-peer:2380,n2=http://n2-peer:2380,n3=http://n3-peer:2380
  # Bootstrap only if all three members are empty, so that two members that have lost their volumes do not serve an empty store.
  QUORUMKV_INITIAL_CLUSTER_STATE: auto
  # Use a different token for each cluster, so that members of different clusters reject each other.
  QUORUMKV_INITIAL_CLUSTER_TOKEN: compose
  # Listen on all interfaces, because the container's addresses may change. The networks control access.
  QUORUMKV_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  QUORUMKV_LISTEN_PEER_URLS: http://0.0.0.0:2380
  # Reserve 64 MiB in each volume for recovering from a full disk. The default of up to 1 GiB is for production.
  QUORUMKV_DISK_BALLAST_BYTES: "67108864"
  # Whether `quorumctl drill` may inject faults, and the token that it must present.
  QUORUMKV_ENABLE_DRILLS: ${QUORUMKV_ENABLE_DRILLS:-false}
  QUORUMKV_DRILLS_TOKEN: ${QUORUMKV_DRILLS_TOKEN:-}

services:
  n1:
    <<: *member
    environment:
      <<: *settings
      QUORUMKV_NAME: n1
      QUORUMKV_INITIAL_ADVERTISE_PEER_URLS: http://n1-peer:2380
      QUORUMKV_ADVERTISE_CLIENT_URLS: http://n1:2379
    networks:
      clients:
      peers: {aliases: [n1-peer]}
    ports: ["127.0.0.1:${QUORUMKV_PORT_1-2379}:2379"]
    volumes: ["n1:/var/lib/quorumkv"]

  n2:
    <<: *member
    environment:
      <<: *settings
      QUORUMKV_NAME: n2
      QUORUMKV_INITIAL_ADVERTISE_PEER_URLS: http://n2-peer:2380
      QUORUMKV_ADVERTISE_CLIENT_URLS: http://n2:2379
    networks:
      clients:
      peers: {aliases: [n2-peer]}
    ports: ["127.0.0.1:${QUORUMKV_PORT_2-12379}:2379"]
    volumes: ["n2:/var/lib/quorumkv"]

  n3:
    <<: *member
    environment:
      <<: *settings
      QUORUMKV_NAME: n3
      QUORUMKV_INITIAL_ADVERTISE_PEER_URLS: http://n3-peer:2380
      QUORUMKV_ADVERTISE_CLIENT_URLS: http://n3:2379
    networks:
      clients:
      peers: {aliases: [n3-peer]}
    ports: ["127.0.0.1:${QUORUMKV_PORT_3-22379}:2379"]
    volumes: ["n3:/var/lib/quorumkv"]

networks:
  # Application containers join this network and connect to n1:2379,n2:2379,n3:2379. The published ports also use it.
  clients:
  # Peer traffic only, without external access.
  peers:
    internal: true

volumes:
  n1:
  n2:
  n3:
