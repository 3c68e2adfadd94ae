import { getSystemErrorMap } from "node:util";
import { loadKoffi } from "../process/koffi.ts";

/** The values of Linux. */
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0o2000000;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
/** Length of `sun_path`. */
const MAX_PATH_BYTES = 108;

/** Sends datagrams to a Unix socket. Node.js has no such sockets, so this calls the C library of the process. */
export interface UnixDatagrams {
  /** Never blocks. Throws a system error with a code, for example EAGAIN if the receiver's queue is full. */
  send(data: Buffer): void;
}

/** `path` is a file, or the name of an abstract socket after an `@`. Rejects if this system has no such sockets. */
export async function openUnixDatagrams(path: string): Promise<UnixDatagrams> {
  const address = addressOf(path);
  if (process.platform !== "linux") throw new Error(`datagrams to a Unix socket need Linux, not ${process.platform}`);
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const socket = libc.func("int socket(int domain, int type, int protocol)");
  const sendto = libc.func(
    "intptr_t sendto(int fd, const void *data, size_t length, int flags, const void *address, uint32_t size)",
  );
  const fd = Number(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (fd < 0) throw systemError("socket", path, koffi.errno());
  return {
    send(data) {
      const sent = Number(sendto(fd, data, data.length, MSG_DONTWAIT | MSG_NOSIGNAL, address, address.length));
      if (sent < 0) throw systemError("sendto", path, koffi.errno());
    },
  };
}

/** Encodes a `sockaddr_un`. An abstract name begins with a zero byte and has no end mark. */
function addressOf(path: string): Buffer {
  const isAbstract = path.startsWith("@");
  if (!isAbstract && !path.startsWith("/")) {
    throw new Error(`${path} is no Unix socket: it must begin with / or, for an abstract socket, with @`);
  }
  const name = Buffer.from(isAbstract ? `\0${path.slice(1)}` : `${path}\0`);
  if (name.length > MAX_PATH_BYTES) throw new Error(`the path of a Unix socket has fewer than 108 bytes: ${path}`);
  // In the byte order of this machine.
  const family = Buffer.from(Uint16Array.of(AF_UNIX).buffer);
  return Buffer.concat([family, name]);
}

function systemError(call: string, path: string, errno: number): NodeJS.ErrnoException {
  const [code, text] = getSystemErrorMap().get(-errno) ?? [`errno ${errno}`, "unknown error"];
  return Object.assign(new Error(`${code}: ${text}, ${call} ${path}`), { code, errno: -errno, syscall: call, path });
}
