// The cases of `bench-scheduler --one`, planned by Nomad's scheduler. bench/report/run builds it in Nomad's source.
// Prints microseconds: the median evaluation of each case, then the slowest first one.
package main

import (
	"fmt"
	"log"
	"runtime"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/nomad/nomad/mock"
	"github.com/hashicorp/nomad/nomad/state"
	"github.com/hashicorp/nomad/nomad/structs"
	"github.com/hashicorp/nomad/scheduler"
	"github.com/hashicorp/nomad/scheduler/tests"
	"golang.org/x/sys/unix"
)

const rounds = 31

var silent = hclog.NewNullLogger()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Processor time of this thread: neither other programs nor the collector's threads count.
func nowUs() int64 {
	var now unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now))
	return now.Nano() / 1000
}

func makeWorld() *tests.Harness {
	store, err := state.NewStateStore(&state.StateStoreConfig{Logger: silent, Region: "global", JobTrackedVersions: 6})
	check(err)
	world := tests.NewHarnessWithState(&testing.B{}, store)
	world.SetNoSubmit()
	for i := range 10000 {
		host := mock.Node()
		host.Datacenter = fmt.Sprintf("dc-%d", 1+i%2)
		host.Attributes["unique.hostname"] = fmt.Sprintf("host-%d.example.com", i)
		host.Meta["rack"] = fmt.Sprintf("r%d", i%25)
		check(host.ComputeClass())
		check(store.UpsertNode(structs.MsgTypeTestSetup, world.NextIndex(), host))
	}
	return world
}

func measure(world *tests.Harness, operand, host string) (first, median int64) {
	one := mock.Job()
	one.Datacenters = []string{"dc-1", "dc-2"}
	one.Constraints = []*structs.Constraint{{LTarget: "${attr.unique.hostname}", Operand: operand, RTarget: host}}
	group := one.TaskGroups[0]
	group.Count, group.Networks, group.Constraints, group.Tasks[0].Services = 1, nil, nil, nil
	check(world.State.UpsertJob(structs.MsgTypeTestSetup, world.NextIndex(), nil, one))
	runtime.GC()
	var times []int64
	for range rounds {
		asked := mock.Eval()
		asked.JobID, asked.TriggeredBy = one.ID, structs.EvalTriggerJobRegister
		world.Plans = nil
		begin := nowUs()
		check(scheduler.NewServiceScheduler(silent, nil, world.Snapshot(), world).Process(asked))
		times = append(times, nowUs()-begin)
		if len(world.Plans) != 1 || len(world.Plans[0].NodeAllocation) != 1 {
			log.Fatalf("%s %s: the alloc was not placed by one plan", operand, host)
		}
	}
	first = times[0]
	slices.Sort(times)
	return first, times[rounds/2]
}

func main() {
	runtime.LockOSThread()
	world := makeWorld()
	var slowestFirst int64
	const host = "host-7777.example.com"
	for _, rule := range [][2]string{{"=", host}, {"!=", host}, {"regexp", "^host-[0-9]+"}} {
		first, median := measure(world, rule[0], rule[1])
		slowestFirst = max(slowestFirst, first)
		fmt.Println(median)
	}
	fmt.Println(slowestFirst)
}
