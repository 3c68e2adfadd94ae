import { doctorFlags, EXIT_CODES } from "./flags.ts";

export const doctorDescription = {
  name: "doctor",
  args: "",
  about: "say what is wrong with the cluster, and what to do next",
  notes: [
    "It changes nothing, and also works without a majority. A member has 2s to answer, and 8s if nothing else explains its silence.",
    "--command-timeout replaces both limits.",
    `Exit code: 0 if the cluster is healthy or there are only notices, ${EXIT_CODES.warning} for warnings, ${EXIT_CODES.critical} for critical problems.`,
  ],
  flags: doctorFlags,
};
