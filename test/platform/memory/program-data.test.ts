import { expect, test } from "vitest";
import { unchangedMappings } from "../../../src/platform/memory/program-data.ts";

const mapping = (range: string, mode: string, file: string, anonymousKib = 0, swapKib = 0): string =>
  `${range} ${mode} 00000000 fe:00 17     ${file}\nRss:   8 kB\nAnonymous:   ${anonymousKib} kB\nSwap:   ${swapKib} kB\nSwapPss:   0 kB\n`;

test("only read-only pages that the program's file can restore are released", () => {
  const smaps = [
    mapping("1000-3000", "r--p", "/my bin/quorate"),
    mapping("3000-5000", "r-xp", "/my bin/quorate"),
    mapping("5000-7000", "r--p", "/my bin/quorate", 4),
    mapping("7000-9000", "r--p", "/my bin/quorate", 0, 4),
    mapping("9000-b000", "rw-p", "/my bin/quorate"),
    mapping("b000-d000", "r--p", "/my bin/quorate (deleted)"),
    mapping("d000-f000", "r--p", "/lib/libc.so.6"),
    "f000-11000 r--p 00000000 fe:00 17     /my bin/quorate\nRss:   8 kB\n",
  ].join("");
  expect(unchangedMappings(smaps, "/my bin/quorate")).toEqual([
    { start: 0x1000n, end: 0x3000n },
    { start: 0xb000n, end: 0xd000n },
  ]);
});
