/** Prints a declaration as a user of the library sees it: without bodies, private members, and members marked `@internal`. */
import * as ast from "typescript/unstable/ast";
import type { Checker } from "typescript/unstable/sync";

const WIDTH = 120;

type Callable = ast.FunctionDeclaration | ast.MethodDeclaration | ast.ConstructorDeclaration;

/** Returns the documentation comment before a node, with its delimiters, or "". */
export function commentOf(node: ast.Node): string {
  const owner = ast.isVariableDeclaration(node) ? node.parent.parent : node;
  const before = owner.getSourceFile().text.slice(owner.pos, owner.getStart());
  return /\/\*\*(?:(?!\*\/).)*\*\/(?=\s*$)/s.exec(before)?.[0] ?? "";
}

export class DeclarationPrinter {
  /** The names of the types that the printed declarations refer to. */
  readonly references: ast.Node[] = [];
  readonly #checker: Checker;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** `isTypeOnly`: programs cannot import the value, so they cannot call a constructor or a static method. */
  print(node: ast.Node, isTypeOnly: boolean): string {
    if (ast.isClassDeclaration(node)) return this.#class(node, isTypeOnly);
    if (ast.isFunctionDeclaration(node)) return this.#signature(`function ${node.name?.text}`, node, "");
    if (ast.isVariableDeclaration(node)) return `const ${node.name.getText()}: ${this.#typeOf(node)};`;
    if (ast.isInterfaceDeclaration(node) || ast.isTypeAliasDeclaration(node)) {
      return this.#text(node)
        .replace(/^export /, "")
        .replaceAll(/ +$/gm, "");
    }
    throw unsupported(node);
  }

  #class(node: ast.ClassDeclaration, isTypeOnly: boolean): string {
    const heritage = (node.heritageClauses ?? []).map((clause) => ` ${this.#text(clause)}`).join("");
    const members = node.members
      .filter((member) => isPublic(member, isTypeOnly) && !implementsOverloads(member, node))
      .flatMap((member) => [commentOf(member), this.#member(member)])
      .filter((text) => text !== "");
    const head = `class ${node.name?.text}${this.#typeParameters(node)}${heritage}`;
    return `${head} {\n${members.map((text) => `  ${text}\n`).join("")}}`;
  }

  #member(node: ast.Node): string {
    const modifiers = modifiersOf(node).filter((word) => word === "static" || word === "readonly");
    const named = (name: ast.Node): string => [...modifiers, name.getText()].join(" ");
    if (ast.isConstructorDeclaration(node)) return this.#signature("constructor", node, "  ");
    if (ast.isMethodDeclaration(node)) return this.#signature(named(node.name), node, "  ");
    if (ast.isPropertyDeclaration(node)) return `${named(node.name)}: ${this.#typeOf(node)};`;
    if (ast.isGetAccessorDeclaration(node)) return `get ${named(node.name)}(): ${this.#typeOf(node)};`;
    throw unsupported(node);
  }

  #signature(name: string, node: Callable, indent: string): string {
    if (node.type === undefined && !ast.isConstructorDeclaration(node)) throw unsupported(node, "has no return type");
    const head = `${name}${this.#typeParameters(node)}(`;
    const parameters = node.parameters.map((parameter) => this.#parameter(parameter));
    const tail = node.type === undefined ? ");" : `): ${this.#text(node.type)};`;
    const line = head + parameters.join(", ") + tail;
    if (indent.length + line.length <= WIDTH) return line;
    return [head, ...parameters.map((text) => `  ${text},`), tail].join(`\n${indent}`);
  }

  #parameter(node: ast.ParameterDeclaration): string {
    const type = this.#typeOf(node);
    const isOptional = node.questionToken !== undefined || node.initializer !== undefined;
    // A destructured parameter has no name of its own.
    const substitute = !isOptional && /^[A-Z][a-z]+$/.test(type) ? type.toLowerCase() : "options";
    const name = ast.isIdentifier(node.name) ? node.name.text : substitute;
    return `${node.dotDotDotToken === undefined ? "" : "..."}${name}${isOptional ? "?" : ""}: ${type}`;
  }

  #typeParameters({ typeParameters }: Callable | ast.ClassDeclaration): string {
    return typeParameters === undefined ? "" : `<${typeParameters.map((each) => this.#text(each)).join(", ")}>`;
  }

  #typeOf(node: ast.Node & { readonly type?: ast.TypeNode | undefined }): string {
    if (node.type !== undefined) return this.#text(node.type);
    const inferred = this.#checker.getTypeAtLocation(node);
    if (inferred === undefined) throw unsupported(node, "has no type");
    return this.#checker.typeToString(inferred);
  }

  /** The source text of a node. The reader cannot see the constant behind `keyof typeof`, so its keys are listed. */
  #text(node: ast.Node): string {
    if (ast.isTypeNode(node) && /^(\w+<)?keyof typeof /.test(node.getText())) return this.#alternatives(node);
    if (ast.isTypeReferenceNode(node)) this.references.push(node.typeName);
    if (ast.isExpressionWithTypeArguments(node)) this.references.push(node.expression);
    const source = node.getSourceFile().text;
    let text = "";
    let position = node.getStart();
    node.forEachChild((child) => {
      text += source.slice(position, child.getStart()) + this.#text(child);
      position = child.end;
    });
    return text + source.slice(position, node.end);
  }

  #alternatives(node: ast.TypeNode): string {
    const type = this.#checker.getTypeFromTypeNode(node);
    if (!type?.isUnionType()) throw unsupported(node, "is not a union");
    const names = type.getTypes().map((each) => this.#checker.typeToString(each));
    return names.join(" | ").length < WIDTH / 2 ? names.join(" | ") : names.map((name) => `\n  | ${name}`).join("");
  }
}

function modifiersOf(node: ast.Node & { readonly modifiers?: readonly ast.Node[] }): string[] {
  return (node.modifiers ?? []).map((modifier) => modifier.getText());
}

function isPublic(member: ast.Node & { readonly name?: ast.Node }, isTypeOnly: boolean): boolean {
  const modifiers = modifiersOf(member);
  if (member.name?.getText().startsWith("#") || commentOf(member).includes("@internal")) return false;
  if (modifiers.includes("private") || modifiers.includes("protected")) return false;
  return !(isTypeOnly && (modifiers.includes("static") || ast.isConstructorDeclaration(member)));
}

function implementsOverloads(member: ast.Node, { members }: ast.ClassDeclaration): boolean {
  if (!ast.isMethodDeclaration(member) || member.body === undefined) return false;
  const name = member.name.getText();
  return members.some((other) => ast.isMethodDeclaration(other) && !other.body && other.name.getText() === name);
}

function unsupported(node: ast.Node, reason = "is an unknown kind of declaration"): Error {
  const [start] = node.getText().split("\n");
  return new Error(`${node.getSourceFile().fileName}: the API reference cannot show \`${start}\`, which ${reason}`);
}
