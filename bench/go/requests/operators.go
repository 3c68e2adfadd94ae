// Workloads of operators: maintenance, monitoring, users and commands.

package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func (a api) status() *pb.StatusResponse {
	status := must(a.Status(ctx, &pb.StatusRequest{}))
	expect("health in a status", status.Leader != 0 && len(status.Errors) == 0, true)
	return status
}

func statuses(c *caller) operation { return func() { c.status() } }

func newConnections(c *caller) operation {
	return func() {
		member, disconnect := c.only(c.random.IntN(len(job.Endpoints)))
		defer disconnect()
		member.status()
	}
}

func membersAndAlarms(c *caller) operation {
	return func() {
		members := must(c.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})).Members
		expect("number of members", len(members), len(job.Endpoints))
		expect("number of alarms", len(must(c.Alarm(ctx, &pb.AlarmRequest{})).Alarms), 0)
	}
}

func hashes(c *caller) operation {
	awaitMembers()
	first := must(c.HashKV(ctx, &pb.HashKVRequest{})).Hash
	return func() {
		expect("presence of a hash", must(c.Hash(ctx, &pb.HashRequest{})).Hash != 0, true)
		expect("hash of the keys", must(c.HashKV(ctx, &pb.HashKVRequest{})).Hash, first)
	}
}

// A snapshot ends with the checksum of the rest.
func checkSnapshot(file []byte) {
	expect("size of a snapshot", len(file) > keyCount*valueBytes/2, true)
	end := len(file) - sha256.Size
	expect("checksum of a snapshot", [sha256.Size]byte(file[end:]), sha256.Sum256(file[:end]))
}

func snapshots(c *caller) operation {
	var file bytes.Buffer
	return func() {
		file.Reset()
		receiveAll(must(c.Snapshot(ctx, &pb.SnapshotRequest{})), func(part *pb.SnapshotResponse) { file.Write(part.Blob) })
		checkSnapshot(file.Bytes())
	}
}

func defragmentations(c *caller) operation {
	// Quorate has nothing to do without a change.
	overwrite := &pb.TxnRequest{Success: putsOf(keys()[:100]...)}
	return func() {
		must(c.Txn(ctx, overwrite))
		must(c.Defragment(ctx, &pb.DefragmentRequest{}))
	}
}

func leaderMoves(c *caller) operation {
	var members []api
	var ids []uint64
	for member := range job.Endpoints {
		one, _ := c.only(member)
		members, ids = append(members, one), append(ids, one.status().Header.MemberId)
	}
	leader := slices.Index(ids, c.status().Leader)
	return func() {
		next := (leader + 1) % len(members)
		must(members[leader].MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: ids[next]}))
		// A read returns when the new leader serves.
		must(members[next].Range(ctx, &pb.RangeRequest{Key: []byte(scratch)}))
		expect("leader", members[next].status().Leader, ids[next])
		leader = next
	}
}

func pagesWith(path, text string) workload {
	return func(*caller) operation {
		web := newGateway(job.HTTPEndpoints...)
		return func() {
			if !bytes.Contains(web.read(web.send("GET", path, nil)), []byte(text)) {
				log.Fatalf("%s lacks %s", path, text)
			}
		}
	}
}

func logins(c *caller) operation {
	request := &pb.AuthenticateRequest{Name: "app", Password: password}
	return func() { expect("presence of a token", must(c.Authenticate(ctx, request)).Token != "", true) }
}

func authReads(c *caller) operation {
	return func() {
		expect("status of the authentication", must(c.AuthStatus(ctx, &pb.AuthStatusRequest{})).Enabled, true)
		expect("roles of a user", strings.Join(must(c.UserGet(ctx, &pb.AuthUserGetRequest{Name: "app"})).Roles, " "), "app")
		expect("users", strings.Join(must(c.UserList(ctx, &pb.AuthUserListRequest{})).Users, " "), "app root")
		expect("number of permissions", len(must(c.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "app"})).Perm), 1)
		expect("roles", strings.Join(must(c.RoleList(ctx, &pb.AuthRoleListRequest{})).Roles, " "), "app root")
	}
}

// In this workload and the next, a change that had no effect makes a later call fail.
func userChanges(c *caller) operation {
	return func() {
		must(c.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "guest", Password: password}))
		must(c.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: "guest", Password: "another"}))
		must(c.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: "guest"}))
	}
}

func roleChanges(c *caller) operation {
	const role = "reader"
	permission := &authpb.Permission{Key: []byte(scratch)}
	return func() {
		must(c.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: role}))
		must(c.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: permission}))
		must(c.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "app", Role: role}))
		must(c.UserRevokeRole(ctx, &pb.AuthUserRevokeRoleRequest{Name: "app", Role: role}))
		must(c.RoleRevokePermission(ctx, &pb.AuthRoleRevokePermissionRequest{Role: role, Key: permission.Key}))
		must(c.RoleDelete(ctx, &pb.AuthRoleDeleteRequest{Role: role}))
	}
}

// command returns the output. Each command goes to a random member.
func (c *caller) command(words ...string) []byte {
	endpoint := "--endpoints=" + job.Endpoints[c.random.IntN(len(job.Endpoints))]
	output, err := exec.Command(job.Command, append(words, endpoint, "--command-timeout=60s")...).Output()
	if failure, hasRun := err.(*exec.ExitError); hasRun {
		log.Fatalf("%s: %v: %s", words[0], failure, bytes.TrimSpace(failure.Stderr))
	}
	return must(output, err)
}

func linesOf(pairs ...pair) (lines []byte) {
	for _, one := range pairs {
		lines = append(lines, slices.Concat(one.key, []byte("\n"), one.value, []byte("\n"))...)
	}
	return lines
}

func getCommands(c *caller) operation {
	return func() {
		one := c.pick(keys())
		expect("output", string(c.command("get", string(one.key))), string(linesOf(one)))
	}
}

func listCommands(c *caller) operation {
	wanted := string(linesOf(keys()...))
	return func() { expect("output", string(c.command("get", "--prefix", keyPrefix)), wanted) }
}

func jsonCommands(c *caller) operation {
	// Decoding takes as long as the command. So each output is compared with a decoded one, after the header.
	list := func() []byte { return c.command("get", "--prefix", keyPrefix, "-w", "json") }
	pairsIn := func(output []byte) string { return string(output[bytes.IndexByte(output, '[')+1:]) }
	first := list()
	var decoded struct{ Kvs []*mvccpb.KeyValue }
	check(json.Unmarshal(first, &decoded))
	checkPairs(decoded.Kvs, keys())
	wanted := pairsIn(first)
	return func() { expect("output", pairsIn(list()), wanted) }
}

func snapshotCommands(c *caller) operation {
	const file = "snapshot.db"
	return func() {
		c.command("snapshot", "save", file)
		checkSnapshot(must(os.ReadFile(file)))
		check(os.Remove(file))
	}
}
