// The clients of bench/fleet/clients.ts, which describes the commands and their responses.
// The program reads one command from each line, and prints each response as a line of JSON. It ends with its input.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"os"

	"quorate/bench/secure"
)

const changeKey = "/fleet/settings"

var job struct {
	Role, Certificates string
	Endpoints          []string
	Agents             int
}

// The parent process limits the time.
var ctx = context.Background()

type fields map[string]any

type commands map[string]func() fields

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	log.SetFlags(0)
	check(json.Unmarshal([]byte(os.Args[1]), &job))
	config := must(secure.Config(job.Endpoints, job.Certificates, "agent"))
	var known commands
	switch job.Role {
	case "agents":
		known = agentCommands(config)
	case "modest":
		known = modestCommands(config)
	default:
		log.Fatalf("there is no role %q", job.Role)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		command, isKnown := known[lines.Text()]
		if !isKnown {
			log.Fatalf("there is no command %q", lines.Text())
		}
		check(json.NewEncoder(os.Stdout).Encode(command()))
	}
	check(lines.Err())
}
