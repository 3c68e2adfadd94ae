import { damageFaults } from "./damage.ts";
import { diskFaults } from "./disks.ts";
import type { Faults } from "./fault.ts";
import { linkFaults } from "./links.ts";
import { maintenanceFaults } from "./maintenance.ts";
import { membershipFaults } from "./membership.ts";
import { partitionFaults } from "./partitions.ts";
import { processFaults } from "./processes.ts";

export const FAULTS: Faults = {
  ...processFaults,
  ...partitionFaults,
  ...linkFaults,
  ...diskFaults,
  ...damageFaults,
  ...membershipFaults,
  ...maintenanceFaults,
};
