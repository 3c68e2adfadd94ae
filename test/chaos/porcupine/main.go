// Checks the registers of a chaos round with porcupine, which shares neither code nor method with the other checkers.
//
// The argument is a file with one operation on each line, as ../porcupine.ts writes it. The output is one line for each
// key: the key, and Ok, Illegal or Unknown.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	Key string
	// "get", "put" or "swap".
	Kind string
	// What a put or a swap writes. No value is written twice.
	Value string
	// A swap writes only if the register has this value.
	Expected string
	// What a get or a failed swap has read. Empty if the key did not exist.
	Seen    string
	Swapped bool
	// Microseconds. There is no return if the outcome is unknown.
	Call   int64
	Return *int64
}

var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		switch {
		case op.Kind == "put":
			return true, op.Value
		case op.Kind == "get":
			return state == op.Seen, state
		case state == op.Expected:
			return op.Swapped || op.Return == nil, op.Value
		default:
			return op.Return == nil || (!op.Swapped && state == op.Seen), state
		}
	},
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run . registers.jsonl")
	}
	file, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var all []operation
	observed := map[string]bool{}
	for decoder := json.NewDecoder(file); decoder.More(); {
		var op operation
		if err := decoder.Decode(&op); err != nil {
			log.Fatal(err)
		}
		observed[op.Seen], observed[op.Expected] = true, true
		all = append(all, op)
	}
	byKey := map[string][]porcupine.Operation{}
	for _, op := range all {
		end := int64(math.MaxInt64)
		if op.Return != nil {
			end = *op.Return
		} else if !observed[op.Value] {
			// A write that no client has seen need not have happened. Each of them would double the search.
			continue
		}
		byKey[op.Key] = append(byKey[op.Key], porcupine.Operation{Input: op, Call: op.Call, Return: end})
	}
	for key, operations := range byKey {
		fmt.Println(key, porcupine.CheckOperationsTimeout(register, operations, 20*time.Second))
	}
}
