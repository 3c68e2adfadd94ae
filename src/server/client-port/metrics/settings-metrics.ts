import { hexId } from "../../../api/ids.ts";
import type { Server } from "../../member/server.ts";
import type { MetricPage } from "./metric-page.ts";

export function addSettingsMetrics(page: MetricPage, { memberId, settings: check }: Server): void {
  if (check === undefined) return;
  page.gauge("quorate_heal_enabled", "1 if this member heals by itself, with --heal or --join.", () =>
    Number(check.heals()),
  );
  page.gauge("quorate_replica_flag", "1 if this member has --replica, whatever its role is.", () =>
    Number(check.hasReplicaFlag()),
  );
  page.gauge("quorate_setting_info", "The settings that must agree, of this member and its peers, as labels.", () =>
    [{ id: memberId, settings: check.own() }, ...check.peers()].flatMap(({ id, settings }) =>
      Array.from(settings, ([setting, value]) => ({ labels: { member: hexId(id), setting, value }, value: 1 })),
    ),
  );
  page.gauge("quorate_setting_differs", "1 if a peer has another value of a setting, and 0 if it has the same.", () =>
    check.peers().flatMap(({ id, settings, differing }) =>
      [...settings.keys(), "clock"].map((setting) => ({
        labels: { peer: hexId(id), setting },
        value: Number(differing.includes(setting)),
      })),
    ),
  );
  page.gauge("quorate_peer_clock_offset_seconds", "How far the clock of a peer is ahead, at least.", () =>
    check.peers().map(({ id, clockOffsetMs }) => ({ labels: { peer: hexId(id) }, value: clockOffsetMs / 1_000 })),
  );
}
