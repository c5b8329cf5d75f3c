-- test_schedules_live.lua - state.due, state.now and state.schedule; against a cluster.
local context = ...
local check = context.check

local run = context.unique("schedules")
local connect = context.connect_in(run)
local CENTURY = 100 * 365 * 86400

return context.with_clients(connect, {
  { "one caller is due, and namespaces are separate", function()
    check.returns({ true }, connect().due("report", CENTURY))
    check.returns({ false }, connect().due("report", CENTURY, { early = 0 }))
    check.returns({ true }, context.connect_in(run .. "-other")().due("report", CENTURY))
  end },

  { "a schedule puts a job that names its slot", function(s)
    local q = s.queue("ticks", { attempts = 7 })
    local before = assert(s.now())
    local tick = assert(s.schedule("tick", "* * * * * *", { queue = q, payload = { n = 1 }, group = "g", overlap = false }))
    context.advance(1)
    local job = assert(q.take(0))
    assert(tick.pause())
    local slot, info = tonumber(job.id:match("@(%d+)$")), assert(s.schedule("tick").get())
    check.truthy(slot == math.floor(before) + 1, "the slot is the next second")
    check.equal({ job.payload, job.group, job.attempts }, { { n = 1 }, "g", 7 })
    check.equal({ info.name, info.queue, info.overlap, info.paused, info.total_put, info.last_job, info.payload },
      { "tick", "ticks", false, true, 1, job.id, { n = 1 } })
    check.truthy(info.last_at == slot and info.next_at == nil, "last_at and next_at")
    assert(job.complete())
    assert(tick.delete())
    check.returns({ n = 1 }, tick.get())
    check.equal(select(3, tick.resume()), "not_found")
  end },

  { "a schedule can be run by hand, and reports its last success", function(s)
    local backup = assert(s.schedule("backup", "0 0 29 2 ?", { queue = "backups", payload = { n = 1 }, overlap = false }))
    local id = assert(backup.run())
    check.equal(select(3, backup.run()), "refused")
    check.truthy(backup.get().succeeded_at == nil, "no success yet")
    local job = assert(s.queue("backups").take(30))
    check.equal({ job.id, job.payload }, { id, { n = 1 } })
    assert(job.complete())
    local info = assert(backup.get())
    check.truthy(info.succeeded_at >= tonumber(id:match("@(%d+)$")) and info.overdue_at == nil, "succeeded_at and overdue_at")
    assert(backup.delete())
    check.equal(select(3, backup.run()), "not_found")
  end },

  { "the listing has every page", function(s)
    for i = 100, 201 do
      assert(s.schedule("list:" .. i, "@yearly", { queue = "q", payload = false, missed = "skip", zone = "UTC" }))
    end
    local list = assert(s.schedules("list:"))
    check.equal({ #list, list[102].name, list[1].missed, list[1].overlap, #s.schedules() }, { 102, "list:201", "skip", true, 102 })
    check.equal(s.schedule("list:100").get().payload, false)
  end },

  { "invalid arguments raise errors that name the cause", function(s)
    check.raises("the hour must be from 0 to 23, not '24'", s.schedule, "bad", "0 24 * * *", { queue = "q" })
    check.raises("unknown time zone 'Mars/Olympus'", s.schedule, "bad", "@daily", { queue = "q", zone = "Mars/Olympus" })
    check.raises("the option queue is required", s.schedule, "bad", "@daily")
    check.raises("cron expression (string) expected", s.schedule, "bad", nil, { queue = "q" })
    check.raises("missed: ", s.schedule, "bad", "@daily", { queue = "q", missed = "some" })
    check.raises("overlap: ", s.schedule, "bad", "@daily", { queue = "q", overlap = "no" })
    check.raises("bad argument #1 to 'schedule'", s.schedule, ("x"):rep(201), "@daily", { queue = "q" })
    check.raises("bad argument #2 to 'due'", s.due, "bad", 0)
    check.raises("less than the period", s.due, "bad", 60, { early = 60 })
    check.equal(select(3, s.schedule("bad", "@daily", { queue = "q", payload = ("x"):rep(512 * 1024 + 1) })), "too_large")
    check.equal(s.schedule("bad").get(), nil)
  end },
})
