-- One critical operation at a time; whoever comes meanwhile does not wait. 08_locks.lua does.
dofile((arg[0]:match("^.*/") or "") .. "prelude.lua")

local critical_task = task("critical_operation")
    :command(function()
        local state = require("state")
        
        -- Adquirir lock: termina com o processo, aconteça o que acontecer
        local ok, lock = state.try_lock("critical_operation")
        if not ok then
            local _, owner = state.is_locked("critical_operation")
            log.warn("Operação crítica já está rodando em: " .. tostring(owner))
            return false, "Critical operation already running"
        end
        state.set("critical_operation_started", os.time())
        
        -- Operação crítica...
        log.info("Executando operação crítica...")
        
        -- Liberar lock
        lock.release()
        
        return true, "Critical operation completed"
    end)
