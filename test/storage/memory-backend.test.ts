import { describe, expect, test } from "vitest";
import { createMemoryBackend } from "./memory-backend.ts";

describe("memory backend", () => {
  test("after a crash, a batch exists completely or not at all", async () => {
    for (const [hook, survives] of [
      ["beforeDurable", false],
      ["afterDurable", true],
    ] as const) {
      const backend = createMemoryBackend({ [hook]: () => new Promise<void>(() => undefined) });
      backend.put("key", "a", Buffer.from("1"));
      backend.put("meta", "a", Buffer.from("1"));
      let resolved = false;
      void backend.flush().then(() => {
        resolved = true;
      });
      await Promise.resolve();
      await Promise.resolve();
      const after = backend.crash({});
      expect(resolved).toBe(false);
      expect(after.get("key", "a") !== undefined).toBe(survives);
      expect(after.get("meta", "a") !== undefined).toBe(survives);
    }
  });

  test("a flush that hangs during a crash does not affect the new backend", async () => {
    let release: () => void = () => undefined;
    const backend = createMemoryBackend({
      beforeDurable: () =>
        new Promise<void>((resolve) => {
          release = resolve;
        }),
    });
    backend.put("key", "a", Buffer.from("1"));
    let ended = false;
    void backend.flush().finally(() => {
      ended = true;
    });
    const after = backend.crash({});
    release();
    for (let i = 0; i < 5; i++) await Promise.resolve();
    expect(ended).toBe(false);
    expect(after.get("key", "a")).toBeUndefined();
    expect(() => backend.get("key", "a")).toThrow("the memory backend is crashed");
  });

  test("after a failed flush no other is attempted", async () => {
    const backend = createMemoryBackend({ beforeDurable: () => Promise.reject(new Error("disk is gone")) });
    backend.put("key", "a", Buffer.from("1"));
    await expect(backend.flush()).rejects.toThrow("disk is gone");
    await expect(backend.flush()).rejects.toThrow("after one has failed");
    expect(backend.crash().get("key", "a")).toBeUndefined();
  });
});
