/**
 * A pure state machine that decides when a nanny spawns, closes and kills its worker's process: stimuli in,
 * effects out. Source: `distributed/nanny.py`. Unlike in Dask, a hung worker is replaced, a crash-looping
 * worker is restarted with back-off, and a worker that cannot start or has lost its scheduler closes its
 * nanny.
 *
 * Time is counted in ticks, one per second. A suspended nanny, as on a closed laptop, does not tick, so it
 * does not mistake that time for a hung worker.
 */

/** An input event of the {@linkcode Supervisor}. */
export type NannyStimulus =
  /** The nanny has started. */
  | { readonly op: "start" }
  /** Spawning a process failed. `mayPass` is true if the error may be transient. */
  | { readonly op: "spawn-failed"; readonly reason: string; readonly mayPass: boolean }
  /** The worker is registered with its scheduler. */
  | { readonly op: "up"; readonly memoryLimit: number }
  /** A heartbeat from the worker's main thread. `memory` is the process's usage in bytes. */
  | { readonly op: "alive"; readonly memory: number }
  /** The worker is closing at someone else's request, and must not be restarted. */
  | { readonly op: "leaving" }
  /** The process received a termination signal that the nanny did not send. */
  | { readonly op: "signalled" }
  /** The process has exited; `signal` is null unless a signal killed it. */
  | { readonly op: "exit"; readonly code: number; readonly signal: string | null }
  /** A restart was requested. */
  | { readonly op: "restart"; readonly reason: string }
  /** The nanny must close. If `isGraceful`, the worker may first move its results to other workers. */
  | { readonly op: "close"; readonly isGraceful: boolean }
  /** A second has passed. */
  | { readonly op: "tick" };

/** An action for the nanny's shell to carry out. */
export type NannyEffect =
  /** Start a process. */
  | {
    readonly op: "spawn";
    /** Whether the process replaces an earlier one. */
    readonly isReplacement: boolean;
    /**
     * Whether the previous process received a termination signal. If the new process receives one too, a task
     * may be sending the signals.
     */
    readonly followsSignalled: boolean;
  }
  /** Ask the worker to close. */
  | { readonly op: "ask-to-close"; readonly isGraceful: boolean }
  /** Kill the process. */
  | { readonly op: "kill" }
  /** Close the nanny with this exit code. */
  | { readonly op: "end"; readonly code: number }
  /** Report that the worker exceeded its memory limit, and then kill its process. */
  | { readonly op: "memory-exceeded"; readonly memory: number }
  /** Write to the log. */
  | { readonly op: "log"; readonly level: "info" | "warning" | "error"; readonly text: string };

/** Limits of a {@linkcode Supervisor}. */
export interface SupervisorOptions {
  /** Fraction of the memory limit at which the process is killed (`distributed.worker.memory.terminate`). */
  readonly terminate: number;
  /** Seconds without a heartbeat after which the process is killed. */
  readonly hangSeconds: number;
}

/**
 * Exit codes of a worker's process. All except `crashed` are documented in `docs/operations/production.md`.
 */
export const ExitCode = { refused: 1, usage: 2, schedulerLost: 3, crashed: 4 } as const;
/** Exit codes which mean that a restart would not help. */
const FINAL_CODES: readonly number[] = [ExitCode.refused, ExitCode.usage, ExitCode.schedulerLost];
/** Seconds allowed until a process's first heartbeat. Its modules may have to be downloaded. */
const LOADING_SECONDS = 600;
/**
 * Seconds that a worker has to close before it is killed (as in Dask's `WorkerProcess.kill`). A graceful
 * close gets longer, to move results.
 */
const CLOSING_SECONDS = 4;
const GRACEFUL_SECONDS = 15;
/** Uptime in seconds after which a worker counts as healthy, which resets the back-off. */
const HEALTHY_SECONDS = 60;
/** Maximum back-off before a restart, in seconds. */
const BACK_OFF_MAX = 60;

/** The lifecycle phase of the worker's process. */
type Phase = "waiting" | "loading" | "running" | "closing" | "over";

/** Supervises one worker process at a time. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  #effects: NannyEffect[] = [];
  #phase: Phase = "waiting";
  /** Whether the process is restarted when it exits. */
  #shouldRestart = true;
  /** Whether the nanny was asked to close. */
  #isEnding = false;
  /** Whether the process was asked to close, so that its exit does not count as a death. */
  #wasAskedToClose = false;
  /** Whether the process has sent its first heartbeat. */
  #hasLoaded = false;
  /** Memory usage in bytes above which the process is killed. */
  #memoryMax = Infinity;
  /** Ticks since the process was spawned. */
  #age = 0;
  /** Ticks since the last heartbeat. */
  #silence = 0;
  /** Ticks until a closing process is killed, or until the next process is spawned. */
  #countdown = 0;
  /** Number of consecutive failures: deaths before `HEALTHY_SECONDS`, and failed spawns. */
  #deaths = 0;
  /** Whether any spawn has been requested yet. */
  #hasSpawned = false;
  /** Whether the most recently requested process replaces an earlier one. */
  #isReplacement = false;
  /** Whether the most recent process received a termination signal. */
  #wasSignalled = false;

  /** Creates a supervisor that does nothing until the `start` stimulus. */
  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  /** Handles a stimulus. Returns the effects to carry out, in order. */
  handle(stimulus: NannyStimulus): readonly NannyEffect[] {
    if (this.#phase !== "over") this.#take(stimulus);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #take(stimulus: NannyStimulus): void {
    switch (stimulus.op) {
      case "start":
        return this.#spawn();
      case "spawn-failed":
        return this.#onSpawnFailed(stimulus.reason, stimulus.mayPass);
      case "up":
        this.#memoryMax = stimulus.memoryLimit === 0
          ? Infinity
          : stimulus.memoryLimit * this.#options.terminate;
        if (this.#phase === "loading") this.#phase = "running";
        return;
      case "alive":
        return this.#onAlive(stimulus.memory);
      case "leaving":
        // Don't restart a worker that closes by itself. If the nanny asked it to close, for example for a
        // cluster-wide restart, the nanny's decision stands.
        if (!this.#wasAskedToClose) this.#shouldRestart = false;
        return;
      case "signalled":
        this.#wasSignalled = true;
        return;
      case "exit":
        return this.#onExit(stimulus.code, stimulus.signal);
      case "restart":
        if (this.#isEnding || !this.#hasSpawned) return; // nothing to restart before the first spawn
        if (this.#phase === "waiting") return this.#spawn();
        this.#shouldRestart = true;
        return this.#close(false, stimulus.reason);
      case "close":
        this.#isEnding = true;
        this.#shouldRestart = false;
        if (this.#phase === "waiting") return this.#end(0);
        return this.#close(stimulus.isGraceful, "nanny-close");
      case "tick":
        return this.#onTick();
    }
  }

  #spawn(): void {
    this.#phase = "loading";
    this.#shouldRestart = true;
    this.#wasAskedToClose = false;
    this.#age = 0;
    this.#silence = 0;
    this.#hasLoaded = false;
    this.#memoryMax = Infinity;
    this.#isReplacement = this.#hasSpawned;
    this.#effects.push({
      op: "spawn",
      isReplacement: this.#isReplacement,
      followsSignalled: this.#wasSignalled,
    });
    this.#hasSpawned = true;
    this.#wasSignalled = false;
  }

  #close(isGraceful: boolean, reason: string): void {
    this.#wasAskedToClose = true;
    const seconds = isGraceful ? GRACEFUL_SECONDS : CLOSING_SECONDS;
    if (this.#phase === "closing" && this.#countdown <= seconds) return; // an earlier deadline is already set
    this.#phase = "closing";
    this.#countdown = seconds;
    this.#log("info", `Nanny asking worker to close. Reason: ${reason}`);
    this.#effects.push({ op: "ask-to-close", isGraceful });
  }

  #onAlive(memory: number): void {
    this.#silence = 0;
    this.#hasLoaded = true;
    if (memory <= this.#memoryMax || this.#phase !== "running") return;
    this.#kill({ op: "memory-exceeded", memory });
  }

  #onTick(): void {
    this.#age++;
    this.#silence++;
    if (this.#phase === "waiting") {
      if (this.#hasSpawned && --this.#countdown <= 0) this.#spawn();
    } else if (this.#phase === "closing") {
      if (--this.#countdown > 0) return;
      this.#log("warning", "Worker process still alive after it was told to close, killing");
      this.#kill();
    } else {
      const limit = this.#hasLoaded ? this.#options.hangSeconds : LOADING_SECONDS;
      if (this.#silence <= limit) return;
      this.#log("warning", `Worker sent no heartbeat for ${limit} s. Restarting...`);
      this.#kill();
    }
  }

  /** Kills the process. `#onExit` decides what happens next. */
  #kill(effect: NannyEffect = { op: "kill" }): void {
    this.#phase = "closing";
    this.#countdown = CLOSING_SECONDS; // kill again if it has not exited by then
    this.#effects.push(effect);
  }

  #onExit(code: number, signal: string | null): void {
    const wasAskedToClose = this.#wasAskedToClose;
    if (!this.#shouldRestart) return this.#end(0);
    // Treat exit code 1 from a registered worker as a crash, and restart it. The worker itself uses that code
    // only when it can't start, but Deno also exits with 1 when it panics.
    const isPanic = code === ExitCode.refused && this.#phase === "running";
    if (!wasAskedToClose && signal === null && FINAL_CODES.includes(code) && !isPanic) {
      this.#log("error", `Worker exited with code ${code}, and will not be restarted`);
      return this.#end(code);
    }
    const how = signal === null ? `exited with status ${code}` : `was killed by ${signal}`;
    // Exit code 0 from a registered worker is an orderly exit, such as at the end of its lifetime.
    const isDeath = !wasAskedToClose && (code !== 0 || signal !== null || this.#phase === "loading");
    if (isDeath) this.#log("warning", `Worker process ${how}`);
    this.#deaths = !isDeath || this.#age >= HEALTHY_SECONDS ? 0 : this.#deaths + 1;
    this.#countdown = backOffAfter(this.#deaths);
    this.#phase = "waiting";
    if (this.#countdown === 0) {
      if (!wasAskedToClose) this.#log(isDeath ? "warning" : "info", "Restarting worker");
      return this.#spawn();
    }
    this.#log("warning", `Restarting worker in ${this.#countdown} s: it died ${this.#deaths} times in a row`);
  }

  /**
   * Retries a failed respawn: the system may briefly lack memory, processes or file descriptors, often for
   * the same reason that killed the previous worker.
   */
  #onSpawnFailed(reason: string, mayPass: boolean): void {
    if (!mayPass || !this.#isReplacement) {
      this.#log("error", reason);
      return this.#end(ExitCode.refused);
    }
    this.#countdown = backOffAfter(++this.#deaths);
    this.#phase = "waiting";
    this.#log("error", `${reason}. Trying again${this.#countdown === 0 ? "" : ` in ${this.#countdown} s`}`);
    if (this.#countdown === 0) this.#spawn();
  }

  #end(code: number): void {
    this.#phase = "over";
    this.#effects.push({ op: "end", code });
  }

  #log(level: "info" | "warning" | "error", text: string): void {
    this.#effects.push({ op: "log", level, text });
  }
}

/** Returns the back-off in seconds: none after the first consecutive failure, then 2, 4, 8, … */
function backOffAfter(failures: number): number {
  return failures <= 1 ? 0 : Math.min(2 ** (failures - 1), BACK_OFF_MAX);
}
