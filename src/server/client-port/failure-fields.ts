export function failureFields(thrown: unknown): { readonly error: string; readonly stacktrace: string | undefined } {
  return { error: String(thrown), stacktrace: thrown instanceof Error ? thrown.stack : undefined };
}
