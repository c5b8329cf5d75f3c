--- test_transaction_live.lua - no outcome of a transaction rests on a state that never existed; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime

local run = context.unique("transaction")
local connect = context.connect_in(run)

-- Each reads "b" and returns its value as the transaction sees it.
local READS = {
  get = function(tx) return tx.get("b", 0) end,
  exists = function(tx) return tx.exists("b") and 1 or 0 end,
  increment = function(tx) return tx.increment("b", 5) - 5 end,
}

-- Each ends a transaction that has seen a wrong sum.
local ENDS = {
  abort = function(tx) tx.abort() end,
  caught_abort = function(tx) runtime.pcall(tx.abort) end,
  error = function() error("wrong sum") end,
  bad_argument = function(tx) tx.set("k", nil) end,
  wrong_type = function(tx) tx.increment("text") end,
  unreadable = function(tx) tx.get("list") end,
  overflow = function(tx) tx.increment("large") end,
  result = function() return "wrong sum" end,
}

return context.with_clients(connect, {
  { "a transaction that ends on reads from two states runs again", function(a, mover)
    a.set("text", "x")
    a.set("large", context.MAX_INTEGER)
    context.call("RPUSH", run .. ":list", "x")
    for read_name, read in pairs(READS) do
      for end_name, finish in pairs(ENDS) do
        a.set("a", 1)
        a.delete("b")
        local count = { runs = 0 } -- In gopher-lua, a caught error can detach a closure from a local variable.
        local ok, result = a.transaction(function(tx)
          count.runs = count.runs + 1
          local first = tx.get("a")
          if count.runs == 1 then
            mover.transaction(function(move)
              move.set("a", 0)
              move.set("b", 1)
            end)
          end
          if first + read(tx) ~= 1 then
            return finish(tx)
          end
          return "right sum"
        end)
        check.equal({ ok, result, count.runs }, { true, "right sum", 2 }, read_name .. ", " .. end_name)
      end
    end
  end },
  { "an abort or an error on valid reads is passed on at once, with nothing written", function(a)
    local runs = 0
    local function ending(finish)
      return function(tx)
        runs = runs + 1
        tx.set("never", tx.get("x", 0) + tx.get("y", 0))
        finish(tx)
      end
    end
    check.returns({ nil, "the transaction was aborted", "refused", n = 3 }, a.transaction(ending(ENDS.abort)))
    check.raises("wrong sum", a.transaction, ending(ENDS.error))
    check.equal({ runs, a.exists("never") }, { 2, false })
  end },
  { "a key that was read and has become a list makes the transaction run again", function(a)
    local runs = 0
    check.returns({ true }, a.transaction(function(tx)
      runs = runs + 1
      if runs == 1 and not tx.exists("becomes-list") then
        context.call("RPUSH", run .. ":becomes-list", "x")
      end
    end))
    check.equal(runs, 2)
  end },
})
