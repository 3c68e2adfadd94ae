import { expect, test } from "vitest";
import { crc32c } from "../../storage/crc32c.ts";
import { scanBlocks } from "../../storage/store/block-scan.ts";

/** Scans a file with one block of 20 bytes, whose checksum is correct. Returns the sizes of the blocks that were found. */
async function scan(bodyBytes: number): Promise<number[]> {
  const file = Buffer.alloc(20);
  file.writeUInt32LE(file.length, 4);
  file.writeUInt32LE(bodyBytes, 8);
  file.writeUInt32LE(crc32c(file.subarray(4)), 0);
  const sizes: number[] = [];
  const read = (into: Buffer, position: number) => Promise.resolve(file.copy(into, 0, position));
  await scanBlocks({ name: "000001.seg", read, onBlock: (block) => sizes.push(block.length) }, 0, file.length);
  return sizes;
}

test("finds a block whose body ends within it", async () => {
  expect(await scan(5)).toEqual([20]);
});

test.each([9, 30, 2 ** 32 - 1])("a block is damaged if its body of %i bytes would end after it", async (bodyBytes) => {
  await expect(scan(bodyBytes)).rejects.toMatchObject({
    name: "DamageError",
    message: expect.stringMatching(/^000001.seg .* offset 0$/),
  });
});
