export const f = () => {
  /* we require a header */ return Deno.readTextFileSync("./data.csv");
};
