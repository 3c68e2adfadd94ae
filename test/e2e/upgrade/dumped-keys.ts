/** The keys in the recording `dumps`. Recorded files depend on this list, so do not change it. */

export const DUMPED_PREFIX = "/app/";

const TEXTS = [
  ...["plain", "two words", "", " leading", "trailing ", "grüße 😀", "tab\tinside", "it's", 'a "quote"', "back\\slash"],
  ...["8080", "1.10", "0644", "0x1F", "1e3", "1_000", "12:30", "2027-01-08", "true", "no", "on", "null", "~", ".inf"],
  ...[
    "Issue #42",
    "#first",
    "a#b",
    "a: b",
    "- item",
    "? x",
    "<<",
    "=",
    "---",
    "...",
    "*alias",
    "&anchor",
    "!tag",
    "|",
    ">",
  ],
  ...["{}", "[]", '{"port": 8080}', "%x", "@x", "`x`", "https://example.com/a?b=c#d", "aGVsbG8="],
  ...[
    "one\ntwo",
    "one\ntwo\n",
    "one\n\n\n",
    "\n",
    "  indented\nline\n",
    "a\r\nb\r\n",
    "a # b\nc: d\n---\n",
    "\x00\x1b",
  ],
  "a long line with many words ".repeat(20).trim(),
];
const BYTES = Buffer.from([0, 0xff, 0x80, 0xc3]);

const pair = (name: Buffer | string, value: Buffer | string) => ({
  key: DUMPED_PREFIX + Buffer.from(name).toString("latin1"),
  value: Buffer.from(value),
});

/** Each text is the value of one key, and the name of another. The list is sorted by key. */
export const DUMPED = [
  ...TEXTS.flatMap((text, at) => [pair(`values/${at}`, text), pair(text, `${at}`)]),
  pair("bytes", BYTES),
  pair(BYTES, "bytes"),
].sort((a, b) => (a.key < b.key ? -1 : 1));
