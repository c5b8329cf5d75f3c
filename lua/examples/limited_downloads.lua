-- Uses a semaphore to allow at most three downloads at once, across all workers.
--
-- Usage: lua limited_downloads.lua [FILE]

local state = require("holdfast").connect({ timeout = 30 })
local file = arg[1] or "image.tar"

local slots = state.semaphore("downloads", 3)
local _, permit = slots.acquire(60)

-- Put your download here. If the program exits or crashes, the permit ends with its session.
print("downloading " .. file)

permit.release()
