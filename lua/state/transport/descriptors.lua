--- state/transport/descriptors.lua - finds out whether a pipe that Lua has opened is still this process's own.
--
-- A host may fork, or close descriptors behind the back of the `io` library and reuse their numbers. Plain Lua has no
-- getpid and no fstat, so these functions ask /proc. Source: proc_pid_fdinfo(5), which shows the inode since Linux 5.14.
local _ENV = require "state.runtime.standard"()

local ENOENT = 2
local N_STANDARD_STREAMS = 3

---@class holdfast.Descriptor
---@field file file*
---@field inode? string nil if the kernel does not show inodes
---@field info? string the path of its entry in /proc/self/fdinfo

local descriptors = {}

---@param path string
---@return string? text
local function read_file(path)
  local file = io.open(path, "rb")
  if not file then
    return nil
  end
  local text = file:read("*a")
  file:close()
  return text
end

---@param info string a path in an fdinfo directory
---@return string? inode with the ID of its file system
---@return integer? errno
local function inode_at(info)
  local file, _, errno = io.open(info, "rb")
  if not file then
    return nil, errno
  end
  local _, _, mount, inode = file:read("*l", "*l", "*l", "*l") -- Reading to the end would cost another system call.
  file:close()
  return inode and inode:find("^ino:") and mount .. inode, nil
end

---@return string? mark a path that exists only for this process
function descriptors.process_mark()
  local pid = (read_file("/proc/self/stat") or ""):match("^%d+")
  return pid and "/proc/self/task/" .. pid .. "/stat"
end

--- Renaming a file to itself changes nothing, and needs no free descriptor.
---@param mark string
---@return boolean
function descriptors.is_same_process(mark)
  if os.rename then
    return select(3, os.rename(mark, mark)) ~= ENOENT
  end
  return read_file(mark) ~= nil
end

--- Keeps the numbers 0 to 2 free. A host that has closed its standard streams must not print into the pipe.
---@param path string
---@param mode string
---@return file*? file
---@return string? message
---@return integer? errno
function descriptors.open_above_streams(path, mode)
  local fillers = {}
  for _ = 1, N_STANDARD_STREAMS do
    fillers[#fillers + 1] = io.open("/dev/null", "r")
  end
  local file, message, errno = io.open(path, mode)
  for _, filler in ipairs(fillers) do
    filler:close()
  end
  return file, message, errno
end

--- Opens a pipe of the bridge.
---@param path string /proc/PID/fd/N
---@param mode string
---@param earlier? holdfast.Descriptor the pipe must be the same as this one's
---@return holdfast.Descriptor? descriptor
---@return string? message
---@return integer? errno
function descriptors.open(path, mode, earlier)
  local inode, errno = inode_at((path:gsub("/fd/", "/fdinfo/")))
  if earlier and (not inode or inode ~= earlier.inode) then
    return nil, "the pipe is gone", errno
  end
  local file, message
  file, message, errno = descriptors.open_above_streams(path, mode)
  if not file then
    return nil, message, errno
  end
  local n_slots = inode and tonumber((read_file("/proc/self/status") or ""):match("FDSize:%s*(%d+)")) or 0
  for fd = 0, n_slots - 1 do
    if inode_at("/proc/self/fdinfo/" .. fd) == inode then
      return { file = file, inode = inode, info = "/proc/self/fdinfo/" .. fd }, nil, nil
    end
  end
  return { file = file }, nil, nil
end

--- A process that has run out of descriptors cannot read /proc, and has then not closed this one either.
---@param descriptor holdfast.Descriptor
---@return boolean
function descriptors.is_intact(descriptor)
  if io.type(descriptor.file) ~= "file" then
    return false
  elseif not descriptor.info then
    return true
  end
  local inode, errno = inode_at(descriptor.info)
  return inode == descriptor.inode or errno ~= nil and errno ~= ENOENT
end

--- A number that the host has closed may belong to another file by now, so not even the finalizer may close it.
---@param descriptor holdfast.Descriptor
function descriptors.close(descriptor)
  if descriptors.is_intact(descriptor) then
    descriptor.file:close()
  else
    debug.setmetatable(descriptor.file, nil)
  end
end

return descriptors
