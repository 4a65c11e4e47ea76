import { type FeatureExtractionPipeline, pipeline } from "npm:@huggingface/transformers@4.4.0";

// A thread evaluates this module once, so its tasks share the model.
let model: Promise<FeatureExtractionPipeline> | undefined;

function loadModel(): Promise<FeatureExtractionPipeline> {
  console.log("Loading the model");
  return pipeline("feature-extraction", "Xenova/all-MiniLM-L6-v2", { dtype: "q8" });
}

/** Returns a unit vector of 384 numbers for each text. */
export async function embed(texts: string[]): Promise<number[][]> {
  model ??= loadModel().catch((error) => {
    model = undefined; // let the next task try again
    throw error;
  });
  const tensor = await (await model)(texts, { pooling: "mean", normalize: true });
  return tensor.tolist();
}
