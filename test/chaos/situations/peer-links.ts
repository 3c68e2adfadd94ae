/** A second link for each member, which carries only the packets of its peers. The clients keep the fast link. */

import { output } from "../network.ts";
import type { SupervisedMember } from "../supervised-member.ts";

const linkOf = ({ name }: SupervisedMember): string => `peers-${name}`;

export async function addPeerLinks(members: readonly SupervisedMember[]): Promise<void> {
  const script = members.flatMap((member, index) => {
    const { enter, host } = member.place;
    const [link, inside, router] = [linkOf(member), enter.join(" "), `10.78.${index}.1`];
    const peers = members.filter((peer) => peer !== member);
    return [
      `${inside} ip link add name ${link} type veth peer name ${link} netns ${process.pid}`,
      `${inside} sh -ec 'for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$file; done'`,
      ...["", inside].flatMap((words, end) => [
        `${words} ip address add 10.78.${index}.${end + 1}/24 dev ${link}`,
        `${words} ip link set ${link} up`,
      ]),
      `ip route add ${host} via 10.78.${index}.2 table 9`,
      `ip rule add iif ${link} lookup 9`,
      ...peers.map(({ place }) => `${inside} ip route add ${place.host} via ${router} src ${host}`),
    ];
  });
  await output("sh", "-ec", script.join("\n"));
}

/** Limits the victims' links in both directions. Returns whether a packet had to wait. */
export async function throttle(
  victims: readonly SupervisedMember[],
  rate: string,
  during: () => Promise<void>,
): Promise<boolean> {
  const atAllEnds = (commandOf: (link: string) => string): Promise<string> => {
    const lines = victims.flatMap((victim) =>
      ["", victim.place.enter.join(" ")].map((enter) => `${enter} ${commandOf(linkOf(victim))}`),
    );
    return output("sh", "-ec", lines.join("\n"));
  };
  await atAllEnds((link) => `tc qdisc add dev ${link} root tbf rate ${rate} burst 4k latency 200ms`);
  await during();
  const statistics = await atAllEnds((link) => `tc -s qdisc show dev ${link}`);
  await atAllEnds((link) => `tc qdisc delete dev ${link} root`);
  return /overlimits [1-9]/.test(statistics);
}
