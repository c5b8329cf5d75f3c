# The modules of the C code, from the lowest to the highest. The build, tests/lint/layers.sh and the table in
# docs/internals/modules.md all come from this list.
#
# module(DIRECTORY USES...) names the earlier modules and the libraries whose headers and symbols the directory may use.
# Every module outside raft/ may also use store/base, and raft/ may include only its minmax.h.
# The comment above a module describes it in the manual. The subdirectories of store/script are parts of that module.

# the base library: bytes, buffers, files, clocks, threads, hash tables, heaps, the work meter
module(store/base)

# numbers, scores, globs, JSON text, calendars and time zones
module(store/text)

# the encoding of ops and their outcomes; feature levels
module(store/codec store/text)

# rows in memory, in runs and in SQLite
module(store/rows store/codec lib_sqlite lib_xxhash)

# background work on files: flush, merge, snapshot, scrub, quarantine
module(store/files store/rows lib_sqlite)

# what a running op can use: keys, notifications, B+ trees and queues of rows
module(store/context store/text store/codec store/rows lib_xxhash)

# lists, hashes, sets, sorted sets, streams and HyperLogLogs
module(store/types store/text store/codec store/rows store/context lib_xxhash)

# sessions, locks, wait queues and users
module(store/coordination store/text store/codec store/rows store/context store/types lib_xxhash)

# named records with timers and trees; the cluster's Unix time
module(store/records store/text store/codec store/rows store/context store/coordination)

# the versions of keys: retention, reading the past, reverts
module(store/versions store/text store/codec store/rows store/context store/coordination store/records)

# job queues
module(store/queues store/text store/codec store/rows store/context store/coordination store/records lib_xxhash)

# schedules
module(store/schedules store/text store/codec store/context store/coordination store/records store/queues)

# workflows
module(store/workflows store/text store/codec store/rows store/context store/coordination store/records store/queues
  store/schedules lib_xxhash)

# across queues, schedules and workflows: dispatch, export, import
module(store/jobs store/text store/codec store/rows store/context store/coordination store/records store/queues
  store/schedules store/workflows store/versions lib_xxhash)

# the bytes under each prefix, and the users' quotas
module(store/usage store/codec store/rows store/context store/coordination store/records store/queues)

# the ops on keys, and the table of all ops
module(store/ops store/text store/codec store/rows store/context store/types store/coordination store/records
  store/queues store/schedules store/workflows store/jobs store/versions lib_xxhash)

# reading the keys, scripts, jobs and users of a backup; the part that one user may read
module(store/dump store/text store/codec store/rows store/files store/context store/types store/coordination
  store/records store/queues store/jobs store/versions store/ops lib_sqlite)

# rebuilding a corrupt state file from the intact rows of several copies
module(store/salvage store/codec store/rows store/files store/context store/coordination store/records store/queues
  store/workflows store/schedules store/versions lib_sqlite lib_xxhash)

# Lua scripts inside the state machine
module(store/script store/text store/codec store/rows store/context store/coordination store/ops lib_lua lib_ssl
  lib_xxhash)

# the public interface of the state machine: open, apply, read
module(store store/text store/codec store/rows store/files store/context store/types store/coordination store/records
  store/queues store/schedules store/workflows store/jobs store/versions store/usage store/ops store/script lib_xxhash)

# the interface to disk, network, clock and randomness; histograms
module(raft/io)

# the log: segments, checksums, group commit, crash recovery, term and vote
module(raft/log raft/io lib_isal)

# host name lookups in the background, and the last good addresses
module(raft/net lib_sockets)

# TLS without sockets, for peer links, client connections and clients
module(raft/tls lib_ssl)

# peer connections: dialing, handshake, frames
module(raft/link raft/io raft/log raft/net raft/tls lib_raft lib_uv lib_sockets)

# one replica: elections, membership, ReadIndex, snapshot transfer
module(raft raft/io raft/log raft/link lib_raft lib_uv)

# RESP parsing and encoding
module(node/resp)

# the rules for typed values and hash slots, which the server and the CLI share
module(node/values store/text store/codec node/resp lib_jansson)

# flags, environment variables and the configuration file
module(node/settings)

# the cluster's settings: their values, the edits of the nodes' files, and the merge at an upgrade
module(node/settings/cluster store/codec node/settings lib_xxhash)

# the client library of the Lua module, the CLI and joining nodes
module(node/client raft/net raft/tls node/resp node/settings lib_ssl lib_sockets)

# finding problems in the `INFO` of all nodes, for `holdfast status` and the web UI
module(node/health store/codec node/resp node/settings node/settings/cluster node/client)

# log lines, the audit file and exit statuses
module(node/server/logging node/settings lib_jansson lib_sockets)

# the node's certificate, CAs and peer secret, reloaded when they change
module(node/server/tls raft/net raft/tls node/settings node/server/logging)

# blocked clients, subscribers and the change history of this node
module(node/server/events store/text store/codec store/rows store raft/io raft/log)

# the path of reads and writes: pipelines, scheduling, batches, forwarding, tracing
module(node/server/requests store/codec store/coordination store/ops store raft/io raft node/server/events)

# applying entries, the replicated clock, membership requests, feature levels
module(node/server/cluster store/text store/codec store/files store/records store/schedules store/jobs store/script
  store raft/io raft/log raft node/server/logging node/server/events node/server/requests lib_ssl)

# joining or bootstrapping a cluster
module(node/server/joining store/codec store raft/io raft/net raft node/resp node/settings node/client
  node/server/logging node/server/tls lib_ssl lib_sockets)

# watchdogs for the disk and for stuck commands; deleted files, scrubbing, the record of corruption
module(node/server/guards store/files store raft/io raft/log raft node/settings node/server/logging node/server/cluster
  node/server/joining node/settings/cluster lib_sockets)

# this node's shared state; heartbeats during long work, time zone files
module(node/server/member store/text store/codec store raft/link raft node/settings node/server/requests
  node/server/cluster node/server/joining node/server/guards lib_uv)

# which node of which cluster this is, its peer address, superseded clusters
module(node/server/member/identity store/rows store raft/link raft node/settings node/server/logging node/server/tls
  node/server/cluster node/server/joining node/server/member lib_uv lib_ssl)

# keeping the running settings in step with the cluster's
module(node/server/member/settings store/codec store raft/link raft node/settings node/settings/cluster
  node/server/logging node/server/tls node/server/events node/server/requests node/server/cluster node/server/member
  lib_uv lib_ssl lib_jansson)

# making and checking snapshots; backups and exports
module(node/server/member/backup store/files store/dump store raft node/settings node/server/logging
  node/server/requests node/server/cluster node/server/member node/server/member/settings node/settings/cluster lib_uv)

# the node's links, and the frames that are not Raft's
module(node/server/member/peers store raft/link raft node/client node/server/logging node/server/tls node/server/cluster
  node/server/joining node/server/member node/server/member/identity node/server/member/settings node/server/member/backup
  lib_uv)

# what the node reports about itself, also as a Redis Cluster or Sentinel node
module(node/server/member/status store/codec store/rows store raft/link raft node/settings node/server/logging
  node/server/events node/server/requests node/server/cluster node/server/guards node/server/member
  node/server/member/identity node/server/member/settings node/server/member/peers lib_uv)

# this node on libuv: startup, event loop, repair and shutdown
module(node/server/member/lifecycle store/text store/files store/script store raft/link raft node/settings
  node/server/logging node/server/events node/server/requests node/server/cluster node/server/joining node/server/guards
  node/server/member node/server/member/identity node/server/member/settings node/server/member/backup
  node/server/member/peers node/server/member/status lib_uv)

# command lookup, permission checks, encoder helpers, reply texts
module(node/server/dispatch store/text store/codec raft/io node/resp node/settings node/server/requests lib_ssl)

# client connections: I/O, request order, transactions, slow log, logins, audit log
module(node/server/conn store/text store/codec store/coordination store/ops store raft/io raft/net raft/tls raft/link
  node/resp node/settings node/server/logging node/server/tls node/server/events node/server/requests
  node/server/cluster node/server/member node/server/member/settings node/server/member/peers node/server/member/status
  node/server/dispatch node/settings/cluster lib_uv lib_ssl lib_jansson lib_sockets lib_xxhash)

# `INFO`, metrics, the census of queues and schedules, the HTTP server
module(node/server/monitor store store/codec store/queues store/workflows store/jobs raft/io raft/net raft/tls node/resp
  node/settings node/server/logging node/server/tls node/server/events node/server/requests node/server/cluster
  node/server/joining node/server/guards node/server/member node/server/member/settings node/server/member/backup
  node/server/member/peers node/server/member/status node/server/dispatch node/server/conn node/settings/cluster lib_uv
  lib_microhttpd lib_gnutls lib_sockets)

# one file per command group: table rows, encoders, handlers, documentation
module(node/server/commands store/text store/codec store/types store/coordination store/ops store/script raft/io
  node/resp node/values node/settings node/server/logging node/server/events node/server/requests node/server/cluster
  node/server/joining node/server/guards node/server/member node/server/member/identity node/server/member/backup
  node/server/member/status node/server/dispatch node/server/conn node/server/monitor store/dump store
  node/settings/cluster node/server/member/settings lib_jansson)

# the web UI: JSON panels and logins; HTML and scripts in `site/`
module(node/server/web store/codec store/queues store/workflows store/jobs raft/io node/resp node/client node/health
  node/server/requests node/server/member node/server/member/settings node/server/member/peers node/server/member/status
  node/server/dispatch node/server/conn node/server/monitor lib_ssl lib_jansson lib_xxhash lib_sockets)

# `main()` of `holdfastd`, reloading settings, systemd notifications
module(node/server raft/io raft/net node/settings node/server/logging node/server/tls node/server/guards
  node/server/joining node/server/member node/server/member/identity node/server/member/status
  node/server/member/lifecycle node/server/conn node/server/monitor node/server/commands node/server/web
  node/settings/cluster store/codec node/server/member/settings lib_uv lib_sockets)

# starting another program: its environment, streams and exit status; whether a process has exited; the mailbox of `execute`
module(node/cli/spawn)

# `holdfast bridge`, which serves Lua hosts that cannot load C modules
module(node/cli/bridge node/resp node/client node/cli/spawn lib_sockets)

# downloading backups, atomic file creation, progress of long jobs, cleanup after signals
module(node/cli/transfer store/files store/dump node/resp node/settings node/settings/cluster node/client lib_sockets)

# the enclosing locks of a command, and the `GUARD` that they put around its writes
module(node/cli/fences node/resp node/client)

# offline recovery: choosing the best source, building a new data directory
module(node/cli/recover store/text store/codec store/rows store/files store/dump store/salvage store raft/io raft/log
  raft node/settings node/server/joining node/server/guards node/server/member/identity node/server/commands
  node/cli/transfer node/settings/cluster lib_uv lib_ssl)

# import and export of keys and jobs: backups, JSON, Redis, etcd, Consul and Sloth Runner
module(node/cli/import store/text store/codec store/dump node/resp node/values node/settings node/client
  node/cli/spawn node/cli/transfer node/cli/fences node/settings/cluster lib_sqlite lib_xxhash lib_ssl lib_jansson
  lib_sockets)

# what all CLI commands share: options, errors, tables, JSON output and prompts
module(node/cli/base store/codec store/rows store/files node/resp node/settings node/client node/cli/fences
  node/cli/import lib_jansson lib_sockets)

# running a child process, and stopping it and its descendants
module(node/cli/process node/client node/cli/spawn node/cli/bridge node/cli/base lib_sockets)

# `status`, `check`, `config`, `member`, `drain` and `rolling-restart`
module(node/cli/cluster store/text store/codec raft/tls node/resp node/settings node/client node/health node/cli/base
  node/cli/process lib_jansson lib_sockets)

# `setup` and `cert`: certificates, bundles and the client profile
module(node/cli/setup store/codec raft/io raft/tls node/resp node/settings node/client node/cli/transfer
  node/cli/base node/cli/cluster lib_ssl lib_jansson lib_sockets)

# `user`: roles, users' bundles and password rotation
module(node/cli/users store/codec raft/tls node/resp node/settings node/client node/health node/cli/base node/cli/cluster
  node/cli/setup lib_ssl lib_jansson lib_sockets)

# the state as SQL tables: their definitions, filling them, running and printing a query
module(node/cli/sql store/text store/codec store/dump node/cli/transfer node/cli/import node/cli/base lib_sqlite
  lib_xxhash)

# `backup`, `restore`, `export`, `import` and `sql`; the options of `recover`
module(node/cli/backup store/text store/codec store/rows store/files node/settings node/client node/health
  node/cli/transfer node/cli/import node/cli/base node/cli/cluster node/cli/setup node/cli/sql store/dump
  node/settings/cluster lib_sqlite lib_sockets)

# `queue`, `workflow` and `schedule`
module(node/cli/jobs store/text store/codec node/resp node/values node/client node/cli/bridge node/cli/import
  node/cli/base node/cli/process)

# the commands for keys and their versions, locks, sessions, limits and watches
module(node/cli/keys store/text store/codec node/resp node/values node/client node/cli/import node/cli/base
  node/cli/fences node/cli/process node/cli/cluster)

# starting a node on the loopback address, for `dev` and `test`
module(node/cli/local node/resp node/client node/cli/spawn node/cli/transfer node/cli/base lib_sockets)

# `dev`: a local cluster in the foreground or the background
module(node/cli/dev node/client node/cli/transfer node/cli/base node/cli/spawn node/cli/process node/cli/local
  lib_sockets)

# `test`: a throwaway node, and crashes of workers
module(node/cli/test node/resp node/client node/cli/spawn node/cli/transfer node/cli/base node/cli/process
  node/cli/local lib_sockets)

# `main()` of the client-only `holdfast`; dispatch, help, completion
module(node/cli node/settings node/client node/cli/bridge node/cli/base node/cli/process node/cli/cluster node/cli/setup
  node/cli/users node/cli/backup node/cli/jobs node/cli/keys node/cli/dev node/cli/test)

# `main()` of the full `holdfast`; installing and starting this machine's node; `recover`
module(node/cli/full store/codec store/rows store/files store/salvage store raft/io raft/log raft/net raft node/resp
  node/settings node/client node/health node/server/joining node/server/guards node/server/member/identity
  node/cli/spawn node/cli/recover node/cli/base node/cli/cluster node/cli/setup node/cli/backup node/cli
  node/cli/transfer node/settings/cluster lib_uv lib_jansson lib_sockets)

# `state.core`, the C part of the Lua client
module(lua/native node/resp node/client lib_lua lib_jansson lib_sockets)
