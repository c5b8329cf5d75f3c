require("holdfast").as_state()
function call_api() log.info("WORK api") return true end
function process_dataset() log.info("WORK dataset") return {rows=3, cols={"a","b"}} end
function deploy_with_new_algorithm() log.info("WORK new") end
function deploy_traditional() log.info("WORK old") end
local feature_task = task("deploy_with_features")
    :command(function()
        local state = require("state")
        
        -- Verificar feature flags
        local new_algorithm_enabled = state.get("feature_new_algorithm") == "true"
        local beta_features = state.get("beta_features_enabled") == "true"
        
        log.info("New algorithm: " .. tostring(new_algorithm_enabled))
        log.info("Beta features: " .. tostring(beta_features))
        
        if new_algorithm_enabled then
            -- Deploy com novo algoritmo
            deploy_with_new_algorithm()
        else
            -- Deploy tradicional
            deploy_traditional()
        end
        
        return true, "Deploy completed with current features"
    end)

workflow.define("w"):tasks({ feature_task:delegate_to("127.0.0.1:50072"):build() }):on_complete(function() end)
