import { history, historyKeymap, insertNewlineKeepIndent, standardKeymap } from "@codemirror/commands";
import { jsonLanguage } from "@codemirror/lang-json";
import { yamlLanguage } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorState, type Extension, Transaction } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { useLayoutEffect, useRef } from "preact/hooks";
import { bytesOf, visible } from "../../../cli/terminal/text.ts";
import type { Format } from "../../values/formats.ts";
import { NONCE } from "../api.ts";

interface Props {
  readonly text: string;
  readonly format: Format;
  readonly label: string;
  /** Without it, the text is read-only. */
  readonly onChange?: (text: string) => void;
  readonly onSave?: () => void;
}

const LANGUAGES: Partial<Record<Format, Extension>> = {
  json: jsonLanguage,
  messagePack: jsonLanguage,
  yaml: yamlLanguage,
  kubernetes: yamlLanguage,
};

const COMMON: Extension = [
  EditorView.cspNonce.of(NONCE),
  // By default the editor would turn each carriage return into a line feed.
  EditorState.lineSeparator.of("\n"),
  highlightSpecialChars({
    addSpecialChars: /[\u202a-\u202c\u2060-\u2068\u{e0000}-\u{e007f}]/u,
    render(code, description) {
      const mark = document.createElement("span");
      mark.className = "escape";
      mark.title = description ?? "";
      mark.textContent = visible(bytesOf(String.fromCodePoint(code)));
      return mark;
    },
  }),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.propertyName, color: "var(--accent)" },
      { tag: tags.string, color: "var(--ok)" },
      { tag: [tags.number, tags.bool, tags.null], color: "var(--warning)" },
      { tag: tags.comment, color: "var(--muted)" },
    ]),
  ),
  EditorView.theme({
    "&": { maxHeight: "60vh" },
    "&.cm-focused": { outline: "none" },
    ".cm-scroller": { fontFamily: "inherit", lineHeight: "1.5" },
    ".cm-content": { caretColor: "currentColor !important", minHeight: "4.5em" },
    ".cm-gutters.cm-gutters": { background: "none", color: "var(--muted)", border: "none", paddingLeft: "4px" },
  }),
];

const EDITING: Extension = [
  history(),
  // The standard Enter would delete spaces and carriage returns.
  keymap.of([{ key: "Enter", run: insertNewlineKeepIndent, shift: insertNewlineKeepIndent }, ...historyKeymap]),
];

/** Shows or edits a text of any size. Only the visible part is in the document. */
export function Editor({ text, format, label, onChange, onSave }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | undefined>(undefined);
  const handlers = useRef({ onChange, onSave });
  handlers.current = { onChange, onSave };
  /** The text that the editor contains. */
  const known = useRef(text);
  const isEditable = onChange !== undefined;

  useLayoutEffect(() => {
    const save = (): boolean => {
      handlers.current.onSave?.();
      return isEditable;
    };
    known.current = text;
    const editor = new EditorView({
      doc: text,
      parent: host.current as HTMLDivElement,
      extensions: [
        keymap.of([
          { key: "Mod-s", run: save },
          { key: "Mod-Enter", run: save },
        ]),
        isEditable ? EDITING : [],
        // Tab has no binding, so it leaves the editor.
        keymap.of(standardKeymap),
        COMMON,
        LANGUAGES[format] ?? [],
        format === "hex" ? [] : [lineNumbers(), EditorView.lineWrapping],
        EditorState.readOnly.of(!isEditable),
        EditorView.contentAttributes.of({
          "aria-label": label,
          tabindex: "0",
          ...(!isEditable && { inputmode: "none" }),
        }),
        EditorView.updateListener.of(({ docChanged, state }) => {
          if (!docChanged) return;
          const typed = state.doc.toString();
          if (typed === known.current) return;
          known.current = typed;
          handlers.current.onChange?.(typed);
        }),
        EditorView.clipboardInputFilter.of((pasted) => pasted.replaceAll("\r\n", "\n")),
      ],
    });
    view.current = editor;
    if (isEditable) editor.focus();
    return () => editor.destroy();
  }, [format, label, isEditable]);

  useLayoutEffect(() => {
    if (text === known.current) return;
    known.current = text;
    view.current?.dispatch({
      changes: { from: 0, to: view.current.state.doc.length, insert: text },
      // Ctrl+Z after a merge would drop the change of the other client.
      annotations: Transaction.addToHistory.of(false),
    });
  }, [text]);

  return <div class={isEditable ? "value-editor editable mono" : "value-editor mono"} ref={host} />;
}
