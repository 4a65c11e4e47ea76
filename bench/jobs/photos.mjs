// Writes a JPEG of 3,000 by 2,000 pixels to each path in the arguments. Enlarged noise stands for a photo.
import sharp from "sharp";

const noise = { type: "gaussian", mean: 128, sigma: 60 };
await Promise.all(
  process.argv.slice(2).map(async (path) => {
    const small = await sharp({ create: { width: 600, height: 400, channels: 3, noise } }).png().toBuffer();
    await sharp(small).resize(3000, 2000).jpeg({ quality: 85 }).toFile(path);
  }),
);
