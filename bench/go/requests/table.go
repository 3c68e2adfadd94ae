package main

type row struct {
	// A line of the table becomes a row for each word of Via.
	Via  string `json:"via"`
	Name string `json:"name"`
	// A key of SETTINGS in bench/requests/rows.ts.
	Setting string `json:"setting"`
	Callers int    `json:"callers"`
	// The methods of the API that the row measures.
	Methods string `json:"methods"`
	About   string `json:"about"`
	// Runs once for each caller, in their order.
	prepare func(*caller) operation
}

const both = "grpc json"

// The rows of a setting share its clusters, and run in this order. Snapshots come before writes, which make etcd's file grow.
var table = []row{
	{both, "get", "default", 16, "Range", "Read a key.", gets(keys, false)},
	{"grpc", "get-1", "default", 1, "Range", "Read a key.", gets(keys, false)},
	{"grpc", "get-serializable", "default", 16, "Range", "Read a key without asking the leader.", gets(keys, true)},
	{"grpc", "get-past", "default", 16, "Range", "Read a deleted key at an earlier revision.", pastGets},
	{"grpc", "txn-read", "default", 16, "Txn", "Read 5 keys in a transaction.", readTxns},
	{"grpc", "list-last", "default", 16, "Range", "Read the last of 50 keys, by sorting them in descending order.", lastKeys},
	{"grpc", "list-changed", "default", 4, "Range", "Read those of 5,000 keys that have changed since a revision, which are none.", changedKeys},
	{both, "list-50", "default", 16, "Range", "Read 50 keys.", lists(50)},
	{both, "list-all", "default", 1, "Range", "Read all keys in one response.", lists(keyCount)},
	{"grpc", "list-paged", "default", 1, "Range", "Read all keys in pages of 500.", pagedLists},
	{"grpc", "list-stream", "default", 1, "RangeStream", "Read all keys as a stream.", streamedLists},
	{"grpc", "list-keys", "default", 1, "Range", "Read all keys without their values.", keyLists},
	{"grpc", "list-sorted", "default", 1, "Range", "Read the 10 keys with the lowest values.", sortedLists},
	{"grpc", "count", "default", 4, "Range", "Count all keys.", counts},
	{both, "status", "default", 16, "Status", "Get a member's status.", statuses},
	{both, "connect", "default", 4, "Status", "Connect, get the status, and close.", newConnections},
	{both, "members", "default", 16, "MemberList Alarm", "List the members, and then the alarms.", membersAndAlarms},
	{both, "hash", "default", 1, "Hash HashKV", "Hash the store, and then the keys.", hashes},
	{both, "snapshot", "default", 1, "Snapshot", "Download a snapshot.", snapshots},
	{"http", "metrics", "default", 4, "", "Get `/metrics`.", pagesWith("/metrics", "etcd_server_has_leader 1")},
	{"http", "health", "default", 4, "", "Get `/health`.", pagesWith("/health", `"health":"true"`)},
	{"command", "get", "default", 1, "", "Run `get` for a key.", getCommands},
	{"command", "list", "default", 1, "", "Run `get --prefix` for all keys.", listCommands},
	{"command", "list-json", "default", 1, "", "Run `get --prefix -w json` for all keys.", jsonCommands},
	{"command", "snapshot", "default", 1, "", "Run `snapshot save`.", snapshotCommands},
	{both, "put", "default", 16, "Put", "Overwrite a key.", puts(keys)},
	{"grpc", "put-1", "default", 1, "Put", "Overwrite a key.", puts(keys)},
	{"grpc", "put-previous", "default", 16, "Put", "Overwrite a key, and get its previous value.", exchanges},
	{"grpc", "put-ignore", "default", 16, "Put", "Write a key again with `ignore_value`.", touches},
	{both, "txn", "default", 16, "Txn", "Read a key, and replace it if it is unchanged.", swaps},
	{both, "delete", "default", 16, "DeleteRange", "Create a key, and delete it.", deletions(1)},
	{"grpc", "delete-100", "default", 4, "Txn DeleteRange", "Create 100 keys in a transaction, and delete them.", deletions(100)},
	{"grpc", "list-deleted", "default", 1, "Range", "Read 20,000 keys that were deleted since, in pages of 500.", deletedLists},
	{both, "watch", "default", 16, "Watch", "Put a key, and wait for its event.", watches},
	{"grpc", "watch-history", "default", 1, "Watch", "Watch 10,000 past events. etcd serves such watches every 100 ms.", pastWatches},
	{both, "lease", "default", 16, "LeaseGrant LeaseRevoke", "Grant a lease, attach a key, and revoke the lease.", leases},
	{both, "lease-renew", "default", 16, "LeaseKeepAlive", "Renew a lease. With gRPC, the stream stays open.", keepAlives},
	{both, "lease-ttl", "default", 16, "LeaseTimeToLive", "Get the time-to-live of a lease.", timesToLive(0)},
	{"grpc", "lease-keys-3", "default", 16, "LeaseTimeToLive", "Get the time-to-live and the 3 keys of a lease.", timesToLive(3)},
	{"grpc", "lease-keys", "default", 4, "LeaseTimeToLive", "List the 1,000 keys of a lease.", timesToLive(1000)},
	{both, "lease-list", "default", 4, "LeaseLeases", "List 1,000 leases.", leaseLists},
	{both, "lock", "default", 16, "Lock Unlock", "Acquire and release a free lock.", freeLocks},
	{both, "election", "default", 16, "Campaign Proclaim Leader Observe Resign", "Campaign, proclaim, get the leader, and resign, with an observer.", elections},
	{both, "compact", "default", 1, "Compact", "Overwrite 100 keys, and compact physically. etcd pauses between batches.", compactions},
	{both, "defragment", "default", 1, "Defragment", "Overwrite 100 keys, and defragment a member.", defragmentations},
	{both, "move-leader", "default", 1, "MoveLeader", "Move the leadership. etcd checks the result every 100 ms.", leaderMoves},

	{both, "get-1mb", "large", 4, "Range", "Read a value of 1 MB.", gets(blobs, false)},
	{"grpc", "snapshot-large", "large", 1, "Snapshot", "Download a snapshot.", snapshots},
	{"grpc", "put-100kb", "large", 4, "Put", "Put a value of 100 KB.", puts(scratchPairs(100, 100_000))},
	{both, "put-1mb", "large", 4, "Put", "Put a value of 1 MB.", puts(scratchPairs(10, 1_000_000))},

	{both, "login-get", "login", 16, "Range", "Read a key as a user.", gets(keys, false)},
	{both, "login-put", "login", 16, "Put", "Overwrite a key as a user.", puts(keys)},
	{both, "login", "login", 4, "Authenticate", "Log in with a password.", logins},
	{both, "auth-read", "login", 4, "AuthStatus UserGet UserList RoleGet RoleList", "Get the status, a user, a role, and both lists.", authReads},
	{both, "auth-user", "login", 1, "UserAdd UserChangePassword UserDelete", "Add a user, change the password, and delete the user.", userChanges},
	{both, "auth-role", "login", 1, "RoleAdd RoleGrantPermission UserGrantRole UserRevokeRole RoleRevokePermission RoleDelete", "Add a role with a permission, grant it, and undo all three.", roleChanges},

	{"production", "update", "production", 48, "", "Read an object, and replace it if it is unchanged. Three clients watch all objects.", updates},
	{"production", "update-1", "production", 1, "", "The same as `update`.", updates},
	{"production", "get", "production", 48, "", "Read an object.", objectReads},
	{"production", "pages", "production", 3, "", "Read a page of 500 objects.", pages},
	{"production", "fan-out", "production", 1, "", "Put 500 bytes, and wait until 200 other clients have the event.", fanOut},
	{"production", "lock", "production", 9, "", "Acquire and release a shared lock. etcd serves its watches every 100 ms.", sharedLocks},
	{"production", "renew", "production", 48, "", "Renew a lease with `KeepAliveOnce`, which opens a stream each time.", renewals},
	{"production", "connect", "production", 8, "", "Create a client, read an object, and close the client.", connects},
}
