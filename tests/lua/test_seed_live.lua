--- test_seed_live.lua - Sloth Runner's seven scripts in sloth/, each run by several workers at once; against a cluster.
-- Do not edit the scripts: they show that existing programs keep working. Scripts 02 and 05 exist twice: as Sloth Runner
-- publishes them (*_original.lua), and as Holdfast has shipped them, with a transaction and a lock.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local WORKERS, finish, says = programs.WORKERS, programs.finish, programs.says
local start, parallel = programs.of(context, context.seed)
local tests, add = programs.tests(context, "seed")

local function says_one_of(text, ...)
  for _, what in ipairs({ ... }) do
    if text:find(what, 1, true) then
      return
    end
  end
  error("none of " .. table.concat({ ... }, " | ") .. " is in:\n" .. text, 2)
end

add("01 deploy: the version is remembered", function(client, namespace)
  for _, text in ipairs(parallel(namespace, "", "01_deploy")) do
    says_one_of(text, "deploy_app: true, Deploy successful", "deploy_app: true, Version already deployed")
  end
  check.returns({ "v1.2.3" }, client.get("last_deployed_version"))
  check.equal(type(client.get("last_deploy_time")), "string")
  says(finish(start(namespace, "", "01_deploy")), "deploy_app: true, Version already deployed")
end)

add("02 workers: five count to exactly five", function(client, namespace)
  local master = function() return finish(start(namespace, "", "02_workers", "master_coordinator")) end
  says(master(), "master_coordinator: false, Workers still running")
  local seen = {}
  for _, text in ipairs(parallel(namespace, "WORKER_ID=%d", "02_workers", "worker_process")) do
    says(text, "worker_process: true, Worker completed")
    seen[#seen + 1] = tonumber(text:match("concluídos: (%d+)"))
  end
  table.sort(seen)
  check.equal(seen, { 1, 2, 3, 4, 5 })
  check.returns({ 5 }, client.get("workers_completed"))
  for i = 1, WORKERS do
    check.returns({ "completed" }, client.get("worker_" .. i .. "_status"))
  end
  says(finish(start(namespace, "WORKER_ID=1", "02_workers", "worker_process")), "concluídos: 5") -- Once more.
  says(master(), "master_coordinator: true, All workers completed")
  check.returns({ "in_progress" }, client.get("final_processing_status"))
end)

add("03 rate limit: ten calls a minute", function(client, namespace)
  local minute, texts
  repeat -- Once more where the minute ended under way.
    client.clear()
    minute = os.date("%Y%m%d%H%M")
    texts = {}
    for i = 1, 12 do
      texts[i] = finish(start(namespace, "", "03_circuit_breaker"))
    end
  until os.date("%Y%m%d%H%M") == minute
  for i, text in ipairs(texts) do
    says(text, "call_external_api: " .. (i <= 10 and "true, API call successful" or "false, Rate limit exceeded"))
  end
  check.returns({ 10 }, client.get("api_calls_" .. minute))
  check.returns({ 0 }, client.get("api_failures"))
end)

add("03 circuit breaker: five failures open it", function(client, namespace)
  for _, text in ipairs(parallel(namespace, "API_FAILS=1", "03_circuit_breaker")) do
    says(text, "call_external_api: false, API call failed")
  end
  check.returns({ 5 }, client.get("api_failures"))
  check.truthy(runtime.is_integer(client.get("last_api_failure")))
  says(finish(start(namespace, "", "03_circuit_breaker")), "call_external_api: false, Circuit breaker active")
end)

add("04 metrics: every deployment counts", function(client, namespace)
  client.set("deploy_start_time", os.time() - 10)
  for _, text in ipairs(parallel(namespace, "", "04_metrics")) do
    says(text, "collect_metrics: true, Metrics collected")
    says(text, "Deploy duration: ")
  end
  check.returns({ 5 }, client.get("total_deployments"))
  local today = 0
  for _, count in pairs(client.list("deployments_today_")) do
    today = today + count
  end
  check.equal(today, 5)
  local mean = client.get("avg_deploy_duration")
  check.truthy(not (runtime.has.integers and runtime.is_integer(mean)) and mean >= 10 and mean < 60, "mean " .. tostring(mean))
end)

add("05 lock: nobody leaves it behind", function(client, namespace)
  local texts = parallel(namespace, "HOSTNAME=host%d", "05_lock")
  local completed = 0
  for _, text in ipairs(texts) do
    says_one_of(text, "critical_operation: true, Critical operation completed",
      "critical_operation: false, Critical operation already running")
    completed = completed + (text:find("operation completed", 1, true) and 1 or 0)
  end
  check.truthy(completed >= 1)
  check.returns({ false }, client.is_locked("critical_operation"))
  check.truthy(runtime.is_integer(client.get("critical_operation_started")))
  check.truthy(client.lock("critical_operation"))
  says(finish(start(namespace, "HOSTNAME=host1", "05_lock")),
    "critical_operation: false, Critical operation already running")
end)

add("06 cache: the result comes back as the table it was", function(client, namespace)
  for _, text in ipairs(parallel(namespace, "", "06_cache")) do
    says_one_of(text, "process_large_dataset: true, Dataset processed",
      "process_large_dataset: true, Used cached result")
    says(text, "{result={columns={1=name, 2=size}, mean=2.5, rows=3}}")
  end
  says(finish(start(namespace, "", "06_cache")),
    "process_large_dataset: true, Used cached result, {result={columns={1=name, 2=size}, mean=2.5, rows=3}}")
  local left = client.get_ttl("processed_dataset_v2_hash_abc123")
  check.truthy(left > 86000 and left <= 86400, "ttl " .. tostring(left))
end)

add("07 feature flags: what an operator sets is seen", function(client, namespace)
  for _, text in ipairs(parallel(namespace, "", "07_feature_flags")) do
    says(text, "deploying the traditional way")
    says(text, "deploy_with_features: true, Deploy completed with current features")
  end
  client.set("feature_new_algorithm", "true")
  for _, text in ipairs(parallel(namespace, "", "07_feature_flags")) do
    says(text, "New algorithm: true")
    says(text, "deploying with the new algorithm")
  end
end)

add("02 workers, original: five count to exactly five", function(client, namespace)
  parallel(namespace, "WORKER_ID=%d", "02_workers_original", "worker_process")
  check.returns({ WORKERS }, client.get("workers_completed"))
  says(finish(start(namespace, "", "02_workers_original", "master_coordinator")), "true, All workers completed")
end)

add("05 lock, original: a key marks the owner", function(client, namespace)
  for _, text in ipairs(parallel(namespace, "HOSTNAME=host%d", "05_lock_original")) do
    says_one_of(text, "true, Critical operation completed", "false, Critical operation already running")
  end
  check.returns({ false }, client.exists("critical_operation_lock"))
  client.set("critical_operation_lock", "instance_other")
  says(finish(start(namespace, "", "05_lock_original")), "false, Critical operation already running")
end)

add("the counters of many processes lose nothing", function(client, namespace)
  programs.spawn_many(context, namespace, WORKERS, [[
    for i = 1, 40 do
      assert(state.increment("n"))
      assert(state.list_push("l", i) > 0)
      assert(state.atomic_update("t", function(t) t = t or { n = 0 } t.n = t.n + 1 return t end))
    end]])()
  check.returns({ 40 * WORKERS }, client.get("n"))
  check.returns({ 40 * WORKERS }, client.list_length("l"))
  check.returns({ { n = 40 * WORKERS } }, client.get("t"))
end)

return tests
