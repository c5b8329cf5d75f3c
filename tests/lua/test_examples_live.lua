--- test_examples_live.lua - the programs of lua/examples, each run by several workers at once; against a cluster.
local context = ...
local check = context.check
local programs = require "programs"

local WORKERS, finish, says = programs.WORKERS, programs.finish, check.contains
local start, parallel = programs.of(context, context.examples)
local tests, add = programs.tests(context, "examples")

-- How often the pattern occurs in the texts.
local function count_in(texts, pattern)
  return select(2, table.concat(texts):gsub(pattern, ""))
end

add("every example succeeds without arguments, and fails when the cluster rejects it", function(_, namespace)
  local listing = assert(io.popen("ls '" .. context.examples .. "' | grep -v _test.lua")) -- Those need `holdfast test`.
  local count = 0
  for name in listing:read("*a"):gmatch("(%S+)%.lua") do
    finish(start(namespace, "", name))
    says(finish(start(namespace, "HOLDFAST_USER=nobody HOLDFAST_PASSWORD=wrong", name), 1), "WRONGPASS")
    count = count + 1
  end
  listing:close()
  check.truthy(count > 0)
end)

add("counters: every build counts", function(client, namespace)
  parallel(namespace, "", "counters", "%d")
  check.returns({ WORKERS }, client.get("builds:total"))
  check.returns({ 3.0, WORKERS }, client.average("builds:seconds"))
  local daily = 0
  for key, count in pairs(client.list("builds:2")) do
    check.truthy(client.get_ttl(key) > 0, "the TTL of " .. key)
    daily = daily + count
  end
  check.equal(daily, WORKERS)
end, "slow")

add("deploy_with_lock: a version is deployed once", function(client, namespace)
  local texts = parallel(namespace, "", "deploy_with_lock", "v3")
  check.equal(count_in(texts, "deployed v3"), 1)
  check.equal(count_in(texts, "v3 is already deployed"), WORKERS - 1)
  check.returns({ 1 }, client.get("deploy:count"))
  check.returns({ false }, client.is_locked("deploy"))
end, "slow")

add("worker_pool: each job counts once, including an abandoned one", function(client, namespace)
  check.equal(count_in(parallel(namespace, "", "worker_pool", "b", "20"), "no jobs are left"), WORKERS)
  says(finish(start(namespace, "", "worker_pool", "b")), "this worker completed 0")
  check.returns({ 20 }, client.get("jobs:done"))
  check.returns({ 2870 }, client.get("jobs:sum"))

  local dying = context.connect({ namespace = namespace })
  check.truthy(dying.queue("squares").put(7))
  check.truthy(dying.queue("squares").take())
  local other = start(namespace, "", "worker_pool", "b")
  dying.close()
  says(finish(other), "this worker completed 1")
  check.returns({ 2870 + 49 }, client.get("jobs:sum"))
end, "slow")

add("leader_election: all lead in turn, in growing epochs", function(client, namespace)
  local epochs = {}
  for i, text in ipairs(parallel(namespace, "", "leader_election", "w%d")) do
    local epoch, round = text:match("^w" .. i .. " is the leader in epoch (%d+)\nw" .. i .. " scheduled round (%d+)")
    epochs[tonumber((check.truthy(round, text)))] = tonumber(epoch)
  end
  for round = 2, WORKERS do
    check.truthy(epochs[round] > epochs[round - 1], check.show(epochs))
  end
  check.returns({ WORKERS }, client.get("scheduler:rounds"))
end, "slow")

add("rate_limited_api_client: ten calls in total, and a breaker that opens", function(client, namespace)
  local texts = parallel(namespace, "", "rate_limited_api_client", "4")
  check.equal(count_in(texts, "succeeded"), 10)
  check.equal(count_in(texts, "rate limit reached"), 4 * WORKERS - 10)
  client.delete("api:rate")
  texts = { finish(start(namespace, "API_FAILS=1", "rate_limited_api_client", "4"), 1) }
  check.equal(count_in(texts, "failed"), 3)
  check.equal(count_in({ finish(start(namespace, "", "rate_limited_api_client", "4")) }, "circuit is open"), 4)
end, "slow")

add("cached_report: one worker computes", function(_, namespace)
  local texts = parallel(namespace, "", "cached_report")
  check.equal(count_in(texts, "computing the report"), 1)
  check.equal(count_in(texts, "the report has 3 rows and 2 columns"), WORKERS)
end, "slow")

add("migrate_once: each migration runs once", function(_, namespace)
  local texts = parallel(namespace, "", "migrate_once")
  check.equal(count_in(texts, "applying"), 2)
  check.equal(count_in(texts, "by this worker"), 2)
  check.equal(count_in(texts, "was applied"), 2 * WORKERS)
end, "slow")

add("limited_downloads: a fourth download waits", function(client, namespace)
  local _, permits = client.semaphore("downloads", 3).acquire(60, 3)
  local fourth = start(namespace, "", "limited_downloads")
  context.until_true(function() return client.lock_info("downloads").waiters == 1 end, "the download waits")
  check.truthy(permits.release())
  says(finish(fourth), "downloading")
  check.equal(count_in(parallel(namespace, "", "limited_downloads"), "downloading"), WORKERS)
  check.returns({ false }, client.is_locked("downloads"))
end, "slow")

add("feature_flags: all workers see a change", function(_, namespace)
  check.equal(count_in(parallel(namespace, "", "feature_flags"), "old layout, 20 rows"), WORKERS)
  local follower = start(namespace, "", "feature_flags", "follow")
  says(follower:read("*l"), "old layout")
  finish(start(namespace, "", "feature_flags", "enable"))
  says(finish(follower), "new layout, 50 rows")
  check.equal(count_in(parallel(namespace, "", "feature_flags"), "new layout, 50 rows"), WORKERS)
end, "slow")

return tests
