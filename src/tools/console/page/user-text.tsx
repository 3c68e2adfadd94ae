import { useState } from "preact/hooks";
import { sizeText } from "../../cli/terminal/size-text.ts";
import { bytesOf, piecesOf } from "../../cli/terminal/text.ts";
import { Button } from "./controls.tsx";

/** Each escape is an element, and a browser needs seconds for a million of them. Further ones are plain text. */
const MOST_MARKS = 2_000;

type Props = ({ readonly bytes: string } | { readonly text: string }) & {
  /** Longer text is cut after this many bytes. */
  readonly most?: number;
  /** Shows line feeds as such. */
  readonly lines?: boolean;
  /** No button that shows the rest, as within a link or a button. */
  readonly plain?: boolean;
  /** In the font of its surroundings, as for a name or a sentence. */
  readonly prose?: boolean;
};

/** Shows what a user wrote. Hidden characters and invalid bytes are marked, and the text cannot reorder its neighbours. */
export function UserText({ most = 300, lines = false, plain = false, prose = false, ...given }: Props) {
  const bytes = "bytes" in given ? given.bytes : bytesOf(given.text);
  const [opened, setOpened] = useState<string>();
  let end = opened === bytes ? bytes.length : most;
  // Not within a character.
  for (let back = 0; back < 3 && /[\x80-\xbf]/.test(bytes[end] ?? ""); back++) end--;
  const pieces = piecesOf(bytes.slice(0, end), lines);
  const isCut = end < bytes.length;
  return (
    <>
      <bdi class={prose ? "user-text prose" : "user-text"}>
        {pieces
          .slice(0, MOST_MARKS)
          .map(({ text, isEscape }) => (isEscape ? <span class="escape">{text}</span> : text))}
        {pieces
          .slice(MOST_MARKS)
          .map(({ text }) => text)
          .join("")}
      </bdi>
      {isCut && "…"}
      {isCut && !plain && (
        <Button label={`Show all ${sizeText(bytes.length)}`} class="link" onClick={() => setOpened(bytes)} />
      )}
    </>
  );
}
