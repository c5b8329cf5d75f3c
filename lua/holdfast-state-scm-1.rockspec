-- luarocks --lua-version 5.4 make lua/holdfast-state-scm-1.rockspec, at the root of the tree. Also for 5.1 and 5.3.
-- deploy/rockspec makes that of a release of it, with a source and a tag, for luarocks install.
rockspec_format = "3.0"
package = "holdfast-state"
version = "scm-1"
source = {
  url = "git+file://.",
}
description = {
  summary = "Keys and values that workers on many machines share: the Lua client of a Holdfast cluster",
  detailed = [[
    require "holdfast" gives values that keep their Lua type, counters, lists, compare-and-swap and time to live,
    linearizable across machines. Needs libjansson and OpenSSL 3 (Debian: libjansson-dev, libssl-dev).
  ]],
  license = "MIT",
}
dependencies = {
  "lua >= 5.1, ~= 5.2, < 5.5",
}
external_dependencies = {
  JANSSON = { header = "jansson.h", library = "jansson" },
  OPENSSL = { header = "openssl/ssl.h", library = "ssl" },
}
-- The type "builtin" cannot pass the linker option that hides the module's symbols.
build = {
  type = "command",
  build_command = [[mkdir -p state && $(CC) $(CFLAGS) $(LIBFLAG) -D_GNU_SOURCE -o state/core.so \
    -I. -I"$(LUA_INCDIR)" -I"$(JANSSON_INCDIR)" -I"$(OPENSSL_INCDIR)" \
    lua/native/*.c node/client/*.c \
    node/resp/digits.c node/resp/value.c node/resp/write.c node/settings/settings_file.c \
    raft/net/resolver.c raft/tls/context.c raft/tls/secrets.c raft/tls/stream.c \
    store/base/buf.c store/base/clock.c store/base/disk.c store/base/file.c store/base/generation.c \
    store/base/host_port.c store/base/thread.c \
    -Wl,--version-script=lua/exports.map -L"$(JANSSON_LIBDIR)" -L"$(OPENSSL_LIBDIR)" \
    -Wl,-rpath,"$(JANSSON_LIBDIR)" -Wl,-rpath,"$(OPENSSL_LIBDIR)" -ljansson -lssl -lcrypto -lpthread]],
}
build.install = {
  lib = { ["state.core"] = "state/core.so" },
  lua = {
    ["holdfast"] = "lua/holdfast.lua",
    ["state"] = "lua/state.lua",
    ["state.cache.flights"] = "lua/state/cache/flights.lua",
    ["state.cache.records"] = "lua/state/cache/records.lua",
    ["state.cache.results"] = "lua/state/cache/results.lua",
    ["state.cache.serial"] = "lua/state/cache/serial.lua",
    ["state.cache.shared_failures"] = "lua/state/cache/shared_failures.lua",
    ["state.data.batches"] = "lua/state/data/batches.lua",
    ["state.data.changes"] = "lua/state/data/changes.lua",
    ["state.data.commit"] = "lua/state/data/commit.lua",
    ["state.data.counters"] = "lua/state/data/counters.lua",
    ["state.data.keys"] = "lua/state/data/keys.lua",
    ["state.data.listing"] = "lua/state/data/listing.lua",
    ["state.data.lists"] = "lua/state/data/lists.lua",
    ["state.data.transaction"] = "lua/state/data/transaction.lua",
    ["state.data.ttl"] = "lua/state/data/ttl.lua",
    ["state.data.values"] = "lua/state/data/values.lua",
    ["state.data.waiting"] = "lua/state/data/waiting.lua",
    ["state.data.watching"] = "lua/state/data/watching.lua",
    ["state.jobs.attempts"] = "lua/state/jobs/attempts.lua",
    ["state.jobs.isolation"] = "lua/state/jobs/isolation.lua",
    ["state.jobs.job_batches"] = "lua/state/jobs/job_batches.lua",
    ["state.jobs.job_listing"] = "lua/state/jobs/job_listing.lua",
    ["state.jobs.job_objects"] = "lua/state/jobs/job_objects.lua",
    ["state.jobs.outages"] = "lua/state/jobs/outages.lua",
    ["state.jobs.producers"] = "lua/state/jobs/producers.lua",
    ["state.jobs.queues"] = "lua/state/jobs/queues.lua",
    ["state.jobs.schedules"] = "lua/state/jobs/schedules.lua",
    ["state.jobs.stopping"] = "lua/state/jobs/stopping.lua",
    ["state.jobs.worker_calls"] = "lua/state/jobs/worker_calls.lua",
    ["state.jobs.workers"] = "lua/state/jobs/workers.lua",
    ["state.jobs.workflow_controls"] = "lua/state/jobs/workflow_controls.lua",
    ["state.jobs.workflow_definitions"] = "lua/state/jobs/workflow_definitions.lua",
    ["state.jobs.workflow_link"] = "lua/state/jobs/workflow_link.lua",
    ["state.jobs.workflow_maps"] = "lua/state/jobs/workflow_maps.lua",
    ["state.jobs.workflow_objects"] = "lua/state/jobs/workflow_objects.lua",
    ["state.jobs.workflow_options"] = "lua/state/jobs/workflow_options.lua",
    ["state.jobs.workflow_replay"] = "lua/state/jobs/workflow_replay.lua",
    ["state.jobs.workflow_starts"] = "lua/state/jobs/workflow_starts.lua",
    ["state.jobs.workflow_steps"] = "lua/state/jobs/workflow_steps.lua",
    ["state.jobs.workflow_undo"] = "lua/state/jobs/workflow_undo.lua",
    ["state.jobs.workflow_values"] = "lua/state/jobs/workflow_values.lua",
    ["state.jobs.workflows"] = "lua/state/jobs/workflows.lua",
    ["state.loops.cqueues"] = "lua/state/loops/cqueues.lua",
    ["state.loops.custom"] = "lua/state/loops/custom.lua",
    ["state.loops.luv"] = "lua/state/loops/luv.lua",
    ["state.loops.nginx"] = "lua/state/loops/nginx.lua",
    ["state.loops.nginx_requests"] = "lua/state/loops/nginx_requests.lua",
    ["state.loops.waiters"] = "lua/state/loops/waiters.lua",
    ["state.process.child"] = "lua/state/process/child.lua",
    ["state.process.child_covers"] = "lua/state/process/child_covers.lua",
    ["state.process.child_options"] = "lua/state/process/child_options.lua",
    ["state.process.child_process"] = "lua/state/process/child_process.lua",
    ["state.runtime.commands"] = "lua/state/runtime/commands.lua",
    ["state.runtime.compat"] = "lua/state/runtime/compat.lua",
    ["state.runtime.errors"] = "lua/state/runtime/errors.lua",
    ["state.runtime.float_bits"] = "lua/state/runtime/float_bits.lua",
    ["state.runtime.integers"] = "lua/state/runtime/integers.lua",
    ["state.runtime.key_order"] = "lua/state/runtime/key_order.lua",
    ["state.runtime.raising"] = "lua/state/runtime/raising.lua",
    ["state.runtime.reasons"] = "lua/state/runtime/reasons.lua",
    ["state.runtime.standard"] = "lua/state/runtime/standard.lua",
    ["state.runtime.task_states"] = "lua/state/runtime/task_states.lua",
    ["state.runtime.threads"] = "lua/state/runtime/threads.lua",
    ["state.session.api"] = "lua/state/session/api.lua",
    ["state.session.check"] = "lua/state/session/check.lua",
    ["state.session.client"] = "lua/state/session/client.lua",
    ["state.session.command"] = "lua/state/session/command.lua",
    ["state.session.holds"] = "lua/state/session/holds.lua",
    ["state.session.job_link"] = "lua/state/session/job_link.lua",
    ["state.session.job_options"] = "lua/state/session/job_options.lua",
    ["state.session.lines"] = "lua/state/session/lines.lua",
    ["state.session.link"] = "lua/state/session/link.lua",
    ["state.session.loop"] = "lua/state/session/loop.lua",
    ["state.session.options"] = "lua/state/session/options.lua",
    ["state.session.owners"] = "lua/state/session/owners.lua",
    ["state.session.routes"] = "lua/state/session/routes.lua",
    ["state.sync.acquisition"] = "lua/state/sync/acquisition.lua",
    ["state.sync.elections"] = "lua/state/sync/elections.lua",
    ["state.sync.gates"] = "lua/state/sync/gates.lua",
    ["state.sync.grants"] = "lua/state/sync/grants.lua",
    ["state.sync.limits"] = "lua/state/sync/limits.lua",
    ["state.sync.lock_objects"] = "lua/state/sync/lock_objects.lua",
    ["state.sync.locks"] = "lua/state/sync/locks.lua",
    ["state.sync.self_wait"] = "lua/state/sync/self_wait.lua",
    ["state.sync.semaphores"] = "lua/state/sync/semaphores.lua",
    ["state.transport"] = "lua/state/transport.lua",
    ["state.transport.bridge"] = "lua/state/transport/bridge.lua",
    ["state.transport.clock"] = "lua/state/transport/clock.lua",
    ["state.transport.codec"] = "lua/state/transport/codec.lua",
    ["state.transport.handle"] = "lua/state/transport/handle.lua",
    ["state.transport.json_marks"] = "lua/state/transport/json_marks.lua",
    ["state.transport.json_reader"] = "lua/state/transport/json_reader.lua",
    ["state.transport.json_tokens"] = "lua/state/transport/json_tokens.lua",
    ["state.transport.json_writer"] = "lua/state/transport/json_writer.lua",
    ["state.transport.numbers"] = "lua/state/transport/numbers.lua",
    ["state.transport.pieces"] = "lua/state/transport/pieces.lua",
    ["state.transport.pipes"] = "lua/state/transport/pipes.lua",
    ["state.transport.replies"] = "lua/state/transport/replies.lua",
    ["state.transport.unicode"] = "lua/state/transport/unicode.lua",
    ["state.version"] = "lua/state/version.lua",
  },
}
