/** The names that the definitions of proto/*.proto have in generated code. */
import type protobuf from "protobufjs";

export function camel(name: string): string {
  const joined = name.replace(/_([a-zA-Z])/g, (_, c: string) => c.toUpperCase());
  return /^[A-Z]+$/.test(joined) ? joined : joined.charAt(0).toLowerCase() + joined.slice(1);
}

export function pascal(name: string): string {
  const joined = camel(name);
  return joined.charAt(0).toUpperCase() + joined.slice(1);
}

export function packageOf(object: protobuf.ReflectionObject): string {
  return (object.parent?.fullName ?? "").replace(/^\./, "");
}

export function namespace(pkg: string): string {
  return pkg === "grpc.health.v1" ? "health" : pkg;
}

export function typeNameOf(type: protobuf.Type): string {
  return `${namespace(packageOf(type))}.${pascal(type.name)}`;
}
