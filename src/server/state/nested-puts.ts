/**
 * Members disagree on a transaction whose puts are all nested. During the alarm NOSPACE, etcd refuses its entry since 3.5.33, 3.6.14
 * and 3.7.1. Earlier versions and Quorate apply it, and the version of the cluster does not tell them apart. So Quorate keeps such
 * entries out of the log.
 */
import { PutRequest, type RequestOp, type TxnRequest } from "../../../proto/generated/etcdserverpb.ts";

const isPut = ({ request }: RequestOp): boolean => request?.kind === "requestPut";

export function hasOnlyNestedPuts(txn: TxnRequest): boolean {
  return !txn.success.some(isPut) && !txn.failure.some(isPut) && firstPut(txn) !== undefined;
}

/**
 * Wraps such a transaction in one that every version refuses during the alarm. The added put is never carried out, and needs no
 * further permission. The only response of the result is that of `txn`.
 */
export function withOuterPut(txn: TxnRequest): TxnRequest {
  return {
    compare: [],
    success: [{ request: { kind: "requestTxn", value: txn } }],
    failure: [{ request: { kind: "requestPut", value: PutRequest.create({ key: firstPut(txn)?.key ?? "" }) } }],
  };
}

function firstPut({ success, failure }: TxnRequest): PutRequest | undefined {
  for (const { request } of [...success, ...failure]) {
    if (request?.kind === "requestPut") return request.value;
    const put = request?.kind === "requestTxn" ? firstPut(request.value) : undefined;
    if (put !== undefined) return put;
  }
  return undefined;
}
