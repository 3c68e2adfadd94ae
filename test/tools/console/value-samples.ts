/** A field of protobuf with a number, text, or other fields in it. */
export function field(number: number, ...content: readonly (Buffer | string | number)[]): Buffer {
  const varint = (value: number): number[] =>
    value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
  if (typeof content[0] === "number") return Buffer.from([...varint(number * 8), ...varint(content[0])]);
  const bytes = Buffer.concat(content.map((part) => Buffer.from(part as string)));
  return Buffer.concat([Buffer.from([...varint(number * 8 + 2), ...varint(bytes.length)]), bytes]);
}

export const kubernetesObject = (...fields: readonly Buffer[]): Buffer =>
  Buffer.concat([Buffer.from("k8s\0"), field(1, field(1, "v1"), field(2, "ConfigMap")), field(2, ...fields)]);

export const CONFIG_MAP = kubernetesObject(
  field(
    1,
    field(1, "shop"),
    field(3, "default"),
    field(8, field(1, 1_700_000_000), field(2, 0)),
    field(11, field(1, "app"), field(2, "shop")),
    field(11, field(1, "tier"), field(2, "web")),
    field(13, field(1, "Deployment"), field(6, 1)),
  ),
  field(2, field(1, "replicas"), field(2, "3")),
  field(4, 1),
);
