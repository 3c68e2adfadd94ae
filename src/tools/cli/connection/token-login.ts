import { type Credentials, Login } from "../../../client/login.ts";

/** The value of --auth-jwt-token. */
export interface Token {
  readonly token: string;
}

/** Sends a token that the user has got elsewhere. If a member refuses the token, the request fails. */
export class TokenLogin extends Login {
  readonly #credentials: Credentials;

  constructor({ token }: Token) {
    super(undefined);
    this.#credentials = { anyMember: { token }, withLeader: { token, hasleader: "true" } };
  }

  override get current(): Credentials {
    return this.#credentials;
  }
}
