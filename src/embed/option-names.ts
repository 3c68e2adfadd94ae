/** Returns the option for a flag, such as dataDir for data-dir. */
export function optionOf(flag: string): string {
  return flag.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
}

/** Returns the flag for an option. */
export function flagOfOption(option: string): string {
  return option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}
