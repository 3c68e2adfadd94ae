export interface Position {
  readonly file: string;
  readonly line: number;
}

/** The modules of the bundle that contains this file, each with the line before its first one. See scripts/build/program.mjs. */
declare const BUNDLED_MODULES: readonly Position[] | undefined;

const bundled = typeof BUNDLED_MODULES === "undefined" ? [] : BUNDLED_MODULES;

/** Returns the module and its line for a position in the member's bundle. Other positions are returned unchanged. */
export function inModule({ file, line }: Position, modules = bundled): Position {
  const module = /[\\/]serve\.js$/.test(file) ? modules.findLast((candidate) => candidate.line < line) : undefined;
  return module === undefined ? { file, line } : { file: module.file, line: line - module.line };
}
