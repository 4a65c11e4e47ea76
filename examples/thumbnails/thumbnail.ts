import sharp from "npm:sharp@0.35.6";

const SIZE = 256;

/** Writes a WebP thumbnail of the image file `from` to the file `to`. */
export async function thumbnail({ from, to }: { from: string; to: string }): Promise<void> {
  await sharp(from).autoOrient().resize(SIZE, SIZE, { fit: "inside", withoutEnlargement: true }).webp()
    .toFile(to);
}
