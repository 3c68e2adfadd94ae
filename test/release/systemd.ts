/** A stand-in for systemd, which cannot run in a chroot. site.ts has the real one. */
import { existsSync } from "node:fs";
import type { MemberProcess } from "../support/cluster.ts";
import type { Machine, Place } from "./machine.ts";

export const OWN_UNIT = "/etc/systemd/system/quorate.service";
export const PACKAGED_UNIT = "/usr/lib/systemd/system/quorate.service";

/** Records its calls, answers the questions of the package's scripts, and stops the process in /run/quorate.pid. */
const SYSTEMCTL = `#!/bin/bash
echo "$*" >>/run/systemctl.calls
pid=$(cat /run/quorate.pid 2>/dev/null)
is_active() { [ -n "$pid" ] && [ -e "/proc/$pid" ]; }
case " $* " in
  *" is-active "*) is_active ;;
  *" show "*) cat ${OWN_UNIT} ${PACKAGED_UNIT} 2>/dev/null | sed -n 's/^ExecStart=\\([^ ]*\\).*/ExecStart={ path=\\1 ; }/p' | sed 1q ;;
  *" stop "*) ! is_active || { kill "$pid"; timeout 60 tail --pid="$pid" -s 0.1 -f /dev/null; } ;;
esac
`;

export class Systemd {
  readonly #machine: Machine;

  constructor(machine: Machine) {
    this.#machine = machine;
    machine.write("/usr/bin/systemctl", SYSTEMCTL, 0o755);
    machine.write("/run/systemd/system/.keep", "");
    machine.write("/run/systemctl.calls", "");
  }

  /** Returns the calls since the last time that start, stop or enable something. */
  newChanges(): string[] {
    const calls = this.#machine.read("/run/systemctl.calls").split("\n");
    this.#machine.write("/run/systemctl.calls", "");
    return calls.filter((call) => /\b(\w*start|stop|kill|\w*enable|disable)\b/.test(call));
  }

  /** Returns a member with the command and the user of the unit that systemd would read now. */
  member(place: Place, configFile = "/etc/quorate.yaml"): MemberProcess {
    const unit = this.#machine.read(existsSync(this.#machine.path(OWN_UNIT)) ? OWN_UNIT : PACKAGED_UNIT);
    const setting = (key: string): string => new RegExp(`^${key}=(.*)$`, "m").exec(unit)?.[1] ?? `no ${key}`;
    const command = setting("ExecStart").replace("/etc/quorate.yaml", configFile).split(" ");
    return this.#machine.member(place, command, setting("User"));
  }

  /** Makes a running member the process of the unit. */
  supervise(member: MemberProcess): void {
    this.#machine.write("/run/quorate.pid", `${member.pid}`);
  }
}
