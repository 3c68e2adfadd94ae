/** The names of the files of `quorate backup`. They sort by time. */
const BACKUP_NAME = /^backup-\d{8}T\d{6}Z-([0-9a-f]+)(?:-([0-9a-f]{16}))?-rev(\d+)\.db$/;

export interface BackupOrigin {
  /** Clusters with the same peer URLs and token have the same id. */
  readonly clusterId: string;
  /** Tells such clusters apart. It is the timeline id, or a stand-in for a cluster with members of etcd, which has none. */
  readonly timeline: string | undefined;
  /** The backup contains at least this revision. */
  readonly revision: number;
}

export function backupName(isoTime: string, { clusterId, timeline, revision }: BackupOrigin): string {
  const time = isoTime.replace(/[-:]|\.\d+/g, "");
  const cluster = timeline === undefined ? clusterId : `${clusterId}-${timeline}`;
  return `backup-${time}-${cluster}-rev${revision}.db`;
}

/** Returns undefined unless `quorate backup` has named the file. */
export function originOfBackup(name: string): BackupOrigin | undefined {
  const [, clusterId, timeline, revision] = BACKUP_NAME.exec(name) ?? [];
  return clusterId === undefined ? undefined : { clusterId, timeline, revision: Number(revision) };
}
