// The driver of etcd's Go client. test/chaos/situations/clients/protocol.ts describes its input and its output.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sync"
)

type order struct {
	ID, User    int
	Kind, Value string
	Settings    settings
}

type object = map[string]any

// The users by their ids.
var users sync.Map

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func report(line object) {
	fmt.Println(string(must(json.Marshal(line))))
}

func execute(asked order) (object, error) {
	if asked.Kind == "open" {
		opened, err := open(asked.ID, asked.Settings)
		if err != nil {
			return nil, err
		}
		users.Store(asked.ID, opened)
		return object{"kind": "ready", "lease": fmt.Sprint(opened.lease)}, nil
	}
	caller, _ := users.Load(asked.User)
	answer, err := caller.(*user).call(asked.Kind, asked.Value)
	return object{"kind": "answer", "answer": answer}, err
}

func main() {
	input := json.NewDecoder(os.Stdin)
	for {
		var asked order
		err := input.Decode(&asked)
		if err == io.EOF {
			return
		}
		must(0, err)
		go func() {
			outcome, err := execute(asked)
			if err != nil {
				outcome = object{"kind": "failure", "reason": err.Error()}
			}
			outcome["id"] = asked.ID
			report(outcome)
		}()
	}
}
