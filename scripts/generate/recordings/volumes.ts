import { execFileSync } from "node:child_process";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";

/** The members get the names and settings of the compose file without --join. Its first argument is the program. */
const SCRIPT = `
  ip link set lo up
  for n in 1 2 3; do echo "127.0.0.$n quorate$n"; done >hosts
  mount --bind hosts /etc/hosts
  for n in 1 2 3; do
    "$1" --log-level=error --name=quorate$n --data-dir=quorate$n --initial-cluster-token=quorate-compose \\
      --initial-cluster=quorate1=http://quorate1:2380,quorate2=http://quorate2:2380,quorate3=http://quorate3:2380 \\
      --listen-peer-urls=http://127.0.0.$n:2380 --initial-advertise-peer-urls=http://quorate$n:2380 \\
      --listen-client-urls=http://127.0.0.$n:2379 --advertise-client-urls=http://127.0.0.$n:2379 &
  done
  trap 'kill $(jobs -p); wait' EXIT
  for n in 1 2 3; do curl --fail --silent --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.$n:2379/readyz; done
  for i in $(seq 100); do
    curl --fail --silent http://127.0.0.1:2379/v3/kv/put \\
      --data "{\\"key\\": \\"$(printf "released/$i" | base64)\\", \\"value\\": \\"$(printf "$i" | base64)\\"}"
  done
`;

/** Records the volumes of a compose cluster with the keys released/1 to released/100. It needs namespaces instead of Docker. */
export async function recordVolumes(release: Release, directory: string): Promise<void> {
  execFileSync("unshare", ["-rmn", "bash", "-ec", SCRIPT, "bash", releasedCommand(release)], { cwd: directory });
}
