// Package conformance runs Kubernetes' storage tests on a cluster. main.ts starts a new process for each case, because
// feature gates are global.
package conformance

import (
	"flag"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apiserver/pkg/storage"
	storagefeature "k8s.io/apiserver/pkg/storage/feature"
	"k8s.io/apiserver/pkg/util/feature"
	gates "k8s.io/component-base/featuregate/testing"
)

var (
	list      = flag.Bool("cases", false, "print the names of the cases")
	chosen    = flag.String("case", "", "the case to run")
	endpoints = flag.String("endpoints", "", "the members of a cluster without keys, separated by commas")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if !*list {
		m.Run()
		return
	}
	for _, c := range cases {
		fmt.Println(c.name())
	}
}

func TestCase(t *testing.T) {
	position := slices.IndexFunc(cases, func(c testCase) bool { return c.name() == *chosen })
	if position < 0 || *endpoints == "" {
		t.Fatal("this test needs -case and -endpoints: use node scripts/test/conformance.mjs")
	}
	c := cases[position]
	if c.disabled != "" {
		require.True(t, feature.DefaultFeatureGate.Enabled(c.disabled), "%s is off by default", c.disabled)
		gates.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, c.disabled, false)
	}
	f := newFixture(t, strings.Split(*endpoints, ","))
	if c.prepare != nil {
		c.prepare(f)
	}
	// Cleanups run after parallel subtests. The store hides a refused RangeStream by falling back to Range.
	t.Cleanup(func() {
		require.True(t, storagefeature.DefaultFeatureSupportChecker.Supports(storage.RangeStream), "RangeStream was refused")
	})
	c.call(t, f.arguments())
}

// name is derived from the function, so that a case cannot count for a function that it does not call.
func (c testCase) name() string {
	qualified := runtime.FuncForPC(reflect.ValueOf(c.test).Pointer()).Name()
	return path.Join(qualified[strings.LastIndex(qualified, ".")+1:], c.variant)
}

// call gives each parameter of the function the first unused value that fits its type.
func (c testCase) call(t *testing.T, values []any) {
	for _, boolean := range c.booleans {
		values = append(values, boolean)
	}
	var arguments []reflect.Value
	for parameter := range reflect.TypeOf(c.test).Ins() {
		i := slices.IndexFunc(values, func(value any) bool { return reflect.TypeOf(value).AssignableTo(parameter) })
		if i < 0 {
			t.Fatalf("the fixture has no argument of type %v", parameter)
		}
		arguments = append(arguments, reflect.ValueOf(values[i]))
		values = slices.Delete(values, i, i+1)
	}
	reflect.ValueOf(c.test).Call(arguments)
}
