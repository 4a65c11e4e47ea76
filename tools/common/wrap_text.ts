/** Wraps the paragraphs of generated Markdown files. */

/** Breaks a paragraph into lines of at most 110 columns; `indent` is put before all but the first. */
export function wrapped(text: string, indent = ""): string {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line.length + 1 + word.length > 110) lines.push(line);
    else if (line !== "") {
      line += ` ${word}`;
      continue;
    }
    line = lines.length === 0 ? word : indent + word;
  }
  return [...lines, line].join("\n");
}
