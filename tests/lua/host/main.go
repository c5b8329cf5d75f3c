// A Go program that embeds gopher-lua as Sloth Runner does: it loads no C module, and it preloads a module
// named "state" of its own. The tests use it as a Lua interpreter.
//
//	host [-states N] [-parallel] [-stay] [-sloth] [-e CODE]... [SCRIPT [ARGUMENT...]]
//
// Each -e, and then the script, runs in every one of N fresh Lua states. The global STATE_NUMBER counts the
// states from 1. The exit status is 1 if any of them raised an error.
//
// These globals call a function in a new Lua state, as Sloth Runner calls tasks and goroutines:
//
//	run_task(fn)             calls fn with a context that SIGUSR1 cancels, and raises its error
//	goroutine.async(fn)      calls fn in a goroutine; goroutine.await(handle) returns what pcall would
//	task(fn)                 with -sloth: runs fn as a task after the script's state has been closed
//
// With -sloth, the states of the script and of its tasks also get Sloth Runner's globals: its own "state", and
// a "math" without modf, fmod, frexp and huge.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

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

const slothGlobals = `
state = package.preload.state()
math = { abs = math.abs, ceil = math.ceil, floor = math.floor, max = math.max, min = math.min }
workflow = {}`

var isSloth = flag.Bool("sloth", false, "set Sloth Runner's globals")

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

type outcome struct {
	done   chan struct{}
	values []lua.LValue
}

// async gives the goroutine a bare state, without a context and without the host's modules.
func async(caller *lua.LState) int {
	fn, result := caller.CheckFunction(1), &outcome{done: make(chan struct{})}
	go func() {
		defer close(result.done)
		L := lua.NewState()
		defer L.Close()
		if err := L.CallByParam(lua.P{Fn: fn, NRet: lua.MultRet, Protect: true}); err != nil {
			result.values = []lua.LValue{lua.LFalse, lua.LString(err.Error())}
			return
		}
		result.values = []lua.LValue{lua.LTrue}
		for i := 1; i <= L.GetTop(); i++ {
			result.values = append(result.values, L.Get(i))
		}
	}()
	handle := caller.NewUserData()
	handle.Value = result
	caller.Push(handle)
	return 1
}

func await(L *lua.LState) int {
	result := L.CheckUserData(1).Value.(*outcome)
	<-result.done
	for _, value := range result.values {
		L.Push(value)
	}
	return len(result.values)
}

// newState returns a state with the host's modules. Its global task appends to tasks.
func newState(tasks *[]*lua.LFunction) *lua.LState {
	L := lua.NewState()
	L.SetGlobal("goroutine", L.SetFuncs(L.NewTable(), map[string]lua.LGFunction{"async": async, "await": await}))
	L.SetGlobal("run_task", L.NewFunction(func(caller *lua.LState) int {
		if err := runTask(caller.CheckFunction(1)); err != nil {
			caller.RaiseError("%s", err)
		}
		return 0
	}))
	setup := ownState
	if *isSloth {
		setup += slothGlobals
		L.SetGlobal("task", L.NewFunction(func(caller *lua.LState) int {
			*tasks = append(*tasks, caller.CheckFunction(1))
			return 0
		}))
	}
	if err := L.DoString(setup); err != nil {
		panic(err)
	}
	return L
}

func runTask(fn *lua.LFunction) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	L := newState(new([]*lua.LFunction))
	defer L.Close()
	L.SetContext(ctx)
	L.SetGlobal("__task_context", L.NewTable())
	return L.CallByParam(lua.P{Fn: fn, Protect: true})
}

func runChunks(L *lua.LState, code chunks, words []string) error {
	defer L.Close()
	for _, chunk := range code {
		if err := L.DoString(chunk); err != nil {
			return err
		}
	}
	if len(words) == 0 {
		return nil
	}
	return runScript(L, words)
}

// runState prints the error of a task and goes on with the next task.
func runState(number int, code chunks, words []string) error {
	var tasks []*lua.LFunction
	L := newState(&tasks)
	L.SetGlobal("STATE_NUMBER", lua.LNumber(number))
	if err := runChunks(L, code, words); err != nil {
		return err
	}
	for _, fn := range tasks {
		if err := runTask(fn); err != nil {
			fmt.Println("task failed:", strings.SplitN(err.Error(), "\n", 2)[0])
		}
	}
	return nil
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
