/** The help for the flags of a member, and for the commands that take those flags. */
import { usage } from "../../server/config/usage.ts";
import { examplesOf } from "./etcdctl/catalog.ts";

const HEAL_USAGE = `Usage: quorate heal [flags]

  Repairs the data of a stopped member with copies from the others, and waits
  until they can give them. Only a lost log needs a majority. Data without
  visible damage, such as an older copy, is replaced as a whole. A replaced
  store or log moves to DATA-DIR/damaged-N.

  Give it the flags, variables or --config-file with which the member starts.
  'quorate help flags' lists them.

${examplesOf(["heal"])}
`;

const FORCE_USAGE = `Usage: quorate force-new-cluster [--confirm-lost] [--keep-revision] [flags]

  Continues a cluster with --join after most members have lost their data. The
  running member with the latest log becomes the only one, and empty members
  join it. Writes that only the lost members had are gone. The revision is
  raised above theirs and marked as compacted, so that fencing tokens still
  grow, and watchers read their keys again.

  Replicas stay members, and fetch the new state. If only replicas are left,
  they become the voters. A site that is only cut off goes on serving, so stop
  it first. If it runs on, the new cluster stops when the two meet.

  The command first shows its plan: the source, its age, later writes in the
  archive, which it applies, and signs that the other members are alive.

  --voters A,B,C   the replicas that become voters (default: all that answer)
  --confirm-lost   voters that do not answer will never start with their data
  --even-if-alive  replace the former cluster even if it still runs
  --skip-archived-writes
                   give up the writes that only the archive has
  --keep-revision  keep the revision and the former values of keys, as etcd
                   does; fencing tokens can repeat, and watches can miss writes

  Give it the flags, variables or --config-file with which any member starts.
  'quorate help flags' lists them.

${examplesOf(["force-new-cluster"])}
`;

const SET_VOTERS_USAGE = `Usage: quorate set-voters --voters NAME,NAME,... [flags]

  Makes the named members the voters of a cluster with --join, and all other
  voters replicas. The cluster serves meanwhile, and loses no write and no
  lease. If the command is interrupted, run it again.

  Give it the flags, variables or --config-file with which any member starts.
  'quorate help flags' lists them.

${examplesOf(["set-voters"])}
`;

export const MEMBER_HELP = {
  flags: `${usage()}\n`,
  heal: HEAL_USAGE,
  "force-new-cluster": FORCE_USAGE,
  "set-voters": SET_VOTERS_USAGE,
};
