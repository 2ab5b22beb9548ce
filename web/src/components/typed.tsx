// A field whose value counts once it is left.

import type { InputHTMLAttributes } from "preact";
import { useState } from "preact/hooks";

interface Props {
  type: "text" | "date" | "number";
  value: string | number;
  commit: (text: string) => void;
  list?: string;
  placeholder?: string | undefined;
  disabled?: boolean;
  min?: number;
  max?: number;
}

/** It keeps what is being typed when the page around it is rendered again. */
export function Typed({ value, commit, ...rest }: Props) {
  const [draft, setDraft] = useState<string | null>(null);
  return (
    <input
      {...(rest as InputHTMLAttributes<HTMLInputElement>)}
      value={draft ?? value}
      onInput={(e) => setDraft(e.currentTarget.value)}
      onChange={(e) => {
        setDraft(null);
        commit(e.currentTarget.value);
      }}
      // Typing the old value again fires no change.
      onBlur={() => setDraft(null)}
    />
  );
}
