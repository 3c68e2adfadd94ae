/** The names of the files of `quorate backup`. They sort by time. */
export const BACKUP_NAME = /^backup-\d{8}T\d{6}Z-([0-9a-f]+)-rev(\d+)\.db$/;

/** Returns the id of the cluster if `quorate backup` has named the file. */
export const clusterOfBackup = (name: string): string | undefined => BACKUP_NAME.exec(name)?.[1];
