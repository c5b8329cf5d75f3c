-- Deploys a version under a fenced lock. Workers take turns, and a worker skips a version that is
-- already deployed.
--
-- Usage: lua deploy_with_lock.lua [VERSION]

local state = require("holdfast").connect({ timeout = 30 })
local version = arg[1] or "v1.0.0"

-- Replace this function with your deployment. Send the fencing token to the target system, which
-- should reject a token that is lower than the highest one it has seen.
local function roll_out(token)
  print("rolling out " .. version .. " with fencing token " .. token)
end

local function deploy(lock)
  -- A version that another client stored with SET, such as 2.1, is read as a number.
  if tostring(assert(state.get("deploy:version", "none"))) == version then
    return version .. " is already deployed"
  end
  roll_out(lock.token)

  -- The cluster rejects these writes if the lock was lost, for example during a long pause.
  assert(state.transaction(function(tx)
    tx.set("deploy:version", version)
    tx.increment("deploy:count")
  end, { lock = lock }))
  return "deployed " .. version
end

local result, message, code = state.with_lock("deploy", deploy, { wait = 60 })
if not result then
  local reason = code == "timeout" and "another deployment is still running" or message
  io.stderr:write("cannot deploy ", version, ": ", reason, "\n")
  os.exit(1)
end
print(result)
