import { renameSync } from "node:fs";
import type { Certificate } from "../../support/certificates.ts";
import { Certificates } from "../../support/secure-cluster.ts";

/** The credentials of the instances, in a file that they read for each login and each connection. */
export class Secrets {
  readonly certificates = new Certificates();
  readonly file = this.certificates.path("greeter.json");
  readonly revocations = this.certificates.files.text("revoked.crl", this.certificates.authority.revoke());
  password = "first";
  #certificate = this.#issue();
  readonly #revoked: Certificate[] = [];

  constructor() {
    this.#save();
  }

  setPassword(password: string): void {
    this.password = password;
    this.#save();
  }

  /** The members refuse the former certificate from then on. */
  renewCertificate(): void {
    this.#revoked.push(this.#certificate);
    this.#certificate = this.#issue();
    this.#save();
    this.#replace(this.revocations, this.certificates.authority.revoke(...this.#revoked));
  }

  #issue(): Certificate {
    return this.certificates.authority.issue("an instance", "clientAuth");
  }

  #save(): void {
    const { cert, key } = this.#certificate;
    const tls = { ca: this.certificates.authority.cert, cert, key };
    this.#replace(this.file, JSON.stringify({ user: { name: "greeter", password: this.password }, tls }));
  }

  #replace(file: string, content: string): void {
    renameSync(this.certificates.files.text("next", content), file);
  }
}
