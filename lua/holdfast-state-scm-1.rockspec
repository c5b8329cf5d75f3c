-- luarocks --lua-version 5.4 make lua/holdfast-state-scm-1.rockspec, at the root of the tree.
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
    require "state" gives values that keep their Lua type, counters, lists, compare-and-swap and time to live,
    linearizable across machines. Needs libjansson and OpenSSL 3 (Debian: libjansson-dev, libssl-dev).
  ]],
  license = "MIT",
}
dependencies = {
  "lua ~> 5.4",
}
external_dependencies = {
  JANSSON = { header = "jansson.h", library = "jansson" },
  OPENSSL = { header = "openssl/ssl.h", library = "ssl" },
}
build = {
  type = "builtin",
  modules = {
    ["state"] = "lua/state.lua",
    ["state.changes"] = "lua/state/changes.lua",
    ["state.check"] = "lua/state/check.lua",
    ["state.client"] = "lua/state/client.lua",
    ["state.commands"] = "lua/state/commands.lua",
    ["state.counters"] = "lua/state/counters.lua",
    ["state.elections"] = "lua/state/elections.lua",
    ["state.errors"] = "lua/state/errors.lua",
    ["state.gates"] = "lua/state/gates.lua",
    ["state.grants"] = "lua/state/grants.lua",
    ["state.keys"] = "lua/state/keys.lua",
    ["state.limits"] = "lua/state/limits.lua",
    ["state.link"] = "lua/state/link.lua",
    ["state.lists"] = "lua/state/lists.lua",
    ["state.locks"] = "lua/state/locks.lua",
    ["state.records"] = "lua/state/records.lua",
    ["state.results"] = "lua/state/results.lua",
    ["state.semaphores"] = "lua/state/semaphores.lua",
    ["state.serial"] = "lua/state/serial.lua",
    ["state.transaction"] = "lua/state/transaction.lua",
    ["state.ttl"] = "lua/state/ttl.lua",
    ["state.values"] = "lua/state/values.lua",
    ["state.version"] = "lua/state/version.lua",
    ["state.waiting"] = "lua/state/waiting.lua",
    ["state.watching"] = "lua/state/watching.lua",
    ["state.core"] = {
      sources = {
        "lua/arguments.c",
        "lua/blocking.c",
        "lua/core.c",
        "lua/handle.c",
        "lua/integer.c",
        "lua/interrupt.c",
        "lua/number.c",
        "lua/reply.c",
        "lua/request.c",
        "lua/table.c",
        "lua/value.c",
        "node/client/address.c",
        "node/client/at_exit.c",
        "node/client/cause.c",
        "node/client/certs.c",
        "node/client/channel.c",
        "node/client/cipher.c",
        "node/client/client.c",
        "node/client/client_future.c",
        "node/client/client_job.c",
        "node/client/client_thread.c",
        "node/client/codes.c",
        "node/client/descriptor.c",
        "node/client/fields.c",
        "node/client/keepalive.c",
        "node/client/pulse.c",
        "node/client/leader_conn.c",
        "node/resp/digits.c",
        "node/resp/value.c",
        "node/resp/write.c",
        "node/settings/settings_file.c",
        "raft/tls/context.c",
        "raft/tls/secrets.c",
        "raft/tls/stream.c",
        "store/thread/thread.c",
      },
      defines = { "_GNU_SOURCE" },
      incdirs = { ".", "$(JANSSON_INCDIR)", "$(OPENSSL_INCDIR)" },
      libdirs = { "$(JANSSON_LIBDIR)", "$(OPENSSL_LIBDIR)" },
      libraries = { "jansson", "ssl", "crypto", "pthread" },
    },
  },
}
