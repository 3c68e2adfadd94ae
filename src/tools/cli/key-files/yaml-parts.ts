/** Parses a large map in parts, because the library needs 2,000 bytes of memory for each key of a document. */
import { type CST, Lexer, type LineCounter, Parser } from "yaml";

const PART_CHARACTERS = 16_000;
/** The parser still changes the last items of a map. */
const OPEN_ITEMS = 3;
/** The parser's stack has the document, the map and a scalar. A mistake is named better if a few more levels and items are read. */
const MOST_DEPTH = 20;
const MOST_NESTED_ITEMS = 1_000;
/** The most memory that the library needs for a text. It joins a text in double quotes character by character. */
const PARSER_BYTES = { character: 4, quoted: 32, line: 300, token: 100 };

interface Listener {
  /** Is called before the library takes this much memory. */
  onProgress(done: number, parserBytes: number): void;
  nestedError(line: number): Error;
}

/** Yields the tokens of the text. A large map becomes several documents, which all have the offset of the original one. */
export function* tokensInParts(text: string, lines: LineCounter, listener: Listener): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  const directives: CST.Token[] = [];
  let [partLine, partBytes, reported] = [0, 0, 0];
  for (const lexeme of new Lexer().lex(text)) {
    const line = lines.lineStarts.length;
    const end = parser.offset + lexeme.length;
    partBytes += PARSER_BYTES.token + lexeme.length * PARSER_BYTES[lexeme[0] === '"' ? "quoted" : "character"];
    for (const token of parser.next(lexeme)) {
      if (token.type === "directive") directives.push(token);
      else if (token.type === "document") directives.length = 0;
      yield token;
    }
    if (parser.stack.length > MOST_DEPTH) throw listener.nestedError(line);
    if (end - reported < PART_CHARACTERS) continue;
    reported = end;
    listener.onProgress(end, partBytes + PARSER_BYTES.line * (lines.lineStarts.length - partLine));
    const [document, top] = parser.stack;
    const map = top !== undefined && isMapToken(top) ? top : undefined;
    const nested = parser.stack.find((token) => token !== map && itemCount(token) > MOST_NESTED_ITEMS);
    if (nested !== undefined) throw listener.nestedError(lines.linePos(nested.offset).line);
    const value = map && takeItems(map);
    if (value === undefined) continue;
    yield { ...(document as CST.Document), value };
    yield* directives;
    [partLine, partBytes] = [lines.lineStarts.length, 0];
  }
  yield* parser.end();
}

type MapToken = CST.BlockMap | CST.FlowCollection;

const isMapToken = (token: CST.Token): token is MapToken =>
  token.type === "block-map" || (token.type === "flow-collection" && token.start.type === "flow-map-start");

const itemCount = (token: CST.Token): number => ("items" in token ? token.items.length : 0);

/** Removes the finished items from a map that is being parsed, and returns them as a map of their own. */
function takeItems(map: MapToken): MapToken | undefined {
  const count = map.items.length - OPEN_ITEMS;
  const next = count > 0 ? map.items[count] : undefined;
  if (next === undefined) return undefined;
  const { offset } = map;
  if (map.type === "block-map") {
    map.offset = (next.start[0] ?? next.key ?? next.sep?.[0])?.offset ?? offset;
    return { ...map, offset, items: map.items.splice(0, count) };
  }
  // The comma between both parts becomes the end of the first.
  const comma = next.start.find(({ type }) => type === "comma");
  if (comma === undefined) return undefined;
  next.start.splice(next.start.indexOf(comma), 1);
  map.offset = comma.offset;
  return { ...map, offset, items: map.items.splice(0, count), end: [{ ...comma, type: "flow-map-end", source: "}" }] };
}
