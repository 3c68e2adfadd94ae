//go:build linux

// Usage: slowdisk FOLDER COMMAND...
//
// Runs a command, and delays its syncs while FOLDER has a file "delay-PID" with a duration such as "1.5s". PID is that of
// this process. The kernel reports the system calls (seccomp_unotify(2), Linux 5.19), so this also works for programs in
// Go, which do not call the C library.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// struct seccomp_notif
type notification struct {
	id                   uint64
	thread, flags        uint32
	number, architecture uint32
	instruction          uint64
	arguments            [6]uint64
}

// struct seccomp_notif_resp
type response struct {
	id, value    uint64
	errno, flags uint32
}

var openFlags = regexp.MustCompile(`flags:\s*(\d+)`)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Filters the calls of this thread and its children. Returns the descriptor on which they are reported.
func intercept(numbers ...uint32) uintptr {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}}
	for _, number := range numbers {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: number, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	must(0, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	// As with a real disk, only a fatal signal ends the wait.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		panic(errno)
	}
	return listener
}

// Returns false if a signal has ended the call that the request concerns.
func ioctl(listener, request uintptr, argument unsafe.Pointer) bool {
	for {
		switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, request, uintptr(argument)); errno {
		case 0:
			return true
		case unix.ENOENT:
			return false
		case unix.EINTR:
			continue
		default:
			panic(errno)
		}
	}
}

// A write waits for the disk only if its file was opened that way.
func waitsForDisk(call notification) bool {
	if call.number == unix.SYS_FSYNC || call.number == unix.SYS_FDATASYNC {
		return true
	}
	info, err := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", call.thread, call.arguments[0]))
	if errors.Is(err, os.ErrNotExist) {
		return false
	}
	flags := must(strconv.ParseUint(string(openFlags.FindSubmatch(must(info, err))[1]), 8, 64))
	return flags&(unix.O_DSYNC|unix.O_DIRECT) != 0
}

func serve(listener uintptr, delayFile string) {
	for {
		var call notification
		if !ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) {
			continue
		}
		go func() {
			if delay, err := os.ReadFile(delayFile); !errors.Is(err, os.ErrNotExist) && waitsForDisk(call) {
				fmt.Fprintln(os.Stderr, "nemesis: a sync is delayed")
				time.Sleep(must(time.ParseDuration(string(must(delay, err)))))
			}
			proceed := response{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&proceed))
		}()
	}
}

func main() {
	runtime.LockOSThread()
	listener := intercept(unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_PWRITEV2)
	go serve(listener, fmt.Sprintf("%s/delay-%d", os.Args[1], os.Getpid()))
	command := exec.Command(os.Args[2], os.Args[3:]...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	command.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
	if err := command.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "nemesis:", err)
		os.Exit(1)
	}
}
