// A Go program that embeds gopher-lua as Sloth Runner does: it loads no C module, and it preloads a module
// named "state" of its own. The tests use it as a Lua interpreter.
//
//	host [-states N] [-parallel] [-stay] [-e CODE]... [SCRIPT [ARGUMENT...]]
//
// Each -e, and then the script, runs in every one of N fresh Lua states. The global STATE_NUMBER counts the
// states from 1. The exit status is 1 if any of them raised an error.
//
// The global run_task(fn) calls a function in a new Lua state, as Sloth Runner calls the function of a task.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	lua "github.com/yuin/gopher-lua"
)

type chunks []string

func (c *chunks) String() string { return strings.Join(*c, "; ") }

func (c *chunks) Set(code string) error {
	*c = append(*c, code)
	return nil
}

// The host's own "state" module keeps its values in the Lua state, so nothing reaches a cluster.
const ownState = `
package.preload.state = function()
   local values = {}
   return {
      provider = "host",
      get = function(key) return values[key] end,
      set = function(key, value) values[key] = value return true end,
   }
end`

// runScript sets the global "arg" as the standard interpreter does, and runs the script.
func runScript(L *lua.LState, words []string) error {
	arg := L.NewTable()
	L.RawSet(arg, lua.LNumber(-1), lua.LString(os.Args[0]))
	for i, word := range words {
		L.RawSet(arg, lua.LNumber(i), lua.LString(word))
	}
	L.SetGlobal("arg", arg)
	script, err := L.LoadFile(words[0])
	if err != nil {
		return err
	}
	L.Push(script)
	for _, word := range words[1:] {
		L.Push(lua.LString(word))
	}
	return L.PCall(len(words)-1, 0, nil)
}

func runTask(workflow *lua.LState) int {
	L := lua.NewState()
	defer L.Close()
	err := L.DoString(ownState)
	if err == nil {
		err = L.CallByParam(lua.P{Fn: workflow.CheckFunction(1), Protect: true})
	}
	if err != nil {
		workflow.RaiseError("%s", err)
	}
	return 0
}

func runState(number int, code chunks, words []string) error {
	L := lua.NewState()
	defer L.Close()
	L.SetGlobal("STATE_NUMBER", lua.LNumber(number))
	L.SetGlobal("run_task", L.NewFunction(runTask))
	for _, chunk := range append(chunks{ownState}, code...) {
		if err := L.DoString(chunk); err != nil {
			return err
		}
	}
	if len(words) == 0 {
		return nil
	}
	return runScript(L, words)
}

func main() {
	var code chunks
	flag.Var(&code, "e", "run this `code` before the script")
	states := flag.Int("states", 1, "the `number` of Lua states")
	parallel := flag.Bool("parallel", false, "run the states concurrently")
	stay := flag.Bool("stay", false, "when all states are closed, print \"closed\" and wait for the end of the input")
	flag.Parse()

	var status int32
	var running sync.WaitGroup
	for number := 1; number <= *states; number++ {
		running.Add(1)
		go func(number int) {
			defer running.Done()
			if err := runState(number, code, flag.Args()); err != nil {
				fmt.Fprintln(os.Stderr, err)
				atomic.StoreInt32(&status, 1)
			}
		}(number)
		if !*parallel {
			running.Wait()
		}
	}
	running.Wait()
	if *stay {
		fmt.Println("closed")
		io.Copy(io.Discard, os.Stdin)
	}
	os.Exit(int(status))
}
