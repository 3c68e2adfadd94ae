/** Like `URL.canParse`, which in Node 20 refuses host names such as bücher.example once its caller is optimized. */
export function isUrl(text: string): boolean {
  try {
    new URL(text);
    return true;
  } catch {
    return false;
  }
}
