/** The scratch space, for the tasks of Tables. */

export { makeWorkFolder, removeStaleDirectories } from "../../runtime/memory/scratch_directory.ts";
