import { AbstractStartedContainer, GenericContainer, Wait } from "testcontainers";
import { type Client, type ConnectOptions, connectTo } from "../client/client.ts";

const CLIENT_PORT = 2379;

/** A member in a container of its own, which is a cluster of one. `image` is built from the Dockerfile of Quorate. */
export class QuorateContainer extends GenericContainer {
  constructor(image: string) {
    super(image);
    this.withEnvironment({ ALLOW_NONE_AUTHENTICATION: "yes" });
    this.withExposedPorts(CLIENT_PORT);
    this.withWaitStrategy(Wait.forHttp("/readyz", CLIENT_PORT));
  }

  /** Resolves when the member serves clients. */
  override async start(): Promise<StartedQuorateContainer> {
    return new StartedQuorateContainer(await super.start());
  }
}

export class StartedQuorateContainer extends AbstractStartedContainer {
  /** The URL for clients on this machine. */
  get endpoint(): string {
    return `http://${this.getHost()}:${this.getMappedPort(CLIENT_PORT)}`;
  }

  connect(options: Omit<ConnectOptions, "endpoints"> = {}): Client {
    return connectTo(this.endpoint, options);
  }
}
