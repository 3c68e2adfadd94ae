import koffi from "koffi";

const [AF_UNIX, SOCK_DGRAM, MSG_DONTWAIT] = [1, 2, 0x40];
const MAX_BYTES = 65_536;

/** A Unix socket that receives datagrams, as systemd has one. */
export class DatagramReceiver {
  readonly #fd: number;
  readonly #libc = koffi.load(null);
  readonly #recv = this.#libc.func("intptr_t recv(int fd, _Out_ uint8_t *data, size_t length, int flags)");

  /** `path` is a file that does not exist yet, or an abstract name after an `@`. */
  constructor(path: string) {
    const name = Buffer.from(path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`);
    const address = Buffer.concat([Buffer.from(new Uint16Array([AF_UNIX as number]).buffer), name]);
    this.#fd = this.#libc.func("int socket(int, int, int)")(AF_UNIX, SOCK_DGRAM, 0);
    const result = this.#libc.func("int bind(int, const void *, uint32_t)")(this.#fd, address, address.length);
    if (result !== 0) throw new Error(`cannot bind ${path}: errno ${koffi.errno()}`);
  }

  /** Returns the datagrams that have arrived since the last call. */
  take(): string[] {
    const found: string[] = [];
    const data = Buffer.alloc(MAX_BYTES);
    for (;;) {
      const length = Number(this.#recv(this.#fd, data, data.length, MSG_DONTWAIT));
      if (length < 0) return found;
      found.push(data.toString("utf8", 0, length));
    }
  }

  close(): void {
    this.#libc.func("int close(int)")(this.#fd);
  }
}
