/** Chooses among the URLs of a member. Uses the same URL until it fails. */
export class UrlPicker {
  #urls: readonly string[];
  #at = 0;

  constructor(urls: readonly string[]) {
    this.#urls = urls;
  }

  update(urls: readonly string[]): void {
    if (urls.length === this.#urls.length && urls.every((url, i) => url === this.#urls[i])) return;
    this.#urls = urls;
    this.#at = 0;
  }

  /** Returns "" if the member has no URL. */
  current(): string {
    return this.#urls[this.#at] ?? "";
  }

  /** Returns all URLs, beginning with the current one. */
  inOrder(): readonly string[] {
    return [...this.#urls.slice(this.#at), ...this.#urls.slice(0, this.#at)];
  }

  /** No effect if `url` is no longer the current one. */
  failed(url: string): void {
    if (url === this.#urls[this.#at]) this.#at = (this.#at + 1) % this.#urls.length;
  }
}
