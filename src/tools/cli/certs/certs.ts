import { ownCommand } from "../command-line.ts";
import { messageOf } from "../etcdctl/failure.ts";
import type { Terminal } from "../subcommand.ts";
import { Authority } from "./authority.ts";
import { Folder } from "./folder.ts";
import { addSettings } from "./member-settings.ts";
import { parseRequest, type Request } from "./request.ts";
import { refuseStaleBundles, rotate } from "./rotation.ts";
import { addHolder, issueAll, storedSubjects } from "./subjects.ts";

const USAGE = `Usage: quorate certs [NAME=HOST[:PORT][,HOST...]]... [--client USER]... [flags]
       quorate certs --renew [flags]
       quorate certs --rotate-ca trust|sign|retire [flags]

  Creates a folder with a certificate for each member and client. The first run
  also creates two CAs, so that no client can act as a member: ca.key signs
  members, and client-ca.key clients. Later runs add or renew certificates.
  A further member gets the settings of the others. No key is ever deleted.

    quorate certs m1=10.0.0.1 m2=10.0.0.2 m3=db3.example.com --client root
    quorate certs r1=10.1.0.1 --replica r1
    quorate certs 'pods=*.db-headless.prod.svc.cluster.local,db.prod.svc'

  HOST is an IP address, a DNS name or *.DOMAIN; localhost is always added.
  A member serves clients at its first HOST on PORT (2379), and peers on PORT+1.

  --client USER   a certificate that logs in as this user
  --replica NAME,...
                  these members serve clients, and join without a vote
  --leader-priority NAME=N,...
                  a voter with a higher N is preferred as the leader (1)
  --systemd       write settings for the systemd unit: data in /var/lib/quorate,
                  keys in /etc/quorate/NAME, and probes on 127.0.0.1 at PORT+2
  --renew         renew all certificates in DIR
  --rotate-ca STEP
                  replace both CAs without downtime. After each step, copy the
                  *.crt files to all members and clients:
                  1. trust    create new CAs, and trust them beside the old CAs
                  2. sign     renew all certificates with the new CAs
                  3. retire   stop trusting the old CAs
  --days N        how long certificates are valid (365; the CAs: 3650)
  --dir DIR       where the files are (certs)
  --help          print this and exit

  Files in DIR/NAME:
  tls.crt, tls.key   the certificate and its key
  ca.crt             verifies members: for --cacert and --peer-trusted-ca-file
  trusted-ca.crt     verifies clients: for a member's --trusted-ca-file
  quorate.yaml       for --config-file, unless the first HOST is a wildcard;
                     the voters of the first run create the cluster
  root-password      for --root-password-file, with quorate.yaml
`;

export const certs = ownCommand(USAGE, parseRequest, async (request, { out, err, wallTime }: Terminal) => {
  try {
    const folder = new Folder(request.dir);
    const report = prepare(folder, request, Date.parse(wallTime()));
    folder.save();
    out(`${report.join("\n")}\n`);
    return 0;
  } catch (error) {
    err(`Error: ${messageOf(error)}\n`);
    return 1;
  }
});

/** Collects the changes in `folder`, and returns the lines that describe them. */
function prepare(folder: Folder, request: Request, now: number): string[] {
  const { holders, renews, step, days } = request;
  const authorities = Authority.open(folder, now);
  if (step !== undefined) return rotate(step, folder, authorities, days);
  const subjects = renews
    ? storedSubjects(folder, authorities)
    : holders.map((holder) => addHolder(folder, holder, authorities));
  refuseStaleBundles(folder, authorities, subjects);
  return [...issueAll(folder, subjects, authorities, days), ...addSettings(folder, request)];
}
