/**
 * The executor of a simulated worker: the real supervisor, with virtual threads or processes that run the
 * catalogue's tasks. It also checks that its worker sends a function before the first task that names it.
 */

import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  ExecutorOptions,
} from "../../../worker/executor/executor.ts";
import { failureOf } from "../../../worker/executor/failure_and_output_reports.ts";
import { placeCarried } from "../../../worker/executor/substitute_dependencies.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { check } from "../../../testing/world/world.ts";
import { CheckedExecutor } from "./checked_executor.ts";
import type { Setting } from "./setting.ts";
import type { Behaviour } from "./virtual_runner.ts";
import {
  type Definition,
  errorTextOf,
  positionsIn,
  rangeTaken,
  unpackResult,
  unpackValue,
  versionIn,
} from "./workload.ts";
import { taskKeyOf } from "../../../protocol/messages/types/part_ranges.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";

/** The threads or processes of one worker. */
export class VirtualExecutor extends CheckedExecutor {
  /** Hashes of the functions that it has. */
  readonly functions: Set<FunctionHash> = new Set();
  readonly #role: SimulatedProcess;

  /** Its tasks take `slowness` times as long as usual. A Python worker has threads that never fail. */
  constructor(setting: Setting, role: SimulatedProcess, slowness: number, options: ExecutorOptions) {
    const { world } = setting;
    const kind = role.emulation === undefined && world.random.chance(0.3) ? "process" : "thread";
    super(
      options,
      { kind, slots: world.random.pick([4, 64]) },
      { world, name: role.name, clock: role.platform.clock, behaviour: behaviourOf(setting, role, slowness) },
    );
    this.#role = role;
  }

  override functionBody(): undefined {
    return undefined; // nothing really runs
  }

  override addFunction(hash: FunctionHash): void {
    this.functions.add(hash);
  }

  override removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) {
      check(this.functions.delete(hash), () => `${this.#role.name} is to drop ${hash}, which is not here`);
    }
  }

  override execute(batch: readonly ExecutionRequest[]): void {
    for (const { key, functionHash } of batch) {
      check(
        this.#role.emulation !== undefined || this.functions.has(functionHash),
        () => `${this.#role.name} is to run "${key}" and was not given function ${functionHash}`,
      );
    }
    super.execute(batch);
  }
}

function behaviourOf(setting: Setting, role: SimulatedProcess, slowness: number): Behaviour {
  const { world: { random }, catalogue, journal } = setting;
  const faults = role.emulation === undefined ? setting.profile.runnerFaults : 0;
  const happens = (chance: number) => faults > 0 && !setting.isPeaceful && random.chance(chance);
  const definitionOf = (key: Key): Definition => {
    const definition = catalogue.get(key);
    check(definition !== undefined, () => `${role.name} runs "${key}", which nobody submitted`);
    return definition;
  };
  // After three failures in a row, tasks would fail that must not.
  let startFailuresLeft = 2;
  return {
    failsToStart: () => happens(faults) && startFailuresLeft-- > 0,
    plan: ({ key }) => {
      const { kind, isSynchronous, seconds: usual } = definitionOf(key);
      const seconds = usual * slowness * (0.5 + random.next());
      catalogue.noteStart(key);
      journal?.checkStart(key, seconds);
      return {
        seconds,
        isSynchronous,
        looksShort: seconds < 0.002 || happens(2 * faults),
        crashes: kind === "fails" && faults > 0 && random.chance(0.7),
        leaves: happens(faults)
          ? random.pick(["exit", "exit", "loop", "synchronous call"] as const)
          : undefined,
      };
    },
    outcomeOf: (request, start, stop): ExecutionOutcome => {
      const { key, runId } = request;
      const definition = definitionOf(key);
      journal?.noteEnd(key);
      if (catalogue.failsNow(definition)) return failureOf(request, errorOf(key), 1, stop - start, stop);
      const result = catalogue.resultOf(definition, [
        ...inputsOf(definition, request),
        ...versionIn(request.args),
      ]);
      return { kind: "success", key, runId, start, stop, thread: 1, result, typename: "Array" };
    },
    errorOf,
  };
}

/** Each input is the argument of its position. */
function inputsOf(definition: Definition, { dependencies: given, carried }: ExecutionRequest): number[] {
  const args = definition.dependencies.map((): unknown => null);
  if (carried !== undefined) placeCarried(args, carried);
  return definition.dependencies.map((one, i) => {
    if (args[i] !== null) return unpackValue(args[i]);
    const payload = given.find(([name]) => taskKeyOf(name) === one.key)?.[1] as Serialized | undefined;
    const range = rangeTaken(definition, one);
    if (payload !== undefined && range !== undefined) {
      const positions = positionsIn(payload);
      const isExact = positions.length === range[1] - range[0] &&
        positions.every((at, j) => at === range[0] + j);
      check(
        isExact,
        () => `"${definition.key}" takes ${range.join(":")} of "${one.key}", but got ${positions}`,
      );
    }
    return unpackResult(payload);
  });
}

function errorOf(key: Key): Error {
  return Object.assign(new Error(errorTextOf(key)), { stack: "" });
}
