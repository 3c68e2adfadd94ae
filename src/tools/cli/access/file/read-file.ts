/** Reads a file of roles and users. Errors name a line, and quote no unknown text, which could be a password. */
import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, type ParsedNode, Parser } from "yaml";
import type { Permission } from "../../../../../proto/generated/authpb.ts";
import { keyBytes, keyText, OPEN, wireRange } from "../../../../client/key-range.ts";
import {
  checkedText,
  documentsIn,
  isMissing,
  isPlain,
  refuseAmbiguous,
  scalarBytes,
} from "../../key-files/yaml-import.ts";
import { textOf } from "../../terminal/text.ts";
import { LEVELS, ROOT } from "./policy.ts";

export interface FilePermission extends Permission {
  readonly line: number;
  /** Set if the file writes the range as a prefix. */
  readonly prefix?: string;
}

export interface FileUser {
  readonly line: number;
  readonly roles: readonly { readonly name: string; readonly line: number }[];
  readonly login: { readonly field: string; readonly value: string; readonly line: number } | undefined;
}

export interface PolicyFile {
  readonly roles: ReadonlyMap<string, readonly FilePermission[]>;
  readonly users: ReadonlyMap<string, FileUser>;
}

/** A node, and the line of its field or item. */
interface Value {
  readonly node: ParsedNode | null;
  readonly line: number;
}

export const LOGIN_ADVICE = 'Write "password-file: PATH", "password-env: NAME" or "no-password: true".';
const LOGINS = ["password-file", "password-env", "no-password"];
const RANGES = ["prefix", "key", "from-key", "from", "to"];
const INDENT = "Indent the entries of one map or list alike";
const ADVICE = {
  BAD_INDENT: `${INDENT}, and close each bracket.`,
  BLOCK_AS_IMPLICIT_KEY: `${INDENT}, and put a value that contains ": " in quotes.`,
};

const wrong = ({ line }: { readonly line: number }, what: string): Error => new Error(`Line ${line} has ${what}`);

export function readPolicyFile(source: string): PolicyFile {
  const text = checkedText(source);
  const lines = new LineCounter();
  const lineAt = (offset: number): number => lines.linePos(Math.min(offset, text.length - 1)).line;
  const documents = [...documentsIn(new Parser(lines.addNewLine).parse(text), text.length, lineAt, ADVICE)];
  const [document, second] = documents.filter(({ contents }) => contents !== null && !isMissing(contents));
  if (document === undefined)
    throw new Error('The file is empty. It needs "roles:" and "users:", as after `auth dump`.');
  if (second !== undefined) throw wrong({ line: lineAt(second.range[0]) }, "a second document. Remove the --- or ...");
  return new PolicyReader(text, document, lineAt).read();
}

class PolicyReader {
  readonly #text: string;
  readonly #document: Document.Parsed;
  readonly #lineAt: (offset: number) => number;

  constructor(text: string, document: Document.Parsed, lineAt: (offset: number) => number) {
    this.#text = text;
    this.#document = document;
    this.#lineAt = lineAt;
  }

  read(): PolicyFile {
    const top = this.#fields(this.#value(this.#document.contents as ParsedNode), ["roles", "users"]);
    const section = (name: string) => {
      const value = top.get(name);
      return value === undefined ? [] : [...this.#map(value, `a name and a colon for each of the ${name}, or {}`)];
    };
    return {
      roles: new Map(section("roles").map(([name, value]) => [name, this.#role(name, value)])),
      users: new Map(section("users").map(([name, value]) => [name, this.#user(value)])),
    };
  }

  #role(name: string, value: Value): FilePermission[] {
    const items = this.#list(value, '"- allow: read" and "prefix: /app/"');
    if (name === ROOT && items.length > 0)
      throw wrong(value, "permissions for the role root, which always allows everything. Remove them.");
    return items.map((item) => this.#permission(item));
  }

  #permission(item: Value): FilePermission {
    const fields = this.#fields(item, ["allow", ...RANGES]);
    const allow = fields.get("allow");
    const permType = allow === undefined ? -1 : LEVELS.indexOf(this.#bytes(allow).toLowerCase());
    if (permType === -1) throw wrong(allow ?? item, 'no valid "allow". Write "allow: read", write or readwrite.');
    const names = RANGES.filter((name) => fields.has(name));
    const values = names.map((name) => fields.get(name) as Value);
    const [key = "", end = ""] = values.map((value) => this.#bytes(value, true));
    const common = { permType, line: (values[0] ?? item).line };
    switch (names.join()) {
      case "prefix":
        return { ...common, ...wireRange({ prefix: keyBytes(key) }), prefix: keyText(key) };
      case "from-key":
        return { ...common, ...wireRange({ from: keyBytes(key) }) };
      case "key":
        if (key === "") throw wrong(common, 'an empty key. For all keys, write from-key: "".');
        return { ...common, key, rangeEnd: "" };
      case "from,to":
        if (end <= (key || OPEN)) throw wrong(common, 'a range without keys. "to" must come after "from".');
        return { ...common, key: key || OPEN, rangeEnd: end };
      default:
        throw wrong(item, 'a permission that needs exactly one of "prefix", "key", "from-key", or "from" with "to".');
    }
  }

  #user(user: Value): FileUser {
    const fields = this.#fields(user, ["roles", ...LOGINS]);
    const held = fields.get("roles");
    if (held === undefined) throw wrong(user, 'a user without "roles". Write "roles: [NAME]", or "roles: []".');
    const roles = this.#list(held, "[reader, writer]").map((item) => ({ name: this.#name(item), line: item.line }));
    const [login, second] = [...fields]
      .filter(([field]) => field !== "roles")
      .map(([field, value]) => ({ field, value: this.#name(value), line: value.line }))
      .filter(({ field, value }) => field !== "no-password" || !/^(false|no)$/i.test(value));
    if (second !== undefined) throw wrong(second, `a second field for the password. Keep only one.`);
    if (login?.field === "no-password" && !/^(true|yes)$/i.test(login.value))
      throw wrong(login, `a value that is neither true nor false. ${LOGIN_ADVICE}`);
    return { line: user.line, roles, login };
  }

  #value(node: ParsedNode, line = this.#lineAt(node.range[0])): Value {
    if (!isAlias(node)) return { node, line };
    const target = node.resolve(this.#document) as ParsedNode | undefined;
    if (target === undefined) throw wrong({ line }, "an alias (*) without an anchor. Put a text with * in quotes.");
    return { node: target, line };
  }

  #map(value: Value, content: string): Map<string, Value> {
    if (!isMap(value.node)) throw wrong(value, `no map. Write ${content}.`);
    const entries = new Map<string, Value>();
    for (const item of value.node.items) {
      const key = this.#value(item.key);
      if (isPlain(item.key, "<<")) throw wrong(key, "<<, which merges maps in YAML. Write each entry out.");
      const name = this.#name(key);
      const first = entries.get(name);
      if (first !== undefined) throw wrong(key, `the same name as line ${first.line}. Remove one of the two.`);
      entries.set(name, item.value === null ? { node: null, line: key.line } : this.#value(item.value, key.line));
    }
    return entries;
  }

  #fields(value: Value, known: readonly string[]): Map<string, Value> {
    const fields = this.#map(value, `fields with a colon and a space: ${known.join(", ")}`);
    for (const [name, field] of fields) {
      if (name === "password") throw wrong(field, `a password, which does not belong in this file. ${LOGIN_ADVICE}`);
      if (!known.includes(name))
        throw wrong(field, `an unknown field. Check its indentation, or use: ${known.join(", ")}.`);
    }
    return fields;
  }

  #list(value: Value, example: string): Value[] {
    if (!isSeq(value.node)) throw wrong(value, `no list. Write items such as ${example}, or [] for none.`);
    return value.node.items.map((item) => this.#value(item));
  }

  #bytes(value: Value, isKey = false): string {
    const { node } = value;
    if (node === null || isMissing(node) || isPlain(node, "null") || isPlain(node, "~"))
      throw wrong(value, "no value. Put a text that begins with # or & in quotes, and also null and ~.");
    if (!isScalar(node)) throw wrong(value, "a list or a map where one text belongs.");
    const mistake = (what: string): Error => wrong(value, what);
    if (isKey) refuseAmbiguous(node, this.#text, mistake);
    return scalarBytes(node, mistake);
  }

  #name(value: Value): string {
    const name = textOf(this.#bytes(value));
    if (!name) throw wrong(value, "a name that is empty, or is no text in UTF-8.");
    return name;
  }
}
