import type { MemberProcess } from "../../support/cluster.ts";

export async function health(member: MemberProcess, query = ""): Promise<{ status: number; body: string }> {
  const response = await fetch(`http://${member.endpoint}/health${query}`);
  return { status: response.status, body: (await response.text()).trim() };
}
