/**
 * Writes these files of proto/generated from proto/*.proto: <package>.ts (types and codecs), services.ts (every RPC),
 * json-fields.ts (the messages of the RPCs as the JSON gateway reads them) and json-encoders.ts (how it writes them).
 *
 *   npm run generate         write the files
 *   npm run generate -- --check   exit 1 if they differ from what is there
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import protobuf from "protobufjs";
import { writeGenerated } from "./generated-file.ts";
import { emitJsonEncoders } from "./json-encoders.ts";
import { camel, namespace, packageOf, pascal, typeNameOf } from "./wire-names.ts";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
const protoDir = join(root, "proto");

/** How a type appears in generated code. `size` and `write` get the expression of a value. */
interface Kind {
  readonly isMessage: boolean;
  readonly ts: string;
  readonly zero: string;
  readonly wire: number;
  readonly read: string;
  size(v: string): string;
  write(v: string): string;
}

interface Field {
  readonly name: string;
  readonly id: number;
  readonly kind: Kind;
  readonly repeated: boolean;
  readonly packed: boolean;
  readonly always: boolean;
  readonly oneof: string | undefined;
}

/** `reader` is a method of Reader. `codec` is the end of the names of the functions size... and write... in proto/codec.ts. */
function scalar(ts: string, zero: string, wire: number, reader: string, codec: string): Kind {
  const read = `reader.${reader}()`;
  return {
    isMessage: false,
    ts,
    zero,
    wire,
    read,
    size: (v) => `size${codec}(${v})`,
    write: (v) => `at = write${codec}(${v}, out, at);`,
  };
}

function kindOf(field: protobuf.Field, pkg: string): Kind {
  const as = field.options?.["(as)"] as string | undefined;
  const { resolvedType } = field;
  switch (as === "raw" ? "bytes" : resolvedType instanceof protobuf.Enum ? "int32" : field.type) {
    case "bool":
      return {
        ...scalar("boolean", "false", 0, "bool", ""),
        size: () => "1",
        write: (v) => `out[at++] = ${v} ? 1 : 0;`,
      };
    case "uint32":
      return scalar("number", "0", 0, "uint32", "Uint");
    case "int32":
      return scalar("number", "0", 0, "int32", "Int");
    case "uint64":
      return as === "id" ? scalar("bigint", "0n", 0, "uint64Bits", "Bits") : scalar("number", "0", 0, "uint64", "Uint");
    case "int64":
      return as === "id" ? scalar("bigint", "0n", 0, "int64Bits", "Bits") : scalar("number", "0", 0, "int64", "Int");
    case "string":
      return scalar("string", '""', 2, as === "name" ? "name" : "string", "String");
    case "bytes":
      return as === "key"
        ? scalar("string", '""', 2, "latin1", "Latin1")
        : scalar("Uint8Array", "EMPTY", 2, "bytes", "Bytes");
  }
  if (!(resolvedType instanceof protobuf.Type)) throw new Error(`unknown type ${field.type} of ${field.fullName}`);
  const owner = packageOf(resolvedType);
  const named = (verb: string): string =>
    `${owner === pkg ? "" : `${namespace(owner)}.`}${verb}${pascal(resolvedType.name)}`;
  return {
    isMessage: true,
    ts: named(""),
    zero: "undefined",
    wire: 2,
    read: `reader.message(${named("read")})`,
    size: (v) => `sizeDelimited(${named("size")}(${v}))`,
    write: (v) => `at = writeUint(${named("size")}(${v}), out, at);\n  at = ${named("write")}(${v}, out, at);`,
  };
}

function notZero({ ts, zero }: Kind, v: string): string {
  if (ts === "boolean") return v;
  return ts === "Uint8Array" ? `${v}.length > 0` : `${v} !== ${zero}`;
}

function tagBytes(id: number, wire: number): number[] {
  const bytes: number[] = [];
  let rest = ((id << 3) | wire) >>> 0;
  while (rest >= 0x80) {
    bytes.push((rest & 0x7f) | 0x80);
    rest >>>= 7;
  }
  bytes.push(rest);
  return bytes;
}

function writeTag(id: number, wire: number): string {
  return tagBytes(id, wire)
    .map((byte) => `out[at++] = ${byte};`)
    .join("\n  ");
}

function emitMessage(type: protobuf.Type, pkg: string): string {
  const name = pascal(type.name);
  const fields: Field[] = type.fieldsArray
    .map((field) => ({
      name: camel(field.name),
      id: field.id,
      kind: kindOf(field.resolve(), pkg),
      repeated: field.repeated,
      // Only numbers can be packed. protobufjs reports the default of the file for every field.
      packed: field.repeated && field.packed && kindOf(field, pkg).wire === 0,
      always: field.options?.["(always)"] === true,
      oneof: field.partOf ? camel(field.partOf.name) : undefined,
    }))
    .sort((a, b) => a.id - b.id);
  const out: string[] = [];

  // Most fields of this message are usually missing, so an object with all fields would be mostly empty.
  const isSparse = type.options?.["(sparse)"] === true;
  const given = (kind: Kind, v: string): string =>
    isSparse && !kind.isMessage ? `${v} !== undefined && ${notZero(kind, v)}` : notZero(kind, v);
  const holders: { name: string; type: string; zero: string; optional: boolean }[] = [];
  const seen = new Set<string>();
  for (const field of fields) {
    if (field.oneof) {
      if (seen.has(field.oneof)) continue;
      seen.add(field.oneof);
      const union = fields
        .filter((f) => f.oneof === field.oneof)
        .map((f) => `{ readonly kind: "${f.name}"; readonly value: ${f.kind.ts} }`)
        .join(" | ");
      holders.push({ name: field.oneof, type: `${union} | undefined`, zero: "undefined", optional: false });
    } else if (field.repeated) {
      holders.push({ name: field.name, type: `readonly ${field.kind.ts}[]`, zero: "[]", optional: false });
    } else {
      const ts = isSparse || field.kind.isMessage ? `${field.kind.ts} | undefined` : field.kind.ts;
      holders.push({ name: field.name, type: ts, zero: field.kind.zero, optional: isSparse });
    }
  }

  out.push(`export interface ${name} {`);
  for (const h of holders) out.push(`  readonly ${h.name}${h.optional ? "?" : ""}: ${h.type};`);
  out.push("}");

  const m = holders.length > 0 ? "m" : "_m";
  const isShared = type.options?.["(shared)"] === true;
  if (isShared) {
    const isFixed = fields.every((f) => !f.repeated && !f.oneof && f.kind.wire === 0);
    if (!isFixed) throw new Error(`${name} is (shared), and may have more bytes than are kept`);
    // A varint has at most ten bytes, and the tag of a field below 16 has one.
    out.push(`let last${name}: ${name} | undefined;`, `let last${name}Bytes = 0;`);
    out.push(`const last${name}Buffer = Buffer.alloc(${fields.length * 12});`);
  }
  out.push(`export function size${name}(${m}: ${name}): number {`);
  if (isShared) {
    out.push(
      `  if (m !== last${name}) {`,
      `    last${name} = undefined;`,
      `    last${name}Bytes = writeFields${name}(m, last${name}Buffer, 0);`,
    );
    out.push(`    last${name} = m;`, "  }", `  return last${name}Bytes;`);
  } else if (fields.length === 0) out.push("  return 0;");
  else {
    out.push("  let size = 0;");
    for (const f of fields) {
      const tag = tagBytes(f.id, f.packed ? 2 : f.kind.wire).length;
      if (f.oneof) {
        out.push(`  if (m.${f.oneof}?.kind === "${f.name}") size += ${tag} + ${f.kind.size(`m.${f.oneof}.value`)};`);
      } else if (f.repeated && f.packed) {
        out.push(`  if (m.${f.name}.length > 0) {`, "    let packed = 0;");
        out.push(`    for (const v of m.${f.name}) packed += ${f.kind.size("v")};`);
        out.push(`    size += ${tag} + sizeDelimited(packed);`, "  }");
      } else if (f.repeated) {
        out.push(`  for (const v of m.${f.name}) size += ${tag} + ${f.kind.size("v")};`);
      } else if (f.always && f.kind.isMessage) {
        const inner = f.kind.size(`m.${f.name}`).replace("(", `(m.${f.name} === undefined ? 0 : `);
        out.push(`  size += ${tag} + ${inner};`);
      } else if (f.always) {
        out.push(`  size += ${tag} + ${f.kind.size(`m.${f.name}`)};`);
      } else {
        out.push(`  if (${given(f.kind, `m.${f.name}`)}) size += ${tag} + ${f.kind.size(`m.${f.name}`)};`);
      }
    }
    out.push("  return size;");
  }
  out.push("}");

  const [outName, startName] = fields.length === 0 ? ["_out", "at"] : ["out", "start"];
  if (isShared) {
    out.push(`export function write${name}(m: ${name}, out: Buffer, start: number): number {`);
    out.push(`  const bytes = size${name}(m);`);
    out.push(`  for (let i = 0; i < bytes; i++) out[start + i] = last${name}Buffer[i] as number;`);
    out.push("  return start + bytes;", "}");
  }
  const writer = isShared ? `function writeFields${name}` : `export function write${name}`;
  out.push(`${writer}(${m}: ${name}, ${outName}: Buffer, ${startName}: number): number {`);
  if (fields.length === 0) out.push("  return at;");
  else {
    out.push("  let at = start;");
    for (const f of fields) {
      const tag = writeTag(f.id, f.packed ? 2 : f.kind.wire);
      if (f.oneof) {
        out.push(`  if (m.${f.oneof}?.kind === "${f.name}") {`, `  ${tag}`);
        out.push(`  ${f.kind.write(`m.${f.oneof}.value`)}`, "  }");
      } else if (f.repeated && f.packed) {
        out.push(`  if (m.${f.name}.length > 0) {`, `  ${tag}`, "    let packed = 0;");
        out.push(`    for (const v of m.${f.name}) packed += ${f.kind.size("v")};`);
        out.push("    at = writeUint(packed, out, at);");
        out.push(`    for (const v of m.${f.name}) { ${f.kind.write("v")} }`, "  }");
      } else if (f.repeated) {
        out.push(`  for (const v of m.${f.name}) {`, `  ${tag}`, `  ${f.kind.write("v")}`, "  }");
      } else if (f.always && f.kind.isMessage) {
        out.push(`  ${tag}`, `  if (m.${f.name} === undefined) out[at++] = 0;`, "  else {");
        out.push(`  ${f.kind.write(`m.${f.name}`)}`, "  }");
      } else if (f.always) {
        out.push(`  ${tag}`, `  ${f.kind.write(`m.${f.name}`)}`);
      } else {
        out.push(`  if (${given(f.kind, `m.${f.name}`)}) {`, `  ${tag}`, `  ${f.kind.write(`m.${f.name}`)}`, "  }");
      }
    }
    out.push("  return at;");
  }
  out.push("}");

  out.push(`export function read${name}(reader: Reader, end: number): ${name} {`);
  const present = holders.filter((h) => !h.optional);
  const zeros = present.map((h) => `${h.name}: ${h.zero}`);
  if (isSparse) out.push(`  const m: { -readonly [K in keyof ${name}]: ${name}[K] } = { ${zeros.join(", ")} };`);
  for (const h of isSparse ? [] : holders) {
    const field = fields.find((f) => f.name === h.name && f.repeated);
    if (field) out.push(`  const ${h.name}: ${field.kind.ts}[] = [];`);
    else out.push(`  let ${h.name}: ${h.type} = ${h.zero};`);
  }
  out.push("  while (reader.position < end) {", "    const tag = reader.tag(end);");
  if (fields.length === 0) out.push("    reader.skip(tag);");
  else {
    out.push("    switch (tag >>> 3) {");
    for (const f of fields) {
      out.push(`      case ${f.id}:`);
      if (f.repeated && f.kind.wire === 0) {
        out.push("        if ((tag & 7) === 2) {", "          const packedEnd = reader.limit();");
        out.push(`          while (reader.position < packedEnd) ${f.name}.push(${f.kind.read});`);
        out.push("        } else {", "          reader.expect(tag, 0);");
        out.push(`          ${f.name}.push(${f.kind.read});`, "        }");
      } else {
        out.push(`        reader.expect(tag, ${f.kind.wire});`);
        if (f.oneof) out.push(`        ${f.oneof} = { kind: "${f.name}", value: ${f.kind.read} };`);
        else if (f.repeated) out.push(`        ${f.name}.push(${f.kind.read});`);
        else out.push(`        ${isSparse ? "m." : ""}${f.name} = ${f.kind.read};`);
      }
      out.push("        break;");
    }
    out.push("      default:", "        reader.skip(tag);", "    }");
  }
  out.push("  }");
  out.push(isSparse ? "  return m;" : `  return { ${holders.map((h) => h.name).join(", ")} };`, "}");

  out.push(`export const ${name}: Codec<${name}> = {`);
  out.push(`  create: (init = {}) => ({ ${[...zeros, "...init"].join(", ")} }),`);
  out.push(`  size: size${name},`, `  write: write${name},`, `  read: read${name},`, "};", "");
  return out.join("\n");
}

function emitEnum(item: protobuf.Enum, prefix: string): string {
  const rows = Object.entries(item.values).map(([key, value]) => `  ${key}: ${value},`);
  return [`export const ${prefix}${item.name} = {`, ...rows, "} as const;", ""].join("\n");
}

/** The messages that requests and responses contain, with the names and types that protobuf's JSON format needs. */
function emitJsonFields(): string {
  const rows: string[] = [];
  const methods: string[] = [];
  const seen = new Set<string>();
  const add = (type: protobuf.Type): void => {
    const name = typeNameOf(type);
    if (seen.has(name)) return;
    seen.add(name);
    const fields = type.fieldsArray.map((field) => {
      field.resolve();
      const { resolvedType } = field;
      if (resolvedType instanceof protobuf.Type) add(resolvedType);
      return `    ${JSON.stringify(jsonFieldOf(field))},`;
    });
    rows.push(`  "${name}": [`, ...fields, "  ],");
  };
  for (const service of servicesOf(pbRoot)) {
    for (const method of service.methodsArray) {
      method.resolve();
      const types = [method.resolvedRequestType, method.resolvedResponseType] as protobuf.Type[];
      for (const type of types) add(type);
      const path = `/${packageOf(service)}.${service.name}/${method.name}`;
      methods.push(`  "${path}": ${JSON.stringify(types.map(typeNameOf))},`);
    }
  }
  return (
    `${HEADER}import type { JsonField } from "../json-field.ts";\n\n` +
    `export const jsonFields: Readonly<Record<string, readonly JsonField[]>> = {\n${rows.join("\n")}\n};\n\n` +
    "/** The names of request and response, by the path of the method. */\n" +
    `export const jsonMethods: Readonly<Record<string, readonly [string, string]>> = {\n${methods.join("\n")}\n};\n`
  );
}

function servicesOf(ns: protobuf.NamespaceBase): protobuf.Service[] {
  return ns.nestedArray.flatMap((item) => {
    if (item instanceof protobuf.Service) return [item];
    return item instanceof protobuf.Namespace ? servicesOf(item) : [];
  });
}

function jsonFieldOf(field: protobuf.Field): object {
  const { resolvedType, options } = field;
  const as = options?.["(as)"] as string | undefined;
  return {
    name: camel(field.name),
    json: field.name,
    ...(field.repeated && { repeated: true }),
    ...(field.partOf && { oneof: camel(field.partOf.name) }),
    ...(resolvedType instanceof protobuf.Enum
      ? { type: "enum", values: resolvedType.values }
      : resolvedType instanceof protobuf.Type
        ? { type: as === "raw" ? "encoded" : "message", message: typeNameOf(resolvedType) }
        : { type: field.type === "bytes" && as === "key" ? "key" : field.type, ...(as === "id" && { big: true }) }),
  };
}

const pbRoot = new protobuf.Root();
pbRoot.resolvePath = (_origin, target) => (target.startsWith("/") ? target : join(protoDir, target));
for (const file of readdirSync(protoDir)
  .filter((f) => f.endsWith(".proto"))
  .sort()) {
  pbRoot.loadSync(join(protoDir, file), { keepCase: true });
}
pbRoot.resolveAll();

const HEADER = "// Made by scripts/generate/generate-wire.ts from proto/*.proto. Do not edit.\n";
const files = new Map<string, string>();
const rpcs: string[] = [];
const rpcImports = new Set<string>();

function visit(ns: protobuf.NamespaceBase, pkg: string): void {
  const types: string[] = [];
  const enums: string[] = [];
  for (const item of ns.nestedArray) {
    if (item instanceof protobuf.Type) {
      for (const nested of item.nestedArray) {
        if (nested instanceof protobuf.Enum) enums.push(emitEnum(nested, item.name));
      }
      types.push(emitMessage(item, pkg));
    } else if (item instanceof protobuf.Enum) enums.push(emitEnum(item, ""));
    else if (item instanceof protobuf.Service) emitService(item, pkg);
    else if (item instanceof protobuf.Namespace) visit(item, pkg === "" ? item.name : `${pkg}.${item.name}`);
  }
  if (types.length === 0) return;
  const body = [...enums, ...types].join("\n");
  const used = ["sizeDelimited", "sizeBytes", "sizeLatin1", "sizeString", "sizeUint", "sizeInt", "sizeBits"]
    .concat(["writeBytes", "writeLatin1", "writeString", "writeUint", "writeInt", "writeBits", "EMPTY"])
    .filter((helper) => new RegExp(`\\b${helper}\\b`).test(body));
  const imports = [
    'import type { Codec, Reader } from "../codec.ts";',
    used.length ? `import { ${used.join(", ")} } from "../codec.ts";` : "",
    ...[...new Set([...body.matchAll(/\b([a-z][a-z0-9]*(?:pb|health))\.[A-Za-z]/g)].map((match) => match[1] as string))]
      .filter((other) => other !== namespace(pkg))
      .map((other) => `import * as ${other} from "./${other}.ts";`),
  ].filter(Boolean);
  files.set(`${namespace(pkg)}.ts`, `${HEADER}${imports.join("\n")}\n\n${body}`);
}

function emitService(service: protobuf.Service, pkg: string): void {
  for (const method of service.methodsArray) {
    method.resolve();
    const request = method.resolvedRequestType as protobuf.Type;
    const response = method.resolvedResponseType as protobuf.Type;
    for (const type of [request, response]) rpcImports.add(namespace(packageOf(type)));
    const stream = method.requestStream ? "bidi" : method.responseStream ? "serverStream" : "unary";
    rpcs.push(
      `  ${service.name}${method.name}: { service: "${pkg}.${service.name}", method: "${method.name}", ` +
        `path: "/${pkg}.${service.name}/${method.name}", stream: "${stream}", ` +
        `request: ${typeNameOf(request)}, response: ${typeNameOf(response)} },`,
    );
  }
}

visit(pbRoot, "");
files.set("json-fields.ts", emitJsonFields());
files.set("json-encoders.ts", HEADER + emitJsonEncoders(servicesOf(pbRoot)));
files.set(
  "services.ts",
  `${HEADER}${[...rpcImports]
    .sort()
    .map((name) => `import * as ${name} from "./${name}.ts";`)
    .join("\n")}\n\n` +
    `/** Every RPC of the public API: its path, its stream shape and the codecs of both directions. */\nexport const rpcs = {\n${rpcs.join("\n")}\n} as const;\n`,
);

mkdirSync(join(protoDir, "generated"), { recursive: true });
const biome = join(root, "node_modules", ".bin", "biome");
for (const [name, input] of files) {
  const file = `proto/generated/${name}`;
  writeGenerated(
    file,
    execFileSync(biome, ["format", `--stdin-file-path=${file}`], { input, encoding: "utf8", cwd: root }),
  );
}
