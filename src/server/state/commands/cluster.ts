import { AlarmResponse, EmptyResponse, ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { ApiError } from "../../../api/errors.ts";
import { type CommandDefinitions, done, type Effect, failed } from "../command.ts";

/** The commands on the cluster's version and on the attributes that a member publishes about itself. */
export const clusterCommands = {
  clusterVersionSet: {
    isRoutine: true,
    apply: ({ cluster }, { ver }, wanted) => ofChange(cluster.setVersion(ver), wanted),
    isRefusedWhenCorrupt: false,
  },

  clusterMemberAttrSet: {
    isRoutine: true,
    apply({ cluster }, { memberID, memberAttributes }, wanted) {
      const { name, clientUrls } = memberAttributes ?? { name: "", clientUrls: [] };
      return ofChange(cluster.setAttributes(memberID, name, clientUrls), wanted);
    },
    isRefusedWhenCorrupt: false,
  },

  downgradeInfoSet: {
    apply: ({ cluster }, { enabled, ver }, wanted) => ofChange(cluster.setDowngrade(enabled, ver), wanted),
    isRefusedWhenCorrupt: false,
  },

  // etcd's own tests send it. It changes nothing.
  downgradeVersionTest: {
    apply: (_state, _request, wanted) => ofChange(undefined, wanted),
    isRefusedWhenCorrupt: false,
  },
} satisfies Partial<CommandDefinitions>;

export const alarmCommands = {
  alarm: {
    apply({ mvcc, alarms }, request, wanted) {
      const found = alarms.apply(request);
      if (found instanceof ApiError) return failed(found);
      const header = ResponseHeader.create({ revision: mvcc.currentRevision });
      return done(AlarmResponse.create({ header, alarms: found }), wanted);
    },
    isRefusedWhenCorrupt: false,
  },
} satisfies Partial<CommandDefinitions>;

function ofChange(error: ApiError | undefined, wanted: boolean): Effect {
  return error === undefined ? done(EmptyResponse.create(), wanted) : failed(error);
}
