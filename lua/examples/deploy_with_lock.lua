-- Deploys a version under a fenced lock. Workers take turns, and a worker skips a version that is
-- already deployed.
--
-- Usage: lua deploy_with_lock.lua [VERSION]
-- The holdfast program must be in PATH, or its path in HOLDFAST_PROGRAM.

local state = require("holdfast").connect({ timeout = 30 })
local version = arg[1] or "v1.0.0"

-- Replace this command with your deployment. Send the fencing token to the target system, which
-- should reject a token that is lower than the highest one it has seen.
local ROLL_OUT = 'echo "rolling out $VERSION with fencing token $HOLDFAST_TOKEN"'

local function deploy(lock)
  -- A version that another client stored with SET, such as 2.1, is read as a number.
  if tostring(state.get("deploy:version", "none")) == version then
    return version .. " is already deployed"
  end
  -- The command is stopped if the lock is lost or this process dies.
  lock.execute(ROLL_OUT, { env = { VERSION = version } })

  -- The cluster rejects these writes if the lock was lost, for example during a long pause.
  state.transaction(function(tx)
    tx.set("deploy:version", version)
    tx.increment("deploy:count")
  end)
  return "deployed " .. version
end

print(state.with_lock("deploy", deploy, { wait = 60 }))
