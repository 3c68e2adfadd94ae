/** A service with OpenTelemetry's SDK. It prints its spans as JSON. `load` returns the client library. */
const { context, propagation, trace } = require("@opentelemetry/api");
const { registerInstrumentations } = require("@opentelemetry/instrumentation");
const { GrpcInstrumentation } = require("@opentelemetry/instrumentation-grpc");
const { NodeTracerProvider } = require("@opentelemetry/sdk-trace-node");
const { setTimeout: pause } = require("node:timers/promises");

const started = [];
const recorder = { onStart: (span) => started.push(span), onEnd: () => undefined };
new NodeTracerProvider({ spanProcessors: [recorder] }).register();
const metadataToSpanAttributes = { client: { requestMetadata: ["baggage"] } };
registerInstrumentations({ instrumentations: [new GrpcInstrumentation({ metadataToSpanAttributes })] });

const inSpan = (name, work) => trace.getTracer("service").startActiveSpan(name, work);

async function untilStarted(method, count) {
  while (started.filter(({ name }) => name.endsWith(method)).length < count) await pause(10);
}

module.exports = async (load, endpoints) => {
  const { db, watch, leading } = await inSpan("start", async () => {
    const db = (await load()).connect({ endpoints, timeoutMs: 60_000, user: { name: "ann", password: "secret word" } });
    await db.lease({ ttlSeconds: 3 });
    await db.liveCopy("theme");
    await db.register("instance", "secret value");
    const leading = db.election("e").lead("secret value", () => db.delete("led"));
    return { db, leading, watch: await db.watch("theme") };
  });
  await leading;
  await inSpan("lock", () => db.lock("lock"));
  const baggage = propagation.setBaggage(context.active(), propagation.createBaggage({ tenant: { value: "a" } }));
  await context.with(baggage, () => inSpan("baggage", () => db.get("k")));
  // More than the client sends at a time.
  await Promise.all(Array.from({ length: 300 }, (_, at) => inSpan(`put ${at}`, () => db.put("k", "secret value"))));
  await untilStarted("LeaseKeepAlive", 1);

  const change = inSpan("loop", () => watch[Symbol.asyncIterator]().next());
  console.error("restart the member");
  await untilStarted("Authenticate", 2);
  await inSpan("retry", () => db.put("theme", "secret value", { repeat: true }));
  await change;
  db.close();

  const names = new Map(started.map((span) => [span.spanContext().spanId, span.name]));
  const spans = started.map(({ name, parentSpanContext, attributes, status, events }) => ({
    method: name.startsWith("grpc.") ? name.split("/")[1] : undefined,
    parent: names.get(parentSpanContext?.spanId),
    text: JSON.stringify([attributes, status, events]),
  }));
  console.log(JSON.stringify(spans.filter(({ method }) => method !== undefined)));
};
