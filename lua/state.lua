--- state.lua - `require "state"` is another name for `require "holdfast"`.
local holdfast = require "holdfast"
return holdfast
