--- state.lua - `require "state"` is another name for `require "holdfast"`.
return (require "holdfast")
