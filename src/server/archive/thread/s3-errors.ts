/** Explains failed requests. The messages appear in logs and metrics, so they contain no credentials. */
import { STATUS_CODES } from "node:http";
import type { S3Settings } from "./s3-settings.ts";
import { type Exchange, WrongAnswerError } from "./s3-transport.ts";

export class StoreError extends Error {
  /** The code of S3, such as NoSuchKey, or "". */
  readonly code: string;
  /** What may help: to wait, or to read the credentials again. */
  readonly remedy: "wait" | "renew" | undefined;

  constructor(message: string, code: string, remedy: StoreError["remedy"]) {
    super(message);
    this.code = code;
    this.remedy = remedy;
  }
}

const BROKEN = /^(ECONN|EPIPE|ETIMEDOUT|EHOST|ENET|ENOTFOUND|EAI_AGAIN|ERR_STREAM_PREMATURE_CLOSE)/;
const BUSY = /^(SlowDown|RequestTimeout|InternalError)/;
const OF_KEYS = /AccessKey|Signature|Token/;
const ADDRESSING = "AWS_S3_FORCE_PATH_STYLE";

const oneLine = (text: string): string =>
  text
    .replace(/[^!-~]+/g, " ")
    .slice(0, 200)
    .replace(/[. ]+$/, "");
const fieldOf = (name: string, text: string): string => new RegExp(`<${name}>([^<]*)<`).exec(text)?.[1] ?? "";

export function withoutCredentials({ message }: Error, { keySetting }: S3Settings): StoreError {
  // The SDK quotes the arguments and the output of the program.
  const cause = message.includes("Command failed") ? "credential_process has failed" : oneLine(message);
  return new StoreError(
    `${cause}: check ${keySetting}, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_EC2_METADATA_DISABLED=false for the role of an instance`,
    "",
    "wait",
  );
}

export function explained(
  error: NodeJS.ErrnoException,
  { request, answer, proxySetting }: Exchange,
  settings: S3Settings,
  secrets: readonly (string | undefined)[],
): StoreError {
  const quoted = (text: string): string =>
    oneLine(secrets.reduce<string>((rest, secret) => (secret ? rest.replaceAll(secret, "***") : rest), text));
  const route = `${settings.endpointSetting}${proxySetting ? `, ${proxySetting}, NO_PROXY` : ""}`;
  if (request === undefined)
    return new StoreError(`${quoted(error.message)}: check AWS_REGION and ${route}`, "", undefined);
  const isBroken =
    BROKEN.test(error.code ?? "") ||
    /^(Timeout|Abort)Error$/.test(error.name) ||
    /^Proxy connection/.test(error.message);
  if (answer === undefined || isBroken) {
    return new StoreError(`${request} fails: ${ofConnection(error, route)}`, "", isBroken ? "wait" : undefined);
  }
  const { status, text, headers } = answer;
  const code = /^[\w.]{1,60}$/.exec(fieldOf("Code", text))?.[0] ?? "";
  const head = `${request} answers ${status} ${code || (STATUS_CODES[status] ?? "")}`;
  if (status < 300 && code === "") {
    const problem = error instanceof WrongAnswerError ? error.message : "not as a bucket does";
    return new StoreError(`${head}, but ${problem}: check ${route} and ${ADDRESSING}`, "", undefined);
  }
  const said = quoted(fieldOf("Message", text));
  const failure = (advice: string, remedy?: StoreError["remedy"]) =>
    new StoreError(`${head}${said && said !== code ? ` (${said})` : ""}: ${advice}`, code, remedy);
  if (BUSY.test(code) || (status >= 500 && status !== 501) || status === 429 || status === 408) {
    return failure(`if this continues, check the storage and ${route}`, "wait");
  }
  if (code === "NoSuchBucket") return failure(`there is no such bucket: create it, or check its name and ${route}`);
  if (code === "InvalidObjectState") return failure("the object is in cold storage");
  if (code === "RequestTimeTooSkewed") return failure("check the clock of this machine");
  if (/AuthorizationHeaderMalformed|Region|Redirect|LocationConstraint/.test(code)) {
    const region = quoted(headers["x-amz-bucket-region"] ?? fieldOf("Region", text)) || "the region of the bucket";
    return failure(`the request was for ${settings.client.region}: set AWS_REGION to ${region}`);
  }
  if (status === 413)
    return failure(`let the server or proxy at ${route} accept requests of 9 MiB (client_max_body_size in nginx)`);
  if (code === "" && /HTTPS (server|port)/.test(text)) return failure(`use https:// in ${settings.endpointSetting}`);
  if (status === 407) return failure(`check the user and the password in ${proxySetting ?? "HTTPS_PROXY"}`);
  if (OF_KEYS.test(code)) return failure(`check ${settings.keySetting}, and ${route}`, "renew");
  if (status === 401 || status === 403) {
    return failure(`check ${settings.keySetting}, the permissions to list, get, put and delete, and ${route}`, "renew");
  }
  return failure(`check ${route} and ${ADDRESSING}`);
}

function ofConnection({ name, message, code = "" }: NodeJS.ErrnoException, route: string): string {
  if (code === "EPROTO") return `the server does not answer with TLS: check the scheme and the port of ${route}`;
  const cause = code === "" && /^(Timeout|Abort)Error$/.test(name) ? "no answer in time" : oneLine(message || code);
  if (code === "ENOTFOUND" || code.includes("ALTNAME")) return `${cause}: check ${route}, AWS_REGION and ${ADDRESSING}`;
  return `${cause}: ${/CERT|SIGNATURE/.test(code) ? "name the CA of the server in AWS_CA_BUNDLE" : `check ${route}`}`;
}
