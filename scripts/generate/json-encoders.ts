/** Generates the functions that write the messages of the RPCs in JSON. proto/json-encoder.ts describes the format. */
import protobuf from "protobufjs";
import { camel, namespace, packageOf, pascal, typeNameOf } from "./wire-names.ts";

/** Returns the source of proto/generated/json-encoders.ts. */
export function emitJsonEncoders(services: readonly protobuf.Service[]): string {
  const methods = services.flatMap(({ methodsArray }) => methodsArray);
  const roots = new Set(
    methods.flatMap((method) => [method.resolvedRequestType, method.resolvedResponseType] as protobuf.Type[]),
  );
  const types = new Set(roots);
  for (const type of types) for (const inner of messagesIn(type)) types.add(inner);
  // One string is faster than pieces. But a list may be too long for it, and a whole request or response may come in parts.
  const hasPieces = (type: protobuf.Type): boolean =>
    roots.has(type) || type.fieldsArray.some(({ repeated }) => repeated) || messagesIn(type).some(hasPieces);

  const fields = [...types].flatMap(({ fieldsArray }) => fieldsArray);
  const enums = new Set(fields.map(({ resolvedType }) => resolvedType).filter((type) => type instanceof protobuf.Enum));
  const packages = new Set([...types].map((type) => namespace(packageOf(type))));
  return [
    'import { decode } from "../codec.ts";',
    'import { base64Of, type JsonEncoder, JsonObject, piecesOf } from "../json-encoder.ts";',
    ...[...packages].sort().map((name) => `import * as ${name} from "./${name}.ts";`),
    "",
    ...[...enums].map(emitEnum),
    ...[...types].map((type) => emitMessage(type, hasPieces)),
    "/** The encoders of requests and responses, by the names in `jsonMethods`. */",
    "export const jsonEncoders: Readonly<Record<string, JsonEncoder<never>>> = {",
    ...[...roots].map((type) => `"${typeNameOf(type)}": ${encoderOf(type)},`),
    "};",
  ].join("\n");
}

function messagesIn({ fieldsArray }: protobuf.Type): protobuf.Type[] {
  return fieldsArray.map(({ resolvedType }) => resolvedType).filter((type) => type instanceof protobuf.Type);
}

/** "etcdserverpbRangeResponse" */
function encoderOf({ fullName }: protobuf.ReflectionObject): string {
  return camel(fullName.split(".").map(pascal).join(""));
}

function emitEnum(type: protobuf.Enum): string {
  const cases = Object.entries(type.values).map(([name, number]) => `case ${number}: return '"${name}"';`);
  const body = ["switch (value) {", ...cases, "default: return String(value);", "}"];
  return [`function ${encoderOf(type)}(value: number): string {`, ...body, "}", ""].join("\n");
}

function emitMessage(type: protobuf.Type, hasPieces: (type: protobuf.Type) => boolean): string {
  const add = hasPieces(type) ? "yield" : "text +=";
  const statements = type.fieldsArray.map((field) => {
    const { head, value } = accessOf(field);
    const start = `object.${field.repeated ? "element" : "field"}('"${field.name}":')`;
    const { resolvedType } = field;
    return resolvedType instanceof protobuf.Type && hasPieces(resolvedType)
      ? `${head} { yield ${start}; yield* piecesOf(${encoderOf(resolvedType)}, ${messageOf(field, resolvedType, value)}); }`
      : `${head} ${add} ${start} + ${textOf(field, value)};`;
  });
  const name = encoderOf(type);
  const unused = statements.length > 0 ? "" : "_";
  const message = `${unused}m: ${typeNameOf(type)}`;
  if (hasPieces(type)) {
    const head = `function* ${name}(${message}, ${unused}object: JsonObject): Generator<string> {`;
    return [head, ...statements, "}", ""].join("\n");
  }
  const body = ["const object = new JsonObject();", 'let text = "";', ...statements, "return text + object.end();"];
  return [`function ${name}(${message}): string {`, ...body, "}", ""].join("\n");
}

/** `head` is the `if` or `for` that selects the values to write. `value` is the expression of such a value. */
function accessOf(field: protobuf.Field): { readonly head: string; readonly value: string } {
  const name = camel(field.name);
  if (field.repeated) return { head: `for (const v of m.${name})`, value: "v" };
  if (!field.partOf) return { head: `if (${notDefault(field, `m.${name}`)})`, value: `m.${name}` };
  // A field of a union is written even if it has its default value: it tells which one was chosen.
  const union = `m.${camel(field.partOf.name)}`;
  return { head: `if (${union}?.kind === "${name}")`, value: `${union}.value` };
}

function notDefault({ type, resolvedType, options }: protobuf.Field, v: string): string {
  const as = options?.["(as)"] as string | undefined;
  if (type === "string" || type === "bytes" || as === "raw") return `${v}.length > 0`;
  if (resolvedType instanceof protobuf.Type) return `${v} !== undefined`;
  if (type === "bool") return v;
  return `${v} !== ${as === "id" ? "0n" : "0"}`;
}

function messageOf({ options }: protobuf.Field, type: protobuf.Type, v: string): string {
  return options?.["(as)"] === "raw" ? `decode(${typeNameOf(type)}, ${v})` : v;
}

/** Returns the expression for the JSON text of a value. */
function textOf(field: protobuf.Field, v: string): string {
  const { type, resolvedType, options } = field;
  if (resolvedType instanceof protobuf.Type) return `${encoderOf(resolvedType)}(${messageOf(field, resolvedType, v)})`;
  if (resolvedType instanceof protobuf.Enum) return `${encoderOf(resolvedType)}(${v})`;
  const quoted = (expression: string): string => `\`"\${${expression}}"\``;
  switch (type) {
    case "int64":
    case "uint64":
      return quoted(v);
    case "bytes":
      return quoted(options?.["(as)"] === "key" ? `btoa(${v})` : `base64Of(${v})`);
    default:
      return `JSON.stringify(${v})`;
  }
}
