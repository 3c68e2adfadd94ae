import type { Member } from "../../../../proto/generated/etcdserverpb.ts";
import { idOfName, membersText } from "../../../client/member-names.ts";
import { badArguments, CommandFailure, Exit, isRequestError, parsedArgument } from "../failure.ts";
import { parseUint64 } from "../terminal/go-text.ts";

/**
 * From this length on, a hexadecimal number is never a name, so a repeated `member remove ID` cannot reach a member that is
 * named after the id. Ids are printed without leading zeros, and the host names of containers have 12 digits.
 */
const CERTAIN_ID_DIGITS = 13;

/** Calls `act` with the id that `text` stands for. `list` must be linearizable, because a name can pass to a new member. */
export async function withMember(
  text: string,
  list: () => Promise<{ readonly members: readonly Member[] }>,
  act: (id: bigint) => Promise<void>,
): Promise<void> {
  if (text === "") throw badArguments("the member's name or id is empty");
  const id = /^0*[0-9a-f]{1,16}$/i.test(text) ? parseUint64(text, 16) : undefined;
  if (id !== undefined && text.length >= CERTAIN_ID_DIGITS) return await act(id);
  const { members } = await list();
  if (id === undefined || members.some(({ name }) => name === text)) {
    const named = parsedArgument(() => idOfName(members, text));
    if (named === id || !members.some(({ ID }) => ID === id)) return await act(named);
    const problem = `"${text}" is the name of one member and the id of another: use an id with all 16 digits`;
    throw new CommandFailure(Exit.badArguments, problem, membersText(members));
  }
  // The cluster answers for an unknown id, because scripts expect its error.
  await act(id).catch((error: unknown) => {
    const isUnknown =
      isRequestError(error) && (error.reason === "memberNotFound" || error.reason === "badLeaderTransferee");
    throw isUnknown ? new CommandFailure(Exit.failed, error.message, membersText(members)) : error;
  });
}
