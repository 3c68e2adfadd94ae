/**
 * Older releases of etcd list the members without a login, and some clients rely on that. The data of an etcd does not show its
 * patch release, so the commands say this whenever authentication is enabled.
 */
export const CLIENTS_WITHOUT_LOGIN =
  "clients that list the members before they log in: the member list will need a login, so upgrade these clients first";
