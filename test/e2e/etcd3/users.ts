import { setTimeout as sleep } from "node:timers/promises";
import { EtcdAuthenticationFailedError, EtcdPermissionDeniedError, Range } from "etcd3";
import { expect } from "vitest";
import type { Feature, Stage } from "./stage.ts";

/** The cluster must have this `--auth-token-ttl`. */
export const TOKEN_TTL_SECONDS = 1;

const ROOT = { username: "root", password: "root's" } as const;
const APP = { username: "app", password: "app's" } as const;

export const users: readonly Feature[] = [
  {
    name: "users and roles",
    shown: "login, denied keys, revoked role, watches, login after the token expired",
    async run(stage) {
      const anyone = stage.connect();
      await anyone.user(ROOT.username).create(ROOT.password);
      await anyone.user(ROOT.username).addRole("root");
      await anyone.auth.authEnable();
      const root = stage.connect(undefined, { auth: ROOT });
      try {
        await expect(anyone.get("app/a").exec()).rejects.toThrow("user name is empty");
        const role = await root.role("app").create();
        await role.grant({ permission: "Readwrite", range: Range.prefix("app/") });
        await root.user(APP.username).create(APP.password);
        await root.user(APP.username).addRole(role);
        const stranger = stage.connect(undefined, { auth: { ...APP, password: "wrong" } });
        await expect(stranger.get("app/a").exec()).rejects.toBeInstanceOf(EtcdAuthenticationFailedError);
        await useAsApp(stage);
        await root.user(APP.username).removeRole(role);
        const app = stage.connect(undefined, { auth: APP });
        await expect(app.get("app/a").exec()).rejects.toBeInstanceOf(EtcdPermissionDeniedError);
      } finally {
        await root.auth.authDisable();
      }
      await anyone.user(APP.username).delete();
      await anyone.role("app").delete();
      await anyone.user(ROOT.username).delete();
      expect(await anyone.get("app/a")).toBe("2");
    },
  },
];

/** Uses the keys that the user may use, and others. */
async function useAsApp(stage: Stage): Promise<void> {
  let logins = 0;
  const app = stage.connect(undefined, {
    auth: APP,
    defaultCallOptions: ({ method }) => {
      if (method === "authenticate") logins++;
      return {};
    },
  });
  await app.put("app/a").value("1");
  await expect(app.put("other").value("1").exec()).rejects.toBeInstanceOf(EtcdPermissionDeniedError);
  await expect(app.getAll().prefix("ap").exec()).rejects.toBeInstanceOf(EtcdPermissionDeniedError);

  const watcher = await app.watch().prefix("app/").create();
  const seen = new Promise<string>((resolve, reject) => {
    watcher.on("put", ({ value }) => resolve(String(value))).on("error", reject);
  });
  await app.put("app/a").value("2");
  expect(await seen).toBe("2");
  await watcher.cancel();
  const denied = app.watch().key("other").watcher();
  expect(await new Promise((resolve) => denied.on("error", resolve))).toBeInstanceOf(EtcdPermissionDeniedError);

  const before = logins;
  // Only time lets a token expire.
  await sleep(3_000 * TOKEN_TTL_SECONDS);
  expect(await app.get("app/a")).toBe("2");
  expect(logins).toBeGreaterThan(before);
}
