/**
 * Decides when a nanny starts, ends and kills the process of its worker: stimuli in, effects out, no clock.
 * Source: `distributed/nanny.py`; unlike there, a worker that hangs is replaced, one that dies again and
 * again is started less often, and one that can't start, or lost its scheduler, ends its nanny.
 *
 * Time is a number of ticks, one a second. A nanny that is stopped, as by a closed laptop, does not tick, so
 * it does not take the silence of that time for the worker's.
 *
 * @module
 */

/** Something that happened. */
export type NannyStimulus =
  /** The nanny begins. */
  | { readonly op: "start" }
  /** No process could be started. `mayPass`: the system lacks something just now. */
  | { readonly op: "spawn-failed"; readonly reason: string; readonly mayPass: boolean }
  /** The worker is registered with its scheduler. */
  | { readonly op: "up"; readonly memoryLimit: number }
  /** The worker's main thread runs. `memory`: bytes that its process uses. */
  | { readonly op: "alive"; readonly memory: number }
  /** The worker was told by others to end for good. */
  | { readonly op: "leaving" }
  /** The process got a signal to end that is not from here. */
  | { readonly op: "signalled" }
  /** The process has ended; `signal` is null if no signal ended it. */
  | { readonly op: "exit"; readonly code: number; readonly signal: string | null }
  /** Somebody wants a new process in place of this one. */
  | { readonly op: "restart"; readonly reason: string }
  /** The nanny is to end. `isGraceful`: the worker may move its results to others first. */
  | { readonly op: "close"; readonly isGraceful: boolean }
  /** A second has passed. */
  | { readonly op: "tick" };

/** What is to be done. */
export type NannyEffect =
  /** Start a process. */
  | {
    readonly op: "spawn";
    /** Whether it takes the place of another one. */
    readonly isReplacement: boolean;
    /** Whether that one got a signal to end: if this one gets one, too, a task may send them. */
    readonly followsSignalled: boolean;
  }
  /** Ask the worker to close. */
  | { readonly op: "ask-to-close"; readonly isGraceful: boolean }
  /** Kill the process. */
  | { readonly op: "kill" }
  /** The nanny ends, with this exit code. */
  | { readonly op: "end"; readonly code: number }
  /** The worker uses too much memory, and is killed. */
  | { readonly op: "memory-exceeded"; readonly memory: number }
  /** Tell the operator. */
  | { readonly op: "log"; readonly level: "info" | "warning" | "error"; readonly text: string };

/** Limits of a {@linkcode Supervisor}. */
export interface SupervisorOptions {
  /** Part of the memory limit at which the process is killed (`distributed.worker.memory.terminate`). */
  readonly terminate: number;
  /** Seconds without a sign of life after which the process is killed. */
  readonly hangSeconds: number;
}

/** Exit codes of a worker's process. The first three are those of `docs/guides/supervisors.md`. */
export const ExitCode = { refused: 1, usage: 2, schedulerLost: 3, crashed: 4 } as const;
/** With these, a worker says that another one would fare no better. */
const FINAL_CODES: readonly number[] = [ExitCode.refused, ExitCode.usage, ExitCode.schedulerLost];
/**
 * Seconds in which a process may load its modules, which can be far away, and give its first sign of life.
 */
const LOADING_SECONDS = 600;
/** Seconds that a worker has to close, as in Dask (`WorkerProcess.kill`), and to do so gracefully. */
const CLOSING_SECONDS = 4;
const GRACEFUL_SECONDS = 15;
/** Seconds after which a worker is taken for a healthy one. */
const HEALTHY_SECONDS = 60;
/** Maximum seconds between a death and the next start. */
const PAUSE_MAX = 60;

/** A worker's process as its nanny sees it. */
type Phase = "waiting" | "loading" | "running" | "closing" | "over";

/** Watches one worker. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  #effects: NannyEffect[] = [];
  #phase: Phase = "waiting";
  /** Whether another process follows this one. */
  #isWanted = true;
  /** Whether the nanny was told to end. */
  #isEnding = false;
  /** Whether the process was told to close, so that its end is no death. */
  #wasTold = false;
  /** Whether the process gave a sign of life. */
  #hasLoaded = false;
  /** Bytes at which the process is killed. */
  #memoryMax = Infinity;
  /** Ticks since the process began, … */
  #age = 0;
  /** … since its last sign of life, … */
  #silence = 0;
  /** … and until it is killed, or until the next one starts. */
  #countdown = 0;
  /** Number of failures in a row: deaths of workers that were not healthy, and starts that were refused. */
  #deaths = 0;
  /** Whether there was a process. */
  #hasSpawned = false;
  /** Whether the last one that was asked for takes the place of another. */
  #isReplacement = false;
  /** Whether the last one got a signal to end. */
  #wasSignalled = false;

  /** Nothing happens before `start`. */
  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  /** Handles what happened. Returns what is to be done, in order. */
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
        // What was asked for meanwhile counts more, such as a restart of all workers.
        if (!this.#wasTold) this.#isWanted = false;
        return;
      case "signalled":
        this.#wasSignalled = true;
        return;
      case "exit":
        return this.#onExit(stimulus.code, stimulus.signal);
      case "restart":
        if (this.#isEnding || !this.#hasSpawned) return; // the first is as new as can be
        if (this.#phase === "waiting") return this.#spawn();
        this.#isWanted = true;
        return this.#close(false, stimulus.reason);
      case "close":
        this.#isEnding = true;
        this.#isWanted = false;
        if (this.#phase === "waiting") return this.#end(0);
        return this.#close(stimulus.isGraceful, "nanny-close");
      case "tick":
        return this.#onTick();
    }
  }

  #spawn(): void {
    this.#phase = "loading";
    this.#isWanted = true;
    this.#wasTold = false;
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
    this.#wasTold = true;
    const seconds = isGraceful ? GRACEFUL_SECONDS : CLOSING_SECONDS;
    if (this.#phase === "closing" && this.#countdown <= seconds) return; // it ends as soon as that already
    this.#phase = "closing";
    this.#countdown = seconds;
    this.#log("info", `Nanny asking worker to close. Reason: ${reason}`);
    this.#effects.push({ op: "ask-to-close", isGraceful });
  }

  #onAlive(memory: number): void {
    this.#silence = 0;
    this.#hasLoaded = true;
    if (memory <= this.#memoryMax || this.#phase !== "running") return;
    this.#effects.push({ op: "memory-exceeded", memory });
    this.#kill();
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
      const most = this.#hasLoaded ? this.#options.hangSeconds : LOADING_SECONDS;
      if (this.#silence <= most) return;
      this.#log("warning", `Worker gave no sign of life for ${most} s. Restarting...`);
      this.#kill();
    }
  }

  /** What follows is decided when the process has ended. */
  #kill(): void {
    this.#phase = "closing";
    this.#countdown = CLOSING_SECONDS; // then once more
    this.#effects.push({ op: "kill" });
  }

  #onExit(code: number, signal: string | null): void {
    const wasTold = this.#wasTold;
    if (!this.#isWanted) return this.#end(0);
    // Deno ends with 1, too, when it panics. A worker that is up never does.
    const isPanic = code === ExitCode.refused && this.#phase === "running";
    if (!wasTold && signal === null && FINAL_CODES.includes(code) && !isPanic) {
      this.#log("error", `Worker ended with ${code}, and is not started again`);
      return this.#end(code);
    }
    const how = signal === null ? `exited with status ${code}` : `was killed by ${signal}`;
    // With 0, a worker that was up has ended in order, as at the end of its lifetime.
    const isDeath = !wasTold && (code !== 0 || signal !== null || this.#phase === "loading");
    if (isDeath) this.#log("warning", `Worker process ${how}`);
    this.#deaths = !isDeath || this.#age >= HEALTHY_SECONDS ? 0 : this.#deaths + 1;
    this.#countdown = pauseAfter(this.#deaths);
    this.#phase = "waiting";
    if (this.#countdown === 0) {
      if (!wasTold) this.#log(isDeath ? "warning" : "info", "Restarting worker");
      return this.#spawn();
    }
    this.#log("warning", `Restarting worker in ${this.#countdown} s: it died ${this.#deaths} times in a row`);
  }

  /** The system may lack memory, processes or descriptors for a while, often for what ended the last one. */
  #onSpawnFailed(reason: string, mayPass: boolean): void {
    if (!mayPass || !this.#isReplacement) {
      this.#log("error", reason);
      return this.#end(ExitCode.refused);
    }
    this.#countdown = pauseAfter(++this.#deaths);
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

/** Seconds until the next start: none after the first failure in a row, then 2, 4, 8, … */
function pauseAfter(failures: number): number {
  return failures <= 1 ? 0 : Math.min(2 ** (failures - 1), PAUSE_MAX);
}
