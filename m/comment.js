// const cfg = require("./secrets.json")
export const a = 1;
