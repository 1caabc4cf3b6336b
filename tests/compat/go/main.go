// Test cases for franz-go, the Go client, each with a name.
//
// "compat list" prints the names of all cases, one a line. "compat CASE HOST:PORT" runs one against
// a broker: it ends with status 0 and prints nothing, or with status 1 and prints what was wrong. A
// case that hangs is ended with status 1 and the place where each goroutine was.
// "compat member …" is a member of a group: see group_member.go.
// "compat read HOST:PORT TOPIC COUNT" prints the first values of a topic.
// "compat move HOST:PORT,… TOPIC" runs through a failover: see moving_client.go.
// "compat registry list" and "compat registry CASE HOST:PORT URL" are the same as the first two for the
// cases with a schema registry, which Apache Kafka does not have.
package main

import (
	"fmt"
	"os"
	"runtime/debug"
	"runtime/pprof"
	"strconv"
	"strings"
	"time"
)

// The time limit of a case.
const caseTimeMax = 60 * time.Second

func main() {
	os.Exit(run(os.Args[1:]))
}

// run returns the exit status.
func run(arguments []string) int {
	switch {
	case len(arguments) == 1 && arguments[0] == "list":
		return listCases(allCases())
	case len(arguments) == 2 && arguments[0] == "registry" && arguments[1] == "list":
		return listCases(registryCases(""))
	case len(arguments) == 4 && arguments[0] == "registry":
		return runCase(registryCases(arguments[3]), arguments[1], arguments[2])
	case len(arguments) == 5 && arguments[0] == "member":
		runMember(arguments[1], arguments[2], arguments[3], arguments[4])
		return 0
	case len(arguments) == 4 && arguments[0] == "read":
		printValues(arguments[1], arguments[2], got(strconv.Atoi(arguments[3])))
		return 0
	case len(arguments) == 3 && arguments[0] == "move":
		runThroughFailover(strings.Split(arguments[1], ","), arguments[2])
		return 0
	case len(arguments) == 3 && arguments[0] == "number":
		runThroughGrowth(strings.Split(arguments[1], ","), arguments[2])
		return 0
	case len(arguments) == 2:
		return runCase(allCases(), arguments[0], arguments[1])
	}
	fmt.Fprintln(os.Stderr, "usage: compat list | CASE HOST:PORT | member HOST:PORT TOPIC GROUP NAME")
	fmt.Fprintln(os.Stderr, "       compat registry list | registry CASE HOST:PORT URL | read HOST:PORT TOPIC COUNT")
	return 2
}

func listCases(cases []namedCase) int {
	for _, one := range cases {
		fmt.Println(one.name)
	}
	return 0
}

func runCase(cases []namedCase, name, bootstrap string) int {
	for _, one := range cases {
		if one.name == name {
			return outcome(one, bootstrap)
		}
	}
	fmt.Fprintf(os.Stderr, "there is no case %s\n", name)
	return 2
}

func outcome(one namedCase, bootstrap string) (status int) {
	time.AfterFunc(caseTimeMax, func() {
		fmt.Printf("no end after %v\n", caseTimeMax)
		_ = pprof.Lookup("goroutine").WriteTo(os.Stdout, 1) // the process ends either way
		os.Exit(1)
	})
	lab := newLab(bootstrap)
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Printf("%v\n%s", reason, debug.Stack())
			status = 1
		}
		lab.cancel()
	}()
	one.run(lab)
	return 0
}
