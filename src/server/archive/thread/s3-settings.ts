/** Finds the settings of an object store where the AWS command line finds them. Variables come before the profile. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { externalDataInterceptor, getHomeDir, parseKnownFiles } from "@smithy/core/config";
import { codeOf } from "../../../../storage/is-error.ts";
import { isUrl } from "../../../platform/network/is-url.ts";
import { decodeLoosely } from "../../../platform/text-encoding.ts";
import { systemAuthorities } from "../../../platform/tls/system-authorities.ts";

type Section = Readonly<Record<string, string | undefined>>;
export type S3Settings = Awaited<ReturnType<typeof readSettings>>;

const CREDENTIAL_SOURCE = /^(aws_access_key_id|role_arn|credential_process|sso_.*|login_session)$/;

/** The value of a Kubernetes secret often ends with a line break. */
const variable = (name: string): string | undefined => process.env[name]?.trim() || undefined;
const isTrue = (value: string | undefined): boolean => value?.toLowerCase() === "true";
const expanded = (path: string): string => (path.startsWith("~/") ? join(getHomeDir(), path.slice(2)) : path);

/** Each call reads the files again. */
export async function readSettings() {
  const files = [load("AWS_SHARED_CREDENTIALS_FILE", "credentials"), load("AWS_CONFIG_FILE", "config")];
  const sections = await parseKnownFiles({});
  const name = variable("AWS_PROFILE") ?? variable("AWS_DEFAULT_PROFILE");
  const profile: Section = sections[name ?? "default"] ?? {};
  const ofProfile = `the profile ${name ?? "default"}`;
  const [endpointSetting, endpoint] = endpointOf(profile, sections, ofProfile);
  const style = profile["s3.addressing_style"] ?? profile["addressing_style"];
  const isPathStyle = style === "path" || (style !== "virtual" && endpoint !== undefined);
  // A misspelled profile must fail: without its endpoint, the keys of the variables would be sent to AWS.
  const usesProfile =
    variable("AWS_PROFILE") !== undefined &&
    (sections[name ?? ""] === undefined || Object.keys(profile).some((key) => CREDENTIAL_SOURCE.test(key)));
  const credentials = usesProfile ? undefined : keysOfVariables();
  const bundle = readBundle(variable("AWS_CA_BUNDLE") ?? profile["ca_bundle"]);
  return {
    client: {
      region: variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION") ?? profile["region"] ?? "us-east-1",
      forcePathStyle: isTrue(variable("AWS_S3_FORCE_PATH_STYLE") ?? String(isPathStyle)),
      ignoreConfiguredEndpointUrls: true,
      ...(name && { profile: name }),
      ...(endpoint && { endpoint }),
      ...(credentials && { credentials }),
    },
    /** The trusted CAs, in PEM. */
    ca: bundle ? [bundle] : systemAuthorities(process.env),
    /** These two are for messages. */
    endpointSetting,
    keySetting: credentials ? "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" : `${ofProfile} in ${files.join(" or ")}`,
  };
}

function keysOfVariables() {
  const [accessKeyId, secretAccessKey] = [variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")];
  const sessionToken = variable("AWS_SESSION_TOKEN") ?? variable("AWS_SECURITY_TOKEN");
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}

function endpointOf(
  profile: Section,
  sections: Readonly<Record<string, Section>>,
  ofProfile: string,
): [setting: string, url?: string] {
  const services = profile["services"];
  const [setting, url] =
    Object.entries({
      AWS_ENDPOINT_URL_S3: variable("AWS_ENDPOINT_URL_S3"),
      AWS_ENDPOINT_URL: variable("AWS_ENDPOINT_URL"),
      [`endpoint_url of [services ${services}]`]: sections[`services.${services}`]?.["s3.endpoint_url"],
      // The second is the setting of a plugin that the manuals of several providers recommend.
      [`endpoint_url of ${ofProfile}`]: profile["endpoint_url"] ?? profile["s3.endpoint_url"],
    }).find(([, value]) => value !== undefined) ?? [];
  const ignores = variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") ?? profile["ignore_configured_endpoint_urls"];
  if (isTrue(ignores)) return ["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"];
  if (services !== undefined && sections[`services.${services}`] === undefined && !setting?.startsWith("AWS_")) {
    throw new Error(`${ofProfile} needs the section [services ${services}]: add it to the config file`);
  }
  if (setting === undefined || url === undefined) return ["AWS_ENDPOINT_URL"];
  if (/^https?:\/\//i.test(url) && isUrl(url)) return [setting, url];
  throw new Error(`the endpoint is no URL: ${setting} must begin with http:// or https://, without quotes`);
}

/**
 * Gives the SDK the current text of a file, and returns its name for messages. The SDK would read the file only once, and knows
 * neither the upper-case names nor the colons that the command line accepts. Quotes around a word are dropped. Both files are optional.
 */
function load(setting: string, name: string): string {
  const path = expanded(process.env[setting] || `~/.aws/${name}`);
  try {
    // Invalid bytes are no error, because a comment may be in another encoding.
    const text = decodeLoosely(readFileSync(path))
      .replace(/\r\n?/g, "\n")
      .replace(/^([ \t]*\w+)[ \t]*[=:]/gm, (_, key: string) => `${key.toLowerCase()} =`)
      .replace(/^([ \t]*\w+ =)[ \t]*(["'])([^\s"']+)\2[ \t]*$/gm, "$1 $3");
    externalDataInterceptor.interceptFile(path, text);
    return path;
  } catch (error) {
    externalDataInterceptor.interceptFile(path, "");
    return `${path} (${codeOf(error)})`;
  }
}

function readBundle(path: string | undefined): string | undefined {
  try {
    return path && decodeLoosely(readFileSync(expanded(path)));
  } catch (error) {
    throw new Error(`cannot read ${path} (${codeOf(error)}): check AWS_CA_BUNDLE, or ca_bundle of the profile`);
  }
}
