--- test_pages.lua - the names by which a file is loaded on first use are those that the file defines.
local context = ...
local pages = require "state.session.pages"

local function lists_every_function()
  local all = {}
  for _, functions in ipairs({ pages.FUNCTIONS, pages.SLOTH_FUNCTIONS }) do
    for page, listed in pairs(functions) do
      all[page] = listed
    end
  end
  for page, listed in pairs(all) do
    local state, names = {}, {}
    require(page).bind(state, {})
    for name in pairs(state) do
      names[#names + 1] = name
    end
    table.sort(names)
    context.check.equal(table.concat(names, " "), listed)
  end
end

return { { "pages.lua lists every function", lists_every_function } }
